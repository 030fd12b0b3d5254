/** Derives the API URLs of other agents from one agent's gossip table. */
import { isLoopback, isSameHost, splitAddress } from '../base/address.js'
import { agentUrl, API_FACT, SCHEME_FACT, socketPathOf } from './address.js'
import type { GossipMember, GossipTable } from './answers.js'

/**
 * The URL at which an agent is reachable from this host, or in `closed` the reason why it is not.
 */
type Door = { readonly url: string } | { readonly closed: string }

/** @param asked the URL of the agent that returned the gossip table */
export function doorOf(member: GossipMember, { members }: GossipTable, asked: string): Door {
  if (member.self) return { url: asked }
  const told = member.facts.find(({ key }) => key === API_FACT)?.text ?? ''
  const api = splitAddress(told)
  if (api === undefined) return { closed: 'it does not advertise an API address' }
  const self = members.find((each) => each.self)
  const sameHost = self !== undefined && isSameHost(self.address, member.address)
  const near = sameHost && isOnThisHost(asked)
  if (isLoopback(api.host) && !near)
    return { closed: `its API listens only on loopback, at ${told}` }
  // Never downgrade: a client that started with HTTPS keeps using it.
  const isSecure = asked.startsWith('https:') || member.facts.some(({ key }) => key === SCHEME_FACT)
  return { url: agentUrl(isSecure ? `https://${told}` : told) ?? told }
}

/**
 * Whether a discovered URL is plain HTTP. That is only a guess, because older agents do not
 * advertise HTTPS. Callers send an API token there only after a request without one has succeeded.
 */
export function isGuessed(door: string): boolean {
  return door.startsWith('http:')
}

/**
 * Returns the host IDs of all reachable agents, by URL. Agents in the source agent's datacenter
 * come first, because LOCAL_QUORUM means something else in another datacenter.
 */
export function doorsIn(table: GossipTable, asked: string): ReadonlyMap<string, string> {
  const present = table.members.filter(({ gone }) => gone === null)
  const up = present.filter(({ liveness }) => liveness === 'up')
  const here = present.find(({ self }) => self)?.dc
  const distance = ({ dc }: GossipMember): number => (dc === here ? 0 : 1)
  // An agent that sees no majority may itself be partitioned, so the nodes that it considers down
  // are included, last.
  const doubted =
    up.length > present.length / 2 ? [] : present.filter(({ liveness }) => liveness !== 'up')
  return new Map(
    [up, doubted]
      .flatMap((members) => members.sort((a, b) => distance(a) - distance(b)))
      .flatMap((member) => {
        const door = doorOf(member, table, asked)
        return 'url' in door ? [[door.url, member.hostId]] : []
      }),
  )
}

function isOnThisHost(url: string): boolean {
  const isSocket = socketPathOf(url) !== undefined
  return isSocket || isLoopback(new URL(url).hostname.replace(/^\[|\]$/g, ''))
}
