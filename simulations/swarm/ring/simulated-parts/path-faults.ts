/**
 * Network faults that no sender is told of, and that small probes do not show. They depend on single
 * connections, which only the simulated RPC transport has, so the engine's network lacks them.
 */
import type { Address, Millis } from '../../../../src/base/machine.ts'
import { toMicros } from '../../../engine/clock.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { World } from '../../../engine/world.ts'
import { encodeDataFrame } from './frames.ts'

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
  /**
   * What these nodes send on their open RPC connections arrives only when the fault ends, as TCP's
   * retransmissions do after a loss. New connections work, and overtake them.
   */
  | { readonly kind: 'stalled connections'; readonly nodes: readonly string[] }

export type TimedPathFault = PathFault & { readonly span: Millis }

/** Whether a message of this size passes on one connection, as seen from one of its ends. */
export type Path = (way: 'in' | 'out', bytes: number) => boolean

export const OPEN_PATH: Path = () => true

/** Takes a message for later delivery if its connection is stalled. Returns whether it did. */
export type Backlog = (message: Uint8Array) => boolean

export function isPathFault(action: { readonly kind: string }): action is TimedPathFault {
  return ['packet limit', 'dead connections', 'stalled connections'].includes(action.kind)
}

export class PathFaults {
  private readonly findHost: (address: Address) => VirtualHost | undefined
  /** Each with the number of faults before it; bounded by the scenario. */
  private readonly active = new Map<PathFault, number>()
  /** What each active fault sends when it ends; bounded by the messages during the fault. */
  private readonly retransmissions = new Map<PathFault, (() => void)[]>()
  private added = 0

  constructor(findHost: (address: Address) => VirtualHost | undefined) {
    this.findHost = findHost
  }

  /** @returns a function that ends the fault */
  add(fault: PathFault): () => void {
    this.active.set(fault, this.added++)
    this.retransmissions.set(fault, [])
    return () => {
      for (const retransmit of this.retransmissions.get(fault) ?? []) retransmit()
      this.retransmissions.delete(fault)
      this.active.delete(fault)
    }
  }

  /**
   * Returns the backlog of a connection that a host opens now. Like a kernel's buffer, it outlasts
   * the sending process, but reaches only the process that accepted the connection.
   */
  openBacklog(world: World, host: VirtualHost, peer: Address): Backlog {
    const addedBefore = this.added
    return (message) => {
      for (const [fault, number] of this.active) {
        const isStalled = fault.kind === 'stalled connections' && number >= addedBefore
        if (!isStalled || !fault.nodes.includes(host.name)) continue
        const startCount = this.findHost(peer)?.startCount ?? 0
        this.retransmissions.get(fault)?.push(() => {
          if (this.findHost(peer)?.isRunningSince(startCount) === true && !host.isPoweredOff)
            world.network.sendFrame(host, peer, encodeDataFrame(message), toMicros(world.now))
        })
        return true
      }
      return false
    }
  }

  /** Returns the path of a connection that a host opens now. */
  open({ name }: VirtualHost, peer: Address): Path {
    const addedBefore = this.added
    return (way, bytes) => {
      for (const [fault, number] of this.active) {
        if (fault.kind === 'stalled connections') continue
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
