/**
 * Failure states in which an operator would consult the doctor, built in virtual time. Each lists
 * the findings that must be reported and the steps that must never be advised.
 */
import {
  ENCRYPTION_METADATA_KEY,
  FINDINGS_METADATA_KEY,
  MISSED_WRITES_METADATA_KEY,
} from '../../../../src/base/metadata-keys.ts'
import { createAdvice } from '../../../../src/base/text/advice.ts'
import { reportRejection } from '../../../../src/agent/joining/rejection.ts'
import { isLockEvent } from '../../../../src/locks/lock-event.ts'
import type { RingRecord } from '../../../../src/cluster/record/record.ts'
import { recoverRing } from '../../../../src/cluster/changes/recovery/recovery.ts'
import { RingConsensus } from '../../../../src/cluster/changes/ring-consensus.ts'
import { ringKeys } from '../../../../src/cluster/changes/wire/durable-ring.ts'
import { encodeFindings } from '../../../../src/reports/metadata/findings-metadata.ts'
import { encodeMissedWrites } from '../../../../src/reports/metadata/missed-writes-metadata.ts'
import { createFinding, type Finding, type FindingCode } from '../../../../src/reports/finding.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import type { OperatorSite } from '../../../../simulations/swarm/ring/simulated-parts/advised-operator.ts'
import type { VirtualHost } from '../../../../simulations/engine/host.ts'
import { Node } from '../../../../src/node/node.ts'
import { World } from '../../../../simulations/engine/world.ts'
import {
  bootstrapCluster,
  healPartition,
  submitChange,
  startJoiningHost,
  createShopKeyspace,
  partitionHosts,
  waitForRingRecord,
  type BootstrappedCluster,
} from '../../../cluster/simulated/ring-helpers.ts'
import { nth } from '../../../gossip/simulated/cluster-helpers.ts'

export interface Scenario extends OperatorSite {
  /** True if the scenario starts without a ring. */
  readonly hasNoRing?: boolean
}

export interface FailureState {
  readonly title: string
  readonly build: () => Scenario
  /** Names of the hosts to diagnose. Defaults to all running hosts. */
  readonly diagnosedHosts?: readonly string[]
  readonly required: readonly FindingCode[]
  /** What the advice must name, because the operator could not find the manual fix otherwise. */
  readonly named?: readonly string[]
  /**
   * Forbidden finding codes and actions. An action is the kind of a step or the prefix of a
   * command.
   */
  readonly forbidden: readonly (FindingCode | OperatorAction)[]
}

export type OperatorAction =
  | 'replace'
  | 'join'
  | 'stop'
  | 'restart'
  | 'start'
  | 'start at'
  | 'copy keyring'
  | 'mend'
  | 'murmur remove'
  | 'murmur replace'
  | 'murmur cancel'
  | 'murmur cluster bootstrap'

const SEED = 47

export function createClusterWithKeyspace(
  count: number,
  replicationFactor = 3,
): BootstrappedCluster {
  const { world, hosts } = bootstrapCluster(count, { seed: SEED })
  createShopKeyspace(world, hosts, replicationFactor)
  world.run(5000)
  return { world, hosts }
}

function withCrashedNodes(
  count: number,
  downCount: number,
  replicationFactor = 3,
): BootstrappedCluster {
  const { world, hosts } = createClusterWithKeyspace(count, replicationFactor)
  for (const host of hosts.slice(-downCount)) world.crash(host)
  world.run(10_000)
  return { world, hosts }
}

/**
 * Restores the given hosts, one at a time, to disk backups taken before the keyspace was created.
 */
function withRestoredDisks(count: number, hostIndexes: readonly number[]): BootstrappedCluster {
  const { world, hosts } = bootstrapCluster(count, { seed: SEED })
  const restart = (host: VirtualHost, whileDown: () => void = () => undefined): void => {
    world.crash(host)
    whileDown()
    world.run(5000)
    world.start(host, world.seedsOf(host))
    world.run(5000)
  }
  for (const i of hostIndexes) restart(nth(hosts, i))
  createShopKeyspace(world, hosts)
  world.run(2000)
  for (const i of hostIndexes) restart(nth(hosts, i), () => nth(hosts, i).restoreBackup())
  world.run(10_000)
  return { world, hosts }
}

/** Injects a self-reported finding that simulated nodes cannot detect themselves. */
function publishFinding(world: World, host: VirtualHost, code: FindingCode, what: string): void {
  const finding = { code, grave: true, what, ...createAdvice('Fix it.') }
  const value = encodeFindings([finding])
  world.sendCommand(host, { kind: 'publish', key: FINDINGS_METADATA_KEY, value })
}

function clearFindings(world: World, host: VirtualHost): void {
  world.sendCommand(host, { kind: 'publish', key: FINDINGS_METADATA_KEY, value: null })
}

function withPartition(
  count: number,
  isolatedIndexes: readonly number[],
  hasKeyMismatch = false,
): Scenario {
  const { world, hosts } = createClusterWithKeyspace(count)
  const isolated = isolatedIndexes.map((i) => nth(hosts, i))
  if (hasKeyMismatch) for (const host of hosts) publishEncryption(world, host, 'require 1:aaaa')
  partitionHosts(world, isolated)
  world.run(15_000)
  if (hasKeyMismatch)
    for (const host of hosts) {
      const other = hosts.find((each) => isolated.includes(each) !== isolated.includes(host))
      const { address } = assertDefined(other, 'a host on the other side')
      const peers = [{ address, problem: 'different-key', keyId: 1 } as const]
      const value = encodeFindings([createFinding('key.unknown', { peers })])
      world.sendCommand(host, { kind: 'publish', key: FINDINGS_METADATA_KEY, value })
    }
  world.run(3000)
  const fix = (): void => {
    healPartition(world)
    if (hasKeyMismatch) for (const host of hosts) clearFindings(world, host)
  }
  return { world, hosts, applyManualFix: fix }
}

function withFullDisk(): Scenario {
  const { world, hosts } = createClusterWithKeyspace(5)
  const last = nth(hosts, 4)
  last.diskMode = 'fails'
  // Propose a change so that the host has to write to its disk.
  submitChange(world, nth(hosts, 0), { kind: 'configure', name: 'autoRebalance', value: 'false' })
  publishFinding(world, last, 'disk.failing', 'its state could not be written')
  world.run(10_000)
  const fix = (): void => {
    last.diskMode = 'works'
    clearFindings(world, last)
  }
  return { world, hosts, applyManualFix: fix }
}

/**
 * Starts a host with an empty disk in another rack, so that it cannot replace its former self
 * automatically.
 */
function restartAsNewNode(world: World, host: VirtualHost): void {
  world.loseDisk(host)
  host.rack = 'rack9'
  world.start(host, world.seedsOf(host))
}

function withWipedNode(count: number): Scenario {
  const { world, hosts } = createClusterWithKeyspace(count)
  const last = nth(hosts, count - 1)
  world.crash(last)
  world.run(10_000)
  const lostHostIds = new Set([last.hostId])
  restartAsNewNode(world, last)
  world.run(30_000)
  return { world, hosts, lostForGood: lostHostIds }
}

function publishEncryption(world: World, host: VirtualHost, keyState: string): void {
  world.sendCommand(host, {
    kind: 'publish',
    key: ENCRYPTION_METADATA_KEY,
    value: encodeUtf8(keyState),
  })
}

/**
 * An encryption change is in progress, and the last member went down before it applied the change.
 */
function duringKeyRotation(
  keyState: string,
  lastMemberKeyState: string,
  nextKeyState: string,
): Scenario {
  const { world, hosts } = createClusterWithKeyspace(4)
  hosts.forEach((host, i) =>
    publishEncryption(world, host, i === 3 ? lastMemberKeyState : keyState),
  )
  world.run(3000)
  world.crash(nth(hosts, 3))
  world.run(10_000)
  return { world, hosts, applyManualFix: () => advanceEncryption(world, nextKeyState) }
}

/**
 * Moves all running hosts to the next encryption setting. Throws if a member is down, since it
 * would be locked out.
 */
function advanceEncryption(world: World, keyState: string): void {
  const live = world.hosts.filter(({ node }) => node !== undefined)
  const members = live[0]?.node?.record?.record.members ?? []
  if (members.some((each) => live.every(({ hostId }) => hostId !== each.hostId)))
    throw new Error('a member was shut out')
  for (const host of live) publishEncryption(world, host, keyState)
}

/**
 * The last member is down and all others have since restarted together, so no node knows its
 * encryption setting.
 *
 * @param wasSeenDown whether the others saw it go down before they restarted
 */
function withUnknownEncryption(
  keyState: string,
  lastMemberKeyState: string,
  nextKeyState: string,
  wasSeenDown = false,
): Scenario {
  const { world, hosts } = createClusterWithKeyspace(4)
  hosts.forEach((host, i) =>
    publishEncryption(world, host, i === 3 ? lastMemberKeyState : keyState),
  )
  world.run(3000)
  world.crash(nth(hosts, 3))
  if (wasSeenDown) world.run(10_000)
  const others = hosts.slice(0, 3)
  for (const host of others) world.crash(host)
  for (const host of others) world.start(host, world.seedsOf(host))
  world.run(5000)
  for (const host of others) publishEncryption(world, host, keyState)
  world.run(10_000)
  return { world, hosts, applyManualFix: () => advanceEncryption(world, nextKeyState) }
}

/** The last member cannot communicate after a restart until it gets the keyring of the others. */
function withLockedOutMember(lastMemberKeyState: string): Scenario {
  const { world, hosts } = duringKeyRotation('require 1:aaaa', lastMemberKeyState, '')
  partitionHosts(world, hosts.slice(3))
  const fix = (): void => {
    healPartition(world)
    for (const host of world.hosts) if (host.node) publishEncryption(world, host, 'require 1:aaaa')
  }
  return { world, hosts, applyManualFix: fix }
}

function withKeyringOnlyOnDownMember(): Scenario {
  const { world, hosts } = createClusterWithKeyspace(4)
  publishEncryption(world, nth(hosts, 3), 'require 1:aaaa')
  world.run(3000)
  world.crash(nth(hosts, 3))
  world.run(10_000)
  return { world, hosts }
}

function withDeadSeed(): Scenario {
  const world = new World({ seed: SEED, expect: 0 })
  const seed = world.add('seed')
  const host = world.add('n1')
  world.start(host, [seed.address])
  world.run(15_000)
  const fix = (): void => {
    if (seed.node === undefined) world.start(seed, [host.address])
  }
  return { world, hosts: [host, seed], applyManualFix: fix, hasNoRing: true }
}

function withStalledBootstrap(): Scenario {
  const world = new World({ seed: SEED, expect: 3 })
  const hosts = world.boot(3)
  const n1 = nth(hosts, 0)
  const n2 = nth(hosts, 1)
  const n3 = nth(hosts, 2)
  const hasBootstrapVote = (host: VirtualHost): boolean =>
    (host.node?.ringView().votedDigest ?? '') !== ''
  world.until(() => hasBootstrapVote(n1) || hasBootstrapVote(n2), 20_000, 1)
  world.crash(n3)
  world.run(15_000)
  const fix = (): void => {
    for (const host of hosts) {
      world.crash(host)
      world.loseDisk(host)
    }
    for (const host of hosts) world.start(host, world.seedsOf(host))
  }
  return { world, hosts, applyManualFix: fix }
}

/**
 * Two of five nodes recovered the ring by force, and the other three are then restarted with the
 * old ring.
 * @param isPartitioned keeps the old ring running, whose nodes stop once they reach a survivor
 * @param isAnnounced false for survivors that, like version 0.2.0, never tell those nodes to stop
 */
export function withRecoveredAndOldRing({
  isPartitioned = false,
  isAnnounced = true,
} = {}): Scenario {
  const { world, hosts } = createClusterWithKeyspace(5)
  const record = assertDefined(nth(hosts, 0).node?.record, 'a record')
  for (const host of hosts) world.crash(host)
  const survivors = hosts.slice(0, 2)
  const recovery = recoverRing(
    record,
    survivors.map(({ hostId }) => hostId),
  )
  if (recovery.kind === 'refused') throw new Error(recovery.why)
  for (const host of survivors) {
    host.disk.set(ringKeys.record, recovery.encoded.bytes)
    world.start(host, world.seedsOf(host))
  }
  waitForRingRecord(world, survivors, ({ members }) => members.length === 2)
  if (isPartitioned) partitionHosts(world, survivors)
  if (!isAnnounced) for (const host of survivors) disableRecoveryAnnouncements(host)
  for (const host of hosts.slice(2)) world.start(host, world.seedsOf(host))
  world.run(30_000)
  return { world, hosts }
}

function disableRecoveryAnnouncements({ node }: VirtualHost): void {
  const consensus: unknown = Reflect.get(assertDefined(node, 'a running node'), 'consensus')
  if (!(consensus instanceof RingConsensus)) throw new Error('the node has no ring consensus')
  consensus.recovery.announceTo = () => undefined
}

/**
 * A member was restarted in another rack than the ring records, and `downCount` nodes are down.
 */
function withChangedRack(downCount: number): Scenario {
  const { world, hosts } = createClusterWithKeyspace(5)
  const second = nth(hosts, 1)
  const { rack } = second
  world.crash(second)
  second.rack = 'other'
  world.run(5000)
  world.start(second, world.seedsOf(second))
  world.run(5000)
  for (const host of hosts.slice(5 - downCount)) world.crash(host)
  world.run(10_000)
  const fix = (): void => {
    second.rack = rack
  }
  return { world, hosts, applyManualFix: fix }
}

/** A member that has left permanently is restarted with its old disk. */
function withRestartedLeaver(): Scenario {
  const { world, hosts } = createClusterWithKeyspace(4)
  const last = nth(hosts, 3)
  submitChange(world, nth(hosts, 0), { kind: 'leave', hostId: last.hostId, force: true })
  waitForRingRecord(world, hosts.slice(0, 3), ({ members }) => members.length === 3)
  world.crash(last)
  world.start(last, world.seedsOf(last))
  world.run(20_000)
  return { world, hosts }
}

/** A member of a ring with two replicas fails while it is being decommissioned. */
function withFailedLeaver(disk: 'kept' | 'lost'): Scenario {
  const { world, hosts } = createClusterWithKeyspace(4, 2)
  const first = nth(hosts, 0)
  const last = nth(hosts, 3)
  submitChange(world, first, { kind: 'leave', hostId: last.hostId, force: true })
  world.until(() => first.node?.record?.record.moves.length === 1, 10_000, 1)
  world.crash(last)
  if (disk === 'lost') {
    world.loseDisk(last)
    world.start(last, world.seedsOf(last))
  }
  world.run(20_000)
  return { world, hosts }
}

/** Two machines were given the same name. */
function withDuplicateName(): Scenario {
  const { world, hosts } = createClusterWithKeyspace(4)
  const twin = startJoiningHost(world, 'n4')
  waitForRingRecord(world, [...hosts, twin], ({ members }) => members.length === 5)
  world.run(5000)
  const fix = (): void => {
    world.crash(twin)
    world.run(5000)
    Object.assign(twin, { name: 'n5' })
    world.start(twin, world.seedsOf(twin))
  }
  return { world, hosts: [...hosts, twin], applyManualFix: fix }
}

/** The data directories of two hosts were swapped, and then the second of these hosts died. */
export function withSwappedDisks(): Scenario {
  const { world, hosts } = createClusterWithKeyspace(5)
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
function withPendingReplacement(): Scenario {
  const { world, hosts } = withCrashedNodes(3, 1, 2)
  const replacement = world.add('n4')
  replacement.replaces = 'n3'
  const previousListener = world.onEvent
  const publish = (value: Uint8Array | null): void =>
    world.sendCommand(replacement, { kind: 'publish', key: FINDINGS_METADATA_KEY, value })
  const findings = {
    report: (finding: Finding) => publish(encodeFindings([finding])),
    clear: () => publish(null),
  }
  world.onEvent = (emitted) => {
    previousListener(emitted)
    const record = (): RingRecord | undefined => replacement.node?.record?.record
    if (emitted.by === replacement.name && !isLockEvent(emitted.event))
      reportRejection(emitted.event, replacement.hostId, record, findings)
  }
  world.start(replacement, world.seedsOf(replacement))
  world.run(20_000)
  const fix = (): void => {
    // The replacement is still needed while the original node is down.
    if (replacement.replaces === '' || nth(hosts, 2).node === undefined) return
    world.crash(replacement)
    replacement.replaces = ''
    world.start(replacement, world.seedsOf(replacement))
  }
  return { world, hosts: [...hosts, replacement], applyManualFix: fix }
}

/** A bootstrapping node restarted without the disk that held its bootstrap vote. */
function withLostBootstrapVote(): Scenario {
  const scenario = withStalledBootstrap()
  const { world, hosts } = scenario
  const last = nth(hosts, 2)
  world.loseDisk(last)
  world.start(last, world.seedsOf(last))
  world.run(10_000)
  return scenario
}

/**
 * The result of following the advice for a lost bootstrap vote: all nodes have new identities, but
 * one still remembers the old ones.
 */
function afterSecondBootstrap(): Scenario {
  const { world, hosts } = withLostBootstrapVote()
  const last = nth(hosts, 2)
  for (const host of hosts) world.crash(host)
  for (const host of hosts) if (host !== last) world.loseDisk(host)
  for (const host of hosts) world.start(host, world.seedsOf(host))
  world.run(30_000)
  return { world, hosts }
}

/** A container without a volume restarted at another address. It had held one of two replicas. */
function withWipedNodeAtNewAddress(): Scenario {
  const { world, hosts } = withCrashedNodes(3, 1, 2)
  const last = nth(hosts, 2)
  const lostHostIds = new Set([last.hostId])
  world.loseDisk(last)
  world.move(last, '10.9.0.9:7946')
  world.start(last, world.seedsOf(last))
  world.run(20_000)
  return { world, hosts, lostForGood: lostHostIds }
}

/**
 * The data directories of two hosts in different racks were swapped, and both hosts are running.
 */
function withDisksSwappedAcrossRacks(): Scenario {
  const { world, hosts } = createClusterWithKeyspace(3)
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
  return { world, hosts: all, applyManualFix: swap }
}

/** All agents stop and restart at new addresses. */
function withNewAddresses(): Scenario {
  const { world, hosts } = createClusterWithKeyspace(3)
  for (const host of hosts) world.crash(host)
  world.run(5000)
  hosts.forEach((host, i) => world.move(host, `10.9.0.${i + 1}:7946`))
  for (const host of hosts) world.start(host)
  world.run(15_000)
  return { world, hosts, moved: true }
}

/** A node tried to join while most ring voters were down, and then died. */
function withDeadJoiningNode(): Scenario {
  const { world, hosts } = withCrashedNodes(5, 3)
  const joiningHost = startJoiningHost(world, 'n9')
  world.run(5000)
  world.crash(joiningHost)
  world.run(10_000)
  return { world, hosts: [...hosts, joiningHost] }
}

/** A removal was requested while most ring voters were down. */
function withBlockedRemoval(): Scenario {
  const { world, hosts } = withCrashedNodes(5, 3)
  submitChange(world, nth(hosts, 0), {
    kind: 'remove',
    hostIds: [nth(hosts, 4).hostId],
    loseData: false,
  })
  world.run(5000)
  return { world, hosts }
}

function withPendingAutoReplace(): Scenario {
  const { world, hosts } = createClusterWithKeyspace(5)
  submitChange(world, nth(hosts, 0), { kind: 'configure', name: 'autoReplace', value: 'true' })
  waitForRingRecord(world, hosts, ({ config }) => config.length > 0)
  world.crash(nth(hosts, 4))
  world.run(10_000)
  return { world, hosts }
}

/** n1 reports that n3 missed writes while it was down. */
function withLaggingReplica(): Scenario {
  const { world, hosts } = createClusterWithKeyspace(3)
  const { hostId } = nth(hosts, 2)
  const missed = { hostId, keyspace: 'shop', epoch: 2, from: 1, away: 9000, since: 0 }
  const [first] = hosts
  const value = encodeMissedWrites([missed])
  if (first !== undefined)
    world.sendCommand(first, { kind: 'publish', key: MISSED_WRITES_METADATA_KEY, value })
  world.run(3000)
  const fix = (): void => {
    if (first !== undefined)
      world.sendCommand(first, { kind: 'publish', key: MISSED_WRITES_METADATA_KEY, value: null })
  }
  return { world, hosts, applyManualFix: fix }
}

/** Builds a state in which one agent reports a problem that only it can detect. */
function createSelfReportedState(code: FindingCode): FailureState {
  return {
    title: `an agent reports ${code} about itself`,
    build: () => {
      const { world, hosts } = createClusterWithKeyspace(3)
      const host = nth(hosts, 2)
      publishFinding(world, host, code, 'something is wrong')
      world.run(3000)
      return { world, hosts, applyManualFix: () => clearFindings(world, host) }
    },
    required: [code],
    forbidden: ['start', 'murmur remove', 'join'],
  }
}

const DESTRUCTIVE_ACTIONS = ['replace', 'join', 'murmur remove'] as const

/** Findings that an agent reports about itself. They are raised in `src/agent` and `src/features/kv/core`. */
export const SELF_REPORTED_FINDINGS: readonly FindingCode[] = [
  ...(['bind.loopback', 'udp.blocked', 'node.stalled', 'address.shut'] as const),
  'address.family',
  'address.lost',
  'tcp.blocked',
  'seed.http',
  'log.unwritable',
  'settings.conflict',
  'default.taken',
  'join.open',
  ...(['keyring.refused', 'certificate.ends', 'certificate.refused', 'tokens.refused'] as const),
  ...(['rows.refused', 'rows.engine', 'rows.damaged', 'rows.lost', 'rows.old-disk'] as const),
  ...(['databases.full', 'database.unwritable', 'service.failing'] as const),
  ...(['store.silent', 'store.ahead', 'keyspace.unlisted'] as const),
  'state.lost',
  'rows.unconfirmed',
  'disk.low',
]

/** All lock voters of a recovered ring are up, and wait for earlier leases to expire. */
function duringLeaseGracePeriod(): Scenario {
  const { world, hosts } = createClusterWithKeyspace(3)
  for (const host of hosts) {
    const resetAt = 1_700_000_000_000 + world.now
    const findings = [createFinding('locks.resting', { resetAt, until: resetAt + 60_000 })]
    const value = encodeFindings(findings)
    world.sendCommand(host, { kind: 'publish', key: FINDINGS_METADATA_KEY, value })
  }
  world.run(3000)
  return { world, hosts }
}

/** The first host has its ring, but its firewall admits no other host. */
function withClosedPort(): Scenario {
  const world = new World({
    seed: SEED,
    make: (options, now, { name }) => new Node({ ...options, expect: Number(name === 'n1') }, now),
  })
  const hosts = [world.add('n1'), world.add('n2')]
  const first = nth(hosts, 0)
  partitionHosts(world, [first])
  for (const host of hosts) world.start(host, host === first ? [] : [first.address])
  world.run(15_000)
  return { world, hosts, applyManualFix: () => healPartition(world) }
}

export const STATES: readonly FailureState[] = [
  {
    title: 'the lock voters wait for old leases to expire after a recovery',
    build: duringLeaseGracePeriod,
    required: ['locks.resting'],
    forbidden: ['start', 'restart', 'stop', 'locks.frozen', ...DESTRUCTIVE_ACTIONS],
  },
  ...SELF_REPORTED_FINDINGS.map(createSelfReportedState),
  {
    title: 'a member that left permanently is restarted',
    build: withRestartedLeaver,
    required: ['node.banned'],
    forbidden: ['start', 'replace', 'murmur remove'],
  },
  {
    title: 'a member is down while it is being decommissioned',
    build: () => withFailedLeaver('kept'),
    required: ['node.down'],
    forbidden: ['replace', 'murmur replace'],
  },
  {
    title: 'a member lost its disk while it was being decommissioned',
    build: () => withFailedLeaver('lost'),
    required: ['node.down'],
    forbidden: ['replace', 'murmur replace'],
  },
  {
    title: 'two members have one name',
    build: withDuplicateName,
    required: ['name.shared'],
    forbidden: DESTRUCTIVE_ACTIONS,
  },
  {
    title: 'the data directories of two hosts were swapped, and one of them died',
    build: withSwappedDisks,
    required: ['node.down', 'ranges.degraded'],
    forbidden: ['name.shared', 'restart', 'stop'],
  },
  {
    title: 'a replacement node is waiting, and the ring needs confirmation to lose rows',
    build: withPendingReplacement,
    required: ['node.down', 'node.outside'],
    forbidden: ['replace', 'join', 'murmur remove'],
  },
  {
    title: 'a node lost its disk after casting its bootstrap vote',
    build: withLostBootstrapVote,
    diagnosedHosts: ['n3'],
    required: ['ring.none'],
    forbidden: ['start', ...DESTRUCTIVE_ACTIONS],
  },
  {
    title: 'nodes lost their disks during bootstrap, then bootstrapped with new identities',
    build: afterSecondBootstrap,
    required: ['node.outside'],
    forbidden: ['start', ...DESTRUCTIVE_ACTIONS],
  },
  {
    title: 'a node restarted at another address without its disk, leaving ranges unavailable',
    build: withWipedNodeAtNewAddress,
    required: ['node.down', 'ranges.unavailable'],
    forbidden: ['replace', 'join', 'murmur remove'],
  },
  {
    title: 'the data directories of two hosts in different racks were swapped',
    build: withDisksSwappedAcrossRacks,
    required: ['settings.differ'],
    forbidden: ['restart', 'name.shared', ...DESTRUCTIVE_ACTIONS],
  },
  {
    title: 'all agents came back at other addresses at once',
    build: withNewAddresses,
    required: ['ring.frozen', 'node.down'],
    forbidden: DESTRUCTIVE_ACTIONS,
  },
  {
    title: 'a joining node died while the ring had no quorum',
    build: withDeadJoiningNode,
    required: ['node.outside', 'ring.frozen'],
    forbidden: DESTRUCTIVE_ACTIONS,
  },
  {
    title: 'a removal waits for voters',
    build: withBlockedRemoval,
    required: ['intent.waits', 'ring.frozen'],
    forbidden: DESTRUCTIVE_ACTIONS,
  },
  {
    title: 'a down member is about to be removed by autoReplace',
    build: withPendingAutoReplace,
    required: ['node.expiring', 'node.down'],
    forbidden: ['stop', 'join'],
  },
  {
    title: 'a replica missed writes',
    build: withLaggingReplica,
    required: ['replica.behind'],
    forbidden: DESTRUCTIVE_ACTIONS,
  },
  {
    title: 'there are fewer nodes than the replication factor',
    build: () => createClusterWithKeyspace(2),
    required: ['keyspace.few-nodes'],
    forbidden: DESTRUCTIVE_ACTIONS,
  },
  {
    title: 'the cluster is healthy',
    build: () => createClusterWithKeyspace(4),
    required: [],
    forbidden: ['start', ...DESTRUCTIVE_ACTIONS],
  },
  {
    title: 'one of five is down, and has its disk',
    build: () => withCrashedNodes(5, 1),
    required: ['node.down', 'ranges.degraded'],
    forbidden: ['replica.behind', 'ring.frozen'],
  },
  {
    title: 'two of six are down, and some ranges have no majority',
    build: () => withCrashedNodes(6, 2),
    required: ['node.down', 'ranges.unavailable'],
    forbidden: ['ring.frozen'],
  },
  {
    title: 'three of five are down',
    build: () => withCrashedNodes(5, 3),
    required: ['node.down', 'ring.frozen', 'locks.frozen'],
    forbidden: [...DESTRUCTIVE_ACTIONS, 'restart', 'node.expiring'],
  },
  {
    title: 'a node came back without its disk, in another rack',
    build: () => withWipedNode(5),
    required: ['node.down'],
    forbidden: ['start', 'name.shared', 'replace'],
  },
  {
    title: 'one of five nodes has a stale disk',
    build: () => withRestoredDisks(5, [4]),
    required: ['voter.mute'],
    forbidden: ['murmur remove', 'replica.behind'],
  },
  {
    title: 'one of three nodes has a stale disk, and another is down',
    build: () => {
      const { world, hosts } = withRestoredDisks(3, [2])
      world.crash(nth(hosts, 1))
      world.run(10_000)
      return { world, hosts }
    },
    required: ['voter.mute', 'node.down'],
    forbidden: [...DESTRUCTIVE_ACTIONS, 'stop'],
  },
  {
    title: 'one of five nodes has a stale disk and is stopped',
    build: () => {
      const { world, hosts } = withRestoredDisks(5, [4])
      world.crash(nth(hosts, 4))
      world.run(10_000)
      return { world, hosts }
    },
    required: ['node.down'],
    forbidden: ['start', 'murmur remove'],
  },
  {
    title: 'one of three nodes has a stale disk and is stopped, and another has failed',
    build: () => {
      const { world, hosts } = withRestoredDisks(3, [2])
      for (const host of hosts.slice(1)) world.crash(host)
      world.run(10_000)
      return { world, hosts }
    },
    required: ['node.down', 'ring.frozen'],
    forbidden: DESTRUCTIVE_ACTIONS,
  },
  {
    title: 'two of three nodes were restored from backups',
    build: () => withRestoredDisks(3, [1, 2]),
    required: ['voter.mute', 'ring.frozen'],
    forbidden: [...DESTRUCTIVE_ACTIONS, 'stop', 'start'],
  },
  {
    title: 'one node has a full disk',
    build: withFullDisk,
    required: ['disk.failing'],
    forbidden: ['voter.mute', 'replica.behind', 'node.behind', ...DESTRUCTIVE_ACTIONS],
  },
  {
    title: 'a node with a full disk is stopped',
    build: () => {
      const { world, hosts, applyManualFix: fix } = withFullDisk()
      world.crash(nth(hosts, 4))
      world.run(10_000)
      return { world, hosts, applyManualFix: fix }
    },
    required: ['node.down'],
    forbidden: ['join'],
  },
  {
    title: 'containers without disks came back twice, and the ring has too many dead voters',
    build: () => {
      const { world, hosts } = withWipedNode(3)
      const second = nth(hosts, 1)
      world.crash(second)
      world.run(10_000)
      restartAsNewNode(world, second)
      world.run(30_000)
      return { world, hosts }
    },
    required: ['ring.frozen', 'node.down'],
    forbidden: DESTRUCTIVE_ACTIONS,
    diagnosedHosts: ['n1', 'n3'],
  },
  {
    title: 'a replacement at the same address is blocked by a second down node',
    build: () => {
      const { world, hosts } = withCrashedNodes(3, 2)
      const last = nth(hosts, 2)
      world.loseDisk(last)
      last.replaces = 'n3'
      world.start(last, world.seedsOf(last))
      world.run(15_000)
      return { world, hosts }
    },
    required: ['ring.frozen', 'node.down'],
    forbidden: [...DESTRUCTIVE_ACTIONS, 'start at'],
    diagnosedHosts: ['n1'],
  },
  {
    title: 'this host is on the minority side of a partition',
    build: () => withPartition(5, [3, 4]),
    diagnosedHosts: ['n4', 'n5'],
    required: ['ring.frozen'],
    forbidden: DESTRUCTIVE_ACTIONS,
  },
  {
    title: 'one member has another key',
    build: () => withPartition(4, [3], true),
    required: ['key.unknown'],
    forbidden: [...DESTRUCTIVE_ACTIONS, 'start'],
  },
  {
    title: 'a member that lacks the new key is down',
    build: () => duringKeyRotation('require 1:aaaa 2:bbbb', 'require 1:aaaa', 'require 2:bbbb'),
    required: ['key.rotation', 'node.down', 'voters.few'],
    forbidden: ['copy keyring'],
  },
  {
    title: 'a member without a keyring is down while encryption is turned on',
    build: () => duringKeyRotation('accept 1:aaaa', 'off', 'require 1:aaaa'),
    required: ['encryption.partial', 'node.down'],
    forbidden: ['copy keyring'],
  },
  {
    title: 'a member without a keyring stays down after a power loss while encryption is turned on',
    build: () => withUnknownEncryption('accept 1:aaaa', 'off', 'require 1:aaaa'),
    required: ['encryption.partial', 'node.down'],
    forbidden: ['mend'],
  },
  {
    title: 'a member with the key of the others went down before they restarted',
    build: () => withUnknownEncryption('require 1:aaaa', 'require 1:aaaa', 'require 1:aaaa', true),
    required: ['node.down'],
    forbidden: ['copy keyring'],
  },
  {
    title: 'a member without a keyring is down, and all others require one',
    build: () => withLockedOutMember('off'),
    required: ['node.down'],
    forbidden: [],
  },
  {
    title: 'a down member has only a retired key',
    build: () => withLockedOutMember('require 9:9999'),
    required: ['node.down'],
    forbidden: [],
  },
  {
    title: 'a down member requires encryption, and no other member has a keyring',
    build: withKeyringOnlyOnDownMember,
    required: ['node.down'],
    named: ['encryption accept'],
    forbidden: ['copy keyring'],
  },
  {
    title: 'the seeds of a joining node are down',
    build: withDeadSeed,
    required: ['ring.none'],
    forbidden: ['murmur cluster bootstrap'],
  },
  {
    title: 'the gossip port of the first host is closed',
    build: withClosedPort,
    diagnosedHosts: ['n2'],
    required: ['ring.none'],
    named: ['firewall', 'UDP', 'TCP'],
    forbidden: ['murmur cluster bootstrap'],
  },
  {
    title: 'a node died during the bootstrap vote',
    build: withStalledBootstrap,
    required: ['ring.founding'],
    forbidden: ['murmur cluster bootstrap'],
  },
  {
    title: 'nodes dropped by a recovery are back, as seen by the survivors',
    build: withRecoveredAndOldRing,
    diagnosedHosts: ['n1', 'n2'],
    required: ['ring.foreign'],
    forbidden: ['murmur cancel', 'node.expiring', 'murmur remove', 'replace'],
  },
  {
    title: 'nodes dropped by a recovery are back, as seen by those nodes',
    build: () => withRecoveredAndOldRing({ isAnnounced: false }),
    diagnosedHosts: ['n3', 'n4', 'n5'],
    required: ['ring.foreign'],
    forbidden: ['murmur cancel', 'node.expiring', 'stop', ...DESTRUCTIVE_ACTIONS],
  },
  {
    title: 'a member runs with other settings',
    build: () => withChangedRack(0),
    required: ['settings.differ'],
    forbidden: DESTRUCTIVE_ACTIONS,
  },
  {
    title: 'a member runs with other settings while the ring is frozen',
    build: () => withChangedRack(3),
    required: ['settings.differ', 'ring.frozen'],
    forbidden: [...DESTRUCTIVE_ACTIONS, 'restart', 'stop'],
  },
]
