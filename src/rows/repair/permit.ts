/**
 * Decides whether a replica takes part in a repair round. It must have the same ring record as the
 * leader, and the range must not be moving. It must also not have restarted since its first
 * response, because its disk might then be stale and have lost the write barrier.
 */
import { keeps, placesOf } from '../../cluster/plan/places.js'
import { DISTRUSTED, type NodeSight } from '../node-sight.js'
import { isMoving } from './piece.js'
import type { Question } from './question.js'
import { hasFeature } from '../../cluster/record/features.js'

export type RoundSight = Pick<NodeSight, 'self' | 'record' | 'trusted'>

/**
 * Checks whether this replica may serve a repair request.
 * @param ownLife the replica's session ID: positive, and different after each start
 * @returns the reason for rejecting the request, or undefined if the replica takes part
 */
export function objectionToRound(
  { epoch, by, to, keyspace, range, life }: Question,
  { self, record, trusted }: RoundSight,
  ownLife: number,
): string | undefined {
  if (to !== self) return `the request is addressed to another node (${to})`
  if (!trusted) return DISTRUSTED
  if (record?.epoch !== epoch) return `this node is at epoch ${record?.epoch ?? 0}`
  if (!hasFeature(record.features, 'repair')) return 'repair needs feature level 2'
  if (life !== 0 && life !== ownLife) return 'this node restarted during the repair round'
  if (isMoving(record, keyspace, range)) return 'the range is moving'
  const places = placesOf(record, { keyspace, token: range.right })
  const areReplicas = places && keeps(places.reads, self) && keeps(places.reads, by)
  return areReplicas === true ? undefined : 'the two nodes are not both replicas of the range'
}
