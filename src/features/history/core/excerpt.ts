/** The part of one agent's history that a request selects, cut to a budget of bytes. */
import { parseEntry, type HistoryFilter } from './entry.ts'
import { formatGaps, joinGaps, type Gap } from './gaps.ts'
import { cutLines, type TopicScan } from './segments.ts'

export interface HistoryExcerpt {
  /** The gaps, if there are any, and then the entries, each on a line. */
  readonly text: string
  /** The history is complete only from this time on. */
  readonly begins: number
  /** For 0.14.0, which reads no gaps: the end of the last one that a limit or a failed read left. */
  readonly cutUntil: number | null
  /** The agent's clock was set at this time, so the times of earlier entries may be wrong. */
  readonly clockSetAt: number
  /** When the agent's present run started. */
  readonly startedAt: number
}

/** Earlier holes are reported as one. */
const MAX_HOLES = 8
/** What one more gap can add to the text. */
const MAX_GAP_BYTES = 80

/** @param scans that of `runs`, whose gaps concern every topic, and those of the filter's topics */
export function createExcerpt(
  scans: readonly TopicScan[],
  filter: HistoryFilter,
  maxBytes: number,
  now: number,
): Omit<HistoryExcerpt, 'startedAt'> {
  const selected = scans.filter(({ topic }) => filter.topics.includes(topic))
  const begins = Math.max(0, ...selected.map((scan) => scan.begins))
  const known = scans
    .flatMap(({ gaps }) => gaps)
    .filter(({ topic }) => topic === null || filter.topics.includes(topic))
    .map((gap) => {
      // Nothing is absent from the future, but a clock may have been set back since.
      const to = gap.to === Infinity ? Math.max(gap.from, Math.ceil(now)) : gap.to
      return { ...gap, to }
    })
    .filter(
      ({ reason, from, to }) => reason === 'unread' || (to >= filter.since && from <= filter.until),
    )
  const topics = selected.filter(({ lines }) => lines.length > 0)
  const gapBytes = formatGaps(joinAlike(known)).length + topics.length * MAX_GAP_BYTES
  const { kept, gaps: cuts } = cutLines(topics, maxBytes - gapBytes)
  const gaps = joinAlike([...known, ...cuts])
  const ends = gaps.filter(({ reason }) => reason !== 'lost').map(({ to }) => to)
  return {
    // 0.14.0 repeated a write that had failed halfway.
    text: formatGaps(gaps) + [...new Set(kept)].join('\n'),
    begins,
    cutUntil: ends.length === 0 ? null : Math.max(...ends),
    clockSetAt: Math.max(findLastClockStep(scans), ...scans.map((scan) => scan.correctedAt)),
  }
}

/** Bounds the gaps: one for the unread files, one for each topic that was cut, and a few holes. */
function joinAlike(gaps: readonly Gap[]): Gap[] {
  const holes = gaps.filter(({ reason }) => reason === 'lost').sort((a, b) => a.to - b.to)
  const separate = new Set(holes.slice(1 - MAX_HOLES))
  const alike = Map.groupBy(
    gaps.filter((gap) => !separate.has(gap)),
    ({ reason, topic }) => (reason === 'cut' ? topic : reason),
  )
  return [...alike.values().map((group) => group.reduce(joinGaps)), ...separate]
}

/** After a step back, entries from before the step have times up to its size ahead. */
function findLastClockStep(scans: readonly TopicScan[]): number {
  const step = parseEntry(scans.find(({ topic }) => topic === 'runs')?.lastClockStep ?? '')
  return step === undefined ? 0 : step.time + Math.max(0, -step.millis)
}
