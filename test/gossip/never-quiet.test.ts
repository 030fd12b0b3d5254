/**
 * Anti-entropy normally waits until the member table stops changing. These tests cover large
 * clusters, in which that may never happen.
 */
import { expect, jest, test } from '@jest/globals'
import { World } from '../../simulations/world.js'
import { known } from '../../src/base/assert.js'
import { Sync } from '../../src/gossip/dissemination/sync.js'

/**
 * Simulates a node whose table changes constantly and which receives a peer's digest every second.
 * @param isEqual whether the digests match in the given second
 * @returns the seconds at which the node starts anti-entropy
 */
function comparisons(isEqual: (second: number) => boolean): number[] {
  const noticed = jest.spyOn(Sync.prototype, 'noticed')
  const world = new World({ seed: 1 })
  const hosts = [world.add('n1'), world.add('n2')]
  world.settle(hosts)
  world.run(3000)
  const [sync] = noticed.mock.contexts
  noticed.mockRestore()
  if (!(sync instanceof Sync)) throw new Error('No table was shown')
  const { digest } = known(hosts[0]?.node, 'a node').table
  const begin = jest.spyOn(sync, 'begin')
  for (let second = 10; second < 150; second++) {
    const shown = { digest: isEqual(second) ? digest : digest + second, settled: true }
    sync.noticed(1, shown, second * 1000, second * 1000)
  }
  return begin.mock.calls.map(([, , now]) => now / 1000)
}

test('under constant churn, anti-entropy runs about once a minute if no peer digest ever matches', () => {
  expect(comparisons(() => false)).toEqual([71, 132])
})

test('under constant churn, anti-entropy does not run if a peer digest matches occasionally', () => {
  expect(comparisons((second) => second % 50 === 0)).toEqual([])
})
