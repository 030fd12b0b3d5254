/**
 * Temporary network faults between sets of hosts: one-way cuts, partitions, packet loss, delay,
 * refused connections and duplicated frames.
 */
import { assertNever } from '../../src/base/assert.ts'
import type { Micros } from './clock.ts'

/** A set of host indexes. */
type Hosts = ReadonlySet<number>

export type NetworkFault =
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
  | {
      readonly kind: 'duplicate'
      readonly hosts: Hosts
      readonly share: number
      readonly late: Micros
    }

export class NetworkFaults {
  /** Bounded by the scenario. */
  private readonly active: NetworkFault[] = []

  add(fault: NetworkFault): void {
    this.active.push(fault)
  }

  remove(fault: NetworkFault): void {
    const index = this.active.indexOf(fault)
    if (index >= 0) this.active.splice(index, 1)
  }

  /** The fraction of messages from one host to another that is lost, 0..1. */
  getLossRate(from: number, to: number, now: Micros): number {
    let deliveryRate = 1
    for (const fault of this.active) deliveryRate *= 1 - computeLossRate(fault, from, to, now)
    return 1 - deliveryRate
  }

  get isEmpty(): boolean {
    return this.active.length === 0
  }

  getLag(from: number, to: number): Micros {
    let lag = 0
    for (const fault of this.active)
      if (fault.kind === 'lag' && fault.from.has(from) && fault.to.has(to)) lag += fault.by
    return lag
  }

  /** Whether connections from one host to another are refused, or datagrams dropped. */
  refuses(from: number, to: number, traffic: 'streams' | 'datagrams'): boolean {
    for (const fault of this.active)
      if (fault.kind === 'refuse' && fault.from.has(from) && fault.to.has(to))
        if (traffic === 'streams' || fault.datagrams) return true
    return false
  }

  /** Returns the fault that duplicates frames to a host, if there is one. */
  findDuplicateFault(to: number): Extract<NetworkFault, { kind: 'duplicate' }> | undefined {
    for (const fault of this.active)
      if (fault.kind === 'duplicate' && fault.hosts.has(to)) return fault
    return undefined
  }
}

function computeLossRate(fault: NetworkFault, from: number, to: number, now: Micros): number {
  switch (fault.kind) {
    case 'cut':
      return fault.from.has(from) && fault.to.has(to) ? 1 : 0
    case 'flipflop': {
      const { on, off, since } = fault
      const isCut = (now - since) % (on + off) < on
      return isCut && fault.from.has(from) && fault.to.has(to) ? 1 : 0
    }
    case 'partition':
      return fault.sides.get(from) === fault.sides.get(to) ? 0 : 1
    case 'lossy': {
      const out = fault.way !== 'in' && fault.hosts.has(from)
      const into = fault.way !== 'out' && fault.hosts.has(to)
      const { share } = fault
      return out && into ? 1 - (1 - share) * (1 - share) : out || into ? share : 0
    }
    case 'lag':
    case 'refuse':
    case 'duplicate':
      return 0
    default:
      return assertNever(fault)
  }
}
