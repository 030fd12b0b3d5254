/**
 * A coordinator's attempts. Each runs under one ring record, and decides which replicas to contact
 * and when their responses suffice. The attempt of a client's read is in `read-attempt.ts`.
 */
import { NEVER, type Millis } from '../../../../base/machine.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import { maxHlcTime, MIN_HLC_TIME, type HlcTime } from '../hybrid-clock.ts'
import { mergeVersions } from '../store/row-fence.ts'
import { HEDGE_DELAY_MS, type AttemptTargets } from './attempt-targets.ts'
import { AckTally, type AckRequirement } from './consistency.ts'
import { ROW_CORRUPT_REASON, type ReplicaCommand, type ReplicaResponse } from './request.ts'

export interface AttemptRequest {
  readonly to: HostId
  readonly command: ReplicaCommand
  /** For a read: a version that the coordinator has, and that the replica need not send. */
  readonly knownVersion?: Uint8Array
}

/** The result of an operation that met its consistency level. */
export type AttemptSuccess =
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

export interface ReplicaAttempt {
  /** The responses so far. The attempt succeeds once the tally's requirements are met. */
  readonly tally: AckTally
  /** When to call `hedge`; `NEVER` if no replicas are left to contact. */
  readonly wakeAt: Millis
  begin(): readonly AttemptRequest[]
  /**
   * Handles a response, and returns any follow-up requests.
   * @param response undefined if the replica did not respond
   */
  handleResponse(
    replica: HostId,
    response: ReplicaResponse | undefined,
    now: Millis,
  ): readonly AttemptRequest[]
  /**
   * Called when the replicas contacted first are slow, so that the attempt can proceed without
   * them.
   */
  hedge?(now: Millis): readonly AttemptRequest[]
  success(): AttemptSuccess
  /** Whether the row is corrupt on too many replicas to be recovered. */
  readonly isLost?: boolean
}

export type WriteCommand = Extract<ReplicaCommand, { kind: 'write' }>
type QueryCommand = Exclude<ReplicaCommand, { kind: 'write' }>
export type ReadCommand = Extract<ReplicaCommand, { kind: 'read' }>

/** Sends a write to all replicas, and counts those that have stored it durably. */
export class WriteAttempt implements ReplicaAttempt {
  readonly tally: AckTally
  private readonly command: WriteCommand
  private readonly targets: AttemptTargets
  private needsResend = false

  constructor(
    command: WriteCommand,
    requirements: readonly AckRequirement[],
    targets: AttemptTargets,
  ) {
    this.tally = new AckTally(requirements)
    this.command = command
    this.targets = targets
  }

  get wakeAt(): Millis {
    return NEVER
  }

  begin(): readonly AttemptRequest[] {
    return requestFromLiveReplicas(this.command, this.targets, (id) => this.tally.reject(id))
  }

  handleResponse(
    replica: HostId,
    response: ReplicaResponse | undefined,
  ): readonly AttemptRequest[] {
    const { tally } = this
    this.needsResend ||= response?.kind === 'open'
    if (response?.kind === 'written' || response?.kind === 'open') tally.accept(replica)
    else tally.reject(replica)
    return []
  }

  success(): AttemptSuccess {
    return this.needsResend
      ? { kind: 'open' }
      : { kind: 'written', missed: this.tally.failedReplicas, version: this.command.entry.value }
  }
}

/**
 * Queries the replicas that count towards the consistency level, and merges their responses. Once
 * the level is met, the result reflects every acknowledged write. If the query presents a fencing
 * token, the replicas reject lower tokens from then on.
 *
 * A timestamp query precedes every write, so it goes only to as many replicas as the level needs,
 * and to the rest if one of those is slow or fails.
 */
export class QueryAttempt implements ReplicaAttempt {
  readonly tally: AckTally
  wakeAt: Millis = NEVER
  private readonly command: QueryCommand
  private readonly requirements: readonly AckRequirement[] // bounded by the datacenters
  private readonly targets: AttemptTargets
  private readonly acceptsCorrupt: boolean
  /** Bounded by the replicas. */
  private contactedFirst: readonly HostId[] = []
  private newest: Uint8Array | null = null
  private latest = MIN_HLC_TIME
  private sawCorrupt = false

  constructor(
    command: QueryCommand,
    requirements: readonly AckRequirement[],
    targets: AttemptTargets,
    acceptsCorrupt: boolean,
  ) {
    this.tally = new AckTally(requirements)
    this.command = command
    this.requirements = requirements
    this.targets = targets
    this.acceptsCorrupt = acceptsCorrupt
  }

  begin(): readonly AttemptRequest[] {
    const { command, requirements, targets } = this
    for (const hostId of targets.order) if (!targets.isPresent(hostId)) this.tally.reject(hostId)
    if (command.kind !== 'moment' || !targets.measuresLatency)
      return targets.listCandidates(requirements).map((to) => ({ to, command }))
    this.contactedFirst = targets.selectFirst(requirements)
    this.wakeAt = targets.getRetryTime(this.contactedFirst, requirements, targets.startedAt)
    return this.contactedFirst.map((to) => ({ to, command }))
  }

  handleResponse(
    replica: HostId,
    response: ReplicaResponse | undefined,
  ): readonly AttemptRequest[] {
    if (response?.kind === 'moment') this.latest = maxHlcTime(this.latest, response.latest)
    if (response?.kind === 'row' && response.value !== null)
      this.newest =
        this.newest === null ? response.value : mergeVersions(this.newest, response.value)
    // Counting a corrupt replica is safe: it accepts only writes later than any version that the
    // corrupt row could have had.
    const isDamaged =
      response?.kind === 'refused' && response.why === ROW_CORRUPT_REASON && this.acceptsCorrupt
    this.sawCorrupt ||= isDamaged
    const hasResponded = isDamaged || response?.kind === 'row' || response?.kind === 'moment'
    if (hasResponded) this.tally.accept(replica)
    else this.tally.reject(replica)
    return hasResponded ? [] : this.hedge()
  }

  hedge(): readonly AttemptRequest[] {
    if (this.wakeAt === NEVER) return []
    this.wakeAt = NEVER
    const { command, requirements, targets, contactedFirst } = this
    const rest = targets.order.filter((hostId) => !contactedFirst.includes(hostId))
    for (const hostId of rest) if (!targets.isPresent(hostId)) this.tally.reject(hostId)
    const live = targets.listCandidates(requirements).filter((hostId) => rest.includes(hostId))
    return live.map((to) => ({ to, command }))
  }

  success(): AttemptSuccess {
    const { command, latest, newest, sawCorrupt } = this
    return command.kind === 'moment'
      ? { kind: 'moment', latest }
      : { kind: 'row', value: newest, repaired: [], ...(sawCorrupt && { isDamaged: true }) }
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
): readonly AttemptRequest[] {
  const requests: AttemptRequest[] = []
  for (const to of targets.order)
    if (targets.isPresent(to)) requests.push({ to, command })
    else onDown(to)
  return requests
}

/**
 * Reads a row that is corrupt on this node from all other replicas, waiting for slow ones for
 * `HEDGE_DELAY_MS`. Returns the newest version once enough replicas have responded to cover every write
 * acknowledged by a majority.
 */
export class RestoreAttempt implements ReplicaAttempt {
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
    this.wakeAt = targets.startedAt + HEDGE_DELAY_MS
    this.tally = new AckTally(requirements)
  }

  get isLost(): boolean {
    const isIntact = (hostId: HostId): boolean => this.replicaStates.get(hostId) !== 'corrupt'
    return this.requirements.some(({ count, from }) => from.filter(isIntact).length < count)
  }

  success(): AttemptSuccess {
    return { kind: 'row', value: this.newest, repaired: [] }
  }

  begin(): readonly AttemptRequest[] {
    const requests = requestFromLiveReplicas(this.command, this.targets, (hostId) =>
      this.replicaStates.set(hostId, 'unavailable'),
    )
    this.recount()
    return requests
  }

  handleResponse(
    replica: HostId,
    response: ReplicaResponse | undefined,
  ): readonly AttemptRequest[] {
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

  hedge(): readonly AttemptRequest[] {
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
