/**
 * Recognizes messages that were meant for the previous user of this node's address. Their sender
 * may belong to another cluster with the same name, so they must not introduce any member. An
 * unknown sender is accepted only once a message shows that it meant this node.
 */
import { BoundedMap } from '../../base/collections/bounded-map.ts'
import type { BaselineSwitches } from '../baseline.ts'
import { NO_INSTANCE, type Identity, type InstanceId } from '../identity.ts'
import { isPresent } from '../precedence.ts'
import type { PendingPings } from '../probes/pending-pings.ts'
import { NO_MEMBER, SELF, type MemberTable } from '../table/members.ts'
import type { MissingMembers } from '../table/missing-members.ts'
import type { Rumor } from '../wire/member-update.ts'
import type { Message } from '../wire/message.ts'
import type { SeedList } from './seeds.ts'

/** A sender is normally admitted one round trip later, and is then no longer looked up here. */
const MAX_ACCEPTED_SENDERS = 256
const MAX_DEPARTURES = 16

interface UnknownSenderFilterDeps {
  readonly members: MemberTable
  readonly missing: Pick<MissingMembers, 'has'>
  readonly seeds: Pick<SeedList, 'isFallbackHost'>
  readonly pendingPings: Pick<PendingPings, 'wasSent'>
}

export class UnknownSenderFilter {
  private readonly deps: UnknownSenderFilterDeps
  private readonly baseline: BaselineSwitches
  /** The unknown senders from which a message was accepted. */
  private readonly accepted = new BoundedMap<InstanceId, true>(MAX_ACCEPTED_SENDERS)
  /** The leaves and drains of rejected senders, which may have overtaken a first ping. */
  private readonly departures = new BoundedMap<InstanceId, Message>(MAX_DEPARTURES)

  constructor(deps: UnknownSenderFilterDeps, baseline: BaselineSwitches = {}) {
    this.baseline = baseline
    this.deps = deps
  }

  /** Whether to process a message whose sender is not in the member table. */
  accept(message: Message): boolean {
    const { sender, rumors } = message
    const isAccepted =
      this.baseline.trustsRumors === true ||
      this.accepted.has(sender) ||
      this.isAddressedToSelf(message) ||
      rumors.some((rumor) => this.showsAcquaintance(rumor, sender))
    if (isAccepted) this.accepted.set(sender, true)
    else if (isDeparture(message)) this.departures.set(sender, message)
    return isAccepted
  }

  /** Returns the departure that a sender announced before it was accepted. */
  takeDeparture(sender: InstanceId): Message | undefined {
    const departure = this.departures.get(sender)
    this.departures.delete(sender)
    return departure
  }

  private isAddressedToSelf({ body }: Message): boolean {
    const { members, pendingPings } = this.deps
    if (body.kind === 'ack') return pendingPings.wasSent(body.seq)
    if (body.kind !== 'ping') return false
    return body.target === NO_INSTANCE || members.indexOfInstanceOrHost(body.target) === SELF
  }

  /** Whether a rumor is about this node, or introduces the sender as a host that this node knows. */
  private showsAcquaintance(rumor: Rumor, sender: InstanceId): boolean {
    const { members } = this.deps
    if (rumor.kind !== 'introduction') return rumor.about === members.ownInstanceId
    const { identity } = rumor
    if (identity.tag === sender) return this.isKnownHost(identity)
    return identity.hostId === members.identity(SELF).hostId
  }

  private isKnownHost(identity: Identity): boolean {
    const { members, missing, seeds } = this.deps
    return (
      members.indexOfIdentity(identity) !== NO_MEMBER ||
      missing.has(identity.hostId) ||
      seeds.isFallbackHost(identity.hostTag)
    )
  }
}

function isDeparture({ body, sender, rumors: [first] }: Message): boolean {
  const isSelfIntroduction = first?.kind === 'introduction' && first.identity.tag === sender
  return body.kind === 'gossip' && isSelfIntroduction && !isPresent(first.state)
}
