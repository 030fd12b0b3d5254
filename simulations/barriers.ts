/**
 * Temporary network faults between sets of hosts: one-way cuts, partitions, packet loss, delay,
 * refused connections and duplicated frames.
 */
import { assertNever } from '../src/base/assert.js'
import type { Micros } from './clock.js'

/** A set of host indexes. */
type Hosts = ReadonlySet<number>

export type NetworkBarrier =
  | { readonly kind: 'cut'; readonly from: Hosts; readonly to: Hosts }
  /** Starting at `since`, the link alternates between cut for `on` and open for `off`. */
  | {
      readonly kind: 'flipflop'
      readonly from: Hosts
      readonly to: Hosts
      readonly on: Micros
      readonly off: Micros
      readonly since: Micros
    }
  /** The side of each host. All unlisted hosts form one further side. */
  | { readonly kind: 'partition'; readonly sides: ReadonlyMap<number, number> }
  | {
      readonly kind: 'lossy'
      readonly hosts: Hosts
      readonly way: 'in' | 'out' | 'both'
      readonly share: number
    }
  /** Messages from `from` to `to` are delayed by `by`. */
  | { readonly kind: 'lag'; readonly from: Hosts; readonly to: Hosts; readonly by: Micros }
  /** A middlebox refuses connections from `from` to `to`, and may also drop datagrams. */
  | {
      readonly kind: 'refuse'
      readonly from: Hosts
      readonly to: Hosts
      readonly datagrams: boolean
    }
  /** A fraction of the frames to these hosts is delivered again, up to `late` later. */
  | { readonly kind: 'echo'; readonly hosts: Hosts; readonly share: number; readonly late: Micros }

export class Barriers {
  /** Bounded by the scenario. */
  private readonly standing: NetworkBarrier[] = []

  raise(barrier: NetworkBarrier): void {
    this.standing.push(barrier)
  }

  lift(barrier: NetworkBarrier): void {
    const place = this.standing.indexOf(barrier)
    if (place >= 0) this.standing.splice(place, 1)
  }

  /** The fraction of messages from one host to another that is lost, 0..1. */
  loss(from: number, to: number, now: Micros): number {
    let passes = 1
    for (const barrier of this.standing) passes *= 1 - lossAt(barrier, from, to, now)
    return 1 - passes
  }

  lag(from: number, to: number): Micros {
    let lag = 0
    for (const barrier of this.standing)
      if (barrier.kind === 'lag' && barrier.from.has(from) && barrier.to.has(to)) lag += barrier.by
    return lag
  }

  /** Whether connections from one host to another are refused, or datagrams dropped. */
  refuses(from: number, to: number, what: 'streams' | 'datagrams'): boolean {
    for (const barrier of this.standing)
      if (barrier.kind === 'refuse' && barrier.from.has(from) && barrier.to.has(to))
        if (what === 'streams' || barrier.datagrams) return true
    return false
  }

  /** Returns the fault that duplicates frames to a host, if there is one. */
  echo(to: number): Extract<NetworkBarrier, { kind: 'echo' }> | undefined {
    for (const barrier of this.standing)
      if (barrier.kind === 'echo' && barrier.hosts.has(to)) return barrier
    return undefined
  }
}

function lossAt(barrier: NetworkBarrier, from: number, to: number, now: Micros): number {
  switch (barrier.kind) {
    case 'cut':
      return barrier.from.has(from) && barrier.to.has(to) ? 1 : 0
    case 'flipflop': {
      const { on, off, since } = barrier
      const closed = (now - since) % (on + off) < on
      return closed && barrier.from.has(from) && barrier.to.has(to) ? 1 : 0
    }
    case 'partition':
      return barrier.sides.get(from) === barrier.sides.get(to) ? 0 : 1
    case 'lossy': {
      const out = barrier.way !== 'in' && barrier.hosts.has(from)
      const into = barrier.way !== 'out' && barrier.hosts.has(to)
      const { share } = barrier
      return out && into ? 1 - (1 - share) * (1 - share) : out || into ? share : 0
    }
    case 'lag':
    case 'refuse':
    case 'echo':
      return 0
    default:
      return assertNever(barrier)
  }
}
