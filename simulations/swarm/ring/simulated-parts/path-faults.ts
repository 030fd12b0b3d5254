/**
 * Network faults that no sender is told of, and that small probes do not show. They depend on single
 * connections, which only the simulated RPC transport has, so the engine's network lacks them.
 */
import type { Address, Millis } from '../../../../src/base/machine.js'
import type { VirtualHost } from '../../../engine/host.js'

export type PathFault =
  /** Datagrams and frames of more than `bytes` vanish, as in a tunnel with too small an MTU. */
  | {
      readonly kind: 'packet limit'
      readonly nodes: readonly string[]
      readonly way: 'in' | 'out' | 'both'
      readonly bytes: number
    }
  /** A firewall forgets the open RPC connections from and to these nodes. New ones work. */
  | { readonly kind: 'dead connections'; readonly nodes: readonly string[] }

export type TimedPathFault = PathFault & { readonly span: Millis }

/** Whether a message of this size passes on one connection, as seen from one of its ends. */
export type Path = (way: 'in' | 'out', bytes: number) => boolean

export const OPEN_PATH: Path = () => true

export function isPathFault(action: { readonly kind: string }): action is TimedPathFault {
  return action.kind === 'packet limit' || action.kind === 'dead connections'
}

export class PathFaults {
  private readonly findHost: (address: Address) => VirtualHost | undefined
  /** Each with the number of faults before it; bounded by the scenario. */
  private readonly active = new Map<PathFault, number>()
  private added = 0

  constructor(findHost: (address: Address) => VirtualHost | undefined) {
    this.findHost = findHost
  }

  /** @returns a function that ends the fault */
  add(fault: PathFault): () => void {
    this.active.set(fault, this.added++)
    return () => this.active.delete(fault)
  }

  /** Returns the path of a connection that a host opens now. */
  open({ name }: VirtualHost, peer: Address): Path {
    const addedBefore = this.added
    return (way, bytes) => {
      for (const [fault, number] of this.active) {
        const other = this.findHost(peer)?.name ?? ''
        const [from, to] = way === 'out' ? [name, other] : [other, name]
        const leaves = fault.nodes.includes(from)
        const enters = fault.nodes.includes(to)
        const isDropped =
          fault.kind === 'dead connections'
            ? (leaves || enters) && number >= addedBefore
            : bytes > fault.bytes && { in: enters, out: leaves, both: enters || leaves }[fault.way]
        if (isDropped) return false
      }
      return true
    }
  }
}
