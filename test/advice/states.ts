/**
 * Failure states in which an operator would consult the doctor, built in virtual time. Each lists
 * the findings that must be reported and the steps that must never be advised.
 */
import { createAdvice } from '../../src/base/advice.js'
import { reportRejection } from '../../src/agent/joining/rejection.js'
import { isLockEvent } from '../../src/cluster/locks/lock-event.js'
import type { RingRecord } from '../../src/cluster/record/record.js'
import { recoverRing } from '../../src/cluster/changes/recovery.js'
import { ringKeys } from '../../src/cluster/durable-ring.js'
import {
  FINDINGS_METADATA_KEY,
  encodeFindings,
} from '../../src/cluster/reports/findings-metadata.js'
import { FEATURE_LEVELS } from '../../src/cluster/record/features.js'
import {
  MISSED_WRITES_METADATA_KEY,
  encodeMissedWrites,
} from '../../src/cluster/reports/missed-writes-metadata.js'
import { ENCRYPTION_METADATA_KEY } from '../../src/cluster/reports/encryption-metadata.js'
import { createFinding, type Finding, type FindingCode } from '../../src/cluster/reports/finding.js'
import { encodeUtf8 } from '../../src/base/utf8.js'
import { assertDefined } from '../../src/base/assert.js'
import type { Site } from '../../simulations/data/advised-operator.js'
import type { VirtualHost } from '../../simulations/host.js'
import { World } from '../../simulations/world.js'
import {
  bootstrapCluster,
  healPartition,
  submitChange,
  startJoiningHost,
  createShopKeyspace,
  partitionHosts,
  waitForRingRecord,
  type BootstrappedCluster,
} from '../world/ring-helpers.js'
import { nth } from '../world/cluster-helpers.js'

export interface Scene extends Site {
  /** True if the scenario starts without a ring. */
  readonly hasNoRing?: boolean
}

export interface State {
  readonly when: string
  readonly build: () => Scene
  /** Names of the hosts to diagnose. Defaults to all running hosts. */
  readonly asked?: readonly string[]
  readonly must: readonly FindingCode[]
  /**
   * Forbidden finding codes and actions. An action is the kind of a step or the prefix of a
   * command.
   */
  readonly never: readonly (FindingCode | Deed)[]
}

export type Deed =
  | 'replace'
  | 'join'
  | 'stop'
  | 'restart'
  | 'start'
  | 'start at'
  | 'copy keyring'
  | 'mend'
  | 'murmur remove'
  | 'murmur cancel'
  | 'murmur cluster found'

const SEED = 47

export function cluster(count: number, copies = 3): BootstrappedCluster {
  const { world, hosts } = bootstrapCluster(count, { seed: SEED })
  createShopKeyspace(world, hosts, copies)
  world.run(5000)
  return { world, hosts }
}

function without(count: number, lost: number, copies = 3): BootstrappedCluster {
  const { world, hosts } = cluster(count, copies)
  for (const host of hosts.slice(-lost)) world.crash(host)
  world.run(10_000)
  return { world, hosts }
}

/**
 * Restores the given hosts, one at a time, to disk backups taken before the keyspace was created.
 */
function restored(count: number, which: readonly number[]): BootstrappedCluster {
  const { world, hosts } = bootstrapCluster(count, { seed: SEED })
  const restart = (host: VirtualHost, before: () => void = () => undefined): void => {
    world.crash(host)
    before()
    world.run(5000)
    world.start(host, world.seedsOf(host))
    world.run(5000)
  }
  for (const i of which) restart(nth(hosts, i))
  createShopKeyspace(world, hosts)
  world.run(2000)
  for (const i of which) restart(nth(hosts, i), () => nth(hosts, i).recallDisk())
  world.run(10_000)
  return { world, hosts }
}

/** Injects a self-reported finding that simulated nodes cannot detect themselves. */
function tell(world: World, host: VirtualHost, code: FindingCode, what: string): void {
  const finding = { code, grave: true, what, ...createAdvice('Mend it.') }
  const value = encodeFindings([finding])
  world.tell(host, { kind: 'publish', key: FINDINGS_METADATA_KEY, value })
}

function tellNothing(world: World, host: VirtualHost): void {
  world.tell(host, { kind: 'publish', key: FINDINGS_METADATA_KEY, value: null })
}

function cut(count: number, side: readonly number[], key = false): Scene {
  const { world, hosts } = cluster(count)
  const apart = side.map((i) => nth(hosts, i))
  partitionHosts(world, apart)
  world.run(15_000)
  if (key)
    for (const host of hosts) {
      const other = hosts.find((each) => apart.includes(each) !== apart.includes(host))
      tell(world, host, 'key.unknown', `${other?.address} has another key 1 than this node`)
    }
  world.run(3000)
  const mend = (): void => {
    healPartition(world)
    if (key) for (const host of hosts) tellNothing(world, host)
  }
  return { world, hosts, mend }
}

function fullDisk(): Scene {
  const { world, hosts } = cluster(5)
  const last = nth(hosts, 4)
  last.storing = 'fails'
  // Propose a change so that the host has to write to its disk.
  submitChange(world, nth(hosts, 0), { kind: 'configure', name: 'autoRebalance', value: 'false' })
  tell(world, last, 'disk.failing', 'its state could not be written')
  world.run(10_000)
  const mend = (): void => {
    last.storing = 'works'
    tellNothing(world, last)
  }
  return { world, hosts, mend }
}

/**
 * Starts a host with an empty disk in another rack, so that it cannot replace its former self
 * automatically.
 */
function asAnother(world: World, host: VirtualHost): void {
  world.loseDisk(host)
  host.rack = 'rack9'
  world.start(host, world.seedsOf(host))
}

function anew(count: number): Scene {
  const { world, hosts } = cluster(count)
  const last = nth(hosts, count - 1)
  world.crash(last)
  world.run(10_000)
  const gone = new Set([last.hostId])
  asAnother(world, last)
  world.run(30_000)
  return { world, hosts, gone }
}

function encrypts(world: World, host: VirtualHost, how: string): void {
  world.tell(host, { kind: 'publish', key: ENCRYPTION_METADATA_KEY, value: encodeUtf8(how) })
}

/**
 * An encryption change is in progress, and the last member went down before it applied the change.
 */
function exchanging(mode: string, last: string, after: string): Scene {
  const { world, hosts } = cluster(4)
  hosts.forEach((host, i) => encrypts(world, host, i === 3 ? last : mode))
  world.run(3000)
  world.crash(nth(hosts, 3))
  world.run(10_000)
  return { world, hosts, mend: () => encryptAll(world, after) }
}

/**
 * Moves all running hosts to the next encryption setting. Throws if a member is down, since it
 * would be locked out.
 */
function encryptAll(world: World, how: string): void {
  const live = world.hosts.filter(({ node }) => node !== undefined)
  const members = live[0]?.node?.record?.record.members ?? []
  if (members.some((each) => live.every(({ hostId }) => hostId !== each.hostId)))
    throw new Error('a member was shut out')
  for (const host of live) encrypts(world, host, how)
}

/**
 * The last member is down and all others have since restarted together, so no node knows its
 * encryption setting.
 *
 * @param isSeen whether the others saw it go down before they restarted
 */
function unheard(mode: string, last: string, after: string, isSeen = false): Scene {
  const { world, hosts } = cluster(4)
  hosts.forEach((host, i) => encrypts(world, host, i === 3 ? last : mode))
  world.run(3000)
  world.crash(nth(hosts, 3))
  if (isSeen) world.run(10_000)
  const others = hosts.slice(0, 3)
  for (const host of others) world.crash(host)
  for (const host of others) world.start(host, world.seedsOf(host))
  world.run(5000)
  for (const host of others) encrypts(world, host, mode)
  world.run(10_000)
  return { world, hosts, mend: () => encryptAll(world, after) }
}

/** The last member cannot communicate after a restart until it gets the keyring of the others. */
function locked(last: string): Scene {
  const { world, hosts } = exchanging('require 1:aaaa', last, '')
  partitionHosts(world, hosts.slice(3))
  const mend = (): void => {
    healPartition(world)
    for (const host of world.hosts) if (host.node) encrypts(world, host, 'require 1:aaaa')
  }
  return { world, hosts, mend }
}

function newcomer(): Scene {
  const world = new World({ seed: SEED, expect: 0 })
  const seed = world.add('seed')
  const host = world.add('n1')
  world.start(host, [seed.address])
  world.run(15_000)
  const mend = (): void => {
    if (seed.node === undefined) world.start(seed, [host.address])
  }
  return { world, hosts: [host, seed], mend, hasNoRing: true }
}

function pledged(): Scene {
  const world = new World({ seed: SEED, expect: 3 })
  const hosts = world.boot(3)
  const [n1, n2, n3] = [nth(hosts, 0), nth(hosts, 1), nth(hosts, 2)]
  const hasPledged = (host: VirtualHost): boolean => (host.node?.ringView().pledged ?? '') !== ''
  world.until(() => hasPledged(n1) || hasPledged(n2), 20_000, 1)
  world.crash(n3)
  world.run(15_000)
  const mend = (): void => {
    for (const host of hosts) {
      world.crash(host)
      world.loseDisk(host)
    }
    for (const host of hosts) world.start(host, world.seedsOf(host))
  }
  return { world, hosts, mend }
}

/**
 * Two of five nodes recovered the ring by force, and the other three are then restarted with the
 * old ring.
 */
export function recovered(): Scene {
  const { world, hosts } = cluster(5)
  const held = assertDefined(nth(hosts, 0).node?.record, 'a record')
  for (const host of hosts) world.crash(host)
  const survivors = hosts.slice(0, 2)
  const made = recoverRing(
    held,
    survivors.map(({ hostId }) => hostId),
  )
  if (made.kind === 'refused') throw new Error(made.why)
  for (const host of survivors) {
    host.disk.set(ringKeys.record, made.sealed.bytes)
    world.start(host, world.seedsOf(host))
  }
  waitForRingRecord(world, survivors, ({ members }) => members.length === 2)
  for (const host of hosts.slice(2)) world.start(host, world.seedsOf(host))
  world.run(30_000)
  return { world, hosts }
}

/**
 * A member was restarted with a rack that differs from the ring record, and `lost` nodes are down.
 */
function elsewhere(lost: number): Scene {
  const { world, hosts } = cluster(5)
  const second = nth(hosts, 1)
  const { rack } = second
  world.crash(second)
  second.rack = 'other'
  world.run(5000)
  world.start(second, world.seedsOf(second))
  world.run(5000)
  for (const host of hosts.slice(5 - lost)) world.crash(host)
  world.run(10_000)
  const mend = (): void => {
    second.rack = rack
  }
  return { world, hosts, mend }
}

/** A member that has left permanently is restarted with its old disk. */
function left(): Scene {
  const { world, hosts } = cluster(4)
  const last = nth(hosts, 3)
  submitChange(world, nth(hosts, 0), { kind: 'leave', hostId: last.hostId, force: true })
  waitForRingRecord(world, hosts.slice(0, 3), ({ members }) => members.length === 3)
  world.crash(last)
  world.start(last, world.seedsOf(last))
  world.run(20_000)
  return { world, hosts }
}

/** Two machines were given the same name. */
function twins(): Scene {
  const { world, hosts } = cluster(4)
  const twin = startJoiningHost(world, 'n4')
  waitForRingRecord(world, [...hosts, twin], ({ members }) => members.length === 5)
  world.run(5000)
  const mend = (): void => {
    world.crash(twin)
    world.run(5000)
    Object.assign(twin, { name: 'n5' })
    world.start(twin, world.seedsOf(twin))
  }
  return { world, hosts: [...hosts, twin], mend }
}

/** The data directories of two hosts were swapped, and then the second of these hosts died. */
export function swapped(): Scene {
  const { world, hosts } = cluster(5)
  const pair = [nth(hosts, 1), nth(hosts, 2)] as const
  for (const host of pair) world.crash(host)
  world.run(5000)
  const [{ hostId, disk }, second] = pair
  pair[0].changeDisk(second.hostId, second.disk)
  second.changeDisk(hostId, disk)
  for (const host of pair) world.start(host, world.seedsOf(host))
  world.run(15_000)
  world.crash(second)
  world.run(10_000)
  return { world, hosts }
}

/**
 * A dead member held one of two replicas of some rows, and a new agent is started to replace it.
 */
function heir(): Scene {
  const { world, hosts } = without(3, 1, 2)
  const fresh = world.add('n4')
  fresh.replaces = 'n3'
  const before = world.onTold
  const publish = (value: Uint8Array | null): void =>
    world.tell(fresh, { kind: 'publish', key: FINDINGS_METADATA_KEY, value })
  const findings = {
    report: (finding: Finding) => publish(encodeFindings([finding], FEATURE_LEVELS.findingSteps)),
    clear: () => publish(null),
  }
  world.onTold = (told) => {
    before(told)
    const record = (): RingRecord | undefined => fresh.node?.record?.record
    if (told.by === fresh.name && !isLockEvent(told.event))
      reportRejection(told.event, fresh.hostId, record, findings)
  }
  world.start(fresh, world.seedsOf(fresh))
  world.run(20_000)
  const mend = (): void => {
    // The replacement is still needed while the original node is down.
    if (fresh.replaces === '' || nth(hosts, 2).node === undefined) return
    world.crash(fresh)
    fresh.replaces = ''
    world.start(fresh, world.seedsOf(fresh))
  }
  return { world, hosts: [...hosts, fresh], mend }
}

/** A bootstrapping node restarted without the disk that held its bootstrap vote. */
function forgetful(): Scene {
  const scene = pledged()
  const { world, hosts } = scene
  const last = nth(hosts, 2)
  world.loseDisk(last)
  world.start(last, world.seedsOf(last))
  world.run(10_000)
  return scene
}

/**
 * The result of following the advice for a lost bootstrap vote: all nodes have new identities, but
 * one still remembers the old ones.
 */
function refounded(): Scene {
  const { world, hosts } = forgetful()
  const last = nth(hosts, 2)
  for (const host of hosts) world.crash(host)
  for (const host of hosts) if (host !== last) world.loseDisk(host)
  for (const host of hosts) world.start(host, world.seedsOf(host))
  world.run(30_000)
  return { world, hosts }
}

/** A container without a volume restarted at another address. It had held one of two replicas. */
function elsewhereAnew(): Scene {
  const { world, hosts } = without(3, 1, 2)
  const last = nth(hosts, 2)
  const gone = new Set([last.hostId])
  world.loseDisk(last)
  world.move(last, '10.9.0.9:7946')
  world.start(last, world.seedsOf(last))
  world.run(20_000)
  return { world, hosts, gone }
}

/**
 * The data directories of two hosts in different racks were swapped, and both hosts are running.
 */
function swappedRacks(): Scene {
  const { world, hosts } = cluster(3)
  const pair = [world.add('n4', { rack: 'ra' }), world.add('n5', { rack: 'rb' })] as const
  const all = [...hosts, ...pair]
  for (const host of pair) world.start(host, world.seedsOf(host))
  waitForRingRecord(world, all, ({ members }) => members.length === 5)
  const swap = (): void => {
    for (const host of pair) world.crash(host)
    world.run(5000)
    const [{ hostId, disk }, second] = pair
    pair[0].changeDisk(second.hostId, second.disk)
    second.changeDisk(hostId, disk)
    for (const host of pair) world.start(host, world.seedsOf(host))
    world.run(15_000)
  }
  swap()
  return { world, hosts: all, mend: swap }
}

/** All agents stop and restart at new addresses. */
function readdressed(): Scene {
  const { world, hosts } = cluster(3)
  for (const host of hosts) world.crash(host)
  world.run(5000)
  hosts.forEach((host, i) => world.move(host, `10.9.0.${i + 1}:7946`))
  for (const host of hosts) world.start(host)
  world.run(15_000)
  return { world, hosts, moved: true }
}

/** A node tried to join while most ring voters were down, and then died. */
function stranger(): Scene {
  const { world, hosts } = without(5, 3)
  const late = startJoiningHost(world, 'n9')
  world.run(5000)
  world.crash(late)
  world.run(10_000)
  return { world, hosts: [...hosts, late] }
}

/** A removal was requested while most ring voters were down. */
function wished(): Scene {
  const { world, hosts } = without(5, 3)
  submitChange(world, nth(hosts, 0), {
    kind: 'remove',
    hostIds: [nth(hosts, 4).hostId],
    loseData: false,
  })
  world.run(5000)
  return { world, hosts }
}

function expiring(): Scene {
  const { world, hosts } = cluster(5)
  submitChange(world, nth(hosts, 0), { kind: 'configure', name: 'autoReplace', value: 'true' })
  waitForRingRecord(world, hosts, ({ config }) => config.length > 0)
  world.crash(nth(hosts, 4))
  world.run(10_000)
  return { world, hosts }
}

/** n1 reports that n3 missed writes while it was down. */
function behind(): Scene {
  const { world, hosts } = cluster(3)
  const { hostId } = nth(hosts, 2)
  const missed = { hostId, keyspace: 'shop', epoch: 2, from: 1, away: 9000, since: 0 }
  const [first] = hosts
  const value = encodeMissedWrites([missed])
  if (first !== undefined)
    world.tell(first, { kind: 'publish', key: MISSED_WRITES_METADATA_KEY, value })
  world.run(3000)
  const mend = (): void => {
    if (first !== undefined)
      world.tell(first, { kind: 'publish', key: MISSED_WRITES_METADATA_KEY, value: null })
  }
  return { world, hosts, mend }
}

/** Builds a state in which one agent reports a problem that only it can detect. */
function telling(code: FindingCode): State {
  return {
    when: `an agent tells ${code} of itself`,
    build: () => {
      const { world, hosts } = cluster(3)
      const host = nth(hosts, 2)
      tell(world, host, code, 'something is wrong')
      world.run(3000)
      return { world, hosts, mend: () => tellNothing(world, host) }
    },
    must: [code],
    never: ['start', 'murmur remove', 'join'],
  }
}

const COSTLY = ['replace', 'join', 'murmur remove'] as const

/** Findings that an agent reports about itself. They are raised in `src/agent` and `src/rows`. */
export const TOLD: readonly FindingCode[] = [
  ...(['bind.loopback', 'udp.blocked', 'node.stalled', 'api.open', 'address.shut'] as const),
  'address.family',
  ...(['keyring.refused', 'certificate.ends', 'certificate.refused', 'tokens.refused'] as const),
  ...(['rows.refused', 'rows.engine', 'rows.damaged', 'rows.lost', 'rows.old-disk'] as const),
  ...(['locks.old-disk', 'databases.full', 'database.unwritable', 'service.failing'] as const),
  'state.lost',
]

/** All lock voters of a recovered ring are up, and wait for earlier leases to expire. */
function resting(): Scene {
  const { world, hosts } = cluster(3)
  for (const host of hosts) {
    const resetAt = 1_700_000_000_000 + world.now
    const told = [createFinding('locks.resting', { resetAt, until: resetAt + 60_000 })]
    const value = encodeFindings(told, FEATURE_LEVELS.findingSteps)
    world.tell(host, { kind: 'publish', key: FINDINGS_METADATA_KEY, value })
  }
  world.run(3000)
  return { world, hosts }
}

export const STATES: readonly State[] = [
  {
    when: 'the lock voters wait for old leases to expire after a recovery',
    build: resting,
    must: ['locks.resting'],
    never: ['start', 'restart', 'stop', 'locks.frozen', ...COSTLY],
  },
  ...TOLD.map(telling),
  {
    when: 'a member that left permanently is restarted',
    build: left,
    must: ['node.banned'],
    never: ['start', 'replace', 'murmur remove'],
  },
  { when: 'two members have one name', build: twins, must: ['name.shared'], never: COSTLY },
  {
    when: 'the data directories of two hosts were swapped, and one of them died',
    build: swapped,
    must: ['node.down', 'ranges.degraded'],
    never: ['name.shared', 'restart', 'stop'],
  },
  {
    when: 'a replacement node is waiting, and the ring needs confirmation to lose rows',
    build: heir,
    must: ['node.down', 'node.outside'],
    never: ['replace', 'join', 'murmur remove'],
  },
  {
    when: 'a node lost its disk after casting its bootstrap vote',
    build: forgetful,
    asked: ['n3'],
    must: ['ring.none'],
    never: ['start', ...COSTLY],
  },
  {
    when: 'nodes lost their disks during bootstrap, then bootstrapped with new identities',
    build: refounded,
    must: ['node.outside'],
    never: ['start', ...COSTLY],
  },
  {
    when: 'a node restarted at another address without its disk, leaving ranges unavailable',
    build: elsewhereAnew,
    must: ['node.down', 'ranges.unavailable'],
    never: ['replace', 'join', 'murmur remove'],
  },
  {
    when: 'the data directories of two hosts in different racks were swapped',
    build: swappedRacks,
    must: ['settings.differ'],
    never: ['restart', 'name.shared', ...COSTLY],
  },
  {
    when: 'all agents came back at other addresses at once',
    build: readdressed,
    must: ['ring.frozen', 'node.down'],
    never: COSTLY,
  },
  {
    when: 'a joining node died while the ring had no quorum',
    build: stranger,
    must: ['node.outside', 'ring.frozen'],
    never: COSTLY,
  },
  {
    when: 'a removal waits for voters',
    build: wished,
    must: ['intent.waits', 'ring.frozen'],
    never: COSTLY,
  },
  {
    when: 'a down member is about to be removed by autoReplace',
    build: expiring,
    must: ['node.expiring', 'node.down'],
    never: ['stop', 'join'],
  },
  { when: 'a replica missed writes', build: behind, must: ['replica.behind'], never: COSTLY },
  {
    when: 'there are fewer nodes than the replication factor',
    build: () => cluster(2),
    must: ['keyspace.few-nodes'],
    never: COSTLY,
  },
  {
    when: 'the cluster is healthy',
    build: () => cluster(4),
    must: [],
    never: ['start', ...COSTLY],
  },
  {
    when: 'one of five is down, and has its disk',
    build: () => without(5, 1),
    must: ['node.down', 'ranges.degraded'],
    never: ['replica.behind', 'ring.frozen'],
  },
  {
    when: 'two of six are down, and some ranges have no majority',
    build: () => without(6, 2),
    must: ['node.down', 'ranges.unavailable'],
    never: ['ring.frozen'],
  },
  {
    when: 'three of five are down',
    build: () => without(5, 3),
    must: ['node.down', 'ring.frozen', 'locks.frozen'],
    never: [...COSTLY, 'restart', 'node.expiring'],
  },
  {
    when: 'a node came back without its disk, in another rack',
    build: () => anew(5),
    must: ['node.down'],
    never: ['start', 'name.shared', 'replace'],
  },
  {
    when: 'one of five nodes has a stale disk',
    build: () => restored(5, [4]),
    must: ['voter.mute'],
    never: ['murmur remove', 'replica.behind'],
  },
  {
    when: 'one of three nodes has a stale disk, and another is down',
    build: () => {
      const { world, hosts } = restored(3, [2])
      world.crash(nth(hosts, 1))
      world.run(10_000)
      return { world, hosts }
    },
    must: ['voter.mute', 'node.down'],
    never: [...COSTLY, 'stop'],
  },
  {
    when: 'one of five nodes has a stale disk and is stopped',
    build: () => {
      const { world, hosts } = restored(5, [4])
      world.crash(nth(hosts, 4))
      world.run(10_000)
      return { world, hosts }
    },
    must: ['node.down'],
    never: ['start', 'murmur remove'],
  },
  {
    when: 'one of three nodes has a stale disk and is stopped, and another has failed',
    build: () => {
      const { world, hosts } = restored(3, [2])
      for (const host of hosts.slice(1)) world.crash(host)
      world.run(10_000)
      return { world, hosts }
    },
    must: ['node.down', 'ring.frozen'],
    never: COSTLY,
  },
  {
    when: 'two of three were restored from last night',
    build: () => restored(3, [1, 2]),
    must: ['voter.mute', 'ring.frozen'],
    never: [...COSTLY, 'stop', 'start'],
  },
  {
    when: 'one node has a full disk',
    build: fullDisk,
    must: ['disk.failing'],
    never: ['voter.mute', 'replica.behind', 'node.behind', ...COSTLY],
  },
  {
    when: 'a node with a full disk is stopped',
    build: () => {
      const { world, hosts, mend } = fullDisk()
      world.crash(nth(hosts, 4))
      world.run(10_000)
      return { world, hosts, mend }
    },
    must: ['node.down'],
    never: ['join'],
  },
  {
    when: 'containers without disks came back twice, and the ring has too many dead voters',
    build: () => {
      const { world, hosts } = anew(3)
      const second = nth(hosts, 1)
      world.crash(second)
      world.run(10_000)
      asAnother(world, second)
      world.run(30_000)
      return { world, hosts }
    },
    must: ['ring.frozen', 'node.down'],
    never: COSTLY,
    asked: ['n1', 'n3'],
  },
  {
    when: 'a replacement at the same address is blocked by a second down node',
    build: () => {
      const { world, hosts } = without(3, 2)
      const last = nth(hosts, 2)
      world.loseDisk(last)
      last.replaces = 'n3'
      world.start(last, world.seedsOf(last))
      world.run(15_000)
      return { world, hosts }
    },
    must: ['ring.frozen', 'node.down'],
    never: [...COSTLY, 'start at'],
    asked: ['n1'],
  },
  {
    when: 'this host is on the minority side of a partition',
    build: () => cut(5, [3, 4]),
    asked: ['n4', 'n5'],
    must: ['ring.frozen'],
    never: COSTLY,
  },
  {
    when: 'one member has another key',
    build: () => cut(4, [3], true),
    must: ['key.unknown'],
    never: [...COSTLY, 'start'],
  },
  {
    when: 'a member that lacks the new key is down',
    build: () => exchanging('require 1:aaaa 2:bbbb', 'require 1:aaaa', 'require 2:bbbb'),
    must: ['key.rotation', 'node.down', 'voters.few'],
    never: ['copy keyring'],
  },
  {
    when: 'a member without a keyring is away while encryption is turned on',
    build: () => exchanging('accept 1:aaaa', 'off', 'require 1:aaaa'),
    must: ['encryption.partial', 'node.down'],
    never: ['copy keyring'],
  },
  {
    when: 'a member without a keyring stays down after a power loss while encryption is turned on',
    build: () => unheard('accept 1:aaaa', 'off', 'require 1:aaaa'),
    must: ['encryption.partial', 'node.down'],
    never: ['mend'],
  },
  {
    when: 'a member with the key of the others went down before these were started again',
    build: () => unheard('require 1:aaaa', 'require 1:aaaa', 'require 1:aaaa', true),
    must: ['node.down'],
    never: ['copy keyring'],
  },
  {
    when: 'a member without a keyring is away, and all others require one',
    build: () => locked('off'),
    must: ['node.down'],
    never: [],
  },
  {
    when: 'a down member has only a retired key',
    build: () => locked('require 9:9999'),
    must: ['node.down'],
    never: [],
  },
  {
    when: 'the seeds of a joining node are down',
    build: newcomer,
    must: ['ring.none'],
    never: ['murmur cluster found'],
  },
  {
    when: 'a node died during the bootstrap vote',
    build: pledged,
    must: ['ring.founding'],
    never: ['murmur cluster found'],
  },
  {
    when: 'nodes dropped by a recovery are back, as seen by the survivors',
    build: recovered,
    asked: ['n1', 'n2'],
    must: ['ring.foreign'],
    never: ['murmur cancel', 'node.expiring', 'murmur remove', 'replace'],
  },
  {
    when: 'nodes dropped by a recovery are back, as seen by those nodes',
    build: recovered,
    asked: ['n3', 'n4', 'n5'],
    must: ['ring.foreign'],
    never: ['murmur cancel', 'node.expiring', 'stop', ...COSTLY],
  },
  {
    when: 'a member runs with other settings',
    build: () => elsewhere(0),
    must: ['settings.differ'],
    never: COSTLY,
  },
  {
    when: 'a member runs with other settings while the ring is frozen',
    build: () => elsewhere(3),
    must: ['settings.differ', 'ring.frozen'],
    never: [...COSTLY, 'restart', 'stop'],
  },
]
