/**
 * Collects the acknowledgements that the barriers of a range movement wait for: which epoch each
 * member has applied, and which members have finished streaming.
 *
 * Members affected by a movement receive each new ring record directly, and acknowledge it directly
 * to the next proposers. With gossip alone, a barrier among a thousand nodes would take seconds.
 */
import type { HostId } from '../../../gossip/identity.ts'
import type { Peers } from '../state/peers.ts'
import { getLockHandoverId, getStaleLockVoterAckId } from '../../plan/lock-voter-reports.ts'
import { sortByRank } from '../../plan/member-rank.ts'
import { getAffectedReplicas } from '../../plan/affected-ranges.ts'
import type { PlannerInputs } from '../../plan/plan.ts'
import { getLastStreamId } from '../../record/batch.ts'
import type { RecordDigest } from '../../record/digest.ts'
import { hasSpaceForAcks } from '../../plan/record-size.ts'
import type { EncodedRecord } from '../../record/record-codec.ts'
import { type Move, type RingRecord, getRingVoters } from '../../record/record.ts'

/** The local node's acknowledgements. Those of other nodes come from `Peers`. */
export interface LocalAcks {
  readonly hostId: HostId
  readonly clusterId: RecordDigest
  /** The latest epoch that both this node and its store have applied. */
  readonly epoch: number
  /** IDs of the movements whose rows this node has fully streamed to disk. */
  readonly streamedMoves: readonly string[]
}

/**
 * Returns the acknowledgements received so far for the record's range movements and lock handover.
 */
export function collectAcks(
  record: RingRecord,
  peers: Peers,
  localAcks: LocalAcks,
): Pick<PlannerInputs, 'applied' | 'streamed'> {
  const participants = new Set<HostId>()
  const streamed: (readonly [string, HostId])[] = []
  for (const move of record.moves) {
    const { targets, participants: moveParticipants } = getAffectedReplicas(record, move)
    for (const hostId of moveParticipants) participants.add(hostId)
    if (move.stage !== 'prepare') continue
    const id = getLastStreamId(move)
    const hasStreamed = (hostId: HostId): boolean =>
      getStreamedMoveIds(hostId, peers, localAcks).includes(id) ||
      (hostId !== localAcks.hostId && peers.isStreamSummarized(hostId, move))
    for (const hostId of targets) if (hasStreamed(hostId)) streamed.push([id, hostId])
  }
  const { voters, before: previousVoters } = record.locks ?? { voters: [], before: [] }
  for (const hostId of new Set([...voters, ...previousVoters]))
    for (const id of getStreamedMoveIds(hostId, peers, localAcks))
      if (id === getLockHandoverId(record) || id === getStaleLockVoterAckId(record))
        streamed.push([id, hostId])
  const applied = [...participants]
    .sort()
    .map((hostId) => [hostId, getAppliedEpoch(hostId, peers, localAcks)] as const)
    .filter(([, epoch]) => epoch !== 0)
  streamed.sort(([a, b], [c, d]) => ((a === c ? b < d : `${a} ${b}` < `${c} ${d}`) ? -1 : 1))
  return { applied, streamed }
}

/** Returns the IDs that `collectAcks` may look for among a member's finished streams. */
export function listAwaitedStreamIds(record: RingRecord): string[] {
  const ids = [getLockHandoverId(record), getStaleLockVoterAckId(record)]
  return [...record.moves.map(getLastStreamId), ...ids.filter((id) => id !== undefined)]
}

/**
 * Like `collectAcks`, but respects the size limit of a proposal. If not all acknowledgements fit
 * next to the record, those of some movements are omitted, so that an oversized movement blocks
 * neither other movements nor change requests.
 *
 * @returns the acknowledgements, and in `omittedMoves` the omitted movements, which must not
 *   advance
 */
export function collectAcksWithinLimit(
  { record, bytes }: EncodedRecord,
  peers: Peers,
  localAcks: LocalAcks,
): {
  readonly acks: Pick<PlannerInputs, 'applied' | 'streamed'>
  readonly omittedMoves: readonly Move[]
} {
  const fits = ({ applied, streamed }: Pick<PlannerInputs, 'applied' | 'streamed'>): boolean =>
    hasSpaceForAcks(record, bytes.length, applied.length, streamed.length)
  const all = collectAcks(record, peers, localAcks)
  if (fits(all)) return { acks: all, omittedMoves: [] }
  const moves = record.moves.reduce<readonly Move[]>((kept, move) => {
    const extended = [...kept, move]
    return fits(collectAcks({ ...record, moves: extended }, peers, localAcks)) ? extended : kept
  }, [])
  const omittedMoves = record.moves.filter((move) => !moves.includes(move))
  return { acks: collectAcks({ ...record, moves }, peers, localAcks), omittedMoves }
}

/**
 * Returns the latest epoch that a member is known to have persisted and applied, or 0 if unknown.
 * If the member has an external store, the store must have applied the epoch too.
 */
export function getAppliedEpoch(hostId: HostId, peers: Peers, localAcks: LocalAcks): number {
  if (hostId === localAcks.hostId) return localAcks.epoch
  const peer = peers.get(hostId)
  return peer?.ring?.clusterId === localAcks.clusterId ? peer.appliedEpoch : 0
}

function getStreamedMoveIds(hostId: HostId, peers: Peers, localAcks: LocalAcks): readonly string[] {
  return hostId === localAcks.hostId ? localAcks.streamedMoves : peers.getStreamedMoves(hostId)
}

/**
 * How many of the next proposers receive acknowledgements directly. More than one, because the
 * first may be down or lack the record.
 */
const MAX_ACKED_PROPOSERS = 3
/**
 * How many streaming targets receive acknowledgements directly. This bounds the messages that each
 * member sends; the remaining targets rely on gossip.
 */
const MAX_ACKED_TARGETS = 8

/**
 * Whether a member must receive the record directly and acknowledge it. While ranges or locks are
 * moving, this holds for the voters and for the members involved in a movement.
 */
export function isMoveParticipant(record: RingRecord, hostId: HostId): boolean {
  return hasMovesInFlight(record) && findMoveParticipants(record).has(hostId)
}

/** Whether the record has a range movement or lock handover in progress. */
export function hasMovesInFlight(record: RingRecord): boolean {
  return record.moves.length > 0 || getLockHandoverId(record) !== undefined
}

/**
 * Returns the members that wait for acknowledgements of the record: the next proposers, and the
 * targets that start streaming once the first barrier has passed.
 */
export function findAckRecipients(encoded: EncodedRecord, peers: Peers): ReadonlySet<HostId> {
  const { record } = encoded
  const preparingMoves = record.moves.filter(({ stage }) => stage === 'prepare')
  const targets = preparingMoves.flatMap((move) => getAffectedReplicas(record, move).targets)
  return new Set([...findNextProposers(encoded, peers), ...targets.slice(0, MAX_ACKED_TARGETS)])
}

/** Returns the first `MAX_ACKED_PROPOSERS` voters that are up, in proposer order. */
function findNextProposers({ record, digest }: EncodedRecord, peers: Peers): HostId[] {
  const presentVoters = getRingVoters(record).filter(({ hostId }) => peers.isPresent(hostId))
  const first = sortByRank(presentVoters, digest).slice(0, MAX_ACKED_PROPOSERS)
  return first.map(({ hostId }) => hostId)
}

/** Returns the voters and the members involved in a movement. */
export function findMoveParticipants(record: RingRecord): ReadonlySet<HostId> {
  const moveParticipants = record.moves.flatMap(
    (move) => getAffectedReplicas(record, move).participants,
  )
  const lockVoters = getLockHandoverId(record) === undefined ? [] : (record.locks?.voters ?? [])
  return new Set([
    ...getRingVoters(record).map(({ hostId }) => hostId),
    ...moveParticipants,
    ...lockVoters,
  ])
}
