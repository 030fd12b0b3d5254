/**
 * A fake node that grants locks immediately, in request order, for testing the agent's lock layer.
 */
import type { LockCommand, LockEvent, Obstacle } from '../../../src/cluster/locks/lock-event.js'
import type { Holder } from '../../../src/cluster/locks/lock.js'
import type { LockHost } from '../../../src/agent/locks/locks.js'

export const holder: Holder = {
  session: { host: '00000000-0000-4000-8000-000000000001', generation: 1, number: 1, ttl: 10_000 },
  since: 0,
  note: 'pid 7',
}

export class FakeVoters implements LockHost {
  readonly commands: LockCommand[] = []
  readonly warnings: string[] = []
  /** If set, no lock is granted, for this reason. */
  obstacle: Obstacle | undefined
  /** If set, the reason why the agent cannot join an existing ring. */
  trouble: { readonly what: string; readonly next: string } | undefined
  hear: (event: LockEvent) => void = () => undefined
  private token = 0
  /** The request IDs for each lock, with the holder first. */
  private readonly lines = new Map<string, number[]>()

  command(command: LockCommand): undefined {
    this.commands.push(command)
    if (command.kind === 'lock.acquire') {
      for (const { claim, name } of command.claims) {
        const line = [...(this.lines.get(name) ?? []), claim]
        this.lines.set(name, line)
        if (this.obstacle !== undefined || line.length > 1) this.refuse(claim, name)
        else this.grant(claim, name)
      }
    }
    if (command.kind === 'lock.release') for (const claim of command.claims) this.end(claim)
  }

  heldUntil(): number {
    return Infinity
  }

  record(): undefined {
    return undefined
  }

  outside(): typeof this.trouble {
    return this.trouble
  }

  warn(text: string): void {
    this.warnings.push(text)
  }

  /** Expires the lease of the current holder. */
  lose(name: string): void {
    const [claim, ...others] = this.lines.get(name) ?? []
    if (claim === undefined) return
    this.hear({ kind: 'lock.lost', claim, name, token: this.token, why: 'silence' })
    this.next(name, others)
  }

  /** The number of requests that hold or wait for a lock. */
  get open(): number {
    return [...this.lines.values()].flat().length
  }

  private end(claim: number): void {
    for (const [name, line] of this.lines) {
      if (!line.includes(claim)) continue
      const others = line.filter((each) => each !== claim)
      this.hear({ kind: 'lock.released', claim })
      if (line[0] === claim) this.next(name, others)
      else this.lines.set(name, others)
    }
  }

  private next(name: string, line: number[]): void {
    this.lines.set(name, line)
    if (line[0] !== undefined && this.obstacle === undefined) this.grant(line[0], name)
  }

  private grant(claim: number, name: string): void {
    this.hear({ kind: 'lock.granted', claim, name, token: ++this.token })
  }

  private refuse(claim: number, name: string): void {
    const why = this.obstacle ?? 'held'
    const value = why === 'held' ? { token: this.token, holder } : null
    this.hear({ kind: 'lock.waiting', claim, name, why, value })
  }
}
