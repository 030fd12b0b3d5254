/**
 * This node as a replica in a round of repair, which it or another node leads: it answers the questions of the leader, one by
 * one. The promise is on the disk before any row is read for a comparison.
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

/** Bytes of rows in one answer; the row that passes this limit is the last. */
const ROWS_BYTES = 256 * 1024

/** Tombstones dropped in one task of the store: the writes of clients wait for each task. */
const SETTLED = 256
/** A floor above all stamps: it shows which tombstones will ever be dropped. */
const NO_LATER: Millis = Number.MAX_SAFE_INTEGER

/**
 * How far a promise may lie ahead of this node's clock. The replica refuses writes of clients up to
 * the promise, so a leader whose clock is further ahead would stop them for as long.
 */
const AHEAD: Millis = 60_000

export interface RepairParts {
  /** Mends damaged rows as it reads. */
  readonly storage: Storage
  readonly versions: VersionedStore
  readonly sight: Pick<NodeSight, 'self' | 'record' | 'trusted' | 'time'>
  /** Limits all that this node reads for others. */
  readonly pace: Pace
  readonly time: WorkerClock
  /** Another number after each start. A round that began before a restart is refused by it. */
  readonly life: number
  readonly tell: (finding: Finding) => void
  /** Told that the rows here are an older copy, such as a restored disk; it may be told for every piece. */
  readonly onEarlier: () => void
}

const LOST = createFinding('rows.lost', { detectedBy: 'repair' })

export class RepairAnswers implements Answering {
  readonly marks = new MarkCounts()
  /** Tombstones dropped since the start. */
  forgotten = 0
  private readonly parts: RepairParts
  private life: number

  constructor(parts: RepairParts) {
    this.parts = parts
    this.life = parts.life
  }

  /** Takes no further part in the rounds under way, as after a restart: the rows that they have seen may be gone. */
  leaveRounds(): void {
    this.life++
  }

  async said(question: Question): Promise<RepairAnswer | undefined> {
    const { sight, time, tell } = this.parts
    const isAhead = question.promise > sight.time(time.now()) + AHEAD
    if (isAhead || !this.takesPart(question)) return undefined
    const answer = await this.answer(question)
    // The record may have changed meanwhile, and a round proves nothing of replicas that it did not ask.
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

  /** Changes the bounds of the piece, unless its range moves by the time at which the store comes to that. */
  private bind(question: Question, change: (held: Bounds) => Bounds): Promise<void> {
    const spans = spansOf(question.keyspace, question.range)
    return this.parts.versions.bind(spans, (held) =>
      this.takesPart(question) ? change(held) : held,
    )
  }

  /** Makes the promise, and reports a store that is an earlier copy of itself. */
  private async promise(question: Question): Promise<void> {
    const { promise, floor } = question
    /** Bounded by the parts of the piece. */
    const before: Bounds[] = []
    await this.bind(question, (held) => {
      before.push(held)
      return raised({ promise })(held)
    })
    if (before.some((held) => isEarlier(held, floor))) this.parts.onEarlier()
  }

  /** Sketches the rows of the piece, and drops the tombstones that all replicas have had. */
  private async sketched(question: Question, parts: number): Promise<readonly Sketch[]> {
    const { keyspace, range, floor } = question
    /** Tombstones at or below the floor; bounded by the piece. */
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

  /** Hands over the rows of some ranges in order, each as it is at one moment. */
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

  /** @returns the rows with these keys, as many as fit into one answer */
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
   * Merges copies of other replicas, at the same time, so that they share a batch.
   *
   * @returns the keys of those that were refused because the row is deleted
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
