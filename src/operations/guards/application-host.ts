/** An application host refuses the requests that only a member of the ring can serve. */
import { splitAddress } from '../../base/address.ts'
import { findRingMember } from '../../cluster/record/record.ts'
import { isOnApplicationHost } from '../../gossip/gossip-only.ts'
import { isLiveMember } from '../../gossip/member-status.ts'
import { refuse, type OperatorRefusal } from '../decision.ts'
import type { ClusterState } from '../request.ts'

const MAX_NAMED_MEMBERS = 5

/**
 * Returns undefined on any other agent.
 * @param requests what is refused, as in "requests for rows"
 */
export function refuseOnApplicationHost(
  { view, current }: Pick<ClusterState, 'view' | 'current'>,
  requests: string,
): OperatorRefusal | undefined {
  if (!isOnApplicationHost(view)) return undefined
  const record = current?.record
  const members = view.members
    .filter((each) => isLiveMember(each) && record && findRingMember(record, each.hostId))
    .slice(0, MAX_NAMED_MEMBERS)
    .map(({ name, address }) => `${name} (${splitAddress(address)?.host})`)
  const named = members.length === 0 ? '' : `: ${members.join(', ')}`
  const message = `This agent is an application host, which takes no ${requests}.`
  return refuse('change.refused', message, `Send the request to a member of the ring${named}.`)
}
