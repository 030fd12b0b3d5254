/**
 * The sizes at which a ring switches to the code for large rings: a committee, relays, progress
 * summaries and chunked messages.
 *
 * All members must use the same values, so a record holds those that differ from the defaults. The
 * planner rejects these entries as settings. Only the simulator writes them, so that rings of a few
 * members run that code.
 */
import { memoize } from '../../base/collections/cache.ts'
import type { ConfigEntry, RingRecord } from './record.ts'

export interface SizeThresholds {
  /** Up to this cluster size, all members vote. More voters would make ballots slow. */
  readonly membersWithoutCommittee: number
  /** The number of ring voters in a larger cluster. */
  readonly committeeSize: number
  /** The number of members that share a relay. */
  readonly groupSize: number
  /** The number of movements whose streams have a flag in progress summaries. */
  readonly summarizedMoves: number
  /** Records are sent in chunks of this size if they exceed it. */
  readonly chunkBytes: number
}

const DEFAULT_SIZE_THRESHOLDS: SizeThresholds = {
  membersWithoutCommittee: 50,
  // A majority survives the loss of four.
  committeeSize: 9,
  // No node has more than about 150 children among 20,000 members.
  groupSize: 128,
  // The limits of the message formats apply instead.
  summarizedMoves: Infinity,
  chunkBytes: Infinity,
}

const ENTRY_PREFIX = 'threshold.'

export function getSizeThresholds({ config }: Pick<RingRecord, 'config'>): SizeThresholds {
  return parseEntries(config)
}

const parseEntries = memoize((config: readonly ConfigEntry[]): SizeThresholds => {
  const overrides = config
    .filter(({ name }) => name.startsWith(ENTRY_PREFIX))
    .map(({ name, value }) => [name.slice(ENTRY_PREFIX.length), Number(value)] as const)
  return { ...DEFAULT_SIZE_THRESHOLDS, ...Object.fromEntries(overrides) }
})

/** Returns the entries of a record that override these thresholds. */
export function toThresholdEntries(overrides: Partial<SizeThresholds>): ConfigEntry[] {
  return Object.entries(overrides).map(([name, value]) => {
    return { name: ENTRY_PREFIX + name, value: String(value) }
  })
}
