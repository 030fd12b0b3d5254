/** The response of an application host to a request that only a member of the ring can serve. */
import { splitAddress } from '../../base/address.ts'
import { findRingMember } from '../../cluster/record/record.ts'
import { isOnApplicationHost } from '../../gossip/gossip-only.ts'
import { isLiveMember } from '../../gossip/member-status.ts'
import { errorResponse } from '../../agent/api/error-response.ts'
import type { HttpResponse } from '../../agent/api/http-response.ts'
import type { ApiSources } from '../../agent/api/sources.ts'

const MAX_NAMED_MEMBERS = 5

/**
 * Returns undefined on any other agent.
 * @param requests what is refused, as in "requests for rows"
 */
export function rejectOnApplicationHost(
  sources: Pick<ApiSources, 'view' | 'record'>,
  code: string,
  requests: string,
): HttpResponse | undefined {
  const view = sources.view()
  if (!isOnApplicationHost(view)) return undefined
  const record = sources.record()?.record
  const members = view.members
    .filter((each) => isLiveMember(each) && record && findRingMember(record, each.hostId))
    .slice(0, MAX_NAMED_MEMBERS)
    .map(({ name, address }) => `${name} (${splitAddress(address)?.host})`)
  const named = members.length === 0 ? '' : `: ${members.join(', ')}`
  const message = `This agent is an application host, which takes no ${requests}.`
  return errorResponse(409, code, message, `Send the request to a member of the ring${named}.`)
}
