/** Selects the nodes that a leaving or draining node notifies directly. */
import type { Address } from '../../base/machine.js'
import type { PendingPings, PingPurpose } from '../probes/pending-pings.js'
import { SELF, type MemberIndex, type MemberTable } from '../table/members.js'

/** Further members learn of the departure through gossip. */
const MAX_DEPARTURE_RECIPIENTS = 64

export interface DepartureRecipient {
  readonly to: Address
  /** Absent if the recipient is not a present member. */
  readonly index?: MemberIndex
}

/**
 * Returns the present members, followed by the nodes that have yet to ack this node's introduction.
 * Such a node admits this one as soon as the ping arrives, and would otherwise report a failure.
 */
export function listDepartureRecipients(
  members: MemberTable,
  pendingPings: PendingPings,
): DepartureRecipient[] {
  const recipients = new Map<Address, DepartureRecipient>()
  const add = (recipient: DepartureRecipient): void => {
    if (recipients.size < MAX_DEPARTURE_RECIPIENTS && !recipients.has(recipient.to))
      recipients.set(recipient.to, recipient)
  }
  for (let index = SELF + 1; index < members.end; index++)
    if (members.isPresent(index)) add({ to: members.identity(index).address, index })
  for (const purpose of pendingPings.listPurposes()) {
    const to = findIntroducedAddress(purpose, members)
    if (to !== undefined) add({ to })
  }
  return [...recipients.values()]
}

/** Returns the target of a ping that carries this node's introduction. */
function findIntroducedAddress(purpose: PingPurpose, members: MemberTable): Address | undefined {
  if (purpose.kind === 'seed') return purpose.address
  if (purpose.kind === 'unverified-member') return purpose.identity.address
  if (purpose.kind === 'revive' && members.has(purpose.index))
    return members.identity(purpose.index).address
  return undefined
}
