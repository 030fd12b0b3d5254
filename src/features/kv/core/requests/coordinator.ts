/**
 * Coordinates one read or write, as a state machine. The coordinator sends requests to the replicas
 * in the ring record, counts their responses, and retries under a newer record, all within one
 * deadline. Any node can coordinate, whether or not it is a replica of the key. Before finishing,
 * the coordinator checks the record again: if the row's replicas have changed, the responses do not
 * count.
 *
 * Each attempt runs under one record, and decides which replicas to contact and when their
 * responses suffice:
 *
 * - `createQueryAttempt` reads the replicas' latest timestamp or their version of the row before a
 *   write, or presents a fencing token to them.
 * - `createWriteAttempt` sends a version to all replicas.
 * - `ReadAttempt` reads from as many replicas as the consistency level needs, and repairs outdated
 *   ones.
 * - `RestoreAttempt` reads a row that is corrupt on this node from the other replicas.
 */
import { assert } from '../../../../base/assert.js'
import type { ConsistencyLevel } from '../../../../base/consistency-level.js'
import { NEVER, type Millis } from '../../../../base/machine.js'
import type { HostId } from '../../../../gossip/identity.js'
import type { Member } from '../../../../ring/member.js'
import { majority, type RingRecord } from '../../../../cluster/record/record.js'
import {
  addGlobalQuorum,
  getPendingSetRequirements,
  getAckRequirements,
  getRowRecoveryRequirements,
  AckTally,
  type AckRequirement,
  type AckShortfall,
} from './consistency.js'
import {
  includesReplica,
  getReplicaPlan,
  isSameReplicaPlan,
  type ReplicaSet,
  type ReplicaPlan,
  type RowLocation,
} from '../../../../cluster/plan/replica-plan.js'
import { hasFeature } from '../../../../cluster/record/features.js'
import { decodeRowLocation } from '../row.js'
import {
  ROW_CORRUPT_REASON,
  describeRejection,
  getCommandKey,
  type ReplicaResponse,
  type ReplicaCommand,
  type FetchRecordEffect,
  type ReplicaRowRequest,
} from './request.js'
import { compareVersions, toTombstone, type RowGuard } from '../version.js'
import { isSameWrite, mergeVersions } from '../store/row-fence.js'
import { maxHlcTime, MIN_HLC_TIME, type HlcTime } from '../hybrid-clock.js'

/** A command for the replicas of a row, with its consistency level. */
export interface ReplicaOperation {
  readonly level: ConsistencyLevel
  /** With LOCAL_QUORUM: a majority of all replicas must respond too. */
  readonly alsoGlobal?: true
  readonly command: ReplicaCommand
  /** For a read: the local row is corrupt, and is to be restored from the other replicas. */
  readonly restoresLocalRow?: boolean
  /**
   * With `restoresLocalRow`: consider only writes acknowledged by a global majority, which includes
   * all fenced writes.
   */
  readonly globalQuorumOnly?: true
  /**
   * For a read that replays a hint: the replica that missed a write, and must end up with the
   * newest version.
   */
  readonly hintedReplica?: HostId
  /**
   * For a read or token presentation before a write. The result is not returned to a client, so no
   * read repair is needed, and a corrupt replica counts as having responded.
   */
  readonly isPreWrite?: true
}

/** The coordinator's view of the ring, which it rereads at every step. */
export interface RingReader {
  readonly self: HostId
  readonly dc: string
  /** undefined before the node belongs to a cluster. */
  readonly record: RingRecord | undefined
  /** Overrides how a row's replicas are derived from the ring record. */
  placesOf?(location: RowLocation): ReplicaPlan | undefined
  isPresent(hostId: HostId): boolean
  /**
   * Whether a replica may be missing writes, so that reads contact it last. If absent, no replica
   * is behind.
   */
  isBehind?(hostId: HostId): boolean
}

/** Why a read or a write failed. */
export type RowErrorCode =
  /** Too few replicas are up for the consistency level, so no request was sent. */
  | 'unavailable'
  /** Too many replicas rejected the request or were unreachable. */
  | 'refused'
  | 'timeout'
  /**
   * A write was retried so late that it may have been applied and then deleted, with the tombstone
   * already purged.
   */
  | 'forgotten'
  /** The row is corrupt on so many replicas that it cannot be recovered. */
  | 'lost'
  /** The keyspace does not exist, or the node has no ring record yet. */
  | 'no keyspace'
  /**
   * A lock guards the row, and the client presented no fencing token, a lower one, or another
   * lock's.
   */
  | 'guarded'
  /** The cluster's feature level is too low for row fencing. */
  | 'level'

/** A read or write that did not meet its consistency level. The field names are public API. */
export interface RowOperationFailure {
  readonly kind: 'failed'
  /** The error code. */
  readonly trouble: RowErrorCode
  /** The epoch of the last attempt's ring record; 0 if there was none. */
  readonly epoch: number
  /**
   * For each replica set with too few acknowledgements: how many were needed, and which replicas
   * did not send one.
   */
  readonly short: readonly AckShortfall[]
  /**
   * The replicas' reasons for rejecting the request, at most one each, prefixed with the host ID.
   */
  readonly said: readonly string[]
  /** The lock that guards the row, if a replica rejected the client because of it. */
  readonly guard?: RowGuard
  /**
   * The write barrier that rejected the write: replicas accept no new write up to this time (epoch
   * ms).
   */
  readonly late?: Millis
  /** Some replicas may have stored the write, though fewer than the level requires. */
  readonly doubt?: true
  /**
   * Why the request needed replicas beyond its consistency level: it presented the first fencing
   * token of the row, or wrote a fenced row at LOCAL_QUORUM. See `datacenter-fencing.ts`.
   */
  readonly escalation?: 'first-token' | 'fenced-row'
}

/** The result of a read or write. */
export type RowOperationOutcome = (Success & SuccessInfo) | RowOperationFailure

interface SuccessInfo {
  readonly epoch: number
  /** How many attempts it took. */
  readonly attempts: number
}

export type CoordinatorEffect =
  | {
      readonly kind: 'call'
      /**
       * Must be passed back with the response, because responses to earlier attempts are ignored.
       */
      readonly attempt: number
      readonly request: ReplicaRowRequest
    }
  | FetchRecordEffect
  | { readonly kind: 'done'; readonly outcome: RowOperationOutcome }

/**
 * How long a read waits for its first replicas before contacting the rest (speculative retry). Also
 * how long a request rejected by a row fence waits for the remaining replicas. Longer than a
 * healthy replica takes, but short compared with a client's timeout.
 */
const HEDGE_DELAY_MS: Millis = 50

interface ActiveAttempt {
  readonly attempt: Attempt
  readonly replicaPlan: ReplicaPlan
  readonly epoch: number
  /** When the attempt stops waiting for slow replicas. */
  readonly hedgeAt: Millis
}

export class Coordinator {
  private readonly operation: ReplicaOperation
  private readonly ring: RingReader
  private readonly deadline: Millis
  private current: ActiveAttempt | undefined
  /** The number of attempts started, which also identifies the current one. */
  private attempts = 0
  /**
   * The highest epoch reported in a stale-ring rejection. The next attempt waits until this node
   * has reached it.
   */
  private requiredEpoch = 0
  private finished = false
  /** Each replica's last reason for rejection; bounded by the replicas contacted. */
  private readonly rejectionReasons = new Map<HostId, string>()
  private rejectingFence: RowGuard | undefined
  /**
   * After a rejection by a row fence, the time at which the attempt stops waiting for the remaining
   * replicas.
   */
  private fenceTimeoutAt: Millis = NEVER
  private writeBarrier: Millis | undefined
  /**
   * The number of replicas that were sent the write and have not confirmed that they did not store
   * it.
   */
  private possiblyStoredCount = 0
  /** The number of replicas that were sent the write and have not responded yet. */
  private pendingWriteCount = 0
  /** Bounded by the effects of one step. */
  private effects: CoordinatorEffect[] = []

  constructor(operation: ReplicaOperation, ring: RingReader, deadline: Millis) {
    this.operation = operation
    this.ring = ring
    this.deadline = deadline
  }

  get wakeAt(): Millis {
    if (this.finished) return NEVER
    return Math.min(this.deadline, this.fenceTimeoutAt, this.current?.attempt.wakeAt ?? NEVER)
  }

  begin(now: Millis): readonly CoordinatorEffect[] {
    assert(this.attempts === 0, 'an operation begins once')
    this.startAttempt(now)
    return this.drain()
  }

  /**
   * Handles a replica's response.
   * @param response undefined if the replica was unreachable or the connection broke
   */
  handleResponse(
    replica: HostId,
    attempt: number,
    response: ReplicaResponse | undefined,
    now: Millis,
  ): readonly CoordinatorEffect[] {
    const { current } = this
    if (response !== undefined && NOT_STORED_RESPONSES.has(response.kind))
      this.possiblyStoredCount--
    this.pendingWriteCount--
    if (this.finished || current === undefined || attempt !== this.attempts) return []
    if (response === undefined) this.rejectionReasons.set(replica, 'unreachable')
    else if (response.kind === 'stale') this.handleStaleEpoch(response.epoch, replica)
    else if (response.kind === 'refused')
      this.rejectionReasons.set(replica, describeRejection(response.why))
    else if (response.kind === 'guarded') this.handleFenceRejection(response.guard, current.hedgeAt)
    else if (response.kind === 'late')
      this.writeBarrier = Math.max(this.writeBarrier ?? 0, response.upTo)
    this.send(current.attempt.handleResponse(replica, response))
    return this.advance(now)
  }

  /** Advances the operation after a ring change or when a timer is due. */
  tick(now: Millis): readonly CoordinatorEffect[] {
    const { current } = this
    if (this.finished) return []
    if (now >= this.deadline) {
      this.fail('timeout', current)
      return this.drain()
    }
    if (current !== undefined && now >= current.attempt.wakeAt)
      this.send(current.attempt.hedge?.() ?? [])
    if (now >= this.fenceTimeoutAt) {
      this.fenceTimeoutAt = NEVER
      current?.attempt.tally.rejectPending()
    }
    return this.advance(now)
  }

  /** Finishes the operation, starts another attempt, or keeps waiting. */
  private advance(now: Millis): readonly CoordinatorEffect[] {
    const { current, ring } = this
    if (current === undefined) return this.drain()
    const { tally } = current.attempt
    const epoch = ring.record?.epoch ?? 0
    const outdated = this.requiredEpoch > current.epoch
    if (outdated ? epoch >= this.requiredEpoch : !this.isPlanCurrent(current))
      this.startAttempt(now)
    else if (tally.isMet)
      this.finish({ ...current.attempt.success(), epoch: current.epoch, attempts: this.attempts })
    else if (tally.isImpossible && !outdated && !this.mayRetryWithLaterTimestamp)
      this.failAttempt('refused', current)
    return this.drain()
  }

  /**
   * Whether to wait for the pending replicas, because the write can be retried with a later
   * timestamp if none of them stores it.
   */
  private get mayRetryWithLaterTimestamp(): boolean {
    return (
      this.writeBarrier !== undefined &&
      this.pendingWriteCount > 0 &&
      this.possiblyStoredCount === this.pendingWriteCount
    )
  }

  /** Whether the current ring record still gives the row the same replicas as this attempt. */
  private isPlanCurrent({ replicaPlan, epoch }: ActiveAttempt): boolean {
    const { record } = this.ring
    return record?.epoch === epoch || isSameReplicaPlan(replicaPlan, this.getCurrentPlan())
  }

  private startAttempt(now: Millis): void {
    const { ring } = this
    const replicaPlan = this.getCurrentPlan()
    this.attempts++
    this.current = undefined
    this.fenceTimeoutAt = NEVER
    if (ring.record === undefined || replicaPlan === undefined) return this.fail('no keyspace')
    const { epoch } = ring.record
    const hedgeAt = now + HEDGE_DELAY_MS
    const attempt = this.createAttempt(replicaPlan, hedgeAt)
    this.current = { attempt, replicaPlan, epoch, hedgeAt }
    const requests = attempt.begin()
    if (attempt.tally.isImpossible) this.failAttempt('unavailable', this.current)
    else this.send(requests)
  }

  private createAttempt(replicaPlan: ReplicaPlan, hedgeAt: Millis): Attempt {
    const { command, level, isPreWrite = false, alsoGlobal = false } = this.operation
    const { dc } = this.ring
    const { writes, reads } = replicaPlan
    const getRequirements = (replicaSet: ReplicaSet): AckRequirement[] => {
      const requirements = getAckRequirements(level, replicaSet, dc)
      return alsoGlobal ? addGlobalQuorum(requirements, replicaSet) : requirements
    }
    const createTargets = (order: readonly Member[]): AttemptTargets => ({
      order: order.map(({ id }) => id),
      isPresent: (hostId) => this.ring.isPresent(hostId),
      hedgeAt,
    })
    if (command.kind === 'moment' || (command.kind === 'read' && isPreWrite))
      return createQueryAttempt(
        command,
        getRequirements(reads),
        createTargets(reads.members),
        isPreWrite,
      )
    if (command.kind !== 'read') {
      const requirements = writes.flatMap(getRequirements)
      const targets = createTargets(preferLocalDc(unionMembers(writes), dc))
      return command.kind === 'write'
        ? createWriteAttempt(command, requirements, targets)
        : createQueryAttempt(command, requirements, targets, isPreWrite)
    }
    if (this.operation.restoresLocalRow === true) {
      const { self } = this.ring
      const rest = reads.members.filter(({ id }) => id !== self)
      const requirements = getRowRecoveryRequirements(
        reads,
        self,
        this.operation.globalQuorumOnly ? undefined : dc,
      )
      return new RestoreAttempt(command, requirements, createTargets(rest))
    }
    const others = writes.filter((replicaSet) => replicaSet !== reads)
    const { hintedReplica } = this.operation
    const requirements = {
      readSet: [...getRequirements(reads), ...this.getHintReplayRequirements(reads)],
      movingSet: [
        ...others.flatMap((replicaSet) => getPendingSetRequirements(level, replicaSet, dc)),
        ...requireHintTarget(hintedReplica, others),
      ],
    }
    // A replica that keeps the range counts towards both the old and the new set. Reading those
    // first means that the read rarely has to push its version to other replicas.
    const staying = reads.members.filter(({ id }) =>
      others.every((replicaSet) => includesReplica(replicaSet, id)),
    )
    const leaving = reads.members.filter((member) => !staying.includes(member))
    const localFirst = preferLocalDc([...staying, ...leaving], dc)
    const isBehind = ({ id }: Member): boolean => this.ring.isBehind?.(id) ?? false
    const order = moveToFront(localFirst, (member) => !isBehind(member))
    return new ReadAttempt(command, requirements, createTargets(order))
  }

  /**
   * Hint replay needs a response from the hinted replica and from every live replica, because a
   * write at ONE may exist on a single replica that a quorum could miss.
   */
  private getHintReplayRequirements({ members }: ReplicaSet): AckRequirement[] {
    const { hintedReplica } = this.operation
    if (hintedReplica === undefined) return []
    const needed = members.filter(({ id }) => id === hintedReplica || this.ring.isPresent(id))
    return needed.map(({ id }) => ({ count: 1, from: [id] }))
  }

  private getCurrentPlan(): ReplicaPlan | undefined {
    return findReplicaPlan(this.ring, getCommandKey(this.operation.command))
  }

  private handleStaleEpoch(epoch: number, replica: HostId): void {
    this.requiredEpoch = Math.max(this.requiredEpoch, epoch)
    if ((this.ring.record?.epoch ?? 0) < epoch)
      this.effects.push({ kind: 'behind', epoch, by: replica })
  }

  private send(requests: readonly ReplicaRequest[]): void {
    const { current, attempts, ring } = this
    if (current === undefined) return
    const { epoch } = current
    const coordinator = ring.self
    const isLevel1 = !hasFeature(ring.record?.features ?? 0, 'rowFencing')
    for (const { to, command: requested } of requests) {
      if (requested.kind === 'write' && requested.repairs !== true) {
        this.possiblyStoredCount++
        this.pendingWriteCount++
      }
      const command = isLevel1 ? toLevel1Request(requested) : requested
      this.effects.push({
        kind: 'call',
        attempt: attempts,
        request: { epoch, by: coordinator, to, ask: command },
      })
    }
  }

  private failAttempt(errorCode: RowErrorCode, current: ActiveAttempt): void {
    if (errorCode === 'refused' && this.rejectingFence !== undefined)
      return this.fail('guarded', current)
    this.fail(current.attempt.isLost === true ? 'lost' : errorCode, current)
  }

  private fail(errorCode: RowErrorCode, current?: ActiveAttempt): void {
    const epoch = current?.epoch ?? this.ring.record?.epoch ?? 0
    const shortfalls = current?.attempt.tally.shortfalls ?? []
    const reasons = [...this.rejectionReasons].sort().map(([hostId, why]) => `${hostId}: ${why}`)
    const { rejectingFence, writeBarrier, possiblyStoredCount } = this
    const details = {
      ...(rejectingFence && { guard: rejectingFence }),
      ...(writeBarrier !== undefined && { late: writeBarrier }),
      ...(possiblyStoredCount > 0 && { doubt: true as const }),
    }
    this.finish({
      kind: 'failed',
      trouble: errorCode,
      epoch,
      short: shortfalls,
      said: reasons,
      ...details,
    })
  }

  /**
   * Records a rejection by a row fence, keeping the highest token because that one eventually wins.
   */
  private handleFenceRejection(guard: RowGuard, hedgeAt: Millis): void {
    this.fenceTimeoutAt = hedgeAt
    if (this.rejectingFence === undefined || guard.token > this.rejectingFence.token)
      this.rejectingFence = guard
  }

  private finish(outcome: RowOperationOutcome): void {
    this.finished = true
    this.effects.push({ kind: 'done', outcome })
  }

  private drain(): readonly CoordinatorEffect[] {
    const { effects } = this
    this.effects = []
    return effects
  }
}

/** The current replicas of a row; undefined if the ring has no such keyspace. */
export function findReplicaPlan(ring: RingReader, key: Uint8Array): ReplicaPlan | undefined {
  const location = decodeRowLocation(key)
  if (ring.record === undefined || location === undefined) return undefined
  return ring.placesOf ? ring.placesOf(location) : getReplicaPlan(ring.record, location)
}

/** Responses that prove that the replica did not store the write. */
const NOT_STORED_RESPONSES: ReadonlySet<ReplicaResponse['kind']> = new Set([
  'late',
  'guarded',
  'open',
])

/**
 * Converts a command for agents at feature level 1, which do not distinguish repairs from client
 * writes. They need not, because no row is fenced at that level.
 */
function toLevel1Request(command: ReplicaCommand): ReplicaCommand {
  const isRepair = command.kind === 'write' && command.repairs === true
  return isRepair ? { kind: 'write', entry: command.entry } : command
}

/** Requires a hinted replica to hold the version, if it belongs to one of these replica sets. */
function requireHintTarget(
  hostId: HostId | undefined,
  sets: readonly ReplicaSet[],
): AckRequirement[] {
  const isReplica =
    hostId !== undefined && sets.some((replicaSet) => includesReplica(replicaSet, hostId))
  return isReplica ? [{ count: 1, from: [hostId] }] : []
}

function unionMembers(sets: readonly ReplicaSet[]): readonly Member[] {
  const [first, ...others] = sets
  if (first !== undefined && others.length === 0) return first.members
  const members = new Map<HostId, Member>()
  for (const replicaSet of sets)
    for (const member of replicaSet.members) members.set(member.id, member)
  return [...members.values()]
}

/** Members in the coordinator's datacenter first, otherwise in the order given. */
function preferLocalDc(members: readonly Member[], dc: string): readonly Member[] {
  return moveToFront(members, (member) => member.dc === dc)
}

function moveToFront(
  members: readonly Member[],
  isFirst: (member: Member) => boolean,
): readonly Member[] {
  if (members.every(isFirst)) return members
  return [...members.filter(isFirst), ...members.filter((member) => !isFirst(member))]
}

// ---- Attempts ----

interface ReplicaRequest {
  readonly to: HostId
  readonly command: ReplicaCommand
}

interface AttemptTargets {
  /** All replicas of the row, in the order in which a read prefers them. */
  readonly order: readonly HostId[]
  isPresent(hostId: HostId): boolean
  /** When a read stops waiting for slow replicas and contacts the rest (monotonic time). */
  readonly hedgeAt: Millis
}

/** The result of an operation that met its consistency level. */
type Success =
  | {
      readonly kind: 'written'
      /**
       * Replicas that are down or rejected the write. Those that have not responded yet may still
       * receive it.
       */
      readonly missed: readonly HostId[]
      /** The encoded version that the replicas stored, including the row's fence. */
      readonly version: Uint8Array
    }
  /**
   * The replicas recorded the write's fencing token, but its lock did not yet guard the row on all
   * of them. The write must be sent again.
   */
  | { readonly kind: 'open' }
  | {
      readonly kind: 'row'
      readonly value: Uint8Array | null
      readonly repaired: readonly HostId[]
      /**
       * For a pre-write read: a corrupt replica was counted, so the row may have had a newer
       * version.
       */
      readonly isDamaged?: true
    }
  /** At least as late as every timestamp acknowledged or read before the operation began. */
  | { readonly kind: 'moment'; readonly latest: HlcTime }

interface Attempt {
  /** The responses so far. The attempt succeeds once the tally's requirements are met. */
  readonly tally: AckTally
  /** When to call `hedge`; `NEVER` if no replicas are left to contact. */
  readonly wakeAt: Millis
  begin(): readonly ReplicaRequest[]
  /**
   * Handles a response, and returns any follow-up requests.
   * @param response undefined if the replica did not respond
   */
  handleResponse(replica: HostId, response: ReplicaResponse | undefined): readonly ReplicaRequest[]
  /**
   * Called when the replicas contacted first are slow, so that the attempt can proceed without
   * them.
   */
  hedge?(): readonly ReplicaRequest[]
  success(): Success
  /** Whether the row is corrupt on too many replicas to be recovered. */
  readonly isLost?: boolean
}

type WriteCommand = Extract<ReplicaCommand, { kind: 'write' }>
type QueryCommand = Exclude<ReplicaCommand, { kind: 'write' }>
type ReadCommand = Extract<ReplicaCommand, { kind: 'read' }>

/** Sends a write to all replicas, and counts those that have stored it durably. */
function createWriteAttempt(
  command: WriteCommand,
  requirements: readonly AckRequirement[],
  targets: AttemptTargets,
): Attempt {
  const tally = new AckTally(requirements)
  let needsResend = false
  return {
    tally,
    wakeAt: NEVER,
    begin: () => requestFromLiveReplicas(command, targets, (hostId) => tally.reject(hostId)),
    handleResponse: (replica, response) => {
      needsResend ||= response?.kind === 'open'
      if (response?.kind === 'written' || response?.kind === 'open') tally.accept(replica)
      else tally.reject(replica)
      return []
    },
    success: () =>
      needsResend
        ? { kind: 'open' }
        : { kind: 'written', missed: tally.failedReplicas, version: command.entry.value },
  }
}

/**
 * Queries all replicas and merges their responses. Once the consistency level is met, the result
 * reflects every acknowledged write. If the query presents a fencing token, the replicas reject
 * lower tokens from then on.
 */
function createQueryAttempt(
  command: QueryCommand,
  requirements: readonly AckRequirement[],
  targets: AttemptTargets,
  acceptsCorrupt: boolean,
): Attempt {
  const tally = new AckTally(requirements)
  let newest: Uint8Array | null = null
  let latest = MIN_HLC_TIME
  let sawCorrupt = false
  return {
    tally,
    wakeAt: NEVER,
    begin: () => requestFromLiveReplicas(command, targets, (hostId) => tally.reject(hostId)),
    handleResponse: (replica, response) => {
      if (response?.kind === 'moment') latest = maxHlcTime(latest, response.latest)
      if (response?.kind === 'row' && response.value !== null)
        newest = newest === null ? response.value : mergeVersions(newest, response.value)
      // Counting a corrupt replica is safe: it accepts only writes later than any version that the
      // corrupt row could have had.
      const isDamaged =
        response?.kind === 'refused' && response.why === ROW_CORRUPT_REASON && acceptsCorrupt
      sawCorrupt ||= isDamaged
      const hasResponded = isDamaged || response?.kind === 'row' || response?.kind === 'moment'
      if (hasResponded) tally.accept(replica)
      else tally.reject(replica)
      return []
    },
    success: () =>
      command.kind === 'moment'
        ? { kind: 'moment', latest }
        : { kind: 'row', value: newest, repaired: [], ...(sawCorrupt && { isDamaged: true }) },
  }
}

/**
 * Creates a request for each live replica.
 * @param onDown called for each replica that is down
 */
function requestFromLiveReplicas(
  command: ReplicaCommand,
  targets: AttemptTargets,
  onDown: (hostId: HostId) => void,
): readonly ReplicaRequest[] {
  const requests: ReplicaRequest[] = []
  for (const to of targets.order)
    if (targets.isPresent(to)) requests.push({ to, command })
    else onDown(to)
  return requests
}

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
 * and the rest if those are slow.
 *
 * Read repair is blocking: the read completes only once enough replicas hold the newest version
 * that no later read at the same level can return an older one. During a range movement this
 * applies to both the old and the new replicas, because later reads go to the new ones, or to the
 * old ones if the movement is cancelled.
 */
class ReadAttempt implements Attempt {
  tally: AckTally
  wakeAt: Millis
  private readonly command: ReadCommand
  private readonly requirements: ReadRequirements // bounded by the datacenters
  private readonly targets: AttemptTargets
  /** The newest version received so far. */
  private newest: Uint8Array | null = null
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
    this.wakeAt = targets.hedgeAt
    this.tally = new AckTally(requirements.readSet)
  }

  success(): Success {
    return { kind: 'row', value: this.newest, repaired: [...this.outdated].sort() }
  }

  begin(): readonly ReplicaRequest[] {
    const { requirements, targets } = this
    const movingReplicas = requirements.movingSet.flatMap(({ from }) => from)
    for (const hostId of [...targets.order, ...movingReplicas])
      if (!targets.isPresent(hostId)) this.failed.add(hostId)
    this.recount()
    const present = targets.order.filter((hostId) => targets.isPresent(hostId))
    const wanted = new Set(
      requirements.readSet.flatMap(({ count, from }) =>
        present.filter((hostId) => from.includes(hostId)).slice(0, count),
      ),
    )
    return this.requestOnce(present.filter((hostId) => wanted.has(hostId)))
  }

  handleResponse(
    replica: HostId,
    response: ReplicaResponse | undefined,
  ): readonly ReplicaRequest[] {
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

  hedge(): readonly ReplicaRequest[] {
    this.wakeAt = NEVER
    const { order } = this.targets
    return this.requestOnce(order.filter((hostId) => this.targets.isPresent(hostId)))
  }

  /**
   * Records that a replica holds a version, which it either returned or acknowledged as a read
   * repair.
   */
  private recordVersion(replica: HostId, version: Uint8Array | null): readonly ReplicaRequest[] {
    // The response to the read may arrive after the acknowledgement of the repair, so keep the
    // newer version.
    const knownVersion = this.store.get(replica) ?? null
    this.store.set(replica, compareVersions(version, knownVersion) > 0 ? version : knownVersion)
    if (compareVersions(version, this.newest) > 0) this.newest = version
    if (this.isNewestResurrected) return this.deleteResurrectedRow()
    this.recount()
    if (!this.isRepairing && !this.tally.isMet) return []
    this.isRepairing = true
    this.recount()
    return this.sendReadRepairs()
  }

  /** Handles a replica that rejected a read repair because it knows the row to be deleted. */
  private handleRepairRejected(replica: HostId): readonly ReplicaRequest[] {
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
  private handleReplicaFailure(hostId: HostId): readonly ReplicaRequest[] {
    this.failed.add(hostId)
    this.recount()
    return this.hedge()
  }

  /**
   * Whether the newest version was deleted and then resurrected by a stale disk. One replica's
   * report of the deletion is trusted as long as fewer than a majority can hold the version. If a
   * majority does, that replica's disk has lost the row instead.
   */
  private get isNewestResurrected(): boolean {
    const { newest, rejectedAsDeleted, store } = this
    if (rejectedAsDeleted === null || compareVersions(rejectedAsDeleted, newest) !== 0) return false
    const { order } = this.targets
    const holders = order.filter((hostId) => {
      const knownVersion = store.get(hostId)
      return (
        knownVersion === undefined ||
        (knownVersion !== null && isSameWrite(knownVersion, rejectedAsDeleted))
      )
    })
    return holders.length < majority(order.length)
  }

  /**
   * Repairs the replicas with a tombstone that has the resurrected version's timestamp, and so
   * supersedes it.
   */
  private deleteResurrectedRow(): readonly ReplicaRequest[] {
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
  private sendReadRepairs(): ReplicaRequest[] {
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

  private requestOnce(hostIds: readonly HostId[]): ReplicaRequest[] {
    const unrequested = hostIds.filter((hostId) => !this.requested.has(hostId))
    for (const hostId of unrequested) this.requested.add(hostId)
    return unrequested.map((to) => ({ to, command: this.command }))
  }
}

/**
 * Reads a row that is corrupt on this node from all other replicas, waiting for slow ones until
 * `hedgeAt`. Returns the newest version once enough replicas have responded to cover every write
 * acknowledged by a majority.
 */
class RestoreAttempt implements Attempt {
  tally: AckTally
  wakeAt: Millis
  private readonly command: ReadCommand
  private readonly requirements: readonly AckRequirement[] // at most two, see `getRowRecoveryRequirements`
  private readonly targets: AttemptTargets
  /**
   * The newest version received, with the highest presented token; null if no replica has returned
   * the row.
   */
  private newest: Uint8Array | null = null
  /**
   * The state of the row on each replica; `unavailable` if the replica is down or did not respond.
   * Bounded by the replicas.
   */
  private readonly replicaStates = new Map<HostId, 'intact' | 'corrupt' | 'unavailable'>()
  /**
   * Whether the attempt still waits for more replicas than it needs, because they may have a newer
   * version.
   */
  private waitsForAll = true

  /** @param targets the other replicas */
  constructor(
    command: ReadCommand,
    requirements: readonly AckRequirement[],
    targets: AttemptTargets,
  ) {
    this.command = command
    this.requirements = requirements
    this.targets = targets
    this.wakeAt = targets.hedgeAt
    this.tally = new AckTally(requirements)
  }

  get isLost(): boolean {
    const isIntact = (hostId: HostId): boolean => this.replicaStates.get(hostId) !== 'corrupt'
    return this.requirements.some(({ count, from }) => from.filter(isIntact).length < count)
  }

  success(): Success {
    return { kind: 'row', value: this.newest, repaired: [] }
  }

  begin(): readonly ReplicaRequest[] {
    const requests = requestFromLiveReplicas(this.command, this.targets, (hostId) =>
      this.replicaStates.set(hostId, 'unavailable'),
    )
    this.recount()
    return requests
  }

  handleResponse(
    replica: HostId,
    response: ReplicaResponse | undefined,
  ): readonly ReplicaRequest[] {
    if (response?.kind === 'row') {
      this.replicaStates.set(replica, 'intact')
      const { value } = response
      if (value !== null)
        this.newest = this.newest === null ? value : mergeVersions(this.newest, value)
    } else {
      const isDamaged = response?.kind === 'refused' && response.why === ROW_CORRUPT_REASON
      this.replicaStates.set(replica, isDamaged ? 'corrupt' : 'unavailable')
    }
    this.recount()
    return []
  }

  hedge(): readonly ReplicaRequest[] {
    this.wakeAt = NEVER
    this.waitsForAll = false
    this.recount()
    return []
  }

  private recount(): void {
    const { requirements, targets, replicaStates } = this
    const from = targets.order.filter(
      (hostId) => (replicaStates.get(hostId) ?? 'intact') === 'intact',
    )
    const all = { count: from.length, from }
    this.tally = new AckTally(this.waitsForAll ? [...requirements, all] : requirements)
    for (const [hostId, state] of replicaStates)
      if (state === 'intact') this.tally.accept(hostId)
      else this.tally.reject(hostId)
  }
}
