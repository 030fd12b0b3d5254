/**
 * Checks that the swarm detects a store that serves corrupt rows. test/features/kv/core/bit-rot.medium.test.ts
 * covers one fixed scenario in the quick tier.
 */
import { afterEach, expect, jest, test } from '@jest/globals'
import { tryRingSeed } from '../../../simulations/swarm/ring/ring-trial.js'
import { RowStore } from '../../../simulations/swarm/ring/simulated-parts/row-store.js'

/** Few seeds expose the bug, and which ones do changes with the timing of requests. */
const MAX_SEEDS = 400

afterEach(() => {
  jest.restoreAllMocks()
})

/**
 * Checksums are verified by the storage layer, so the bug is injected into the simulator's store.
 */
test('the swarm detects that corrupt rows are served', async () => {
  const injectedBug = jest.spyOn(RowStore.prototype, 'isCorrupt').mockReturnValue(false)
  let seed = 1
  let { violation } = await tryRingSeed(seed)
  while (violation === null && seed < MAX_SEEDS) {
    // The spy records every call, and would fill the heap.
    injectedBug.mockClear()
    violation = (await tryRingSeed(++seed)).violation
  }
  expect(violation).not.toBeNull()
  injectedBug.mockRestore()
  expect((await tryRingSeed(seed)).violation).toBeNull()
})
