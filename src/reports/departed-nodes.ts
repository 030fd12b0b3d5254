/** Resolves a reference to a node that may have left the ring. */
import { findMatchingNodes, type NodeIdentifiers } from '../gossip/member-status.ts'

/**
 * Returns all nodes that a reference may mean. Unlike elsewhere, a present node does not hide a
 * departed one of the same name: a repeated command would otherwise retire the successor too.
 *
 * @param known the ring's members, and the agents outside it
 * @param banned the nodes that have left the ring for good. Their addresses are not recorded.
 */
export function findPresentOrDeparted<Known extends NodeIdentifiers, Ban extends NodeIdentifiers>(
  known: readonly Known[],
  banned: readonly Ban[],
  reference: string,
): readonly (Known | Ban)[] {
  const departed = new Set(banned.map(({ hostId }) => hostId))
  const present = known.filter(({ hostId }) => !departed.has(hostId))
  return findMatchingNodes([...present, ...banned], reference)
}
