/** Resolves a host ID, name or address in a request to a node. */
import { command, msg } from '../../base/message.js'
import { findMatchingNodes, type NodeIdentifiers } from '../../gossip/member-status.js'
import type { HttpResponse } from './http-response.js'
import { errorResponse } from './error-response.js'

/** Returns the single matching node, or an error response if none or several match. */
export function resolveNode<N extends NodeIdentifiers>(
  { members }: { readonly members: readonly N[] },
  reference: string,
): N | HttpResponse {
  const matches = findMatchingNodes(members, reference)
  const [first] = matches
  if (first === undefined) return rejectUnknownNode(`Unknown node ${reference}.`)
  if (matches.length === 1) return first
  const ids = matches.map(({ hostId }) => hostId).join(', ')
  const message = `${matches.length} nodes are named ${reference}: ${ids}.`
  return errorResponse(409, 'node.ambiguous', message, 'Use the host ID instead of the name.')
}

export function rejectUnknownNode(message: string): HttpResponse {
  const next = msg`List the nodes with ${command('status')} or GET /v1/status.`
  return errorResponse(404, 'node.unknown', message, next)
}
