/** The swarm itself finds that damaged rows are served; the suite shows it of one ring: test/world/bit-rot.test.ts. */
import { afterEach, expect, jest, test } from '@jest/globals'
import { tryRingSeed } from '../../simulations/data/ring-trial.js'
import { RowStore } from '../../simulations/data/row-store.js'

afterEach(() => {
  jest.restoreAllMocks()
})

/** The checksum stands below the row, in the store: here that is the simulator's. */
test('it is found that damaged rows are served', async () => {
  const seed = 12
  expect((await tryRingSeed(seed)).violation).toBeNull()
  jest.spyOn(RowStore.prototype, 'isRotten').mockReturnValue(false)
  expect((await tryRingSeed(seed)).violation).not.toBeNull()
})
