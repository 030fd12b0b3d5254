/**
 * Whether a replica takes part in a round of repair. It must act on the same record as the leader,
 * and the range must not be moving. Once the replica has answered, it must not have been restarted
 * since: its disk may be an older copy then, which has forgotten the promise.
 */
import { keeps, placesOf } from '../../cluster/plan/places.js'
import { DISTRUSTED, type NodeSight } from '../node-sight.js'
import { isMoving } from './piece.js'
import type { Question } from './question.js'
import { hasFeature } from '../../cluster/record/features.js'

export type RoundSight = Pick<NodeSight, 'self' | 'record' | 'trusted'>

/**
 * @param ownLife of the replica: above 0, and another after each start
 * @returns why the replica takes no part in this round; undefined: it does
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
