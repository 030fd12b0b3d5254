/**
 * Lets a decoded record share its unchanged members with its parent. The token ring, the replica
 * placements and the member index are cached by the identity of those objects.
 */
import { at } from '../../base/assert.ts'
import { hasSameItems } from '../../base/collections/same-items.ts'
import { sameToken } from '../../ring/token.ts'
import { findRingMember, type RecordMember, type RingRecord } from './record.ts'

/** Returns an equal record. If no member has changed, it has the parent's very list. */
export function shareMembers(record: RingRecord, parent: RingRecord): RingRecord {
  const members = record.members.map((member) => {
    const earlier = findRingMember(parent, member.hostId)
    return earlier !== undefined && isSameMember(member, earlier) ? earlier : member
  })
  return { ...record, members: hasSameItems(members, parent.members) ? parent.members : members }
}

function isSameMember({ tokens, ...fields }: RecordMember, other: RecordMember): boolean {
  return (
    Object.entries(fields).every(([name, value]) => Reflect.get(other, name) === value) &&
    tokens.length === other.tokens.length &&
    tokens.every((token, i) => sameToken(token, at(other.tokens, i)))
  )
}
