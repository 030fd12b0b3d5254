/**
 * Checks that a node's state stops growing while members come and go. It walks all objects that a
 * node can reach, so it also covers collections that are added later.
 */
import { expect, test } from '@jest/globals'
import { MemberLifetime } from '../../../src/base/member-lifetime.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { BoundedMap } from '../../../src/base/collections/bounded-map.ts'
import { withDefaults } from '../../../src/base/settings/settings.ts'
import { Node } from '../../../src/node/node.ts'
import { ringSettings } from '../../../src/cluster/ring-settings.ts'
import { sample, seeds } from '../../harness/soak.ts'
import { nth } from './cluster-helpers.ts'
import { LockClients } from '../../cluster/simulated/lock-clients.ts'
import {
  bootstrapCluster,
  listRingMembers,
  startJoiningHost,
  submitChange,
  waitForRingRecord,
} from '../../cluster/simulated/ring-helpers.ts'

const MEMBERS_PER_PHASE = sample(20, 3)
/** Long enough for the tombstones of departed members to be collected. */
const QUIET_PERIOD_MS = 20_000

/** Collections that may grow in this test, because their fixed limits are higher than it reaches. */
const HAS_HIGH_LIMIT =
  /\.record\.(banned|settled)$|^SeedList\.ringBans$|^ClusterClock\.samples$|^VoterHighWaterMarks\.highest$/
/** A lock voter remembers the last revoked session of each host until the lock voters change. */
const HAS_ENTRY_PER_DEAD_HOLDER = /^SessionTable\.(rejected|revoked)$/
/**
 * Collections with an entry for each member of the gossip table. A removed member stays in the table
 * for good, so that it cannot return, and counts towards the table's size limit.
 */
const HAS_ENTRY_PER_MEMBER =
  /^(MemberPage\.|RttEstimator\.(estimates|measuredAt)|OverloadDetector\.levels|ReplyHandler\.heardAt|AntiEntropy\.lastCompared|Peers\.peers)/

/** Counts the items of each collection that `root` can reach, by the class and field that hold it. */
function measureCollections(root: object): Map<string, number> {
  const sizes = new Map<string, number>()
  const visited = new Set<object>()
  const visit = (value: unknown, location: string): void => {
    if (typeof value !== 'object' || value === null || visited.has(value)) return
    visited.add(value)
    // The collections of a lifetime are counted where their components hold them.
    if (value instanceof BoundedMap || value instanceof MemberLifetime) return
    if (ArrayBuffer.isView(value)) return
    if (value instanceof Map || value instanceof Set || Array.isArray(value)) {
      const items: unknown[] = [...value.values()]
      sizes.set(location, (sizes.get(location) ?? 0) + items.length)
      for (const item of items) visit(item, `${location}[]`)
      return
    }
    const owner = value.constructor === Object ? location : value.constructor.name
    for (const [field, child] of Object.entries(value)) visit(child, `${owner}.${field}`)
  }
  visit(root, '')
  return sizes
}

type Departure = 'decommissioned' | 'removed after a crash'

/** Lets a new member join and take a lock. It then leaves, or crashes and is removed. */
function addAndRemoveMember(
  world: World,
  founders: readonly VirtualHost[],
  locks: LockClients,
  departure: Departure,
): void {
  const host = startJoiningHost(world, `n${world.hosts.length + 1}`)
  waitForRingRecord(
    world,
    [...founders, host],
    (record) => listRingMembers(record).includes(host.name),
    60_000,
  )
  locks.waitForGrant(locks.acquire(host, 'job'))
  if (departure === 'decommissioned') {
    submitChange(world, host, { kind: 'leave', hostId: host.hostId, force: false })
  } else {
    world.crash(host)
    world.run(20_000)
    submitChange(world, nth(founders, 0), {
      kind: 'remove',
      hostIds: [host.hostId],
      loseData: false,
    })
  }
  waitForRingRecord(world, founders, (record) => record.members.length === founders.length, 60_000)
  // A real agent stops once it has been decommissioned.
  if (host.node !== undefined) world.sendCommand(host, { kind: 'leave' })
}

const cases = seeds(1, 2, 3).flatMap((seed) =>
  (['decommissioned', 'removed after a crash'] as const).map((departure) => ({ seed, departure })),
)

test.each(cases)(
  'the collections of a node stop growing while members join and are $departure (seed $seed)',
  ({ seed, departure }) => {
    const shortHistory = withDefaults(ringSettings, { historyEpochs: 2 })
    const { world, hosts } = bootstrapCluster(3, {
      seed,
      tokens: 1,
      settings: { minTombstoneAge: 1000 },
      make: (options, now) => new Node({ ...options, ringSettings: shortHistory }, now),
    })
    const locks = new LockClients(world)
    const runPhase = (): Map<string, number> => {
      for (let i = 0; i < MEMBERS_PER_PHASE; i++) addAndRemoveMember(world, hosts, locks, departure)
      world.run(QUIET_PERIOD_MS)
      return measureCollections(assertDefined(nth(hosts, 0).node, 'the running node'))
    }

    const first = runPhase()
    const second = runPhase()
    const third = runPhase()

    const growing = [...third.keys()].filter((location) => {
      const [a = 0, b = 0, c = 0] = [first, second, third].map((sizes) => sizes.get(location))
      return a < b && b < c
    })
    const mayGrow = (location: string): boolean =>
      HAS_HIGH_LIMIT.test(location) ||
      // A counter appears when its event first occurs, and the code has a fixed set of them.
      location === 'Counters.counts' ||
      HAS_ENTRY_PER_DEAD_HOLDER.test(location) ||
      (departure !== 'decommissioned' && HAS_ENTRY_PER_MEMBER.test(location))
    expect(growing).toContain('RecordLog.records[].record.banned')
    expect(growing.filter((location) => !mayGrow(location))).toEqual([])
  },
)
