/** Where the agents of other nodes answer, as the asked one knows it. */
import { isLoopback, isSameHost, splitAddress } from '../base/address.js'
import { agentUrl, API_FACT, SCHEME_FACT, socketPathOf } from './address.js'
import type { GossipMember, GossipTable } from './answers.js'

/** The URL at which an agent can be asked from here, or why it cannot be asked. */
type Door = { readonly url: string } | { readonly closed: string }

/** @param asked the URL of the agent that gave the table */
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
  // Whoever began with HTTPS never goes on without it.
  const isSecure = asked.startsWith('https:') || member.facts.some(({ key }) => key === SCHEME_FACT)
  return { url: agentUrl(isSecure ? `https://${told}` : told) ?? told }
}

/**
 * Whether a door is plain HTTP by a guess: an agent of an earlier release does not say that it speaks HTTPS. A token is sent
 * there only once a request without one was answered.
 */
export function isGuessed(door: string): boolean {
  return door.startsWith('http:')
}

/**
 * The host ids of all agents that are there and can be asked from here, by their URLs. Those in the datacenter of the
 * asked one come first: LOCAL_QUORUM means another thing elsewhere.
 */
export function doorsIn(table: GossipTable, asked: string): ReadonlyMap<string, string> {
  const present = table.members.filter(({ gone }) => gone === null)
  const up = present.filter(({ liveness }) => liveness === 'up')
  const here = present.find(({ self }) => self)?.dc
  const distance = ({ dc }: GossipMember): number => (dc === here ? 0 : 1)
  // An agent that hears no majority may be cut off itself: the others come last.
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
