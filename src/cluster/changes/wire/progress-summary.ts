/**
 * Progress summaries: how far each member of a large ring has got with one record. One summary
 * replaces the gossip in which every member would announce that record to every other member.
 * `changes/streaming/progress-reporter.ts` describes how it is collected.
 *
 * A summary only ever adds to what a member has gossiped itself, and only with what that member
 * has reported after persisting it.
 */
import { partitionPoint } from '../../../base/collections/binary-search.ts'
import { memoize } from '../../../base/collections/cache.ts'
import { checked, decodePrefix, list, pair, struct, type Infer } from '../../../base/wire/codec.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { getAffectedReplicas } from '../../plan/affected-ranges.ts'
import { getLastStreamId } from '../../record/batch.ts'
import type { RecordDigest } from '../../record/digest.ts'
import { count, digest, encodeOrThrow } from '../../record/fields.ts'
import type { EncodedRecord } from '../../record/record-codec.ts'
import { findMemberIndex, type RingRecord } from '../../record/record.ts'
import { getSizeThresholds } from '../../record/size-thresholds.ts'

/** Bit flags for a member's progress with a record. */
export const PROGRESS = {
  /** The node has persisted and applied the record. */
  applied: 1,
  /** So has its external store, if it has one. Barriers wait for this flag. */
  acknowledged: 2,
  /** The node has deleted the rows that it does not own under the record. */
  cleaned: 4,
} as const

/** The remaining flags: the node has finished streaming for the first, second, ... movement. */
const STREAMED_FLAGS = [8, 16, 32, 64]
const MAX_PROGRESS_FLAGS = 127

/**
 * Returns the flag that stands for a finished stream in the summaries of a record, or 0 if there is
 * none. Only the last stream of a movement has one.
 */
export function getStreamedFlag(record: RingRecord, streamId: string): number {
  const index = record.moves.findIndex((move) => getLastStreamId(move) === streamId)
  return index < getSizeThresholds(record).summarizedMoves ? (STREAMED_FLAGS[index] ?? 0) : 0
}

/** Keeps a summary within the size of a metadata value. Members after the last run are unknown. */
const MAX_RUNS = 8192

/**
 * The flags of consecutive members, in the order of the record, as pairs of a number of members
 * and their flags. Nearly all members have the same flags, so this usually takes a few bytes.
 */
export const ProgressRuns = list(
  pair(
    count,
    checked(count, (flags) => flags <= MAX_PROGRESS_FLAGS),
  ),
  MAX_RUNS,
)
export type ProgressRuns = Infer<typeof ProgressRuns>

/** Converts flags by member index to runs. */
export function toProgressRuns(flagsByIndex: Uint8Array): ProgressRuns {
  const runs: [length: number, flags: number][] = []
  for (const flags of flagsByIndex) {
    const last = runs.at(-1)
    if (last?.[1] === flags) last[0]++
    else runs.push([1, flags])
  }
  return runs.slice(0, MAX_RUNS)
}

/** Adds the flags of the runs to `flagsByIndex`. Members beyond its end are ignored. */
export function mergeProgressRuns(flagsByIndex: Uint8Array, runs: ProgressRuns): void {
  let start = 0
  for (const [length, flags] of runs) {
    const end = Math.min(start + length, flagsByIndex.length)
    for (let index = start; flags !== 0 && index < end; index++)
      flagsByIndex[index] = (flagsByIndex[index] ?? 0) | flags
    start = end
  }
}

/** Returns the index after each run. Cached, since a plan looks up every member that streams. */
const getRunEnds = memoize((runs: ProgressRuns): number[] => {
  let end = 0
  return runs.map(([length]) => (end += length))
})

/** Returns the flags of the member at an index; 0 if the runs do not reach that far. */
export function getProgressFlags(runs: ProgressRuns, index: number): number {
  return runs[partitionPoint(getRunEnds(runs), (end) => end <= index)]?.[1] ?? 0
}

const ProgressSummary = struct({ digest, runs: ProgressRuns })
export type ProgressSummary = Infer<typeof ProgressSummary>

export function encodeProgressSummary(summary: ProgressSummary): Uint8Array {
  return encodeOrThrow(ProgressSummary, summary)
}

/** Cached, since a published summary is read on every tick. */
export const decodeProgressSummary = memoize((bytes: Uint8Array) =>
  decodePrefix(ProgressSummary, bytes),
)

/** A member that is missing from the newest summary may still be found in an earlier one. */
const MAX_RETAINED_SUMMARIES = 3

interface RetainedSummary {
  readonly encoded: EncodedRecord
  readonly runs: ProgressRuns
}

function hasFlag({ encoded, runs }: RetainedSummary, hostId: HostId, flag: number): boolean {
  const index = findMemberIndex(encoded.record, hostId)
  return index !== undefined && (getProgressFlags(runs, index) & flag) !== 0
}

/** The summaries that this node has seen for the latest records. */
export class ProgressSummaries {
  /** Newest record first. Bounded by `MAX_RETAINED_SUMMARIES` and the targets that are down. */
  private entries: readonly RetainedSummary[] = []
  /** The summary last added from each publisher, to skip repetitions. Bounded by the voters. */
  private lastAdded: readonly ProgressSummary[] = []

  get isEmpty(): boolean {
    return this.entries.length === 0
  }

  /**
   * Adds the summaries that the voters publish now. A member's index has a meaning only in its
   * record, so a summary is skipped until this node has that record.
   * @returns whether any was added
   */
  update(
    published: readonly ProgressSummary[],
    current: RingRecord,
    findRecord: (digest: RecordDigest) => EncodedRecord | undefined,
  ): boolean {
    const before = this.entries
    this.lastAdded = published.filter((summary) => {
      if (this.lastAdded.includes(summary)) return true
      const encoded = findRecord(summary.digest)
      if (encoded === undefined) return false
      this.add(encoded, summary.runs)
      this.dropOldSummaries(current)
      return true
    })
    return this.entries !== before
  }

  /** Returns the newest record for which a summary gives the member this flag. */
  findNewestRecord(hostId: HostId, flag: number): EncodedRecord | undefined {
    return this.entries.find((entry) => hasFlag(entry, hostId, flag))?.encoded
  }

  /** Returns the newest epoch at which the member is listed as having finished a stream, or 0. */
  findStreamedEpoch(hostId: HostId, streamId: string): number {
    const found = this.entries.find((entry) =>
      hasFlag(entry, hostId, getStreamedFlag(entry.encoded.record, streamId)),
    )
    return found?.encoded.record.epoch ?? 0
  }

  /** Summaries of the same record are merged, because a new collector starts with nothing. */
  private add(encoded: EncodedRecord, runs: ProgressRuns): void {
    const earlier = this.entries.find((entry) => entry.encoded.digest === encoded.digest)
    const flags = new Uint8Array(encoded.record.members.length)
    for (const each of [earlier?.runs ?? [], runs]) mergeProgressRuns(flags, each)
    const others = this.entries.filter((entry) => entry !== earlier)
    this.entries = [...others, { encoded, runs: toProgressRuns(flags) }].sort(
      (a, b) => b.encoded.record.epoch - a.encoded.record.epoch,
    )
  }

  /**
   * A target that finishes its stream and then dies is missing from all later summaries. The last
   * one that lists it is kept until the movement advances, which need not wait for that target.
   */
  private dropOldSummaries(record: RingRecord): void {
    if (this.entries.length <= MAX_RETAINED_SUMMARIES) return
    const needed = new Set<number>()
    for (const move of record.moves.filter(({ stage }) => stage === 'prepare'))
      for (const hostId of getAffectedReplicas(record, move).targets)
        needed.add(this.findStreamedEpoch(hostId, getLastStreamId(move)))
    this.entries = this.entries.filter(
      ({ encoded }, i) => i < MAX_RETAINED_SUMMARIES || needed.has(encoded.record.epoch),
    )
  }
}
