/**
 * Checks the requests that nodes make by themselves:
 *
 * - downtime: autoReplace removes a member only after a running quorum has missed it long enough.
 * - way back: it removes no member that is up, nor one whose removal was not allowed for
 *   `autoReplaceAfter` longer than it was forbidden.
 * - rule cache: evaluating the rules without their cache yields nothing new.
 * - own place: a node with an empty disk replaces its predecessor instead of joining beside it.
 * - policies: every automatic policy finishes once the faults have ended.
 */
import { memoize } from '../../../../src/base/collections/cache.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import { parseClusterSettings } from '../../../../src/cluster/cluster-settings.ts'
import { getTokenRing } from '../../../../src/cluster/plan/layout.ts'
import { listMoveParts } from '../../../../src/cluster/record/batch.ts'
import {
  findBannedNode,
  findRingMember,
  getNodeName,
  getRingVoters,
  type RecordMember,
  type RingRecord,
} from '../../../../src/cluster/record/record.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import { getPlacement } from '../../../../src/ring/placement.ts'
import { majority } from './quorums.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import { findDataAgent } from '../simulated-parts/data-agent.ts'
import { judgeBalance, type Balance } from './ring-balance.ts'
import type { RingCheckName } from '../ring-counts.ts'

/** How often downtime is sampled, and the rules of each node are audited. */
const SAMPLE_INTERVAL: Millis = 2000
/**
 * An upper bound on the disagreement between voters about the time of a failure, plus the duration
 * of a ballot.
 */
const TOLERANCE: Millis = 60_000

/** The voters must have rolled back a removal within this time of its target's return. */
const ROLLBACK_TIME: Millis = 10_000

/** Cached, because the same record is polled many times. */
const getBalance = memoize((record: RingRecord): Balance | undefined =>
  parseClusterSettings(record.config).autoRebalance ? judgeBalance(record) : undefined,
)

type Report = (check: RingCheckName, host: VirtualHost, what: string) => void

export class PolicyChecks {
  private readonly hosts: () => readonly VirtualHost[]
  private readonly report: Report
  private readonly auditedAt = new Map<VirtualHost, Millis>()
  private sampledAt: Millis = 0
  private jumpedSinceSample: Millis = 0
  /** How long a quorum of voters has been running without seeing each member. */
  private readonly downtimes = new Map<HostId, Millis>()
  /** When each member was last found to be due for autoReplace. */
  private readonly lastDueAt = new Map<HostId, Millis>()
  /** Since when a quorum of voters has seen each member without a break. */
  private readonly seenSince = new Map<HostId, Millis>()
  /** For each absent member, the time for which its removal was allowed, less that for which it was not. */
  private readonly allowedFor = new Map<HostId, Millis>()
  /** When that time was last found to be long enough. */
  private readonly lastAllowedAt = new Map<HostId, Millis>()
  private readonly operatorRequests = new Set<string>()
  /** Nodes whose join was rejected with a reason. */
  private readonly rejected = new Set<HostId>()

  constructor(hosts: () => readonly VirtualHost[], report: Report) {
    this.hosts = hosts
    this.report = report
  }

  noteOperatorRequest(id: string): void {
    this.operatorRequests.add(id)
  }

  noteRejection({ hostId }: VirtualHost): void {
    this.rejected.add(hostId)
  }

  /** Called after a jump over idle time, during which the voters were running. */
  noteJump(duration: Millis): void {
    this.jumpedSinceSample += duration
  }

  /** Called after each step of a node. */
  afterStep(host: VirtualHost, newest: RingRecord | undefined, now: Millis): void {
    if (newest !== undefined && now - this.sampledAt >= SAMPLE_INTERVAL) this.sample(newest, now)
    if (now - (this.auditedAt.get(host) ?? 0) < SAMPLE_INTERVAL) return
    this.auditedAt.set(host, now)
    const missed = findDataAgent(host)?.auditRulesNow()
    if (missed !== undefined) this.report('rule cache', host, missed)
  }

  private sample(record: RingRecord, now: Millis): void {
    // No node takes a step while all are off, so that time is left out here.
    const elapsed = Math.min(now - this.sampledAt, 2 * SAMPLE_INTERVAL + this.jumpedSinceSample)
    this.sampledAt = now
    this.jumpedSinceSample = 0
    const { autoReplace, autoReplaceAfter } = parseClusterSettings(record.config)
    const voters = getRingVoters(record).map(({ hostId }) => hostId)
    const running = this.hosts().flatMap(({ node, hostId }) =>
      node !== undefined && voters.includes(hostId) ? [node] : [],
    )
    const quorum = majority(voters.length)
    if (running.length < quorum) return
    const seen = record.members.filter(
      ({ hostId }) => running.filter((node) => node.isPresent(hostId)).length >= quorum,
    )
    const forbidden = autoReplace ? listIndispensable(record, seen) : []
    const length = autoReplaceAfter * 1000
    for (const member of record.members) {
      const { hostId } = member
      const isSeen = seen.includes(member)
      if (isSeen) this.seenSince.set(hostId, this.seenSince.get(hostId) ?? now)
      else this.seenSince.delete(hostId)
      const downtime = isSeen ? 0 : (this.downtimes.get(hostId) ?? 0) + elapsed
      this.downtimes.set(hostId, downtime)
      if (autoReplace && downtime >= length - TOLERANCE) this.lastDueAt.set(hostId, now)
      const change = forbidden.includes(hostId) ? -elapsed : elapsed
      const allowedFor = isSeen ? 0 : Math.max(0, (this.allowedFor.get(hostId) ?? 0) + change)
      this.allowedFor.set(hostId, Math.min(length, allowedFor))
      if (change > 0 && allowedFor >= length - TOLERANCE) this.lastAllowedAt.set(hostId, now)
    }
  }

  /** Checks the automatic removals that begin or complete with a new record. */
  checkRemovals(parent: RingRecord, record: RingRecord, now: Millis): void {
    const [host] = this.hosts()
    if (host === undefined || !parseClusterSettings(parent.config).autoReplace) return
    for (const { id, kind, nodes } of parent.moves) {
      if (kind !== 'remove' || this.operatorRequests.has(id)) continue
      for (const hostId of nodes) {
        const upFor = Math.round(now - (this.seenSince.get(hostId) ?? now))
        if (upFor > ROLLBACK_TIME && findRingMember(record, hostId) === undefined)
          this.report(
            'way back',
            host,
            `${getNodeName(parent, hostId)} is removed after it has been up for ${upFor} ms`,
          )
      }
    }
    for (const { id, kind, nodes } of record.moves) {
      const isNew = parent.moves.every((move) => move.id !== id)
      if (kind !== 'remove' || !isNew || this.operatorRequests.has(id)) continue
      for (const hostId of nodes) {
        const isRecent = (times: ReadonlyMap<HostId, Millis>): boolean =>
          now - (times.get(hostId) ?? -Infinity) <= TOLERANCE
        const describe = (spans: ReadonlyMap<HostId, Millis>): string =>
          `${getNodeName(parent, hostId)} is removed after ${Math.round(spans.get(hostId) ?? 0)} ms`
        if (!isRecent(this.lastDueAt))
          this.report('downtime', host, `${describe(this.downtimes)} of observed downtime`)
        else if (!isRecent(this.lastAllowedAt))
          this.report('way back', host, `${describe(this.allowedFor)} in which that was allowed`)
      }
    }
  }

  /** Checks that no node joins beside the member that it was before it lost its disk. */
  checkJoins(record: RingRecord): void {
    for (const host of this.hosts()) {
      const predecessor = findRingMember(record, host.lostDisk?.hostId ?? '')
      const joins = listMoveParts(record).some(({ kind, nodes }) => {
        return kind === 'join' && nodes.includes(host.hostId)
      })
      if (joins && predecessor?.state === 'normal')
        this.report('own place', host, 'joins beside the member that it was')
    }
  }

  /**
   * What the policies have yet to do. A dead member stays only if a keyspace needs its rack.
   * @param kept the names of dead members that the scenario expects to stay
   */
  findUnfinished(record: RingRecord, kept?: readonly string[]): string[] {
    const live = this.hosts().filter(({ node }) => node !== undefined)
    const dead = this.listDeadMembers(record, kept)
    const outside = live.filter(({ hostId }) => {
      const isKnown =
        (findRingMember(record, hostId) ?? findBannedNode(record, hostId)) !== undefined
      return !isKnown && !this.rejected.has(hostId)
    })
    const unfinished = [
      ...dead
        .filter((member) => !isLastOfNeededRack(record, member))
        .map(({ name }) => `${name} is dead and still a member`),
      ...outside.map(({ name }) => `${name} has not joined`),
      ...record.moves.map(({ kind }) => `a ${kind} is in progress`),
    ]
    // No rebalance starts while a member is down.
    if (unfinished.length + dead.length > 0) return unfinished
    return getBalance(record) === 'due' ? ['the ring is not rebalanced'] : []
  }

  listDeadMembers({ members }: RingRecord, kept: readonly string[] = []): RecordMember[] {
    const live = this.hosts().filter(({ node }) => node !== undefined)
    return members.filter(
      (member) =>
        !kept.includes(member.name) && live.every(({ hostId }) => hostId !== member.hostId),
    )
  }

  /** Whether the ring stays above `rebalanceAbove`, because no pass is known that gains enough. */
  staysUneven(record: RingRecord): boolean {
    return getBalance(record) === 'no gain'
  }
}

/** Whether, without the member, its datacenter would have fewer racks than a keyspace has replicas. */
function isLastOfNeededRack({ members, keyspaces }: RingRecord, member: RecordMember): boolean {
  const others = members.filter((it) => it !== member && it.dc === member.dc)
  const racks = new Set(others.map(({ rack }) => rack))
  return (
    !racks.has(member.rack) &&
    keyspaces.some(
      ({ replication }) =>
        replication.kind === 'network' &&
        racks.size < (replication.factors.get(member.dc)?.all ?? 0),
    )
  )
}

/**
 * Returns absent members that autoReplace must not remove now: those with a range that lacks a
 * majority, and those of an absent rack that holds one of each range's replicas.
 */
function listIndispensable(record: RingRecord, seen: readonly RecordMember[]): HostId[] {
  if (seen.length === record.members.length) return []
  const ring = getTokenRing(record)
  const isAbsent = ({ id }: { readonly id: HostId }): boolean =>
    seen.every(({ hostId }) => hostId !== id)
  return record.keyspaces.flatMap(({ replication }) => {
    if (replication.kind !== 'network') return []
    const placement = getPlacement(ring, replication)
    const ranges = Array.from({ length: ring.size }, (_, i) => placement.replicasAt(i))
    return ring.members
      .filter((member) => {
        if (!isAbsent(member)) return false
        const local = ring.members.filter(({ dc }) => dc === member.dc)
        const racks = new Set(local.map(({ rack }) => rack))
        const isRackNeeded = racks.size === replication.factors.get(member.dc)?.all
        if (isRackNeeded && local.filter(({ rack }) => rack === member.rack).every(isAbsent))
          return true
        return ranges.some((all) => {
          const replicas = all.filter(({ dc }) => dc === member.dc)
          const running = replicas.filter((each) => !isAbsent(each))
          return replicas.includes(member) && running.length < majority(replicas.length)
        })
      })
      .map(({ id }) => id)
  })
}
