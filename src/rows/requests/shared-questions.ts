/**
 * Coalesces identical requests to a replica, so that their number does not grow with the number of
 * clients. Callers that arrive while a request is in flight share the next one, because a response
 * is valid for a caller only if the request was sent after that caller arrived.
 */
import type { Millis } from '../../base/machine.js'
import { inTime, type After } from '../../base/timers.js'
import type { HostId } from '../../gossip/identity.js'
import type { Reply, Request } from './request.js'

/** The next request waits at most this long for the response to the previous one. */
const PATIENCE: Millis = 50

interface Line {
  /**
   * Resolves when the last request completes or has taken `PATIENCE`. Undefined if none is in
   * flight.
   */
  last: Promise<unknown> | undefined
  next: { readonly epoch: number; readonly reply: Promise<Reply | undefined> } | undefined
}

export class SharedQuestions {
  private readonly send: (request: Request) => Promise<Reply | undefined>
  private readonly after: After
  /** Bounded by the members contacted. */
  private readonly lines = new Map<HostId, Line>()

  constructor(send: (request: Request) => Promise<Reply | undefined>, after: After) {
    this.send = send
    this.after = after
  }

  /**
   * Sends a request, or joins the queued one.
   * @param request must name no row, so that it is identical for all callers with the same epoch
   */
  ask(request: Request): Promise<Reply | undefined> {
    const { to, epoch } = request
    const line = this.lines.get(to) ?? { last: undefined, next: undefined }
    this.lines.set(to, line)
    if (line.next?.epoch === epoch) return line.next.reply
    if (line.last === undefined) return this.sent(request, line)
    const next = {
      epoch,
      reply: line.last.then(() => {
        if (line.next === next) line.next = undefined
        return this.sent(request, line)
      }),
    }
    line.next = next
    return next.reply
  }

  private sent(request: Request, line: Line): Promise<Reply | undefined> {
    const reply = this.send(request)
    const last = inTime(reply, PATIENCE, this.after).then(() => {
      if (line.last === last) line.last = undefined
    })
    line.last = last
    return reply
  }
}
