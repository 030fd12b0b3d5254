/**
 * A gossip-only member as a state machine without I/O: gossip, plus the member list and the events
 * that the application sees. `createMembership` and the simulator both run this class.
 */
import type { Address, Channel, Effect, Machine, Millis } from '../base/machine.js'
import type { StreamCloseReason, Ticket } from '../base/machine.js'
import type { GossipCommand } from '../gossip/command.js'
import type { GossipEvent } from '../gossip/event.js'
import { Gossip, type GossipOptions } from '../gossip/gossip.js'
import { GOSSIP_ONLY_TOKENS, type HostId } from '../gossip/identity.js'
import { MemberList, type MemberListChange } from './member-list.js'
import { planMetadataUpdates, type MemberMetadata } from './metadata.js'

export type MemberCommand =
  | GossipCommand
  /** Replaces the member's metadata. */
  | { readonly kind: 'set-metadata'; readonly metadata: MemberMetadata }

export type MemberEvent =
  | GossipEvent
  /** The entry of another member in the member list has changed. */
  | { readonly kind: 'list.changed'; readonly change: MemberListChange }

type Effects = readonly Effect<MemberEvent>[]

export class MemberMachine implements Machine<MemberCommand, MemberEvent> {
  readonly gossip: Gossip
  readonly list: MemberList
  private readonly hostId: HostId
  private readonly metadataQuota: number

  constructor(
    options: Omit<GossipOptions, 'tokenCount' | 'tokenDigest' | 'restored'>,
    now: Millis,
  ) {
    this.gossip = new Gossip({ ...options, ...GOSSIP_ONLY_TOKENS, restored: null }, now)
    this.hostId = options.hostId
    this.metadataQuota = options.settings.factQuota
    this.list = new MemberList(this.gossip)
    this.list.refresh(this.hostId)
  }

  receive(from: Address, bytes: Uint8Array, via: Channel, now: Millis): Effects {
    return this.finishStep(this.gossip.receive(from, bytes, via, now))
  }

  command(command: MemberCommand, now: Millis): Effects {
    if (command.kind !== 'set-metadata') return this.finishStep(this.gossip.command(command, now))
    const current = this.gossip.getMetadata(this.hostId)
    return this.finishStep(
      planMetadataUpdates(current, command.metadata, this.metadataQuota).flatMap((update) =>
        this.gossip.command({ kind: 'publish', ...update }, now),
      ),
    )
  }

  stored(ticket: Ticket, ok: boolean, now: Millis): Effects {
    return this.finishStep(this.gossip.stored(ticket, ok, now))
  }

  closed(peer: Address, reason: StreamCloseReason, now: Millis): Effects {
    return this.finishStep(this.gossip.closed(peer, reason, now))
  }

  wake(now: Millis): Effects {
    return this.finishStep(this.gossip.wake(now))
  }

  get wakeAt(): Millis {
    return this.gossip.wakeAt
  }

  private finishStep(effects: readonly Effect<GossipEvent>[]): Effects {
    const all: Effect<MemberEvent>[] = [...effects]
    for (const effect of effects) {
      if (effect.kind !== 'event' || !('member' in effect.event)) continue
      const change = this.list.refresh(effect.event.member.hostId)
      if (change !== undefined && change.member.id !== this.hostId)
        all.push({ kind: 'event', event: { kind: 'list.changed', change } })
    }
    return all
  }
}
