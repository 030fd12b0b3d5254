/**
 * A node forgets a member that has been down for long and is not expected to return. The member may
 * only be cut off, so unlike a leave, that is one node's view. Its tombstone is kept, shared by
 * anti-entropy and dropped like any other, but it never overrides evidence that the member is alive:
 *
 * - It replaces only `down`, and is neither gossiped nor sent to a peer that lists the member as present.
 * - Any message from the member ends it, so the member keeps its generation and its locks.
 */
import type { Incarnation } from '../identity.ts'
import type { MemberState } from '../precedence.ts'
import { WIRE_NUMBER_LIMIT } from '../wire/member-update.ts'

/**
 * Marks such a tombstone in messages and on disk. No member reaches this incarnation.
 */
export const FORGOTTEN_INCARNATION = WIRE_NUMBER_LIMIT - 1

export function isForgotten(entry: { state: MemberState; incarnation: Incarnation }): boolean {
  return entry.state === 'left' && entry.incarnation === FORGOTTEN_INCARNATION
}
