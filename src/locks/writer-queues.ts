/** An acceptor's queues of agents that want to write a value register. */
import { NEVER, type Millis } from '../base/machine.ts'
import type { HostId } from '../gossip/identity.ts'
import type { LockRequestByKind } from './lock-message.ts'
import type { Requester } from './lock-outbox.ts'

/** How long one writer has a value register to itself. A write takes only a few round trips. */
const WRITER_TURN_MS: Millis = 1000

type QueuedPrepare = readonly [requester: Requester, request: LockRequestByKind<'prepare'>]

interface WriterTurn {
  readonly host: HostId
  until: Millis
  /**
   * The writers waiting for a turn, with their latest request, in order of arrival; bounded by the
   * members.
   */
  readonly queue: Map<HostId, QueuedPrepare>
}

/**
 * Makes the writers of a value register take turns. Concurrent ballots would preempt each other,
 * and on slow links none would ever succeed. A turn ends with the write, or when the writer has
 * nothing to write.
 */
export class WriterQueues {
  /** Keyed by register name; bounded by the value registers. */
  private readonly turns = new Map<string, WriterTurn>()

  get wakeAt(): Millis {
    let at = NEVER
    for (const { until, queue } of this.turns.values()) if (queue.size > 0) at = Math.min(at, until)
    return at
  }

  /** @returns whether the requester now has the turn. If not, it is queued. */
  tryAcquire(requester: Requester, request: LockRequestByKind<'prepare'>, now: Millis): boolean {
    const { host } = requester
    const turn = this.turns.get(request.name)
    const queue = turn?.queue ?? new Map<HostId, QueuedPrepare>()
    if (turn !== undefined && turn.host !== host && now < turn.until && !request.force) {
      queue.set(host, [requester, request])
      return false
    }
    queue.delete(host)
    this.turns.set(request.name, { host, until: now + WRITER_TURN_MS, queue })
    return true
  }

  leave(name: string, host: HostId): void {
    const turn = this.turns.get(name)
    turn?.queue.delete(host)
    if (turn?.host === host) turn.until = 0
    if (turn?.until === 0 && turn.queue.size === 0) this.turns.delete(name)
  }

  /**
   * Clears the queue after a write, because the queued compare-and-sets can no longer match.
   * @returns whether any writer was queued
   */
  completeWrite(name: string): boolean {
    const turn = this.turns.get(name)
    this.turns.delete(name)
    return turn !== undefined && turn.queue.size > 0
  }

  /** Returns the first writer of each queue whose current turn has ended. */
  listDue(now: Millis): readonly QueuedPrepare[] {
    const due: QueuedPrepare[] = []
    for (const { until, queue } of this.turns.values()) {
      const [first] = queue.values()
      if (first !== undefined && now >= until) due.push(first)
    }
    return due
  }

  clear(): void {
    this.turns.clear()
  }
}
