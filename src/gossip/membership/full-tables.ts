/**
 * Notifies a node that it was not admitted because the member table is full, and reports the same
 * notice from a peer. The rejected node keeps probing, so it is admitted once there is space.
 */
import type { Address, Millis } from '../../base/machine.ts'
import type { MessageSender } from '../dissemination/message-sender.ts'
import type { Identity } from '../identity.ts'
import type { Outbox } from '../outbox.ts'
import { SELF, type MemberTable } from '../table/members.ts'
import type { FullTableView } from '../view.ts'
import { SECTION } from '../wire/codec.ts'
import type { MemberTransitions } from './member-transitions.ts'

/** The minimum time between two events, and how long the view shows a notice. */
const NOTICE_TTL_MS: Millis = 30_000

interface FullTablesDeps {
  readonly members: MemberTable
  readonly transitions: Pick<MemberTransitions, 'isFull'>
  readonly messageSender: MessageSender
  readonly outbox: Outbox
}

export class FullTables {
  private readonly maxMembers: number
  private readonly deps: FullTablesDeps
  private lastNotice: { readonly table: FullTableView; readonly at: Millis } | undefined
  private reportedAt: Millis = -Infinity

  constructor(maxMembers: number, deps: FullTablesDeps) {
    this.maxMembers = maxMembers
    this.deps = deps
  }

  /** Called for a node that introduced itself and was not added to the table. */
  notifyIfFull({ address }: Identity): void {
    if (!this.deps.transitions.isFull) return
    this.deps.messageSender.send(
      { kind: 'gossip' },
      { to: address, via: 'datagram', skipRumors: true },
      [{ section: SECTION.tableFull, write: (out) => out.varint(this.maxMembers) }],
    )
  }

  /** @param maxMembers the limit of the peer */
  handleNotice(by: Address, maxMembers: number, now: Millis): void {
    this.lastNotice = { table: { node: by, maxMembers }, at: now }
    if (now - this.reportedAt < NOTICE_TTL_MS) return
    this.reportedAt = now
    const member = this.deps.members.identity(SELF)
    this.deps.outbox.event({ kind: 'members.full', member, membersMax: maxMembers, by })
  }

  /** Returns this node's table if it is full, or else that of a peer which rejects this node. */
  find(now: Millis): FullTableView | undefined {
    const { members, transitions } = this.deps
    if (transitions.isFull)
      return { node: members.identity(SELF).name, maxMembers: this.maxMembers }
    const { lastNotice } = this
    return lastNotice && now - lastNotice.at < NOTICE_TTL_MS ? lastNotice.table : undefined
  }
}
