/**
 * Gossip metadata in which each ring voter reports its own part in the latest epochs, so that any
 * agent can show who proposed a record and who agreed to it. No decision depends on it.
 */
import {
  decodePrefix,
  encodeToBytes,
  flag,
  list,
  struct,
  u32,
  varint,
  type Infer,
} from '../../base/wire/codec.ts'
import { findMetadataValue, VOTES_METADATA_KEY } from '../../base/metadata-keys.ts'
import type { MemberView } from '../../gossip/view.ts'
import { createAutoRebalanceRequest } from '../../cluster/changes/rules/auto-rebalance.ts'
import { usesMemberGroups } from '../../cluster/changes/state/member-groups.ts'
import { parseClusterSettings } from '../../cluster/cluster-settings.ts'
import type { RecordDigest } from '../../cluster/record/digest.ts'
import { hostId } from '../../cluster/record/fields.ts'
import type { EncodedRecord } from '../../cluster/record/record-codec.ts'
import { describeReasons } from '../../cluster/record/record-reasons.ts'
import { getNodeName, getRingVoters, type RingRecord } from '../../cluster/record/record.ts'
import type { RingEvent } from '../../cluster/ring-event.ts'
import type { KnownRequests } from '../known-requests.ts'

/** A range movement takes three epochs, or four if it changes the lock voters. */
export const REPORTED_EPOCHS = 4
const MAX_ENCODED_BYTES = 128

const VoteCodec = struct({
  epoch: varint,
  /** The start of the digest, which tells the proposals for one epoch apart. */
  digestPrefix: u32,
  proposer: hostId,
  isVerified: flag,
  isAccepted: flag,
})
const VotesCodec = list(VoteCodec, REPORTED_EPOCHS)

/** What one voter did with the latest proposal that it saw for an epoch. */
export type ReportedVote = Infer<typeof VoteCodec>

/**
 * Whether the voters of a ring gossip their votes. A large ring spreads one summary for each epoch,
 * to which two updates from each voter would add many times as much. They would also use up the
 * budget for informing updates.
 */
export function shouldGossipVotes(record: RingRecord | undefined): boolean {
  return record !== undefined && !usesMemberGroups(record)
}

/** Returns a voter's votes after another one of its own. */
export function addVote(
  votes: readonly ReportedVote[],
  { epoch, digest, proposer, vote }: Extract<RingEvent, { kind: 'ring.voted' }>,
): readonly ReportedVote[] {
  const digestPrefix = toDigestPrefix(digest)
  const earlier = findVote(votes, epoch, digest)
  const updated = {
    epoch,
    digestPrefix,
    proposer,
    isVerified: vote === 'verified' || earlier?.isVerified === true,
    isAccepted: vote === 'accepted' || earlier?.isAccepted === true,
  }
  return [...votes.filter((each) => each.epoch !== epoch), updated].slice(-REPORTED_EPOCHS)
}

export function encodeVotes(votes: readonly ReportedVote[]): Uint8Array {
  return encodeToBytes(VotesCodec, votes, MAX_ENCODED_BYTES)
}

/** The reports about one chosen record. All lists hold node names. The API returns these fields. */
export interface EpochVotes extends Partial<KnownRequests> {
  readonly epoch: number
  readonly why: readonly string[]
  /** The voters of the previous record, which decide this one. */
  readonly voters: readonly string[]
  /** More than one if a second ballot was needed for the same record. */
  readonly proposedBy: readonly string[]
  readonly verifiedBy: readonly string[]
  readonly acceptedBy: readonly string[]
  /** Present if the record starts a rebalance that the voters requested by themselves. */
  readonly autoRebalance?: AutoRebalanceCause
}

/** The ID of the request, and the settings under which the voters made it. */
interface AutoRebalanceCause {
  readonly id: string
  readonly rebalanceAbove: number
  readonly rebalancePause: number
}

/**
 * Returns the reports about the latest records, oldest first. Nothing is inferred: a voter that has
 * restarted since is not listed, nor is an epoch without any report.
 * @param getKnownRequests returns what this agent knew when it voted on an epoch
 */
export function collectVotes(
  history: readonly EncodedRecord[],
  members: readonly Pick<MemberView, 'hostId' | 'facts'>[],
  getKnownRequests?: (epoch: number) => KnownRequests | undefined,
): EpochVotes[] {
  return history.slice(-REPORTED_EPOCHS).flatMap(({ record, digest }) => {
    const parent = history.findLast((each) => each.digest === record.parent)
    if (parent === undefined) return []
    const previous = parent.record
    const voters = getRingVoters(previous)
    const reports = voters.flatMap((voter) => {
      const facts = members.find((member) => member.hostId === voter.hostId)?.facts ?? []
      const value = findMetadataValue(facts, VOTES_METADATA_KEY)
      const vote = findVote((value && decodePrefix(VotesCodec, value)) ?? [], record.epoch, digest)
      return vote === undefined ? [] : [{ ...vote, name: voter.name }]
    })
    if (reports.length === 0) return []
    const autoRebalance = findAutoRebalance(parent, record)
    const known = getKnownRequests?.(record.epoch)
    return {
      epoch: record.epoch,
      why: [...describeReasons(record), ...explainAutoRebalance(autoRebalance, record)],
      voters: voters.map(({ name }) => name),
      proposedBy: [...new Set(reports.map(({ proposer }) => getNodeName(previous, proposer)))],
      verifiedBy: reports.filter(({ isVerified }) => isVerified).map(({ name }) => name),
      acceptedBy: reports.filter(({ isAccepted }) => isAccepted).map(({ name }) => name),
      ...(autoRebalance && { autoRebalance }),
      ...(known && {
        requests: known.requests.filter(({ id }) => isCarriedOut(record, id)),
        views: known.views,
      }),
    }
  })
}

function isCarriedOut({ settled, epoch }: RingRecord, id: string): boolean {
  return settled.some((each) => each.id === id && each.epoch === epoch && each.outcome === 'done')
}

/** A record does not say who made a request, but the ID of an automatic one follows from its parent. */
function findAutoRebalance(
  parent: EncodedRecord,
  record: RingRecord,
): AutoRebalanceCause | undefined {
  const { id } = createAutoRebalanceRequest(parent)
  if (!isCarriedOut(record, id)) return undefined
  const { rebalanceAbove, rebalancePause } = parseClusterSettings(parent.record.config)
  return { id, rebalanceAbove, rebalancePause }
}

function explainAutoRebalance(
  cause: AutoRebalanceCause | undefined,
  { moves }: RingRecord,
): string[] {
  if (cause === undefined || moves.every(({ id }) => id !== cause.id)) return []
  const { rebalanceAbove } = cause
  return [
    `the voters started it by themselves, because the imbalance (the fullest node's ownership divided by its fair share) was above ${rebalanceAbove} (rebalanceAbove)`,
  ]
}

function findVote(
  votes: readonly ReportedVote[],
  epoch: number,
  digest: RecordDigest,
): ReportedVote | undefined {
  return votes.find((each) => each.epoch === epoch && each.digestPrefix === toDigestPrefix(digest))
}

function toDigestPrefix(digest: RecordDigest): number {
  return Number.parseInt(digest.slice(0, 8), 16)
}
