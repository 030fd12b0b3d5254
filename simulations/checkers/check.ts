/**
 * The interface of an invariant check, which observes a run and reports violations of one protocol
 * property.
 */
import type { Millis } from '../../src/base/machine.ts'
import type { Node, NodeEvent } from '../../src/node/node.ts'
import type { TableChange, MemberSnapshot } from '../../src/gossip/table/members.ts'
import type { VirtualHost } from '../engine/host.ts'
import type { SentMessage } from '../engine/network.ts'

/** A change to one entry in a host's member table. `after` is null if the entry was dropped. */
export interface MemberChange {
  readonly host: VirtualHost
  readonly change: TableChange
  readonly now: Millis
}

/** A host with its node, after a step of that node. */
export interface HostStep {
  readonly host: VirtualHost
  readonly node: Node
  readonly now: Millis
}

export interface Check {
  /** The name in reports. It appears in JSON output, so it must not change. */
  readonly name: string
  /**
   * Called at the first step of a process. Its table may already contain entries restored from
   * disk.
   */
  onStart?(step: HostStep): void
  /** Called for each change of a member table, in order. */
  onChange?(change: MemberChange): void
  /** Called after each step, when its changes have been reported. */
  onStep?(step: HostStep): void
  /** Called for each message. */
  onSend?(sent: SentMessage): void
  /** Called for each event that a node emits. */
  onEvent?(event: NodeEvent, host: VirtualHost, now: Millis): void
  /** Whether the check awaits something that may still happen, so that the run must not stop early. */
  isPending?(hosts: readonly VirtualHost[], now: Millis): boolean
  /** Called once at the end of the run. */
  onEnd?(hosts: readonly VirtualHost[], now: Millis): void
}

/** A broken invariant: when, which check, at which node, and a description. */
export interface Violation {
  readonly at: Millis
  readonly check: string
  readonly host: string
  readonly what: string
}

/** Formats a member table entry for a violation report. */
export function formatMemberEntry(entry: MemberSnapshot | null): string {
  if (entry === null) return 'nothing'
  const { identity, state, incarnation, version } = entry
  const numbers = `${identity.generation}.${incarnation}, version ${version}`
  return `${identity.name} ${state} (generation and incarnation ${numbers})`
}
