/**
 * The replica's side of a repair round, whether this node or another one leads it. The write
 * barrier is durable before any row is read for comparison.
 */
import type { Millis } from '../../base/machine.js'
import { holds, type Range } from '../../ring/range.js'
import type { VersionedStore } from '../store/versioned-store.js'
import type { NodeSight } from '../node-sight.js'
import { rowPlace, spansOf } from '../row.js'
import { sizeOf, type Entry, type Storage } from '../storage.js'
import { isEarlier, raised, type Bounds } from '../store/bounds.js'
import { settled } from '../store/write-rules.js'
import { isPlainMark } from '../version.js'
import { Filter } from './filter.js'
import { MarkCounts } from './mark-counts.js'
import { objectionToRound } from './permit.js'
import type { Question, RepairAnswer } from './question.js'
import { addTo, outlineOf, Sketcher, type Outline, type Sketch } from './sketch.js'
import { createFinding, type Finding } from '../../cluster/reports/finding.js'
import type { Pace } from '../pace.js'
import type { Answering } from './repair-service.js'
import type { WorkerClock } from '../../base/timers.js'

/** A fetch response ends with the row that exceeds this size. */
const ROWS_BYTES = 256 * 1024

/** Kept small because client writes wait for each batch. */
const SETTLED = 256
/** A purge watermark above all timestamps, used to find the tombstones that will ever be purged. */
const NO_LATER: Millis = Number.MAX_SAFE_INTEGER

/**
 * How far a write barrier may be ahead of this node's clock. The replica rejects client writes up
 * to the barrier, so a leader with a fast clock could otherwise block writes for a long time.
 */
const AHEAD: Millis = 60_000

export interface RepairParts {
  /** Must repair corrupt rows as it reads them. */
  readonly storage: Storage
  readonly versions: VersionedStore
  readonly sight: Pick<NodeSight, 'self' | 'record' | 'trusted' | 'time'>
  /** Limits the rate of all reads on behalf of other nodes. */
  readonly pace: Pace
  readonly time: WorkerClock
  /** Differs after each start, so that rounds begun before a restart are rejected. */
  readonly life: number
  readonly tell: (finding: Finding) => void
  /**
   * Called if the local disk is stale, for example restored from a backup. May be called for every
   * segment.
   */
  readonly onEarlier: () => void
}

const LOST = createFinding('rows.lost', { detectedBy: 'repair' })

export class RepairAnswers implements Answering {
  readonly marks = new MarkCounts()
  /** The number of tombstones purged since the start. */
  forgotten = 0
  private readonly parts: RepairParts
  private life: number

  constructor(parts: RepairParts) {
    this.parts = parts
    this.life = parts.life
  }

  /**
   * Drops out of all rounds in progress, as a restart would, because the rows that they compared
   * may be gone.
   */
  leaveRounds(): void {
    this.life++
  }

  async said(question: Question): Promise<RepairAnswer | undefined> {
    const { sight, time, tell } = this.parts
    const isAhead = question.promise > sight.time(time.now()) + AHEAD
    if (isAhead || !this.takesPart(question)) return undefined
    const answer = await this.answer(question)
    // The ring record may have changed meanwhile, and the round proves nothing about replicas that
    // it did not include.
    if (!this.takesPart(question)) return undefined
    if (answer.kind === 'doubted') tell(LOST)
    return answer
  }

  private takesPart(question: Question): boolean {
    return objectionToRound(question, this.parts.sight, this.life) === undefined
  }

  private async answer(question: Question): Promise<RepairAnswer> {
    const { request, promise } = question
    switch (request.kind) {
      case 'promise':
        await this.promise(question)
        return {
          kind: 'sketches',
          life: this.life,
          sketches: await this.sketched(question, request.parts),
        }
      case 'filter': {
        const filter = new Filter(request.cells)
        await this.scan(question, request.ranges, (entry) => addTo(filter, entry, question))
        return { kind: 'filter', filter: filter.bytes }
      }
      case 'outline': {
        const outlines: Outline[] = []
        await this.scan(question, request.ranges, (entry) => {
          const outline = outlineOf(entry, question)
          if (outline !== undefined) outlines.push(outline)
        })
        return { kind: 'outlines', outlines }
      }
      case 'fetch':
        return { kind: 'rows', entries: await this.fetched(question, request.keys) }
      case 'give':
        return { kind: 'taken', gone: await this.merged(question, request.entries) }
      case 'raise':
        await this.bind(question, raised({ promise, floor: promise }))
        return { kind: 'raised' }
      case 'doubt':
        await this.bind(question, ({ promise: held }) => ({ promise: held, floor: 0 }))
        return { kind: 'doubted' }
    }
  }

  /**
   * Updates the segment's watermarks, unless this replica has left the round (for example, the
   * range began to move) by the time the store applies the change.
   */
  private bind(question: Question, change: (held: Bounds) => Bounds): Promise<void> {
    const spans = spansOf(question.keyspace, question.range)
    return this.parts.versions.bind(spans, (held) =>
      this.takesPart(question) ? change(held) : held,
    )
  }

  /** Raises the write barrier, and reports a stale disk if the previous barrier reveals one. */
  private async promise(question: Question): Promise<void> {
    const { promise, floor } = question
    /** Bounded by the watermark spans in the segment. */
    const before: Bounds[] = []
    await this.bind(question, (held) => {
      before.push(held)
      return raised({ promise })(held)
    })
    if (before.some((held) => isEarlier(held, floor))) this.parts.onEarlier()
  }

  /** Sketches the segment's rows, and purges the tombstones that all replicas have received. */
  private async sketched(question: Question, parts: number): Promise<readonly Sketch[]> {
    const { keyspace, range, floor } = question
    /** Tombstones at or below the purge watermark; bounded by the segment. */
    const proved: Entry[] = []
    let marks = 0
    const sketcher = new Sketcher(range, parts, question)
    await this.scan(question, [range], (entry) => {
      sketcher.add(entry)
      if (!isPlainMark(entry.value)) return
      if (settled(entry.value, floor) !== entry.value) proved.push(entry)
      else if (settled(entry.value, NO_LATER) !== entry.value) marks++
    })
    for (let from = 0; from < proved.length; from += SETTLED)
      this.forgotten += await this.parts.versions.settle(proved.slice(from, from + SETTLED))
    this.marks.add({ keyspace, range, marks }, this.parts.sight)
    return sketcher.sketches()
  }

  /**
   * Passes the rows of the ranges to a callback in order, under the rate limit. Each span is read
   * by one scan.
   */
  private async scan(
    { keyspace }: Question,
    ranges: readonly Range[],
    each: (entry: Entry) => void,
  ): Promise<void> {
    const { storage, pace } = this.parts
    for (const span of ranges.flatMap((range) => spansOf(keyspace, range)))
      for await (const batch of storage.scan(span)) {
        await pace.take(sizeOf(batch))
        await pace.inTurns(batch, each)
      }
  }

  /** Reads the rows with these keys, as many as fit in one response. */
  private async fetched(question: Question, keys: readonly Uint8Array[]): Promise<Entry[]> {
    const entries: Entry[] = []
    let bytes = 0
    for (const key of keys.filter((each) => isOf(question, each))) {
      if (bytes > ROWS_BYTES) break
      const value = await this.parts.storage.get(key)
      if (value === undefined) continue
      entries.push({ key, value })
      bytes += key.length + value.length
    }
    return entries
  }

  /**
   * Merges rows from other replicas concurrently, so that they share a write batch.
   *
   * @returns the keys of the rows that were rejected as deleted
   */
  private async merged(question: Question, copies: readonly Entry[]): Promise<Uint8Array[]> {
    const own = copies.filter(({ key }) => isOf(question, key))
    const results = await Promise.all(own.map((entry) => this.parts.versions.put(entry)))
    return own.flatMap(({ key }, i) => (results[i]?.kind === 'gone' ? [key] : []))
  }
}

function isOf({ keyspace, range }: Question, key: Uint8Array): boolean {
  const place = rowPlace(key)
  return place?.keyspace === keyspace && holds(range, place.token)
}
