/** One attempt to read a row, including its read repair. */
import { NEVER, type Millis } from '../../../../base/machine.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import { isSameWrite } from '../store/row-fence.ts'
import { getTieVerdict, judgeRow, type RowEvidence } from '../store/row-verdict.ts'
import { compareVersions, toTombstone } from '../version.ts'
import type { AttemptRequest, AttemptSuccess, ReadCommand, ReplicaAttempt } from './attempts.ts'
import type { AttemptTargets } from './attempt-targets.ts'
import { AckTally, type AckRequirement } from './consistency.ts'
import type { ReplicaResponse } from './request.ts'

/**
 * How many replicas must respond to a read, and how many must then hold the version that it
 * returns.
 */
interface ReadRequirements {
  /** For the replicas that are read from, which must respond and end up holding the version. */
  readonly readSet: readonly AckRequirement[]
  /**
   * For the replicas on the other side of a range movement, which must end up holding the version.
   */
  readonly movingSet: readonly AckRequirement[]
}

/**
 * Reads the newest version of a row. Contacts as many replicas as the level needs, nearest first,
 * and the rest of those that count towards it if the first are slow.
 *
 * Read repair is blocking: the read completes only once enough replicas hold the newest version
 * that no later read at the same level can return an older one. During a range movement this
 * applies to both the old and the new replicas, because later reads go to the new ones, or to the
 * old ones if the movement is cancelled.
 */
export class ReadAttempt implements ReplicaAttempt {
  tally: AckTally
  wakeAt: Millis = NEVER
  private readonly command: ReadCommand
  private readonly requirements: ReadRequirements // bounded by the datacenters
  private readonly targets: AttemptTargets
  /** The newest version received so far. */
  private newest: Uint8Array | null = null
  /**
   * The replicas to read first, while the remote ones among them wait for a local response, whose
   * digest they are sent. Bounded by the replicas.
   */
  private deferred: readonly HostId[] | undefined
  /** Replicas that were sent the read; bounded by the replicas. */
  private readonly requested = new Set<HostId>()
  /** Replicas that are down, did not respond, or rejected the request; bounded by the replicas. */
  private readonly failed = new Set<HostId>()
  /**
   * The newest version that each replica is known to hold, or null if it lacks the row; bounded by
   * the replicas.
   */
  private readonly store = new Map<HostId, Uint8Array | null>()
  /**
   * The unacknowledged read repair sent to each replica; bounded by the replicas. At most one is in
   * flight per replica, so that an acknowledgement identifies the version.
   */
  private readonly repairs = new Map<HostId, Uint8Array>()
  /** Replicas that returned an older version; bounded by the replicas. */
  private readonly outdated = new Set<HostId>()
  /**
   * The last version that a replica rejected as a read repair because it knows the row to be
   * deleted.
   */
  private rejectedAsDeleted: Uint8Array | null = null
  /**
   * Set once enough replicas have responded. From then on, only replicas that hold the newest
   * version count.
   */
  private isRepairing = false

  constructor(command: ReadCommand, requirements: ReadRequirements, targets: AttemptTargets) {
    this.command = command
    this.requirements = requirements
    this.targets = targets
    this.tally = new AckTally(requirements.readSet)
  }

  success(): AttemptSuccess {
    return { kind: 'row', value: this.newest, repaired: [...this.outdated].sort() }
  }

  begin(): readonly AttemptRequest[] {
    const { requirements, targets } = this
    this.failAbsentReplicas(targets.order)
    for (const { from } of requirements.movingSet) this.failAbsentReplicas(from)
    const first = targets.selectFirst(requirements.readSet)
    const local = first.filter((hostId) => !targets.receivesDigest(hostId))
    const now = targets.startedAt
    if (local.length === 0 || local.length === first.length)
      return this.requestWithRetry(first, now)
    this.deferred = first
    return this.requestWithRetry(local, now)
  }

  handleResponse(
    replica: HostId,
    response: ReplicaResponse | undefined,
    now: Millis,
  ): readonly AttemptRequest[] {
    const requests = this.recordResponse(replica, response)
    return this.deferred === undefined ? requests : [...requests, ...this.hedge(now)]
  }

  /** Contacts the deferred replicas if there are any, and otherwise all remaining ones. */
  hedge(now: Millis): readonly AttemptRequest[] {
    const { deferred } = this
    this.deferred = undefined
    return deferred === undefined ? this.requestFromAll() : this.requestWithRetry(deferred, now)
  }

  private failAbsentReplicas(hostIds: readonly HostId[]): void {
    for (const hostId of hostIds) {
      if (this.targets.isPresent(hostId)) continue
      this.failed.add(hostId)
      this.tally.reject(hostId)
    }
  }

  private recordResponse(
    replica: HostId,
    response: ReplicaResponse | undefined,
  ): readonly AttemptRequest[] {
    switch (response?.kind) {
      case 'row':
        return this.recordVersion(replica, response.value)
      case 'written': {
        const repair = this.repairs.get(replica) ?? null
        this.repairs.delete(replica)
        return this.recordVersion(replica, repair)
      }
      case 'gone':
        return this.handleRepairRejected(replica)
      case 'stale':
      case 'refused':
      case 'guarded':
      case 'late':
      case 'open':
      case 'moment':
      case undefined:
        return this.handleReplicaFailure(replica)
    }
  }

  /**
   * Records that a replica holds a version, which it either returned or acknowledged as a read
   * repair.
   */
  private recordVersion(replica: HostId, version: Uint8Array | null): readonly AttemptRequest[] {
    // The response to the read may arrive after the acknowledgement of the repair, so keep the
    // newer version.
    const knownVersion = this.store.get(replica) ?? null
    this.store.set(replica, compareVersions(version, knownVersion) > 0 ? version : knownVersion)
    if (compareVersions(version, this.newest) > 0) this.newest = version
    if (this.isNewestResurrected) return this.deleteResurrectedRow()
    if (!this.isRepairing) {
      this.tally.accept(replica)
      if (!this.tally.isMet) return []
      this.isRepairing = true
      // In the usual case the replicas agree, and the read is complete.
      if (this.isUnanimous && this.requirements.movingSet.length === 0) return []
    }
    this.recount()
    return this.sendReadRepairs()
  }

  /** Whether all replicas that have responded hold the newest version. */
  private get isUnanimous(): boolean {
    for (const version of this.store.values())
      if (compareVersions(version, this.newest) !== 0) return false
    return true
  }

  /** Handles a replica that rejected a read repair because it knows the row to be deleted. */
  private handleRepairRejected(replica: HostId): readonly AttemptRequest[] {
    this.rejectedAsDeleted = this.repairs.get(replica) ?? null
    if (compareVersions(this.rejectedAsDeleted, this.newest) < 0) {
      // Another replica has returned a newer version meanwhile, so send that one instead.
      this.repairs.delete(replica)
      return this.sendReadRepairs()
    }
    this.failed.add(replica)
    return this.isNewestResurrected
      ? this.deleteResurrectedRow()
      : this.handleReplicaFailure(replica)
  }

  /** Continues without a replica, and contacts all remaining replicas immediately. */
  private handleReplicaFailure(hostId: HostId): readonly AttemptRequest[] {
    this.failed.add(hostId)
    this.recount()
    return this.requestFromAll()
  }

  /** Whether the newest version was deleted and then resurrected by a stale disk. */
  private get isNewestResurrected(): boolean {
    const { newest, rejectedAsDeleted, store } = this
    if (rejectedAsDeleted === null || compareVersions(rejectedAsDeleted, newest) !== 0) return false
    const evidence = this.targets.order.map((hostId): RowEvidence => {
      const version = store.get(hostId)
      if (version === undefined) return 'unknown'
      return version !== null && isSameWrite(version, rejectedAsDeleted) ? 'has' : 'lacks'
    })
    const tie = getTieVerdict(evidence.length)
    return judgeRow(evidence, { isDisputed: true, tie }) === 'deleted'
  }

  /**
   * Repairs the replicas with a tombstone that has the resurrected version's timestamp, and so
   * supersedes it.
   */
  private deleteResurrectedRow(): readonly AttemptRequest[] {
    if (this.newest !== null) this.newest = toTombstone(this.newest)
    this.rejectedAsDeleted = null
    // Replicas that rejected the version will accept its tombstone, so they count again.
    for (const hostId of this.store.keys())
      if (this.failed.delete(hostId)) this.repairs.delete(hostId)
    this.isRepairing = true
    this.recount()
    return this.sendReadRepairs()
  }

  /**
   * Rebuilds the tally from the replicas that have responded or, during read repair, those that
   * hold the newest version.
   */
  private recount(): void {
    const { requirements, isRepairing, newest } = this
    // If no replica has the row, no later read can return an older version.
    const mustPersist = isRepairing && newest !== null
    this.tally = new AckTally(
      mustPersist ? [...requirements.readSet, ...requirements.movingSet] : requirements.readSet,
    )
    for (const [hostId, version] of this.store)
      if (!isRepairing || compareVersions(version, newest) === 0) this.tally.accept(hostId)
    for (const hostId of this.failed) this.tally.reject(hostId)
  }

  /**
   * Sends the newest version to all outdated replicas, and to those on the other side of a range
   * movement until enough of them hold it.
   */
  private sendReadRepairs(): AttemptRequest[] {
    const { newest, command, store, repairs, failed, tally } = this
    if (newest === null) return []
    const outdated = [...store.keys()].filter(
      (hostId) => compareVersions(store.get(hostId) ?? null, newest) < 0,
    )
    for (const hostId of outdated) this.outdated.add(hostId)
    const unmet = this.requirements.movingSet.filter((requirement) => !tally.meets(requirement))
    const uncontacted = unmet.flatMap(({ from }) =>
      from.filter((hostId) => !store.has(hostId) && !failed.has(hostId)),
    )
    const idle = [...new Set([...outdated, ...uncontacted])].filter(
      (hostId) => !repairs.has(hostId),
    )
    for (const hostId of idle) repairs.set(hostId, newest)
    const entry = { key: command.key, value: newest }
    return idle.map((to) => ({ to, command: { kind: 'write', entry, repairs: true } }))
  }

  private requestWithRetry(hostIds: readonly HostId[], now: Millis): AttemptRequest[] {
    this.wakeAt = this.targets.getRetryTime(hostIds, this.requirements.readSet, now)
    return this.requestOnce(hostIds)
  }

  private requestFromAll(): AttemptRequest[] {
    this.wakeAt = NEVER
    this.deferred = undefined
    return this.requestOnce(this.targets.listCandidates(this.requirements.readSet))
  }

  private requestOnce(hostIds: readonly HostId[]): AttemptRequest[] {
    const { command, newest, targets } = this
    const unrequested = hostIds.filter((hostId) => !this.requested.has(hostId))
    for (const hostId of unrequested) this.requested.add(hostId)
    return unrequested.map((to) =>
      newest !== null && targets.receivesDigest(to)
        ? { to, command, knownVersion: newest }
        : { to, command },
    )
  }
}
