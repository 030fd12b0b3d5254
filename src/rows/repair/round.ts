/**
 * The leader's side of a repair round over one segment:
 *
 * 1. All replicas raise their write barrier, so that they accept no new write up to that time, and
 *   return sketches of their rows.
 * 2. If sketches differ, invertible Bloom filters identify the differing rows, and per-row
 *   summaries show which replica has the newest version.
 * 3. Each replica is sent the rows that it lacks.
 * 4. If all replicas took part, they raise their purge watermark to the write barrier.
 *
 * The round is a generator. It yields requests, which the caller sends concurrently, and resumes
 * with the responses.
 */
import { at } from '../../base/assert.js'
import { compareBytes } from '../../base/byte-order.js'
import type { HostId } from '../../gossip/identity.js'
import type { Range } from '../../ring/range.js'
import { distinctTokens, previousToken, sameToken, type Token } from '../../ring/token.js'
import { endOf, millisIn } from '../version.js'
import { majority } from '../../cluster/record/record.js'
import type { Entry } from '../storage.js'
import { cellsFor, Filter } from './filter.js'
import { joined, partOf, type RepairPiece } from './piece.js'
import type { Question, Round, RepairAnswer, RepairRequest } from './question.js'
import type { Outline, Sketch } from './sketch.js'

/** A complete round. A response is undefined if the replica is down or not taking part. */
export type Rounds = Generator<readonly Question[], Result, readonly (RepairAnswer | undefined)[]>

export interface Result {
  /** The replicas that took part to the end. */
  readonly compared: readonly HostId[]
  /**
   * The replicas that did not respond to the first request, or failed to store rows. Neither
   * failure depends on the segment's size.
   */
  readonly refused: readonly HostId[]
  /** Whether those replicas hold the same rows up to the time of the round. */
  readonly equal: boolean
  /** The number of rows sent to replicas that lacked them. */
  readonly given: number
}

/** Each replica returns one sketch per bucket. */
const PARTS = 256
/** A cell takes 20 bytes, and the filter must fit in one response. */
const CELLS = 40_000
/**
 * The size of a row summary, measured in filter cells. Beyond this many cells per row, summaries
 * are cheaper than a filter.
 */
const CELLS_AN_OUTLINE = 2
const OUTLINES = 4096
const KEYS = 256

/** A row whose newest version some replicas lack. */
interface Lack {
  readonly key: Uint8Array
  readonly from: HostId
  readonly to: readonly HostId[]
  /**
   * Whether no replica has a different version with the same time, such as one with a fencing
   * token.
   */
  readonly isSole: boolean
}

/** A fetched row, with the replicas that lack it. */
interface Brought {
  readonly entry: Entry
  readonly lack: Lack
}

/** A row that a replica knows to be deleted. */
interface Gone {
  readonly by: HostId
  readonly key: Uint8Array
}

/** A row that the `holders` have, but that the replicas in `by` know to be deleted. */
interface Disputed {
  readonly entry: Entry
  readonly by: readonly HostId[]
  readonly holders: readonly HostId[]
}

/** A subrange of the segment in which the replicas differ. */
interface Part {
  readonly range: Range
  /** The largest number of rows that any replica has in the subrange. */
  readonly entries: number
}

/** Leads a single repair round. Use a new instance for each round. */
export class Leader {
  private readonly round: Round
  /** Bounded by the keyspace's replication factor. */
  private readonly all: readonly HostId[]
  /** Replicas that have responded to every request so far; bounded by the replicas. */
  private there: readonly HostId[]
  /** The session ID in each replica's first response; bounded by the replicas. */
  private readonly lives = new Map<HostId, number>()
  /** Replicas that failed when sent rows, for example with a full disk; bounded by the replicas. */
  private readonly unable = new Set<HostId>()
  /** The number of rows that replicas have accepted. */
  private given = 0
  /** The number of rows that replicas have rejected as deleted. */
  private disputed = 0

  constructor(round: Round, { replicas }: Pick<RepairPiece, 'replicas'>) {
    this.round = round
    this.all = replicas
    this.there = replicas
  }

  /**
   * Runs the round.
   * @param mayRaise whether the purge watermark may advance; false while a former owner may still
   *   hold rows of the segment (see `cleaned-fact.ts`)
   */
  *run(mayRaise: () => boolean): Rounds {
    const { range } = this.round
    const said = yield* this.askSketches()
    const different = differing(range, said)
    for (const parts of batched(yield* this.narrow(different))) yield* this.mend(parts)
    const equal = this.disputed === 0
    const refused = this.all.filter((hostId) => !this.lives.has(hostId) || this.unable.has(hostId))
    const result = { compared: this.there, refused, equal, given: this.given }
    if (!equal || !this.isWhole || !mayRaise()) return result
    yield* this.ask(() => ({ kind: 'raise' }))
    return result
  }

  private get isWhole(): boolean {
    return this.there.length === this.all.length
  }

  private *askSketches(): Asking<readonly Told<readonly Sketch[]>[]> {
    const said = yield* this.ask(() => ({ kind: 'promise', parts: PARTS }))
    return said.map(([by, answer]) => {
      if (answer.kind !== 'sketches') return [by, []]
      this.lives.set(by, answer.life)
      return [by, answer.sketches]
    })
  }

  /**
   * Narrows differing buckets down to single-token ranges for the rows that differ. Returns the
   * buckets unchanged if filters would be larger than summaries of all their rows.
   */
  private *narrow(parts: readonly Part[]): Asking<readonly Part[]> {
    const rows = parts.reduce((sum, { entries }) => sum + entries, 0)
    const most = Math.min(CELLS, rows * CELLS_AN_OUTLINE)
    for (let cells = cellsFor(parts.length, PARTS); cells < most; cells *= 2) {
      const tokens = yield* this.compareFilters(parts, cells)
      if (tokens !== undefined)
        return tokens.map((right) => ({ range: { left: previousToken(right), right }, entries: 1 }))
    }
    return parts
  }

  /**
   * Compares the filters of all replicas, even those with equal sketches. One of these may since
   * have overwritten a row, which then drops out of its filter. A replica that lacks the row would
   * look equal to it, and would raise its purge watermark without having the row.
   *
   * @returns the tokens of the differing rows, or undefined if more cells are needed
   */
  private *compareFilters(
    parts: readonly Part[],
    cells: number,
  ): Asking<readonly Token[] | undefined> {
    const ranges = joined(parts.map(({ range }) => range))
    const said = yield* this.ask(() => ({ kind: 'filter', ranges, cells }))
    const [first, ...others] = said.map(([, answer]) => {
      return Filter.of(answer.kind === 'filter' ? answer.filter : NOTHING)
    })
    const found = others.map((other) => first?.tokensUnlike(other))
    return found.includes(undefined)
      ? undefined
      : distinctTokens(found.flatMap((tokens) => tokens ?? []))
  }

  /** Sends each replica the rows that it lacks in these ranges. */
  private *mend(parts: readonly Part[]): Asking<void> {
    if (this.there.length < 2) return
    const ranges = joined(parts.map(({ range }) => range))
    const said = yield* this.ask(() => ({ kind: 'outline', ranges }))
    const lacks = lacksOf(
      said.map(([by, answer]) => [by, answer.kind === 'outlines' ? answer.outlines : []]),
      this.round.by,
    )
    for (const [by] of said) {
      const held = lacks.filter(({ from }) => from === by)
      for (let from = 0; from < held.length; from += KEYS) {
        let left: readonly Lack[] = held.slice(from, from + KEYS)
        // A response may contain fewer rows than requested, so fetch the rest with further
        // requests.
        while (left.length > 0) left = yield* this.bring(by, left)
      }
    }
  }

  /**
   * Fetches rows from one replica and sends them to the replicas that lack them.
   *
   * @returns the rows that did not fit in the response
   */
  private *bring(by: HostId, lacks: readonly Lack[]): Asking<readonly Lack[]> {
    const keys = lacks.map(({ key }) => key)
    const entries = yield* this.fetch(by, keys)
    const last = entries.at(-1)
    if (last === undefined) return []
    // Rows missing from the response are tombstones that were purged since, which all replicas had
    // received.
    const rows = entries.flatMap((entry) => {
      const lack = lacks.find(({ key }) => compareBytes(key, entry.key) === 0)
      return lack === undefined ? [] : [{ entry, lack }]
    })
    yield* this.give(rows)
    return lacks.filter(({ key }) => compareBytes(key, last.key) > 0)
  }

  private *give(rows: readonly Brought[]): Asking<void> {
    const entriesFor = (to: HostId): readonly Entry[] =>
      rows.flatMap(({ entry, lack }) => (lack.to.includes(to) ? [entry] : []))
    const before = this.there
    const said = yield* this.ask((to) => {
      const entries = entriesFor(to)
      return entries.length === 0 ? undefined : { kind: 'give', entries }
    })
    for (const hostId of before) if (!this.there.includes(hostId)) this.unable.add(hostId)
    const gone = said.flatMap(([by, answer]) =>
      answer.kind === 'taken' ? answer.gone.map((key) => ({ by, key })) : [],
    )
    this.given += said.reduce((sum, [to]) => sum + entriesFor(to).length, -gone.length)
    this.disputed += gone.length
    // Disputes are decided by counting holders, so all replicas must be present.
    if (gone.length > 0 && this.isWhole) yield* this.settleDeletions(rows, gone)
  }

  /**
   * Resolves rows that some replicas hold and others know to be deleted. If a majority holds a row,
   * the other replicas' disks have lost it. Otherwise a stale disk has resurrected it. If the
   * holders' versions differ, this round makes them equal and the next one decides.
   */
  private *settleDeletions(rows: readonly Brought[], gone: readonly Gone[]): Asking<void> {
    const disputed = rows.flatMap(({ entry, lack }) => {
      const by = gone.filter(({ key }) => compareBytes(key, entry.key) === 0).map((each) => each.by)
      const holders = this.there.filter((hostId) => !lack.to.includes(hostId))
      const isHeld = holders.length >= majority(this.all.length)
      return by.length === 0 || !lack.isSole ? [] : [{ entry, by, holders, isHeld }]
    })
    // Replicas that lost rows reset their purge watermark, so that they accept the missing rows in
    // the next round.
    const losers = disputed.flatMap(({ by, isHeld }) => (isHeld ? by : []))
    yield* this.ask((to) => (losers.includes(to) ? { kind: 'doubt' } : undefined))
    const few = disputed.filter(({ isHeld }) => !isHeld)
    const overwritten = yield* this.overwritten(few)
    // A replica that did not respond may have overwritten any of these rows.
    if (!this.isWhole) return
    // Delete resurrected rows again, using a tombstone with the row's own timestamp.
    yield* this.ask((to) => {
      const entries = few.flatMap(({ entry: { key, value }, holders }) =>
        overwritten.has(key.join()) || !holders.includes(to) ? [] : [{ key, value: endOf(value) }],
      )
      return entries.length === 0 ? undefined : { kind: 'give', entries }
    })
  }

  /**
   * Returns the keys of rows for which some replica has a version too new for this round. That
   * replica reported nothing about the row, and may have been one of its holders. A later round
   * spreads the new version.
   */
  private *overwritten(rows: readonly Disputed[]): Asking<ReadonlySet<string>> {
    const newer = new Set<string>()
    for (const hostId of this.there) {
      const unsure = rows.filter(({ by, holders }) => ![...by, ...holders].includes(hostId))
      for (let keys = unsure.map(({ entry }) => entry.key); keys.length > 0;) {
        const entries = yield* this.fetch(hostId, keys)
        for (const { key, value } of entries)
          if (millisIn(value) > this.round.upTo) newer.add(key.join())
        const last = entries.at(-1)
        keys = last === undefined ? [] : keys.filter((key) => compareBytes(key, last.key) > 0)
      }
    }
    return newer
  }

  /**
   * Fetches as many of these rows as fit in one response. Returns none if the replica does not
   * respond.
   */
  private *fetch(from: HostId, keys: readonly Uint8Array[]): Asking<readonly Entry[]> {
    const said = yield* this.ask((to) => (to === from ? { kind: 'fetch', keys } : undefined))
    const [, answer] = said[0] ?? []
    return answer?.kind === 'rows' ? answer.entries : []
  }

  /**
   * Sends a request to each replica still in the round. A replica that does not respond drops out.
   *
   * @param requestFor returns undefined to skip a replica
   */
  private *ask(
    requestFor: (to: HostId) => RepairRequest | undefined,
  ): Asking<readonly Told<RepairAnswer>[]> {
    const questions = this.there.flatMap((to): Question[] => {
      const request = requestFor(to)
      const life = this.lives.get(to) ?? 0
      return request === undefined ? [] : [{ ...this.round, to, life, request }]
    })
    if (questions.length === 0) return []
    const answers = yield questions
    return questions.flatMap(({ to }, i): Told<RepairAnswer>[] => {
      const answer = answers[i]
      if (answer !== undefined) return [[to, answer]]
      this.there = this.there.filter((other) => other !== to)
      return []
    })
  }
}

type Told<T> = readonly [HostId, T]
/** A step of a round, which yields requests and returns a result. */
type Asking<T> = Generator<readonly Question[], T, readonly (RepairAnswer | undefined)[]>

const NOTHING = new Uint8Array()

/**
 * Returns the buckets in which the replicas differ.
 *
 * @param said each replica's sketches, one per bucket
 */
function differing(range: Range, said: readonly Told<readonly Sketch[]>[]): Part[] {
  const different: Part[] = []
  for (let i = 0; i < PARTS; i++) {
    if (areAlike(said, i)) continue
    const entries = Math.max(...said.map(([, sketches]) => sketches[i]?.entries ?? 0))
    different.push({ range: partOf(range, PARTS, i), entries })
  }
  return different
}

/**
 * Whether all replicas that sent sketches agree on a bucket. Written as a plain loop because it
 * runs for every bucket of every round.
 */
function areAlike(said: readonly Told<readonly Sketch[]>[], part: number): boolean {
  let first: Sketch | undefined
  for (const [, sketches] of said) {
    const sketch = sketches[part]
    first ??= sketch
    if (sketch === undefined || first === undefined || sketch === first) continue
    if (sketch.entries !== first.entries || !sameToken(sketch.hash, first.hash)) return false
  }
  return true
}

/**
 * Groups consecutive ranges into batches of at most `OUTLINES` rows. A larger range forms its own
 * batch.
 */
function batched(parts: readonly Part[]): readonly (readonly Part[])[] {
  const batches: Part[][] = []
  let rows = Infinity
  for (const part of parts) {
    rows += part.entries
    if (rows > OUTLINES) batches.push([])
    if (rows > OUTLINES) rows = part.entries
    at(batches, batches.length - 1).push(part)
  }
  return batches
}

/**
 * Determines which replicas lack the newest version of each row, sorted by key.
 *
 * @param starter the leader, which is the preferred source for rows that it has
 */
function lacksOf(said: readonly Told<readonly Outline[]>[], starter: HostId): readonly Lack[] {
  const rows = new Map<string, Map<HostId, Outline>>()
  for (const [by, outlines] of said)
    for (const outline of outlines) {
      const name = outline.key.join()
      rows.set(name, (rows.get(name) ?? new Map<HostId, Outline>()).set(by, outline))
    }
  const all = said.map(([by]) => by)
  const lacks = [...rows.values()].flatMap((held) => {
    const newest = [...held.values()].reduce((a, b) => (compareBytes(b.rank, a.rank) > 0 ? b : a))
    const tops = [...held].filter(([, { rank }]) => compareBytes(rank, newest.rank) === 0)
    // Versions with the same timestamp may still differ, for example in a fencing token. Every
    // replica receives all of them and merges them.
    const different = new Map(tops.map(([by, outline]) => [outline.hash.join(), { by, outline }]))
    return [...different].flatMap(([hash, { by, outline }]): Lack[] => {
      const has = (other: HostId): boolean => held.get(other)?.hash.join() === hash
      const to = all.filter((other) => !has(other))
      const from = has(starter) ? starter : by
      return to.length === 0 ? [] : [{ key: outline.key, from, to, isSole: different.size === 1 }]
    })
  })
  return lacks.sort((a, b) => compareBytes(a.key, b.key))
}
