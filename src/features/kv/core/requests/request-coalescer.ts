/**
 * Coalesces identical requests to a replica, so that their number does not grow with the number of
 * clients. Callers that arrive while a request is in flight share the next one, because a response
 * is valid for a caller only if the request was sent after that caller arrived.
 */
import type { MemberLifetime } from '../../../../base/member-lifetime.js'
import type { Millis } from '../../../../base/machine.js'
import { withTimeout, type ScheduleTimer } from '../../../../base/timers.js'
import type { HostId } from '../../../../gossip/identity.js'
import type { ReplicaReply, ReplicaRowRequest } from './request.js'

/** The next request waits at most this long for the response to the previous one. */
const MAX_QUEUE_DELAY_MS: Millis = 50

interface ReplicaQueue {
  /** The reply to the last request; undefined if none is in flight. */
  inFlight: Promise<unknown> | undefined
  next: { readonly epoch: number; readonly reply: Promise<ReplicaReply | undefined> } | undefined
}

export class RequestCoalescer {
  private readonly send: (request: ReplicaRowRequest) => Promise<ReplicaReply | undefined>
  private readonly after: ScheduleTimer
  private readonly queues: Map<HostId, ReplicaQueue>

  constructor(
    send: (request: ReplicaRowRequest) => Promise<ReplicaReply | undefined>,
    after: ScheduleTimer,
    untilLeavesRing: MemberLifetime<HostId>,
  ) {
    this.queues = untilLeavesRing.createMap()
    this.send = send
    this.after = after
  }

  /**
   * Sends a request, or joins the queued one.
   * @param request must name no row, so that it is identical for all callers with the same epoch
   */
  request(request: ReplicaRowRequest): Promise<ReplicaReply | undefined> {
    const { to, epoch } = request
    const queue = this.queues.get(to) ?? { inFlight: undefined, next: undefined }
    this.queues.set(to, queue)
    if (queue.next?.epoch === epoch) return queue.next.reply
    if (queue.inFlight === undefined) return this.sendNow(request, queue)
    const next = {
      epoch,
      reply: withTimeout(queue.inFlight, MAX_QUEUE_DELAY_MS, this.after).then(() => {
        if (queue.next === next) queue.next = undefined
        return this.sendNow(request, queue)
      }),
    }
    queue.next = next
    return next.reply
  }

  private sendNow(
    request: ReplicaRowRequest,
    queue: ReplicaQueue,
  ): Promise<ReplicaReply | undefined> {
    const reply = this.send(request)
    queue.inFlight = reply
    void reply.then(() => {
      if (queue.inFlight === reply) queue.inFlight = undefined
    })
    return reply
  }
}
