/**
 * Collects the acknowledgements that the barriers of a range movement wait for: which epoch each
 * member has applied, and which members have finished streaming.
 *
 * Members affected by a movement receive each new ring record directly, and acknowledge it directly
 * to the next proposers. With gossip alone, a barrier among a thousand nodes would take seconds.
 */
import type { HostId } from '../../gossip/identity.js'
import type { Peers } from '../peers.js'
import { handoverOf, inOrder, oldLocksOf } from '../plan/committee.js'
import { footprintOf } from '../plan/footprint.js'
import type { Inputs } from '../plan/plan.js'
import type { RecordDigest } from '../record/digest.js'
import { acksSize } from '../plan/room.js'
import type { EncodedRecord } from '../record/record-bytes.js'
import { BYTES_MAX } from '../record/fields.js'
import { type Move, type RecordMember, type RingRecord, votersOf } from '../record/record.js'

/** The local node's acknowledgements. Those of other nodes come from `Peers`. */
export interface Own {
  readonly hostId: HostId
  readonly clusterId: RecordDigest
  /** The latest epoch that both this node and its store have applied. */
  readonly epoch: number
  /** IDs of the movements whose rows this node has fully streamed to disk. */
  readonly copied: readonly string[]
}

/**
 * Returns the acknowledgements received so far for the record's range movements and lock handover.
 */
export function acksFor(
  record: RingRecord,
  peers: Peers,
  own: Own,
): Pick<Inputs, 'applied' | 'copied'> {
  const asked = new Set<HostId>()
  const copied: (readonly [string, HostId])[] = []
  for (const move of record.moves) {
    const { targets, parties } = footprintOf(record, move)
    for (const hostId of parties) asked.add(hostId)
    if (move.stage !== 'prepare') continue
    for (const hostId of targets)
      if (copiedBy(hostId, peers, own).includes(move.id)) copied.push([move.id, hostId])
  }
  const { voters, before } = record.locks ?? { voters: [], before: [] }
  for (const hostId of new Set([...voters, ...before]))
    for (const said of copiedBy(hostId, peers, own))
      if (said === handoverOf(record) || said === oldLocksOf(record)) copied.push([said, hostId])
  const applied = [...asked].sort().flatMap((hostId) => {
    const epoch = appliedBy(hostId, peers, own)
    return epoch === 0 ? [] : [[hostId, epoch] as const]
  })
  copied.sort(([a, b], [c, d]) => (`${a} ${b}` < `${c} ${d}` ? -1 : 1))
  return { applied, copied }
}

/**
 * Like `acksFor`, but respects the size limit of a proposal. If not all acknowledgements fit next
 * to the record, those of some movements are omitted, so that an oversized movement blocks neither
 * other movements nor change requests.
 *
 * @returns the acknowledgements, and in `without` the omitted movements, which must not advance
 */
export function acksWithin(
  { record, bytes }: EncodedRecord,
  peers: Peers,
  own: Own,
): { readonly acks: Pick<Inputs, 'applied' | 'copied'>; readonly without: readonly Move[] } {
  const fits = ({ applied, copied }: Pick<Inputs, 'applied' | 'copied'>): boolean =>
    bytes.length + acksSize(applied.length, copied.length) <= BYTES_MAX
  const all = acksFor(record, peers, own)
  if (fits(all)) return { acks: all, without: [] }
  const moves = record.moves.reduce<readonly Move[]>((kept, move) => {
    const more = [...kept, move]
    return fits(acksFor({ ...record, moves: more }, peers, own)) ? more : kept
  }, [])
  const without = record.moves.filter((move) => !moves.includes(move))
  return { acks: acksFor({ ...record, moves }, peers, own), without }
}

/**
 * Returns the latest epoch that a member is known to have persisted and applied, or 0 if unknown.
 * If the member has an external store, the store must have applied the epoch too.
 */
export function appliedBy(hostId: HostId, peers: Peers, own: Own): number {
  if (hostId === own.hostId) return own.epoch
  const peer = peers.get(hostId)
  return peer?.ring?.clusterId === own.clusterId ? peer.applied : 0
}

function copiedBy(hostId: HostId, peers: Peers, own: Own): readonly string[] {
  return hostId === own.hostId ? own.copied : (peers.get(hostId)?.copied ?? [])
}

/**
 * How many of the next proposers receive acknowledgements directly. More than one, because the
 * first may be down or lack the record.
 */
const PROPOSERS_TOLD = 3
/**
 * How many streaming targets receive acknowledgements directly. This bounds the messages that each
 * member sends; the remaining targets rely on gossip.
 */
const TARGETS_TOLD = 8

/**
 * Whether a member must receive the record directly and acknowledge it. While ranges or locks are
 * moving, this holds for the voters and for the members involved in a movement.
 */
export function isConcerned(record: RingRecord, hostId: HostId): boolean {
  return isMoving(record) && concernedBy(record).has(hostId)
}

/** Whether the record has a range movement or lock handover in progress. */
export function isMoving(record: RingRecord): boolean {
  return record.moves.length > 0 || handoverOf(record) !== undefined
}

/** Returns all members, with the voters and the members involved in a movement first. */
export function byConcern(record: RingRecord): readonly RecordMember[] {
  const first = concernedBy(record)
  return [
    ...record.members.filter(({ hostId }) => first.has(hostId)),
    ...record.members.filter(({ hostId }) => !first.has(hostId)),
  ]
}

/**
 * Returns the members that wait for acknowledgements of the record: the next proposers, and the
 * targets that start streaming once the first barrier has passed.
 */
export function awaiting(sealed: EncodedRecord, peers: Peers): ReadonlySet<HostId> {
  const { record } = sealed
  const copies = record.moves.filter(({ stage }) => stage === 'prepare')
  const targets = copies.flatMap((move) => footprintOf(record, move).targets)
  return new Set([...nextProposers(sealed, peers), ...targets.slice(0, TARGETS_TOLD)])
}

/** Returns the first `PROPOSERS_TOLD` voters that are up, in proposer order. */
function nextProposers({ record, digest }: EncodedRecord, peers: Peers): HostId[] {
  const there = votersOf(record).filter(({ hostId }) => peers.isPresent(hostId))
  const first = inOrder(there, digest).slice(0, PROPOSERS_TOLD)
  return first.map(({ hostId }) => hostId)
}

function concernedBy(record: RingRecord): ReadonlySet<HostId> {
  const parties = record.moves.flatMap((move) => footprintOf(record, move).parties)
  const locks = handoverOf(record) === undefined ? [] : (record.locks?.voters ?? [])
  return new Set([...votersOf(record).map(({ hostId }) => hostId), ...parties, ...locks])
}
