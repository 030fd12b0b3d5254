/** Resolves a host ID, name or address in a request to a node. */
import { command, msg } from '../../base/message.js'
import type { MemberView } from '../../gossip/view.js'
import type { HttpAnswer } from './answer.js'
import { refuse } from './refusal.js'

type Named = Pick<MemberView, 'hostId' | 'name' | 'address' | 'gone'>

/** The candidate nodes, such as the members of a `GossipView`. */
interface Known<N extends Named> {
  readonly members: readonly N[]
}

/**
 * Returns the members with the given host ID, name or address. Names and addresses are not
 * necessarily unique.
 */
export function membersCalled<N extends Named>(view: Known<N>, called: string): readonly N[] {
  const byId = view.members.filter((member) => member.hostId === called.toLowerCase())
  if (byId.length > 0) return byId
  const claims = view.members.filter(({ name, address }) => name === called || address === called)
  // Prefer current members to those that left or were removed.
  const present = claims.filter((member) => member.gone === null)
  return present.length > 0 ? present : claims
}

/** Returns the single matching node, or an error response if none or several match. */
export function nodeMeant<N extends Named>(view: Known<N>, called: string): N | HttpAnswer {
  const found = membersCalled(view, called)
  const [only] = found
  if (only === undefined) {
    const message = `Unknown node ${called}.`
    return refuse(
      404,
      'node.unknown',
      message,
      msg`List the nodes with ${command('status')} or
      GET /v1/status.`,
    )
  }
  if (found.length === 1) return only
  const ids = found.map(({ hostId }) => hostId).join(', ')
  const message = `${found.length} nodes are named ${called}: ${ids}.`
  return refuse(409, 'node.ambiguous', message, 'Use the host ID instead of the name.')
}
