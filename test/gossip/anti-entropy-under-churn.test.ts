/**
 * Anti-entropy normally waits until the member table stops changing. These tests cover large
 * clusters, in which that may never happen.
 */
import { expect, jest, test } from '@jest/globals'
import { World } from '../../simulations/world.js'
import { assertDefined } from '../../src/base/assert.js'
import { AntiEntropy } from '../../src/gossip/dissemination/anti-entropy.js'

/**
 * Simulates a node whose table changes constantly and which receives a peer's digest every second.
 * @param isEqual whether the digests match in the given second
 * @returns the seconds at which the node starts anti-entropy
 */
function listSyncTimes(isEqual: (second: number) => boolean): number[] {
  const noticed = jest.spyOn(AntiEntropy.prototype, 'handlePeerDigest')
  const world = new World({ seed: 1 })
  const hosts = [world.add('n1'), world.add('n2')]
  world.settle(hosts)
  world.run(3000)
  const [sync] = noticed.mock.contexts
  noticed.mockRestore()
  if (!(sync instanceof AntiEntropy)) throw new Error('No table was shown')
  const { digest } = assertDefined(hosts[0]?.node, 'a node').table
  const begin = jest.spyOn(sync, 'startSync')
  for (let second = 10; second < 150; second++) {
    const shown = {
      digest: isEqual(second) ? digest : digest + second,
      acknowledgesTombstones: true,
    }
    sync.handlePeerDigest(1, shown, second * 1000, second * 1000)
  }
  return begin.mock.calls.map(([, , now]) => now / 1000)
}

test('under constant churn, anti-entropy runs about once a minute if no peer digest ever matches', () => {
  expect(listSyncTimes(() => false)).toEqual([71, 132])
})

test('under constant churn, anti-entropy does not run if a peer digest matches occasionally', () => {
  expect(listSyncTimes((second) => second % 50 === 0)).toEqual([])
})
