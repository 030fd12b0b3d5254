/** Selects the nodes that a leaving or draining node notifies directly. */
import type { Address } from '../../base/machine.ts'
import { SELF, type MemberIndex, type MemberTable } from '../table/members.ts'
import type { Reconnector } from './reconnect.ts'

/** Further members learn of the departure through gossip. */
const MAX_DEPARTURE_RECIPIENTS = 64

export interface DepartureRecipient {
  readonly to: Address
  /** Absent if the recipient is not a present member. */
  readonly index?: MemberIndex
}

/**
 * Returns the present members, followed by the nodes that this node is still trying to reach. Such
 * a node may already have admitted this one, whose first message is enough for that, and would
 * otherwise report a failure.
 */
export function listDepartureRecipients(
  members: MemberTable,
  reconnector: Reconnector,
): DepartureRecipient[] {
  const recipients = new Map<Address, DepartureRecipient>()
  const add = (recipient: DepartureRecipient): void => {
    if (recipients.size < MAX_DEPARTURE_RECIPIENTS && !recipients.has(recipient.to))
      recipients.set(recipient.to, recipient)
  }
  for (let index = SELF + 1; index < members.end; index++)
    if (members.isPresent(index)) add({ to: members.identity(index).address, index })
  for (const to of reconnector.listAddresses()) add({ to })
  return [...recipients.values()]
}
