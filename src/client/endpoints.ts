/** Derives the API URLs of other agents from one agent's gossip table. */
import { API_METADATA_KEY, SCHEME_METADATA_KEY } from '../base/metadata-keys.ts'
import { isLoopback, isSameHost, splitAddress } from '../base/address.ts'
import { parseAgentUrl, parseSocketPath } from './address.ts'
import type { GossipMember, GossipTable } from './api/response-schemas.ts'

/**
 * The URL at which an agent is reachable from this host, or in `unreachableReason` the reason why
 * it is not.
 */
type ApiEndpoint = { readonly url: string } | { readonly unreachableReason: string }

/** @param sourceUrl the URL of the agent that returned the gossip table */
export function findApiEndpoint(
  member: GossipMember,
  { members }: GossipTable,
  sourceUrl: string,
): ApiEndpoint {
  if (member.self) return { url: sourceUrl }
  const advertised = member.facts.find(({ key }) => key === API_METADATA_KEY)?.text ?? ''
  const api = splitAddress(advertised)
  if (api === undefined) return { unreachableReason: 'it does not advertise an API address' }
  const self = members.find((each) => each.self)
  const sameHost = self !== undefined && isSameHost(self.address, member.address)
  const isLoopbackReachable = sameHost && isOnThisHost(sourceUrl)
  if (isLoopback(api.host) && !isLoopbackReachable)
    return { unreachableReason: `its API listens only on loopback, at ${advertised}` }
  // Never downgrade: a client that started with HTTPS keeps using it.
  const isSecure =
    sourceUrl.startsWith('https:') || member.facts.some(({ key }) => key === SCHEME_METADATA_KEY)
  return { url: parseAgentUrl(isSecure ? `https://${advertised}` : advertised) ?? advertised }
}

/**
 * Whether a discovered URL is plain HTTP. No certificate then shows that an agent still listens
 * there, so callers send an API token there only after a request without one has succeeded.
 */
export function isPlainHttp(url: string): boolean {
  return url.startsWith('http:')
}

/**
 * Returns the host IDs of all reachable agents, by URL. Agents in the source agent's datacenter
 * come first, because LOCAL_QUORUM means something else in another datacenter.
 */
export function listApiEndpoints(
  table: GossipTable,
  sourceUrl: string,
): ReadonlyMap<string, string> {
  const present = table.members.filter(({ gone }) => gone === null)
  const up = present.filter(({ liveness }) => liveness === 'up')
  const localDc = present.find(({ self }) => self)?.dc
  const distance = ({ dc }: GossipMember): number => (dc === localDc ? 0 : 1)
  // An agent that sees no majority may itself be partitioned, so the nodes that it considers down
  // are included, last.
  const fallbacks =
    up.length > present.length / 2 ? [] : present.filter(({ liveness }) => liveness !== 'up')
  return new Map(
    [up, fallbacks]
      .flatMap((members) => members.sort((a, b) => distance(a) - distance(b)))
      .flatMap((member) => {
        const endpoint = findApiEndpoint(member, table, sourceUrl)
        return 'url' in endpoint ? [[endpoint.url, member.hostId]] : []
      }),
  )
}

function isOnThisHost(url: string): boolean {
  const isSocket = parseSocketPath(url) !== undefined
  return isSocket || isLoopback(new URL(url).hostname.replace(/^\[|\]$/g, ''))
}
