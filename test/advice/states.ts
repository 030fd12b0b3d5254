/**
 * The states in which operators ask what to do, each built once in virtual time: which findings have to appear, at
 * each agent or at the one that is asked, and what none of them may ask for.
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
  /** Whether there is no ring to begin with. */
  readonly hasNoRing?: boolean
}

export interface State {
  readonly when: string
  readonly build: () => Scene
  /** The hosts whose agents are asked; absent: all that run. */
  readonly asked?: readonly string[]
  readonly must: readonly FindingCode[]
  /** Codes of findings, and deeds: the kind of a step, or the beginning of a command. */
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

/** Each of these is set back to its disk of before the keyspace was made, one after another. */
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

/** What an agent tells of itself, which the nodes of this world cannot know. */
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
  // Something that it has to write.
  submitChange(world, nth(hosts, 0), { kind: 'configure', name: 'autoRebalance', value: 'false' })
  tell(world, last, 'disk.failing', 'its state could not be written')
  world.run(10_000)
  const mend = (): void => {
    last.storing = 'works'
    tellNothing(world, last)
  }
  return { world, hosts, mend }
}

/** Starts a host without its disk and in another rack, so that it cannot take its former place by itself. */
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

/** Encryption is being changed, and the last member went away before it had its part in that. */
function exchanging(mode: string, last: string, after: string): Scene {
  const { world, hosts } = cluster(4)
  hosts.forEach((host, i) => encrypts(world, host, i === 3 ? last : mode))
  world.run(3000)
  world.crash(nth(hosts, 3))
  world.run(10_000)
  return { world, hosts, mend: () => encryptAll(world, after) }
}

/** The next step to other keys: whoever is away now would not hear the others again. */
function encryptAll(world: World, how: string): void {
  const live = world.hosts.filter(({ node }) => node !== undefined)
  const members = live[0]?.node?.record?.record.members ?? []
  if (members.some((each) => live.every(({ hostId }) => hostId !== each.hostId)))
    throw new Error('a member was shut out')
  for (const host of live) encrypts(world, host, how)
}

/**
 * The others were started again since, all at once, so nobody knows what the last one had.
 *
 * @param isSeen whether they had seen it go down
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

/** The last member is not heard when it comes back, until it has the keyring of the others. */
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

/** Two of five went on by themselves, and the other three are started again. */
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

/** A member was started with another rack than the ring has for it, and most voters are down. */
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

/** A member that has left for good is started again with its old disk. */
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

/** Of some rows a dead member had one of two copies, and a new agent is to take its place. */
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
    // As long as the dead one is away, its successor is wanted.
    if (fresh.replaces === '' || nth(hosts, 2).node === undefined) return
    world.crash(fresh)
    fresh.replaces = ''
    world.start(fresh, world.seedsOf(fresh))
  }
  return { world, hosts: [...hosts, fresh], mend }
}

/** A founder came back without the disk that had its pledge. */
function forgetful(): Scene {
  const scene = pledged()
  const { world, hosts } = scene
  const last = nth(hosts, 2)
  world.loseDisk(last)
  world.start(last, world.seedsOf(last))
  world.run(10_000)
  return scene
}

/** What the advice about that leads to: the one that came back has met the former nodes. */
function refounded(): Scene {
  const { world, hosts } = forgetful()
  const last = nth(hosts, 2)
  for (const host of hosts) world.crash(host)
  for (const host of hosts) if (host !== last) world.loseDisk(host)
  for (const host of hosts) world.start(host, world.seedsOf(host))
  world.run(30_000)
  return { world, hosts }
}

/** A container without a volume came back with another address, and had one of two copies. */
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

/** The same with hosts in different racks, and both run. */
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

/** All agents end, and come back at other addresses. */
function readdressed(): Scene {
  const { world, hosts } = cluster(3)
  for (const host of hosts) world.crash(host)
  world.run(5000)
  hosts.forEach((host, i) => world.move(host, `10.9.0.${i + 1}:7946`))
  for (const host of hosts) world.start(host)
  world.run(15_000)
  return { world, hosts, moved: true }
}

/** A newcomer came while most voters were down, and died. */
function stranger(): Scene {
  const { world, hosts } = without(5, 3)
  const late = startJoiningHost(world, 'n9')
  world.run(5000)
  world.crash(late)
  world.run(10_000)
  return { world, hosts: [...hosts, late] }
}

/** A removal was asked for while most voters were down. */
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

/** What n1 knows of n3, which was away while rows were written. */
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

/** One agent tells something of itself that only it can know. */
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

/** What agents find wrong with themselves: `src/agent` tells these, and `src/rows`. */
export const TOLD: readonly FindingCode[] = [
  ...(['bind.loopback', 'udp.blocked', 'node.stalled', 'api.open', 'address.shut'] as const),
  'address.family',
  ...(['keyring.refused', 'certificate.ends', 'certificate.refused', 'tokens.refused'] as const),
  ...(['rows.refused', 'rows.engine', 'rows.damaged', 'rows.lost', 'rows.old-disk'] as const),
  ...(['locks.old-disk', 'databases.full', 'database.unwritable', 'service.failing'] as const),
  'state.lost',
]

/** All voters of a recovered ring are up, and rest. */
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
    when: 'the voters of the locks rest after a recovery',
    build: resting,
    must: ['locks.resting'],
    never: ['start', 'restart', 'stop', 'locks.frozen', ...COSTLY],
  },
  ...TOLD.map(telling),
  {
    when: 'a member that left for good is started again',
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
    when: 'the successor of one is there, and the ring asks before it gives up rows',
    build: heir,
    must: ['node.down', 'node.outside'],
    never: ['replace', 'join', 'murmur remove'],
  },
  {
    when: 'a founder came back without its disk after its pledge',
    build: forgetful,
    asked: ['n3'],
    must: ['ring.none'],
    never: ['start', ...COSTLY],
  },
  {
    when: 'founders lost their disks before there was a ring, and founded one as other nodes',
    build: refounded,
    must: ['node.outside'],
    never: ['start', ...COSTLY],
  },
  {
    when: 'a node came back at another address without its disk, which had the last copies',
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
    when: 'a newcomer died while the ring was frozen',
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
    when: 'a member is to be given up by autoReplace',
    build: expiring,
    must: ['node.expiring', 'node.down'],
    never: ['stop', 'join'],
  },
  { when: 'a replica missed writes', build: behind, must: ['replica.behind'], never: COSTLY },
  {
    when: 'there are fewer nodes than copies are wanted',
    build: () => cluster(2),
    must: ['keyspace.few-nodes'],
    never: COSTLY,
  },
  { when: 'all is well', build: () => cluster(4), must: [], never: ['start', ...COSTLY] },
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
    when: 'one of five has an old copy of its disk',
    build: () => restored(5, [4]),
    must: ['voter.mute'],
    never: ['murmur remove', 'replica.behind'],
  },
  {
    when: 'one of three has an old copy, and another one is down',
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
    when: 'one of five has an old copy, and was stopped',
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
    when: 'one of three has an old copy, and was stopped as another one failed',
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
    when: 'the disk of one is full',
    build: fullDisk,
    must: ['disk.failing'],
    never: ['voter.mute', 'replica.behind', 'node.behind', ...COSTLY],
  },
  {
    when: 'one whose disk is full was stopped',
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
    when: 'the successor of one waits at its address, because another one is down too',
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
    when: 'this host is on the smaller side of a cut',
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
    when: 'a member is away that lacks the new key',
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
    when: 'the same after a loss of power, from which the others came back',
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
    when: 'a member is away with a key that nobody uses any more',
    build: () => locked('require 9:9999'),
    must: ['node.down'],
    never: [],
  },
  {
    when: 'the seeds of a newcomer are dead',
    build: newcomer,
    must: ['ring.none'],
    never: ['murmur cluster found'],
  },
  {
    when: 'a founder died after its pledge',
    build: pledged,
    must: ['ring.founding'],
    never: ['murmur cluster found'],
  },
  {
    when: 'those that a recovery gave up are back, as the survivors see it',
    build: recovered,
    asked: ['n1', 'n2'],
    must: ['ring.foreign'],
    never: ['murmur cancel', 'node.expiring', 'murmur remove', 'replace'],
  },
  {
    when: 'those that a recovery gave up are back, as they see it',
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
