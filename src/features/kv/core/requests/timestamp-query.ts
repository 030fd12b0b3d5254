/**
 * Queries the latest timestamp of a batch's replicas, before the batch is written.
 *
 * A query is one `QueryAttempt` under the ring record of its batch. It runs outside the data plane,
 * whose steps and effects would cost a lone write more than the query itself. It therefore does not
 * follow ring changes: it fails, and the caller retries the rows as single writes.
 */
import type { Millis } from '../../../../base/machine.js'
import type { ServiceClock } from '../../../../base/timers.js'
import type { HostId } from '../../../../gossip/identity.js'
import type { HlcTime } from '../hybrid-clock.js'
import { AttemptTargets, type AttemptContext } from './attempt-targets.js'
import { QueryAttempt, type AttemptRequest } from './attempts.js'
import type { BatchReplica } from './batch-replica.js'
import type { Batch } from './batcher.js'
import type { AckRequirement } from './consistency.js'
import type { DataPlane } from './data-plane.js'
import { orderForQuery } from './replica-order.js'
import type { RequestCoalescer } from './request-coalescer.js'
import type { ReplicaReply } from './request.js'

/** A timestamp query applies to all rows of a replica, so it names none. */
const QUERY_COMMAND = { kind: 'moment', key: new Uint8Array() } as const

export interface TimestampQueryDeps {
  readonly cluster: AttemptContext['ring']
  readonly time: Pick<ServiceClock, 'now' | 'after'>
  readonly plane: Pick<DataPlane<never>, 'observeTimestamp' | 'timestampLatencies'>
  readonly localReplica: Pick<BatchReplica, 'answerTimestampQuery'>
  readonly timestampRequests: Pick<RequestCoalescer, 'request'>
}

type QueriedBatch = Pick<Batch<unknown>, 'record' | 'plan' | 'deadline'>

/**
 * Returns the latest timestamp of enough replicas to meet the requirements. Returns undefined if too
 * few respond by the deadline of the batch, or if one has a newer ring record.
 */
export function queryLatestTimestamp(
  deps: TimestampQueryDeps,
  batch: QueriedBatch,
  requirements: readonly AckRequirement[],
): Promise<HlcTime | undefined> {
  return new Promise((resolve) => new TimestampQuery(deps, batch, requirements, resolve).start())
}

class TimestampQuery {
  private readonly deps: TimestampQueryDeps
  private readonly epoch: number
  private readonly deadline: Millis
  private readonly attempt: QueryAttempt
  /** Undefined once the query has finished. */
  private onFinished: ((latest: HlcTime | undefined) => void) | undefined
  /** The requests that await a reply; bounded by the replicas. */
  private pendingRequests: { readonly to: HostId; readonly sentAt: Millis }[] = []
  /** How long the latest request that succeeded has taken. */
  private lastLatency: Millis = 0
  private cancelTimer: (() => void) | undefined

  constructor(
    deps: TimestampQueryDeps,
    { record, plan, deadline }: QueriedBatch,
    requirements: readonly AckRequirement[],
    onFinished: (latest: HlcTime | undefined) => void,
  ) {
    this.deps = deps
    this.epoch = record.epoch
    this.deadline = deadline
    this.onFinished = onFinished
    const now = deps.time.now()
    const context = { ring: deps.cluster, deadline, latencies: deps.plane.timestampLatencies }
    const targets = new AttemptTargets(orderForQuery(plan, context, now), context, now)
    this.attempt = new QueryAttempt(QUERY_COMMAND, requirements, targets, false)
  }

  start(): void {
    const now = this.deps.time.now()
    this.advance(this.attempt.begin(), now)
    this.waitUntil(this.attempt.wakeAt, now, () => this.contactOtherReplicas())
  }

  private contactOtherReplicas(): void {
    const now = this.deps.time.now()
    this.advance(this.attempt.hedge(), now)
    this.waitUntil(this.deadline, now, () => this.finish(undefined, this.deps.time.now()))
  }

  private waitUntil(at: Millis, now: Millis, callback: () => void): void {
    if (this.onFinished === undefined) return
    this.cancelTimer = this.deps.time.after(Math.min(at, this.deadline) - now, callback)
  }

  /** Sends the attempt's next requests, and finishes the query if it is decided. */
  private advance(requests: readonly AttemptRequest[], now: Millis): void {
    for (const { to } of requests) this.sendRequest(to, now)
    const { tally, latestTimestamp } = this.attempt
    if (tally.isMet) this.finish(latestTimestamp, now)
    else if (tally.isImpossible) this.finish(undefined, now)
  }

  private sendRequest(to: HostId, sentAt: Millis): void {
    const { cluster, localReplica, timestampRequests, time, plane } = this.deps
    const request = { epoch: this.epoch, by: cluster.self, to, ask: QUERY_COMMAND }
    const localReply = to === cluster.self ? localReplica.answerTimestampQuery(request) : undefined
    if (localReply !== undefined) {
      plane.timestampLatencies.record(to, 0, sentAt)
      this.attempt.handleResponse(to, localReply.answer)
      return
    }
    const pending = { to, sentAt }
    this.pendingRequests.push(pending)
    void timestampRequests.request(request).then((reply) => {
      this.pendingRequests = this.pendingRequests.filter((other) => other !== pending)
      this.handleReply(to, reply, sentAt, time.now())
    })
  }

  /** @param reply undefined if no reply arrived */
  private handleReply(
    from: HostId,
    reply: ReplicaReply | undefined,
    sentAt: Millis,
    now: Millis,
  ): void {
    const { plane } = this.deps
    if (reply !== undefined) plane.observeTimestamp(reply.moment, now)
    if (this.onFinished === undefined) return
    const response = reply?.answer
    if (response?.kind === 'stale') return this.finish(undefined, now)
    if (response?.kind === 'moment') {
      this.lastLatency = now - sentAt
      plane.timestampLatencies.record(from, this.lastLatency, now)
    }
    this.advance(this.attempt.handleResponse(from, response), now)
  }

  /** Reports the result. A replica that has taken longer than the last to reply counts as slow. */
  private finish(latest: HlcTime | undefined, now: Millis): void {
    this.cancelTimer?.()
    for (const { to, sentAt } of this.pendingRequests)
      if (now - sentAt > this.lastLatency)
        this.deps.plane.timestampLatencies.recordLowerBound(to, now - sentAt, now)
    this.onFinished?.(latest)
    this.onFinished = undefined
  }
}
