/** Tests the upgrade and the online recovery of rings that use relays or chunks. */
import { createHash } from 'node:crypto'
import { expect, test } from '@jest/globals'
import { createWorldWithRing } from '../../../simulations/engine/preloaded-ring.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { setSha256Implementation } from '../../../src/cluster/record/digest.ts'
import { BASE_FEATURE_LEVEL } from '../../../src/cluster/record/features.ts'
import { Node } from '../../../src/node/node.ts'
import { isVoter } from '../../../src/cluster/record/record.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'
import {
  getRingEpoch,
  getRingRecord,
  getRingView,
  healPartition,
  partitionHosts,
  submitChange,
  waitForRingRecord,
} from './ring-helpers.ts'
import { NEXT_LEVEL } from '../feature-levels.ts'

setSha256Implementation((bytes) => createHash('sha256').update(bytes).digest())

/** Lists each pair of running nodes in which the first has a wrong epoch for the second. */
function findWrongEpochs({ live }: World): string[] {
  return live.flatMap((observer) => {
    const epochs = new Map(getRingView(observer).peers.map((peer) => [peer.hostId, peer.epoch]))
    return live
      .filter((host) => epochs.get(host.hostId) !== getRingEpoch(host))
      .map((host) => `${observer.name} ${host.name}`)
  })
}

test('a large ring changes at the base level, and a member that missed its upgrade catches up', () => {
  const world = createWorldWithRing({
    nodes: 52,
    tokens: 1,
    features: BASE_FEATURE_LEVEL,
    make: (options, now) => new Node({ ...options, features: NEXT_LEVEL }, now),
  })
  // Preloaded metadata raises no events, so no voter sees the level that a member reported before
  // the preload, until that member's metadata changes.
  for (const host of world.hosts)
    world.sendCommand(host, { kind: 'publish', key: 'version', value: Uint8Array.of(6) })
  const first = nth(world.hosts, 0)
  submitChange(world, first, { kind: 'configure', name: 'app.count', value: '1' })
  waitForRingRecord(
    world,
    world.hosts,
    ({ members, config }) => {
      return config.length === 1 && members.every(({ features }) => features === NEXT_LEVEL)
    },
    60_000,
  )
  const nonVoters = world.hosts.filter(({ hostId }) => !isVoter(getRingRecord(first), hostId))
  const absent = nth(nonVoters, 5)
  const others = world.hosts.filter((host) => host !== absent)
  partitionHosts(world, [absent])
  submitChange(world, first, { kind: 'upgrade', features: NEXT_LEVEL })
  waitForRingRecord(world, others, ({ features }) => features === NEXT_LEVEL)
  healPartition(world)
  waitForRingRecord(world, world.hosts, ({ features }) => features === NEXT_LEVEL)
  world.run(25_000)
  expect(findWrongEpochs(world)).toEqual([])
}, 300_000)

const LARGE_CONFIG = Array.from({ length: 70 }, (_, i) => {
  return { name: `app.${100 + i}`, value: 'x'.repeat(16_000) }
})

test.each([
  { uses: 'relays', nodes: 58, config: [] },
  { uses: 'chunks', nodes: 4, config: LARGE_CONFIG },
])(
  'a ring that uses $uses recovers online from the loss of its quorum',
  ({ nodes, config }) => {
    const world = createWorldWithRing({ nodes, tokens: 1, config })
    world.run(2000)
    const record = getRingRecord(nth(world.hosts, 0))
    const voters = world.hosts.filter(({ hostId }) => isVoter(record, hostId))
    const lost = voters.slice(0, Math.ceil(voters.length / 2))
    for (const host of lost) world.crash(host)
    world.run(25_000)
    const survivor = nth(world.live, 0)
    world.sendCommand(survivor, {
      kind: 'recover',
      lost: lost.map(({ hostId }) => hostId),
      datacenters: [],
    })
    waitForRingRecord(world, world.live, ({ generation }) => generation === 1, 60_000)
    submitChange(world, survivor, { kind: 'configure', name: 'autoReplace', value: 'true' })
    waitForRingRecord(world, world.live, (next) => next.config.length > config.length)
    world.run(25_000)
    expect(findWrongEpochs(world)).toEqual([])
  },
  300_000,
)
