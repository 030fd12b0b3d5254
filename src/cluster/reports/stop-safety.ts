/**
 * Decides whether a node can stop safely, by finding what the cluster could not do until the node
 * is back. Majorities are counted for QUORUM and for LOCAL_QUORUM. A suspected member counts as
 * absent, and so does one that was suspected recently; otherwise a flapping member could be counted
 * at a lucky moment. A member counts as a replica only if its `ReplicaState` says so, and its
 * database is up. A lock voter that has just restarted does not count for locks. In a partial
 * partition, each node counts only the members that it reaches directly.
 */
import { toNounPhrase } from '../../base/change-labels.js'
import { getMemberStatus } from '../../gossip/member-status.js'
import { at } from '../../base/assert.js'
import { groupBy } from '../../base/group-by.js'
import { formatList } from '../../base/format-list.js'
import type { Millis, WallMillis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import type { Evidence, GossipView } from '../../gossip/view.js'
import { getPlacement } from '../../ring/placement.js'
import { hasDatacenterMajority } from '../changes/paxos/datacenter-check.js'
import { getStoreKinds } from '../changes/wire/streaming-metadata.js'
import { computeStartupGrace } from '../locks/timing.js'
import { formatMoveLabel } from '../plan/stages.js'
import { getAffectedReplicas } from '../plan/affected-ranges.js'
import { getTokenRing } from '../plan/layout.js'
import {
  majority,
  findRingMember,
  getNodeName,
  getRingVoters,
  type RecordKeyspace,
  type RingRecord,
} from '../record/record.js'
import { findPartialPartition, type PartialPartition } from './partial-partition.js'
import { findNonVotingMembers } from './quorum-loss.js'
import { findImpairedReplicas, REPLICA_RULES, type ReplicaState } from './replica-state.js'
import type { RingView } from './ring-view.js'
import { listClusterServices, type ServiceInstance } from './service-metadata.js'
import { describeDownStores } from './findings/store-findings.js'

/** A reason why a node should not stop. `what` describes the consequence. */
export interface StopObjection {
  readonly code:
    | 'service.last'
    | 'link.broken'
    | 'rows.unavailable'
    | 'ring.frozen'
    | 'locks.frozen'
    | 'movement.waits'
    | 'ring.founding'
  readonly what: string
}

/** How many node failures a ring tolerates, and which nodes it cannot lose. */
export interface FailureTolerance {
  /** How many more nodes, whichever they are, may fail without the loss of a majority. */
  readonly mayFail: number
  /**
   * The nodes that must not stop, each with the reasons; bounded by the nodes of the ring record.
   */
  readonly needed: ReadonlyMap<HostId, readonly StopObjection[]>
}

/** What the responding agent has observed about the members in the last few minutes. */
export interface RecentObservations {
  readonly now: WallMillis
  readonly evidence: (hostId: HostId) => readonly Evidence[]
  /** The responding agent's lock TTL, which the other agents are assumed to share. */
  readonly lockTtl: Millis
}

/**
 * A member counts as absent for this long after its last suspicion, which covers several rounds in
 * which it could be suspected again.
 */
const SUSPICION_COOLDOWN_MS: Millis = 15_000

/** Bounds the work in a partial partition. The nodes that reach the fewest members come first. */
const MAX_ASSESSED_VIEWPOINTS = 16

/** Returns the reasons why this node should not stop now. Empty if it is safe to stop. */
export function findStopObjections(
  view: GossipView,
  ring: RingView,
  recent?: RecentObservations,
): readonly StopObjection[] {
  const record = ring.current?.record
  if (record === undefined) return checkPendingBootstrap(ring)
  return computeFailureTolerance(record, view, ring, recent).needed.get(view.self) ?? []
}

export function computeFailureTolerance(
  record: RingRecord,
  view: GossipView,
  ring: RingView,
  recent?: RecentObservations,
): FailureTolerance {
  const availability = findAvailability(record, view, ring, recent)
  const assessWithout = (unreachable: ReadonlySet<HostId>): FailureTolerance =>
    assessQuorums(record, view, availability, unreachable)
  const quorums = assessWithout(new Set())
  const partition = findPartialPartition(view)
  return combine([
    quorums,
    assessOnlyRelays(partition),
    assessViewpoints(partition, assessWithout, quorums),
    assessMovements(record, availability.serving),
    assessServices(record, view, availability.up),
  ])
}

/** The members that count for each kind of majority. */
interface Availability {
  /** Up, and not recently suspected. The other sets are subsets of this one. */
  readonly up: ReadonlySet<HostId>
  /** Count as replicas. */
  readonly serving: ReadonlySet<HostId>
  /** Can vote on ring changes. */
  readonly voting: ReadonlySet<HostId>
  /** Can vote on locks. */
  readonly granting: ReadonlySet<HostId>
  /** Explains why some nodes that are up do not serve; '' if their stores are healthy. */
  readonly unhealthySummary: string
}

function findAvailability(
  record: RingRecord,
  view: GossipView,
  ring: RingView,
  recent: RecentObservations | undefined,
): Availability {
  const up = view.members.filter(
    (member) =>
      getMemberStatus(member) === 'up' &&
      (member.self || hasNoRecentSuspicion(member.hostId, recent)),
  )
  const nonVoting = findNonVotingMembers(ring)
  const unhealthy = findUnhealthyStoreServices(view)
  const impaired = findImpairedReplicas(record, view, nonVoting)
  const notServing = new Set([...impaired.keys(), ...toHostIds(unhealthy)])
  const voting = up.filter(({ hostId }) => !nonVoting.has(hostId))
  const serving = voting.filter(({ hostId }) => !notServing.has(hostId))
  const granting = voting.filter(
    ({ since }) => !recent || recent.now - since >= computeStartupGrace(recent.lockTtl),
  )
  return {
    up: toHostIds(up),
    serving: toHostIds(serving),
    voting: toHostIds(voting),
    granting: toHostIds(granting),
    unhealthySummary: describeUnhealthyStores(record, impaired, unhealthy),
  }
}

function toHostIds(nodes: readonly { readonly hostId: HostId }[]): Set<HostId> {
  return new Set(nodes.map(({ hostId }) => hostId))
}

function describeUnhealthyStores(
  record: RingRecord,
  impaired: ReadonlyMap<HostId, ReplicaState>,
  unhealthy: readonly ServiceInstance[],
): string {
  const replicas = [...impaired].map(([hostId, state]) => ({
    name: getNodeName(record, hostId),
    state,
  }))
  const storesDown = replicas.filter(({ state }) => state === 'store-down').map(({ name }) => name)
  return formatList([
    ...unhealthy.map(({ name, node, state }) => `${name} on ${node} is ${state}`),
    ...(storesDown.length === 0 ? [] : [describeDownStores(storesDown)]),
    ...replicas
      .filter(({ state }) => state !== 'store-down')
      .map(({ name, state }) => `${name} does not count (${REPLICA_RULES[state].reason})`),
  ])
}

/** Assesses the majorities of ranges, ring voters and lock voters, as one node sees them. */
function assessQuorums(
  record: RingRecord,
  view: GossipView,
  { serving, voting, granting, unhealthySummary }: Availability,
  unreachable: ReadonlySet<HostId>,
): FailureTolerance {
  const reachable = (hostIds: ReadonlySet<HostId>): Set<HostId> =>
    new Set([...hostIds].filter((hostId) => !unreachable.has(hostId)))
  return combine([
    ...record.keyspaces.map((keyspace) =>
      assessKeyspace(record, keyspace, reachable(serving), unhealthySummary),
    ),
    assessRingVoters(record, view, reachable(voting)),
    assessLockVoters(record, record.locks?.voters, reachable(granting)),
    assessLockVoters(record, record.locks?.before, reachable(granting)),
  ])
}

function combine(assessments: readonly FailureTolerance[]): FailureTolerance {
  const needed = new Map<HostId, StopObjection[]>()
  for (const assessment of assessments)
    for (const [hostId, reasons] of assessment.needed) addObjections(needed, hostId, reasons)
  const mayFail = assessments.reduce(
    (least, assessment) => Math.min(least, assessment.mayFail),
    Infinity,
  )
  return { mayFail: Math.max(0, mayFail), needed }
}

function addObjections(
  needed: Map<HostId, StopObjection[]>,
  hostId: HostId,
  objections: readonly StopObjection[],
): void {
  needed.set(hostId, [...(needed.get(hostId) ?? []), ...objections])
}

/** Finds the nodes that are the only path between two members. */
function assessOnlyRelays({ links }: PartialPartition): FailureTolerance {
  const needed = new Map<HostId, StopObjection[]>()
  for (const { ends, relays } of links) {
    const [relay] = relays
    if (relay === undefined || relays.length > 1 || needed.has(relay.hostId)) continue
    const what = `${ends[0].name} and ${ends[1].name} reach each other only through it`
    needed.set(relay.hostId, [{ code: 'link.broken', what }])
  }
  return { mayFail: needed.size === 0 ? Infinity : 0, needed }
}

/**
 * Assesses the quorums as the nodes with broken links see them. Relayed requests are not counted,
 * because ring changes, locks and streaming use only direct links.
 *
 * @param baseline the assessment without broken links, whose objections are not repeated
 */
function assessViewpoints(
  { unreachable }: PartialPartition,
  assessWithout: (unreachable: ReadonlySet<HostId>) => FailureTolerance,
  baseline: FailureTolerance,
): FailureTolerance {
  const needed = new Map<HostId, StopObjection[]>()
  let mayFail = Infinity
  // Nodes that miss the same members see the same quorums.
  const observers = [...unreachable].map(([observer, missed]) => ({ observer, missed }))
  const viewpoints = groupBy(observers, ({ missed }) =>
    [...missed]
      .map(({ hostId }) => hostId)
      .sort()
      .join(),
  )
  const worstFirst = [...viewpoints.values()].sort(
    (a, b) => at(b, 0).missed.size - at(a, 0).missed.size,
  )
  for (const group of worstFirst.slice(0, MAX_ASSESSED_VIEWPOINTS)) {
    const missed = [...at(group, 0).missed]
    const missedIds = toHostIds(missed)
    const missedNames = formatList(missed.map(({ name }) => name))
    const assessment = assessWithout(missedIds)
    mayFail = Math.min(mayFail, assessment.mayFail)
    for (const [hostId, objections] of assessment.needed) {
      // A node that stops needs no quorum itself, and is no loss to nodes that do not reach it.
      const observer = group.find((each) => each.observer.hostId !== hostId)?.observer
      if (observer === undefined || missedIds.has(hostId)) continue
      const known = [...(baseline.needed.get(hostId) ?? []), ...(needed.get(hostId) ?? [])]
      const prefix = `at ${observer.name}, which cannot reach ${missedNames}`
      const added = objections
        .filter(({ code }) => known.every((other) => other.code !== code))
        .map(({ code, what }) => ({ code, what: `${prefix}, ${what}` }))
      if (added.length > 0) addObjections(needed, hostId, added)
    }
  }
  return { mayFail, needed }
}

/**
 * Returns the services that are not up on agents without the built-in store. On such agents, the
 * ring's data is held by those services.
 */
function findUnhealthyStoreServices(view: GossipView): readonly ServiceInstance[] {
  const storeKinds = getStoreKinds(view)
  return listClusterServices(view).filter(
    ({ state, hostId }) => state !== 'up' && state !== 'down' && storeKinds.get(hostId) !== 'kv',
  )
}

function hasNoRecentSuspicion(hostId: HostId, recent: RecentObservations | undefined): boolean {
  if (recent === undefined) return true
  const { evidence, now } = recent
  return evidence(hostId).every(
    ({ kind, time }) => kind !== 'refuted' || now - time >= SUSPICION_COOLDOWN_MS,
  )
}

function checkPendingBootstrap({ votedDigest }: RingView): StopObjection[] {
  if (votedDigest === '') return []
  return [{ code: 'ring.founding', what: 'the bootstrap of the ring would have to wait for it' }]
}

/**
 * Finds the ranges that would lose a majority without one of their replicas: that of its
 * datacenter, or that of all replicas.
 * @param unhealthySummary explains why some nodes that are up do not count
 */
function assessKeyspace(
  record: RingRecord,
  { name, replication }: RecordKeyspace,
  available: ReadonlySet<HostId>,
  unhealthySummary: string,
): FailureTolerance {
  const placement = getPlacement(getTokenRing(record), replication)
  const { size, members } = placement.ring
  const isAvailable = Uint8Array.from(members, ({ id }) => (available.has(id) ? 1 : 0))
  const needed = new Map<HostId, StopObjection[]>()
  const object = (criticalRanges: Uint32Array, where: string): void =>
    members.forEach(({ id }, member) => {
      const count = at(criticalRanges, member)
      if (count === 0 || needed.has(id)) return
      const what =
        `${count} of ${size} ranges of keyspace ${name} would have no quorum${where}` +
        (unhealthySummary && `, while ${unhealthySummary}`)
      needed.set(id, [{ code: 'rows.unavailable', what }])
    })
  const group: number[] = []
  /** For each range, its replicas in all datacenters, and how many of those are available. */
  const totalReplicas = new Uint32Array(size)
  const totalAvailable = new Uint32Array(size)
  let mayFail = Infinity
  placement.quotas.forEach(({ dc }, quota) => {
    /** For each member, the number of ranges that would have no majority without it. */
    const criticalRanges = new Uint32Array(members.length)
    for (let i = 0; i < size; i++) {
      group.length = placement.groupInto(group, i, quota)
      let availableCount = 0
      for (const member of group) availableCount += at(isAvailable, member)
      totalReplicas[i] = at(totalReplicas, i) + group.length
      totalAvailable[i] = at(totalAvailable, i) + availableCount
      const surplus = availableCount - majority(group.length)
      mayFail = Math.min(mayFail, surplus)
      for (const member of group)
        if (surplus < at(isAvailable, member))
          criticalRanges[member] = at(criticalRanges, member) + 1
    }
    object(criticalRanges, dc === '' ? '' : ` in ${dc}`)
  })
  // While one datacenter lacks its majority, QUORUM may need more than a majority of the others. If
  // QUORUM fails already, that is no reason to forbid maintenance in the datacenters that work.
  const criticalRanges = new Uint32Array(members.length)
  for (let i = 0; i < size; i++) {
    if (at(totalAvailable, i) !== majority(at(totalReplicas, i))) continue
    for (const quota of placement.quotas.keys()) {
      group.length = placement.groupInto(group, i, quota)
      for (const member of group)
        criticalRanges[member] = at(criticalRanges, member) + at(isAvailable, member)
    }
  }
  object(criticalRanges, ' across datacenters')
  return { mayFail, needed }
}

/** @param available the members that are up and voting */
function assessRingVoters(
  record: RingRecord,
  view: GossipView,
  available: ReadonlySet<HostId>,
): FailureTolerance {
  const voters = getRingVoters(record).map(({ hostId }) => hostId)
  const quorum = majority(voters.length)
  const createObjection = (left: number): StopObjection => ({
    code: 'ring.frozen',
    what: `the ring would have no quorum: ${left} of ${voters.length} voters left, ${quorum} needed`,
  })
  const tolerance = assessVoterSet(record, voters, available, createObjection)
  if (tolerance.mayFail >= 0 || record.members.length < 2) return tolerance
  // Without a quorum, only the built-in store serves after a restart, and only if a majority of its
  // datacenter confirms that the disk is not stale.
  const storeKinds = getStoreKinds(view)
  const wouldNotServe = record.members.filter(
    ({ hostId }) =>
      storeKinds.get(hostId) !== 'kv' ||
      !hasDatacenterMajority(record, hostId, (peer) => available.has(peer)),
  )
  const frozen: StopObjection = {
    code: 'ring.frozen',
    what: 'the ring has no quorum, so the node would serve no rows after its restart',
  }
  return { ...tolerance, needed: new Map(wouldNotServe.map(({ hostId }) => [hostId, [frozen]])) }
}

/**
 * The lock voters also store Patroni's keys.
 *
 * @param voters the current lock voters, or the previous ones: new voters grant nothing until they
 *   have the state from a majority of those
 */
function assessLockVoters(
  record: RingRecord,
  voters: readonly HostId[] = [],
  available: ReadonlySet<HostId>,
): FailureTolerance {
  const createObjection = (left: number): StopObjection => ({
    code: 'locks.frozen',
    what: `no lock could be granted: ${left} of ${voters.length} lock voters left, ${majority(voters.length)} needed`,
  })
  // `mayFail` covers only ranges and the ring, which can install new lock voters by removing the
  // failed ones.
  return { ...assessVoterSet(record, voters, available, createObjection), mayFail: Infinity }
}

/**
 * Finds the voters without which there would be no majority. A single-node ring is exempt, because
 * no other node depends on its vote.
 */
function assessVoterSet(
  { members }: RingRecord,
  voters: readonly HostId[],
  available: ReadonlySet<HostId>,
  createObjection: (left: number) => StopObjection,
): FailureTolerance {
  const count = voters.filter((hostId) => available.has(hostId)).length
  const without = (hostId: HostId): number => count - (available.has(hostId) ? 1 : 0)
  const quorum = majority(voters.length)
  const essential = voters.filter((hostId) => members.length > 1 && without(hostId) < quorum)
  return {
    mayFail: count - quorum,
    needed: new Map(essential.map((hostId) => [hostId, [createObjection(without(hostId))]])),
  }
}

/**
 * Finds nodes that run the only healthy instance of a service that has several. A service that runs
 * nowhere else is expected to stop with its node.
 */
function assessServices(
  record: RingRecord,
  view: GossipView,
  available: ReadonlySet<HostId>,
): FailureTolerance {
  const needed = new Map<HostId, StopObjection[]>()
  // A member that was drained has left gossip, and comes back with its services.
  const members = view.members.map((each) =>
    findRingMember(record, each.hostId) === undefined ? each : { ...each, gone: null },
  )
  for (const [name, instances] of groupBy(
    listClusterServices({ members }),
    (service) => service.name,
  )) {
    const up = instances.filter(({ state, hostId }) => state === 'up' && available.has(hostId))
    const [hostId, ...more] = new Set(up.map((service) => service.hostId))
    const others = new Set(
      instances.filter((each) => each.hostId !== hostId).map(({ node }) => node),
    )
    if (hostId === undefined || more.length > 0 || others.size === 0) continue
    const what = `it runs the only healthy instance of ${name} (check ${formatList([...others])})`
    addObjections(needed, hostId, [{ code: 'service.last', what }])
  }
  return { mayFail: Infinity, needed }
}

/**
 * Finds the nodes that a range movement needs. While it runs, requests also need a majority of the
 * new replicas.
 */
function assessMovements(record: RingRecord, available: ReadonlySet<HostId>): FailureTolerance {
  const needed = new Map<HostId, StopObjection[]>()
  let mayFail = Infinity
  for (const move of record.moves) {
    const { targets, oldGroups, newGroups } = getAffectedReplicas(record, move)
    for (const group of newGroups) {
      const left = group.filter((hostId) => available.has(hostId))
      mayFail = Math.min(mayFail, left.length - majority(group.length))
    }
    const what = `the ${toNounPhrase(formatMoveLabel(record, move))} would have to wait for it`
    for (const hostId of new Set([...targets, ...oldGroups.flat()]))
      addObjections(needed, hostId, [{ code: 'movement.waits', what }])
  }
  return { mayFail, needed }
}
