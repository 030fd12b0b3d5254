/** A pseudo-random order of members on which all nodes agree. */
import { scramble } from '../../base/random.ts'
import { hostIdWords, type HostId } from '../../gossip/identity.ts'
import type { RecordMember } from '../record/record.ts'

/** Sorts members by `rankHash`, lowest first. */
export function sortByRank(members: readonly RecordMember[], seed: string): RecordMember[] {
  const seedWord = parseSeed(seed)
  const ranked = members.map((member) => ({ member, rank: hashHostId(member.hostId, seedWord) }))
  return ranked.sort((a, b) => a.rank - b.rank).map(({ member }) => member)
}

/**
 * Returns a node's 32-bit rank under a digest. All nodes compute the same order without
 * communicating, and each record gives a different order.
 */
export function rankHash(hostId: HostId, seed: string): number {
  return hashHostId(hostId, parseSeed(seed))
}

function parseSeed(seed: string): number {
  return parseInt(seed.slice(0, 8) || '0', 16)
}

function hashHostId(hostId: HostId, seedWord: number): number {
  return hostIdWords(hostId).reduce(scramble, seedWord)
}
