/**
 * Takes part in repair rounds on behalf of an external store. The agent responds to the leader, and
 * orders the store to raise its write barrier and compare with the other replicas. The store does
 * that itself and reports which replicas it reached. The leader then sees no differences, and
 * raises the purge watermark once every replica has compared with all others.
 */
import { at } from '../../../../base/assert.ts'
import type { Millis } from '../../../../base/machine.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import type { ScheduleTimer } from '../../../../base/timers.ts'
import type { Range } from '../../../../ring/range.ts'
import {
  WatermarkMap,
  raiseWatermarksTo,
  type RepairWatermarks,
} from '../store/repair-watermarks.ts'
import { getRowRecoveryRequirements } from '../requests/consistency.ts'
import type { ClusterView } from '../cluster-view.ts'
import { getReplicaPlan } from '../../../../cluster/plan/replica-plan.ts'
import { getRangeSpans } from '../row.ts'
import { findRoundRejection } from './round-admission.ts'
import type { RepairSegment } from './segment.ts'
import type { RepairRoundRequest, RepairResponse } from './repair-messages.ts'

/**
 * How long the store may take to compare a segment. After that the round fails, and is retried with
 * smaller segments.
 */
export const STORE_COMPARE_TIMEOUT_MS: Millis = 120_000

interface OrderScope {
  readonly epoch: number
  readonly keyspace: string
  readonly range: Range
  /** The write barrier, and later the purge watermark, in epoch milliseconds. */
  readonly upTo: Millis
}

/** An instruction for the external store. The kinds and fields are part of the HTTP API. */
export type StoreRepairOrder =
  /**
   * Accept no new write with a timestamp up to `upTo`, and compare the segment with these replicas.
   */
  | ({
      readonly kind: 'promise'
      readonly round: string
      readonly replicas: readonly HostId[]
    } & OrderScope)
  /**
   * Raise the purge watermark to `upTo`. All replicas are identical up to that time, so a missing
   * row was deleted.
   */
  | ({ readonly kind: 'raise' } & OrderScope)

export interface StoreReplicaDeps {
  readonly cluster: Pick<ClusterView, 'self' | 'dc' | 'record' | 'trusted'>
  /**
   * Called with a new session ID when the store connects or reconnects, and with 0 when it
   * disconnects.
   */
  readonly onSessionChange: (sessionId: number) => void
  readonly onCompared: () => void
  /**
   * Called when the store has handed over and deleted all rows that it does not own at this epoch.
   */
  readonly onCleaned: (epoch: number) => void
  /**
   * Returns this host's wall-clock time in epoch milliseconds. A session's ID is its start time.
   */
  readonly wallTime: () => Millis
  readonly after: ScheduleTimer
}

/** Represents an external store in repair rounds, whichever node leads them. */
export class StoreReplica {
  /** The last epoch for which the store has deleted all rows that it does not own; 0 if none. */
  cleanedEpoch = 0
  /** The store's repair watermarks in its current session. */
  watermarks = WatermarkMap.fromEntries([])
  private readonly deps: StoreReplicaDeps
  /** The store's connections; bounded by the API's listeners. */
  private readonly listeners = new Set<(order: StoreRepairOrder) => void>()
  /**
   * Rounds awaiting the store's report; bounded by the replicas, each of which leads one round at a
   * time.
   */
  private readonly pendingRounds = new Map<string, (reached?: readonly HostId[]) => void>()
  /**
   * How many segments at the start of a list are known to be compared. Checking those again after
   * each round would take quadratic time.
   */
  private comparedCounts = new WeakMap<readonly RepairSegment[], number>()
  private sessionId = 0
  /** Numbers the rounds, so that a late report is not attributed to another round. */
  private rounds = 0

  constructor(deps: StoreReplicaDeps) {
    this.deps = deps
  }

  get isConnected(): boolean {
    return this.listeners.size > 0
  }

  /**
   * Subscribes the store to orders.
   * @returns a function that unsubscribes
   */
  subscribe(listener: (order: StoreRepairOrder) => void): () => void {
    this.listeners.add(listener)
    this.startSession()
    return () => {
      this.listeners.delete(listener)
      this.startSession()
    }
  }

  /**
   * Handles the store's report of which replicas it reached.
   * @returns false if the round has already ended
   */
  reportCompared(round: string, reached: readonly HostId[]): boolean {
    const complete = this.pendingRounds.get(round)
    complete?.(reached)
    return complete !== undefined
  }

  /** Handles the store's report that it has deleted all rows that it does not own at this epoch. */
  reportCleaned(epoch: number): void {
    this.cleanedEpoch = epoch
    this.deps.onCleaned(epoch)
  }

  /**
   * Whether the store has all acknowledged writes, because it has compared each of these segments
   * with enough replicas since it connected.
   */
  isCaughtUp(segments: readonly RepairSegment[]): boolean {
    let count = this.comparedCounts.get(segments) ?? 0
    while (count < segments.length && this.isCompared(at(segments, count))) count++
    this.comparedCounts.set(segments, count)
    return count === segments.length
  }

  private isCompared({ keyspace, range }: RepairSegment): boolean {
    const spans = getRangeSpans(keyspace, range)
    return spans.every((span) => this.watermarks.lowestIn(span).writeBarrier > 0)
  }

  /** Forgets the comparisons so far, and aborts those in progress. */
  discardComparisons(): void {
    this.watermarks = WatermarkMap.fromEntries([])
    this.comparedCounts = new WeakMap()
    for (const end of [...this.pendingRounds.values()]) end()
  }

  /**
   * Handles a request from a round's leader.
   *
   * @param callback called with the response, or with undefined if the store is not taking part
   */
  handleRequest(
    roundRequest: RepairRoundRequest,
    callback: (response?: RepairResponse) => void,
  ): void {
    const { sessionId } = this
    const { operation, keyspace, range, writeBarrier: upTo } = roundRequest
    const scope = { epoch: roundRequest.epoch, keyspace, range, upTo }
    if (!this.isParticipating(roundRequest, sessionId)) return callback()
    if (operation.kind === 'raiseWatermark') {
      this.sendOrder({ kind: 'raise', ...scope })
      this.raiseWatermarks(scope, { writeBarrier: upTo, purgeWatermark: upTo })
      return callback({ kind: 'raised' })
    }
    if (operation.kind !== 'sketch') return callback()
    const { replicas, isEnough } = this.getPeerReplicas(scope)
    this.orderComparison(scope, replicas, (reached) => {
      if (reached === undefined || !this.isParticipating(roundRequest, sessionId)) return callback()
      if (isEnough(reached)) this.raiseWatermarks(scope, { writeBarrier: upTo })
      this.deps.onCompared()
      // Unless the store reached all replicas, send no response, so that the purge watermark cannot
      // advance.
      const reachedAll = replicas.every((hostId) => reached.includes(hostId))
      callback(reachedAll ? { kind: 'sketches', sessionId, sketches: [] } : undefined)
    })
  }

  /**
   * Whether the store may respond in a round. It must still be in the session in which the request
   * arrived.
   */
  private isParticipating(roundRequest: RepairRoundRequest, sessionId: number): boolean {
    if (!this.isConnected || this.sessionId !== sessionId) return false
    return findRoundRejection(roundRequest, this.deps.cluster, sessionId) === undefined
  }

  /**
   * Returns the other replicas, and a test for whether a subset of them has every write
   * acknowledged by a majority.
   */
  private getPeerReplicas({ keyspace, range }: OrderScope) {
    const { self, dc, record } = this.deps.cluster
    const replicaPlan = record && getReplicaPlan(record, { keyspace, token: range.right })
    const replicas = (replicaPlan?.reads.members ?? [])
      .map(({ id }) => id)
      .filter((hostId) => hostId !== self)
    const requirements =
      replicaPlan === undefined ? [] : getRowRecoveryRequirements(replicaPlan.reads, self, dc)
    const isEnough = (reached: readonly HostId[]): boolean =>
      requirements.every(({ count, from }) => {
        const reachedPeers = from.filter((hostId) => reached.includes(hostId))
        // One replica fewer than after a disk loss, because the store still has the writes that it
        // acknowledged itself.
        return reachedPeers.length >= Math.min(Math.max(1, count - 1), from.length)
      })
    return { replicas, isEnough }
  }

  /**
   * Orders the store to compare a segment.
   *
   * @param callback called with the replicas that the store reached, or with undefined if it did
   *   not report in time
   */
  private orderComparison(
    scope: OrderScope,
    replicas: readonly HostId[],
    callback: (reached?: readonly HostId[]) => void,
  ): void {
    const round = `${this.sessionId}-${++this.rounds}`
    const end = (reached?: readonly HostId[]): void => {
      this.pendingRounds.delete(round)
      cancel()
      callback(reached)
    }
    const cancel = this.deps.after(STORE_COMPARE_TIMEOUT_MS, end)
    this.pendingRounds.set(round, end)
    this.sendOrder({ kind: 'promise', round, ...scope, replicas })
  }

  private raiseWatermarks(
    { keyspace, range }: OrderScope,
    minimum: Partial<RepairWatermarks>,
  ): void {
    for (const span of getRangeSpans(keyspace, range))
      this.watermarks = this.watermarks.withUpdate(span, raiseWatermarksTo(minimum))
  }

  private sendOrder(order: StoreRepairOrder): void {
    for (const listener of this.listeners) listener(order)
  }

  /**
   * Makes the store compare all its ranges again. A store that reconnects may have lost its write
   * barriers, so all rounds in progress are aborted.
   */
  startSession(): void {
    this.sessionId = Math.max(this.sessionId + 1, this.deps.wallTime())
    this.cleanedEpoch = 0
    this.discardComparisons()
    this.deps.onSessionChange(this.isConnected ? this.sessionId : 0)
  }
}
