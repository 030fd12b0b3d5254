/**
 * What an agent's assembly needs from its surroundings: clocks, sockets and a disk. There are two
 * platforms, `runtime/system-platform.ts` and the simulator's `virtual-platform.ts`. Randomness enters
 * only through the options of the node.
 */
import type { Address, Effect, Ticket } from '../base/machine.ts'
import type { NodeCommand, NodeEvent } from '../node/node.ts'
import type { WriteFailure } from './disk/disk-fault.ts'
import type { AgentClock } from './system/clock.ts'

/** Drives one node: passes it messages and the time, and performs its sends and writes. */
export interface Platform {
  readonly clock: AgentClock
  /** Call once, before any command. */
  setListener(listener: PlatformListener): void
  /** Runs a command. Its effects are performed, and also returned. */
  command(command: NodeCommand): readonly Effect<NodeEvent>[]
  /** Passes the result of a write to the node. */
  stored(ticket: Ticket, ok: boolean): void
  /** Describes the last write that failed. */
  diagnoseWriteFailure(): WriteFailure
  /** Sends the traffic for an address to another one, or directly again if that is undefined. */
  setRoute(address: Address, route: Address | undefined): void
  /** Returns the address to which the traffic for an address goes. */
  getRoute(address: Address): Address
  /** Resolves to whether the process at an address responds promptly to a ping. */
  respondsOverUdp(address: Address): Promise<boolean>
  /** Makes further messages to an address use new connections. */
  retireConnections(address: Address): void
}

export interface PlatformListener {
  /** Receives the node's events in order, including those of a command that it submits itself. */
  onEvent(event: NodeEvent): void
  /** Must pass the result on to `stored`. */
  onWriteResult(ticket: Ticket, ok: boolean): void
  /** Called when a write has been pending for `DISK_STALL_TIMEOUT_MS`. */
  onWriteStalled(): void
}
