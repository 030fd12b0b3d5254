/**
 * A round of repair over one piece, as the replica that leads it runs it:
 *
 * 1. All replicas promise to take no new write up to some time, and send sketches of their rows.
 * 2. Where sketches differ, filters tell which rows do, and outlines who has the newest version.
 * 3. Each replica is given the rows that it lacks.
 * 4. If all replicas took part, they raise their floor to the promise.
 *
 * The round is a generator: it yields questions, which are asked of the replicas at the same time,
 * and goes on with the answers.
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

/** A whole round. An answer is undefined if the replica is down or takes no part. */
export type Rounds = Generator<readonly Question[], Result, readonly (RepairAnswer | undefined)[]>

export interface Result {
  /** The replicas that took part to the end. */
  readonly compared: readonly HostId[]
  /** The replicas that did not answer the first question, or took no rows: the size of the piece matters to neither. */
  readonly refused: readonly HostId[]
  /** They hold the same rows up to the time of the round. */
  readonly equal: boolean
  /** Rows that were given to replicas that lacked them. */
  readonly given: number
}

/** Sketches that each replica sends of a piece, one for each part. */
const PARTS = 256
/** Cells of the largest filter: 20 bytes each, it must fit into one answer. */
const CELLS = 40_000
/**
 * How many cells of a filter are as long as one outline: beyond that, outlines are the cheaper way.
 */
const CELLS_AN_OUTLINE = 2
/** Rows whose outlines are asked for in one question. */
const OUTLINES = 4096
/** Rows that are asked for in one question. */
const KEYS = 256

/** A row whose newest version some replicas lack. */
interface Lack {
  readonly key: Uint8Array
  readonly from: HostId
  readonly to: readonly HostId[]
  /** No replica has another version of the same time, such as one with a bid. */
  readonly isSole: boolean
}

/** A row that has been fetched, for the replicas that lack it. */
interface Brought {
  readonly entry: Entry
  readonly lack: Lack
}

/** A row that a replica knows to be deleted. */
interface Gone {
  readonly by: HostId
  readonly key: Uint8Array
}

/** A row that some replicas hold, and that those in `by` know to be deleted. */
interface Disputed {
  readonly entry: Entry
  readonly by: readonly HostId[]
  readonly holders: readonly HostId[]
}

/** A part of the piece in which replicas differ. */
interface Part {
  readonly range: Range
  /** The most rows that any replica has in it. */
  readonly entries: number
}

/** Leads one round; a further round needs another one. */
export class Leader {
  private readonly round: Round
  /** The replicas of the piece; bounded by its keyspace. */
  private readonly all: readonly HostId[]
  /** Replicas that have answered every question so far; bounded by the replicas, as the next. */
  private there: readonly HostId[]
  /** By replica, the life from which it answered first, see `Question.life`; bounded likewise. */
  private readonly lives = new Map<HostId, number>()
  /** Replicas that did not answer when they were given rows, as with a full disk; bounded likewise. */
  private readonly unable = new Set<HostId>()
  /** How many copies replicas have taken. */
  private given = 0
  /** How many copies replicas have refused, for they know the rows as deleted. */
  private disputed = 0

  constructor(round: Round, { replicas }: Pick<RepairPiece, 'replicas'>) {
    this.round = round
    this.all = replicas
    this.there = replicas
  }

  /**
   * @param mayRaise false while a former owner may still hold rows of the piece, see
   *   cleaned-fact.ts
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
   * Narrows parts down to the rows that differ, each as a range of its own. The parts stay as they
   * are if filters would take more bytes than the outlines of all their rows.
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
   * Asks every replica, also those with equal sketches: one of them may have overwritten a row since, and then shows
   * nothing of it. Another that lacks the row would look equal, and get a floor without the row.
   *
   * @returns the rows that differ; undefined: more cells are needed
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

  /** Gives each replica what it lacks in these parts. */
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
        // An answer may hold fewer rows than were asked for: the rest is fetched by another
        // question.
        while (left.length > 0) left = yield* this.bring(by, left)
      }
    }
  }

  /**
   * Fetches rows from a replica, and gives them to those that lack them.
   *
   * @returns the rows left over
   */
  private *bring(by: HostId, lacks: readonly Lack[]): Asking<readonly Lack[]> {
    const keys = lacks.map(({ key }) => key)
    const entries = yield* this.fetch(by, keys)
    const last = entries.at(-1)
    if (last === undefined) return []
    // Rows missing from the answer are tombstones dropped since, which all replicas have had.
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
    // A dispute can be settled only if all replicas are there, for their copies are counted.
    if (gone.length > 0 && this.isWhole) yield* this.settleDeletions(rows, gone)
  }

  /**
   * Settles rows that some replicas hold and others know as deleted. If a majority holds a row, the
   * disks of the others have lost it. If not, an old disk has brought it back. Holders whose versions
   * differ are counted in the next round: this one makes them equal.
   */
  private *settleDeletions(rows: readonly Brought[], gone: readonly Gone[]): Asking<void> {
    const disputed = rows.flatMap(({ entry, lack }) => {
      const by = gone.filter(({ key }) => compareBytes(key, entry.key) === 0).map((each) => each.by)
      const holders = this.there.filter((hostId) => !lack.to.includes(hostId))
      const isHeld = holders.length >= majority(this.all.length)
      return by.length === 0 || !lack.isSole ? [] : [{ entry, by, holders, isHeld }]
    })
    // Replicas that lost rows forget their floor, and so take the missing rows in the next round.
    const losers = disputed.flatMap(({ by, isHeld }) => (isHeld ? by : []))
    yield* this.ask((to) => (losers.includes(to) ? { kind: 'doubt' } : undefined))
    const few = disputed.filter(({ isHeld }) => !isHeld)
    const overwritten = yield* this.overwritten(few)
    // A replica that has not answered may have overwritten any of them.
    if (!this.isWhole) return
    // Rows that an old disk brought back are deleted again, by a tombstone with the stamp of the
    // row.
    yield* this.ask((to) => {
      const entries = few.flatMap(({ entry: { key, value }, holders }) =>
        overwritten.has(key.join()) || !holders.includes(to) ? [] : [{ key, value: endOf(value) }],
      )
      return entries.length === 0 ? undefined : { kind: 'give', entries }
    })
  }

  /**
   * The keys of rows of which a replica has a version that is too new for this round. It has shown nothing of the row, and
   * may have been one of its holders. A later round gives that version to all.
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

  /** The first rows that a replica has of these keys, as many as fit into an answer; none where it does not answer. */
  private *fetch(from: HostId, keys: readonly Uint8Array[]): Asking<readonly Entry[]> {
    const said = yield* this.ask((to) => (to === from ? { kind: 'fetch', keys } : undefined))
    const [, answer] = said[0] ?? []
    return answer?.kind === 'rows' ? answer.entries : []
  }

  /**
   * Asks the replicas that are still in the round; one that does not answer is out of it.
   *
   * @param requestFor undefined: this replica is not asked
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
/** A step of a round, which asks questions and returns a result. */
type Asking<T> = Generator<readonly Question[], T, readonly (RepairAnswer | undefined)[]>

const NOTHING = new Uint8Array()

/**
 * The parts in which replicas differ.
 *
 * @param said the sketches of each replica, one for each part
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
 * Whether all replicas that sent sketches have the same one of a part. Written as a loop, for it
 * runs for every part of every round, and mostly finds no difference.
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

/** Groups neighbouring parts into batches of OUTLINES rows at most, or of one larger part. */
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
 * Which replicas lack the newest version of which row, in order of key.
 *
 * @param starter the leader: rows that it has itself are fetched from no other replica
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
    // Versions of one stamp may differ, by a bid for example: all replicas get all, and merge them.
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
