/** How the start, completion or rollback of a range movement changes a record's members and bans. */
import type { Token } from '../../ring/token.ts'
import { getJoiningHosts, getLeavingHosts } from '../record/batch.ts'
import {
  getNodeName,
  type BannedNode,
  type Move,
  type RecordMember,
  type RingRecord,
} from '../record/record.ts'
import { replicationAfter, ringAfterMove } from './layout.ts'
import { withoutDatacenters } from './omitted-datacenters.ts'
import type { HostId } from '../../gossip/identity.ts'

/** Returns the record with the member added, or updated if its host ID is already there. */
export function withMember(record: RingRecord, member: RecordMember): RingRecord {
  return withMembers(record, [member])
}

export function withMembers(record: RingRecord, added: readonly RecordMember[]): RingRecord {
  const hostIds = new Set(added.map(({ hostId }) => hostId))
  const others = record.members.filter(({ hostId }) => !hostIds.has(hostId))
  const members = [...others, ...added].sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
  return { ...record, members }
}

export function withMemberState(
  record: RingRecord,
  hostIds: readonly string[],
  state: RecordMember['state'],
): RingRecord {
  const members = record.members.map((it) => (hostIds.includes(it.hostId) ? { ...it, state } : it))
  return { ...record, members }
}

/**
 * How many of the most recent former members a record lists. Each takes about 30 bytes in every
 * record.
 */
export const MAX_BANNED_NODES = 1000

/** Whether a record is known to have pruned no ban that is later than this epoch. */
export function listsAllBansSince({ banned }: RingRecord, epoch: number): boolean {
  return banned.length < MAX_BANNED_NODES || banned.some((node) => node.epoch <= epoch)
}

/**
 * Returns the record after a movement has completed: joining nodes become normal members,
 * departed nodes are banned, and the keyspaces stop naming removed datacenters.
 */
export function completeMove(record: RingRecord, move: Move): RingRecord {
  const newTokens = getNewTokens(record, move)
  const as = BAN_REASON_BY_MOVE_KIND[move.kind]
  const departing = as === undefined ? [] : as === 'left' ? getLeavingHosts(move) : move.nodes
  const joining = getJoiningHosts(move)
  const members = record.members.flatMap((member): RecordMember[] => {
    if (departing.includes(member.hostId)) return []
    const tokens = newTokens.get(member.hostId)
    const state = joining.includes(member.hostId) ? 'normal' : member.state
    const moved = tokens === undefined ? member : { ...member, state, tokens }
    const { reweights } = move
    return [reweights?.hostId === member.hostId ? { ...moved, weight: reweights.weight } : moved]
  })
  const banned = as === undefined ? record.banned : banAll(record, departing, as)
  const keyspaces = record.keyspaces.map((keyspace) => {
    return { ...keyspace, replication: replicationAfter(move, keyspace) }
  })
  const completed = { ...withoutMove(record, move), members, banned, keyspaces }
  return withoutDatacenters(completed, move.datacenters ?? [])
}

/** Returns the new tokens of each member whose tokens the movement changes. */
function getNewTokens(record: RingRecord, move: Move): Map<HostId, readonly Token[]> {
  const newTokens = new Map(move.tokens.map(({ hostId, tokens }) => [hostId, tokens]))
  if (move.by !== '') newTokens.set(move.by, ringAfterMove(record, move).tokensOf(move.by))
  return newTokens
}

const BAN_REASON_BY_MOVE_KIND: Partial<Record<Move['kind'], BannedNode['as']>> = {
  leave: 'left',
  exchange: 'left',
  remove: 'removed',
  replace: 'replaced',
}

/**
 * Returns the record as if the movement had never started, except that its joining nodes are
 * banned, so that they do not ask again. `join-retry.ts` has the exception.
 */
export function revertMove(record: RingRecord, move: Move): RingRecord {
  const joiningHosts = getJoiningHosts(move)
  const { members: all } = withMemberState(record, move.nodes, 'normal')
  const members = all.filter(({ hostId }) => !joiningHosts.includes(hostId))
  return {
    ...withoutMove(record, move),
    members,
    banned: banAll(record, joiningHosts, 'cancelled'),
  }
}

export function withoutMove(record: RingRecord, move: Move): RingRecord {
  return { ...record, moves: record.moves.filter(({ id }) => id !== move.id) }
}

function banAll(
  record: RingRecord,
  hostIds: readonly HostId[],
  as: BannedNode['as'],
): readonly BannedNode[] {
  const epoch = record.epoch + 1
  const fresh = hostIds.map((hostId) => ({ hostId, name: getNodeName(record, hostId), as, epoch }))
  return addBans(record, fresh)
}

/** Returns a record's bans with further ones, pruned to `MAX_BANNED_NODES`. */
export function addBans(record: RingRecord, fresh: readonly BannedNode[]): readonly BannedNode[] {
  const kept = record.banned.filter(({ hostId }) => fresh.every((node) => node.hostId !== hostId))
  const all = [...kept, ...fresh]
  // A node pruned from the list still knows from its own disk that it must not rejoin; see
  // `Learner`.
  if (all.length > MAX_BANNED_NODES)
    all.sort((a, b) => b.epoch - a.epoch || (a.hostId < b.hostId ? -1 : 1)).splice(MAX_BANNED_NODES)
  return all.sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
}
