/** Finds the node that a request names by host id, name or address. */
import { command, msg } from '../../base/message.js'
import type { MemberView } from '../../gossip/view.js'
import type { HttpAnswer } from './answer.js'
import { refuse } from './refusal.js'

/** What a node can be called by. */
type Named = Pick<MemberView, 'hostId' | 'name' | 'address' | 'gone'>

/** Nodes that may be meant, such as those of a `GossipView`. */
interface Known<N extends Named> {
  readonly members: readonly N[]
}

/**
 * The members that a host id, a name or an address stands for: two may claim one name or one
 * address.
 */
export function membersCalled<N extends Named>(view: Known<N>, called: string): readonly N[] {
  const byId = view.members.filter((member) => member.hostId === called.toLowerCase())
  if (byId.length > 0) return byId
  const claims = view.members.filter(({ name, address }) => name === called || address === called)
  // A node that left or was removed no longer claims what a present one claims.
  const present = claims.filter((member) => member.gone === null)
  return present.length > 0 ? present : claims
}

/** The one node that is meant, or the refusal where none or several are. */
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
