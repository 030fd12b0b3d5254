/**
 * Anti-entropy normally waits until the member table stops changing. These tests cover large
 * clusters and lossy networks, in which that may never happen.
 */
import { expect, jest, test } from '@jest/globals'
import { World } from '../../simulations/engine/world.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { AntiEntropy } from '../../src/gossip/dissemination/anti-entropy.ts'

/**
 * Simulates a node whose table changes constantly and which receives a peer's digest every second.
 * @param isEqual whether the digests match in the given second
 * @returns the seconds at which the node starts anti-entropy
 */
function listSyncTimes(isEqual: (second: number) => boolean): number[] {
  const digestSpy = jest.spyOn(AntiEntropy.prototype, 'handlePeerDigest')
  const world = new World({ seed: 1 })
  const hosts = [world.add('n1'), world.add('n2')]
  world.settle(hosts)
  world.run(3000)
  const [sync] = digestSpy.mock.contexts
  digestSpy.mockRestore()
  if (!(sync instanceof AntiEntropy)) throw new Error('No peer digest was received')
  const { digest } = assertDefined(hosts[0]?.node, 'a node').table
  const startSpy = jest.spyOn(sync, 'startSync')
  for (let second = 10; second < 150; second++) {
    const peerDigest = {
      digest: isEqual(second) ? digest : digest + second,
      acknowledgesTombstones: true,
    }
    sync.handlePeerDigest(1, peerDigest, second * 1000, second * 1000)
  }
  return startSpy.mock.calls.map(([, , now]) => now / 1000)
}

test('under constant churn, anti-entropy runs about once a minute if no peer digest ever matches', () => {
  expect(listSyncTimes(() => false)).toEqual([71, 132])
})

test('under constant churn, peers that lack the same update do not postpone anti-entropy', () => {
  expect(listSyncTimes((second) => second % 50 === 0)).toEqual([71, 132])
})

test('under constant churn, anti-entropy does not run while the digests match', () => {
  expect(listSyncTimes(() => true)).toEqual([])
})

test.each([1, 2, 3])(
  'an update reaches 32 nodes within 20 s at a lasting loss of 60%% (seed %i)',
  (seed) => {
    const world = new World({ seed })
    const hosts = Array.from({ length: 32 }, (_, index) => world.add(`n${index + 1}`))
    world.settle(hosts)
    world.network.links.addOverride({ link: { loss: 0.6 } })
    world.run(5000)
    const owner = world.host('n1')
    world.sendCommand(owner, { kind: 'publish', key: 'answer', value: Uint8Array.of(42) })
    const hasUpdate = ({ node }: typeof owner) => node?.getMetadata('answer').has(owner.hostId)
    expect(world.until(() => hosts.every(hasUpdate), 20_000)).toBeDefined()
  },
)
