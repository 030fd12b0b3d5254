/**
 * Checks that the swarm detects a store that serves corrupt rows. test/world/bit-rot.test.ts
 * covers one fixed scenario in the regular suite.
 */
import { afterEach, expect, jest, test } from '@jest/globals'
import { tryRingSeed } from '../../simulations/data/ring-trial.js'
import { RowStore } from '../../simulations/data/row-store.js'

afterEach(() => {
  jest.restoreAllMocks()
})

/**
 * Checksums are verified by the storage layer, so the bug is injected into the simulator's store.
 */
test('the swarm detects that corrupt rows are served', async () => {
  const seed = 12
  expect((await tryRingSeed(seed)).violation).toBeNull()
  jest.spyOn(RowStore.prototype, 'isCorrupt').mockReturnValue(false)
  expect((await tryRingSeed(seed)).violation).not.toBeNull()
})
