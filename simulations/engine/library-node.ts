/**
 * Runs the state machine of `createMembership` on a simulated host. The simulator and its checks
 * expect a `Node`, so this class overrides what they use. The inherited node is never started.
 */
import type { Address, Channel, Effect, Millis } from '../../src/base/machine.ts'
import type { StreamCloseReason, Ticket } from '../../src/base/machine.ts'
import { readUtf8 } from '../../src/base/utf8.ts'
import { Node, type NodeCommand, type NodeEvent } from '../../src/node/node.ts'
import type { NodeOptions } from '../../src/node/node-components.ts'
import type { QueueStats } from '../../src/gossip/gossip.ts'
import type { ReadonlyMemberTable } from '../../src/gossip/table/members.ts'
import type { GossipView } from '../../src/gossip/view.ts'
import type { ClusterMember, MemberListChange } from '../../src/membership/member-list.ts'
import {
  MemberMachine,
  type MemberCommand,
  type MemberEvent,
} from '../../src/membership/member-machine.ts'

type Effects = readonly Effect<NodeEvent>[]

export class LibraryNode extends Node {
  readonly machine: MemberMachine
  /** The member events that the application has received; bounded by the run. */
  readonly listChanges: MemberListChange[] = []
  /** What `members()` returned when `joined` resolved. */
  membersAtJoin: readonly ClusterMember[] | undefined

  constructor(options: NodeOptions, now: Millis) {
    super(options, now)
    this.machine = new MemberMachine(options, now)
  }

  override receive(from: Address, bytes: Uint8Array, via: Channel, now: Millis): Effects {
    return this.takeApplicationEvents(this.machine.receive(from, bytes, via, now))
  }

  /** Ignores the commands that the library does not offer. `publish` replaces all metadata. */
  override command(command: NodeCommand, now: Millis): Effects {
    const { kind } = command
    if (kind === 'start' || kind === 'seeds' || kind === 'leave' || kind === 'clock')
      return this.run(command, now)
    if (kind !== 'publish') return []
    const metadata = command.value === null ? {} : { [command.key]: readUtf8(command.value) ?? '' }
    return this.run({ kind: 'set-metadata', metadata }, now)
  }

  /** Runs a command of the library. */
  run(command: MemberCommand, now: Millis): Effects {
    return this.takeApplicationEvents(this.machine.command(command, now))
  }

  override stored(ticket: Ticket, ok: boolean, now: Millis): Effects {
    return this.takeApplicationEvents(this.machine.stored(ticket, ok, now))
  }

  override closed(peer: Address, reason: StreamCloseReason, now: Millis): Effects {
    return this.takeApplicationEvents(this.machine.closed(peer, reason, now))
  }

  override wake(now: Millis): Effects {
    return this.takeApplicationEvents(this.machine.wake(now))
  }

  override skipProbes(duration: Millis, now: Millis): void {
    this.machine.gossip.skipProbes(duration, now)
  }

  override get wakeAt(): Millis {
    return this.machine.wakeAt
  }

  override get table(): ReadonlyMemberTable {
    return this.machine.gossip.table
  }

  override get running(): boolean {
    return this.machine.gossip.running
  }

  override view(now: Millis): GossipView {
    return this.machine.gossip.view(now)
  }

  override counters(): Readonly<Record<string, number>> {
    return this.machine.gossip.counters.snapshot()
  }

  override queues(): readonly QueueStats[] {
    return this.machine.gossip.queues()
  }

  /** Records the events for the application, and returns the other effects. */
  private takeApplicationEvents(effects: readonly Effect<MemberEvent>[]): Effects {
    return effects.flatMap((effect): Effects => {
      if (effect.kind !== 'event') return [effect]
      const { event } = effect
      if (event.kind === 'list.changed') this.listChanges.push(event.change)
      else if (event.kind === 'list.complete') this.membersAtJoin = this.machine.list.toArray()
      else return [{ kind: 'event', event }]
      return []
    })
  }
}
