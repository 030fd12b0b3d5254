/**
 * A fake node that grants locks immediately, in request order, for testing the agent's lock layer.
 */
import type { LockCommand, LockEvent, AcquireWaitReason } from '../../../src/locks/lock-event.ts'
import type { Holder } from '../../../src/locks/lock.ts'
import type { LockHost } from '../../../src/features/locks/agent/locks.ts'
import { machineClock } from '../../../src/agent/system/clock.ts'
import { createTestScope } from '../../agent/test-scope.ts'

export const fakeHolder: Holder = {
  session: { host: '00000000-0000-4000-8000-000000000001', generation: 1, number: 1, ttl: 10_000 },
  since: 0,
  note: 'pid 7',
}

export class FakeVoters implements LockHost {
  readonly scope = createTestScope()
  readonly clock = machineClock
  readonly commands: LockCommand[] = []
  readonly warnings: string[] = []
  /** If set, no lock is granted, for this reason. */
  obstacle: AcquireWaitReason | undefined
  /** If set, the reason why the agent cannot join an existing ring. */
  joinProblem: ReturnType<LockHost['explainNotJoined']> | undefined
  onEvent: (event: LockEvent) => void = () => undefined
  private token = 0
  /** The request IDs for each lock, with the holder first. */
  private readonly queues = new Map<string, number[]>()

  command(command: LockCommand): undefined {
    this.commands.push(command)
    if (command.kind === 'lock.acquire') {
      for (const { claim: requestId, name } of command.claims) {
        const queue = [...(this.queues.get(name) ?? []), requestId]
        this.queues.set(name, queue)
        if (this.obstacle !== undefined || queue.length > 1) this.reportWaiting(requestId, name)
        else this.grant(requestId, name)
      }
    }
    if (command.kind === 'lock.release')
      for (const requestId of command.claims) this.release(requestId)
  }

  heldUntil(): number {
    return Infinity
  }

  record(): undefined {
    return undefined
  }

  explainNotJoined(): typeof this.joinProblem {
    return this.joinProblem
  }

  warn(_cause: string, text: string): void {
    this.warnings.push(text)
  }

  /** Expires the lease of the current holder. */
  expireLease(name: string): void {
    const [requestId, ...others] = this.queues.get(name) ?? []
    if (requestId === undefined) return
    this.onEvent({ kind: 'lock.lost', claim: requestId, name, token: this.token, why: 'silence' })
    this.advanceQueue(name, others)
  }

  /** The number of requests that hold or wait for a lock. */
  get openRequestCount(): number {
    return [...this.queues.values()].flat().length
  }

  private release(requestId: number): void {
    for (const [name, queue] of this.queues) {
      if (!queue.includes(requestId)) continue
      const others = queue.filter((each) => each !== requestId)
      this.onEvent({ kind: 'lock.released', claim: requestId })
      if (queue[0] === requestId) this.advanceQueue(name, others)
      else this.queues.set(name, others)
    }
  }

  private advanceQueue(name: string, queue: number[]): void {
    this.queues.set(name, queue)
    if (queue[0] !== undefined && this.obstacle === undefined) this.grant(queue[0], name)
  }

  private grant(requestId: number, name: string): void {
    this.onEvent({ kind: 'lock.granted', claim: requestId, name, token: ++this.token })
  }

  private reportWaiting(requestId: number, name: string): void {
    const why = this.obstacle ?? 'held'
    const value = why === 'held' ? { token: this.token, holder: fakeHolder } : null
    this.onEvent({ kind: 'lock.waiting', claim: requestId, name, why, value })
  }
}
