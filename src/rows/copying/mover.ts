/**
 * Copies the ranges that movements bring to this node. The node says which ranges, and from which replicas; it is told when
 * all ranges of a movement are here. Who owns a range is not decided here. `copy-answers.ts` is the other side.
 *
 * - A movement: its ranges are copied a few at a time.
 * - A range: from one source after another, until the copies make up a whole replica. After an error it says what it waits
 *   for, and is tried again later.
 * - A span of keys from one source, in two passes. The first streams all rows, and notes now and then how far it is. The
 *   second compares digests batch by batch. Where they differ, because of new writes or a faulty disk, the rows are fetched
 *   again.
 */
import { compareBytes } from '../../base/byte-order.js'
import type { Address, Millis } from '../../base/machine.js'
import { RpcError, type Piece, type Rpc } from '../../base/rpc.js'
import { errorText } from '../../base/thrown.js'
import { Stop, type WorkerClock } from '../../base/timers.js'
import type { CopyCause, CopyProgress } from '../../cluster/changes/copy-fact.js'
import type { CopyTask, PendingCopy } from '../../cluster/ring-event.js'
import type { HostId } from '../../gossip/identity.js'
import { formatRange, shareOf } from '../../ring/range.js'
import { MIN_TOKEN, shareBetween } from '../../ring/token.js'
import { sameDigest } from '../digester.js'
import type { CopySight } from '../node-sight.js'
import { Pace } from '../pace.js'
import { spansOf, tokenIn } from '../row.js'
import {
  behind,
  DamagedRow,
  StorageError,
  type Entry,
  type Span,
  type Storage,
} from '../storage.js'
import { raised, type Bounded, type Bounds } from '../store/bounds.js'
import type { Removal, VersionedStore } from '../store/versioned-store.js'
import { forgotten, placeOf } from '../store/write-rules.js'
import { BOUNDS, DIGESTS, isUnknown, ROWS } from './copy-answers.js'
import {
  addressedBytes,
  readBounds,
  readDigest,
  requestBytes,
  unpacked,
  type CopyRequest,
} from './copy-bytes.js'
import type { CopyJournal, Leg } from './copy-journal.js'

/** What rows are copied with. */
interface Means {
  readonly storage: Storage
  readonly versions: VersionedStore
  readonly rpc: Rpc
  readonly journal: CopyJournal
}

// ---- A movement ----

export interface MoverSettings {
  /** The most bytes a second that this node copies; 0 for no limit. */
  readonly rate: number
  /** The most bytes a second from any one node; 0 for no limit. */
  readonly linkRate: number
  /** How many ranges are copied at a time. */
  readonly parallel: number
}

export interface MoverParts extends Means {
  readonly sight: CopySight
  readonly settings: MoverSettings
  /** Whether clients are being served: copies give way to them. */
  readonly isBusy?: () => boolean
  /** Whether the disk has lost rows, perhaps some that the journal counts as copied: a floor would call them deleted. */
  readonly hasLost?: () => boolean
  readonly time: WorkerClock
  /** Told when all rows of a movement are on the disk here. */
  readonly copied: (move: string) => void
}

interface Job {
  readonly move: string
  readonly copies: readonly RangeCopy[]
  readonly begun: number
  /** The part that was here when this process began with the movement. */
  readonly fraction: number
}

export class Mover {
  private readonly parts: MoverParts
  private readonly time: WorkerClock
  private readonly pace: Pace
  /** The pace for each source; bounded by the members. */
  private readonly links = new Map<HostId, Pace>()
  /** The movements under way, by id; bounded by those of the record. */
  private readonly jobs = new Map<string, Job>()
  /** Start the ranges that wait for their turn; bounded by the ranges of the jobs. */
  private readonly waiting: (() => void)[] = []
  private running = 0
  private readonly ending = new Stop()

  constructor(parts: MoverParts) {
    this.parts = parts
    this.time = parts.time
    this.pace = this.paceOf(parts.settings.rate)
  }

  begin({ move, epoch, tasks }: PendingCopy): void {
    if (this.jobs.has(move) || this.ending.isOver) return
    const copies = tasks.map((task) => this.copyOf(move, epoch, task))
    const fraction = fractionOf(copies)
    this.jobs.set(move, { move, copies, begun: this.time.now(), fraction })
    void this.carry(move, copies)
  }

  changePace(rate: number): void {
    this.pace.change(rate)
  }

  progress(): readonly CopyProgress[] {
    const now = this.time.now()
    return [...this.jobs.values()].map((job) => progressOf(job, now))
  }

  close(): void {
    this.ending.end()
    for (const go of this.waiting.splice(0)) go()
  }

  private async carry(move: string, copies: readonly RangeCopy[]): Promise<void> {
    const done = await Promise.all(copies.map((copy) => this.copied(copy)))
    this.jobs.delete(move)
    if (this.ending.isOver) return
    if (done.every(Boolean)) this.parts.copied(move)
    await this.parts.journal
      .settle((each) => this.parts.sight.isUnderWay(each))
      // A journal that cannot forget the movement now does so with the next one.
      .catch(() => undefined)
  }

  /** @returns whether the range is here; false: the movement is no longer under way */
  private async copied(copy: RangeCopy): Promise<boolean> {
    for (;;) {
      const next = await this.inTurn(() => copy.run())
      if (typeof next === 'boolean') return next
      // Another range may go on meanwhile: the source of this one may be away for days.
      await this.time.sleep(next, this.ending)
    }
  }

  private copyOf(move: string, epoch: number, task: CopyTask): RangeCopy {
    const paces = (source: HostId): readonly Pace[] => [this.pace, this.linkTo(source)]
    return new RangeCopy(move, epoch, task, { ...this.parts, paces, stop: this.ending })
  }

  private linkTo(source: HostId): Pace {
    const held = this.links.get(source)
    if (held !== undefined) return held
    const pace = this.paceOf(this.parts.settings.linkRate)
    this.links.set(source, pace)
    return pace
  }

  private paceOf(rate: number): Pace {
    return new Pace(rate, this.time, this.parts.isBusy)
  }

  /** Runs at most `parallel` copies at a time; the others wait in order. */
  private async inTurn<T>(run: () => Promise<T>): Promise<T> {
    if (this.running < this.parts.settings.parallel) this.running++
    else await new Promise<void>((resolve) => this.waiting.push(resolve))
    try {
      return await run()
    } finally {
      // The place goes to the next one, so that nobody who comes at this moment gets it too.
      const next = this.waiting.shift()
      if (next === undefined) this.running--
      else next()
    }
  }
}

function progressOf({ move, copies, begun, fraction: before }: Job, now: Millis): CopyProgress {
  const fraction = fractionOf(copies)
  const bytes = copies.reduce((sum, copy) => sum + copy.bytes, 0)
  const gained = fraction - before
  const bytesLeft = gained > 0 ? Math.round((bytes * (1 - fraction)) / gained) : null
  const seconds = (now - begun) / 1000
  // Several ranges often wait for the same reason, which is given once.
  const causes = new Map(
    copies.flatMap(({ trouble }) => (trouble ? [[trouble.why, trouble.cause] as const] : [])),
  )
  return {
    move,
    ranges: copies.length,
    rangesDone: copies.filter((copy) => copy.fraction === 1).length,
    fraction,
    bytes,
    bytesLeft,
    secondsLeft: gained > 0 ? Math.round((seconds * (1 - fraction)) / gained) : null,
    waitsFor: [...causes.keys()],
    causes: [...causes.values()],
  }
}

function fractionOf(copies: readonly RangeCopy[]): number {
  const share = copies.reduce((sum, { task }) => sum + task.share, 0)
  return copies.reduce((sum, { task, fraction }) => sum + task.share * fraction, 0) / share
}

// ---- A range ----

/** The longest silence of a source that was silent before, in milliseconds. */
const SILENCE_MAX = 240_000

interface RangeParts extends MoverParts {
  readonly paces: (source: HostId) => readonly Pace[]
  readonly stop: Stop
}

interface CopyTrouble {
  readonly why: string
  readonly cause: CopyCause
}

class RangeCopy {
  readonly task: CopyTask
  /** Bytes of rows that have arrived since this process started. */
  bytes = 0
  /** What the copy waits for; undefined while it goes on. */
  trouble: CopyTrouble | undefined
  private readonly move: string
  private readonly epoch: number
  private readonly parts: RangeParts
  /** The range as spans of keys: at most two, where it goes around the end of the ring. */
  private readonly spans: readonly Span[]
  private readonly sources: RangeSources
  /** How much is here of what the present source has, 0..1. */
  private current = 0
  private over = false
  private silence = SILENCE

  constructor(move: string, epoch: number, task: CopyTask, parts: RangeParts) {
    this.move = move
    this.epoch = epoch
    this.task = task
    this.parts = parts
    this.sources = new RangeSources(task)
    this.spans = spansOf(task.keyspace, task.range)
    // What was copied to its end before this process began is here, also if its source is away by now.
    const isHere = (source: HostId): boolean =>
      this.spans.every((_, i) => parts.journal.reached(this.legOf(i, source))?.kind === 'end')
    const { source, others } = task
    for (const each of source === null ? others : [source, ...others])
      if (isHere(each)) this.sources.took(each)
  }

  /** How much of the range is here, 0..1, estimated from the last token: keys are spread evenly over tokens. */
  get fraction(): number {
    if (this.over) return 1
    const { copied } = this.sources
    const needed = this.task.quorums.reduce((sum, quorum) => sum + quorum.needed, 0)
    const expected = this.task.source === null || copied > 0 ? needed : 1
    return Math.min((copied + this.current) / Math.max(copied + 1, expected), 1)
  }

  /**
   * Copies as far as it can now.
   *
   * @returns true when the range is here, false when the movement is no longer under way, else how long to wait for the
   *   next try
   */
  async run(): Promise<boolean | Millis> {
    const { sight, stop } = this.parts
    while (this.isWanted() && !stop.isOver) {
      const next = this.sources.next(sight)
      if (next.kind === 'copied') {
        this.over = true
        return true
      }
      if (next.kind === 'from' && (await this.copyFrom(next.hostId))) continue
      if (next.kind === 'waits')
        this.trouble = { why: `${this.names(next.for)} to come back`, cause: '' }
      return this.sources.failed()
    }
    return false
  }

  private async copyFrom(source: HostId): Promise<boolean> {
    const address = this.parts.sight.addressOf(source)
    if (address === undefined) {
      this.trouble = { why: `the address of ${this.names([source])}`, cause: '' }
      return false
    }
    try {
      this.current = 0
      for (const [i, span] of this.spans.entries()) {
        const request = this.requestFor(span, source)
        const bounds = await boundsOf(address, request, this.parts.rpc)
        await this.adopt(bounds, false)
        // A refill copies a range that this node already keeps. It deletes nothing: the source may have lost rows.
        const gone = this.task.refills === true ? [] : bounds
        const onWhole = (): Promise<void> => this.adopt(bounds, true)
        const parts = { ...this.partsFor(source), bounds: gone, onWhole }
        await copySpan(address, request, this.legOf(i, source), parts)
      }
      this.sources.took(source)
      this.current = 0
      this.trouble = undefined
      return true
    } catch (error) {
      this.trouble = this.troubleOf(error, source)
      // A source of a released build does not say that it waits for its pace.
      if (error instanceof RpcError && error.trouble === 'timeout')
        this.silence = Math.min(2 * this.silence, SILENCE_MAX)
      return false
    }
  }

  /**
   * Takes over bounds of the source, unless the movement is over when the store comes to it. This node may have deleted
   * the rows by then, and a floor without them would have the next copy of the range leave them out.
   */
  private async adopt(bounds: readonly Bounded[], isWhole: boolean): Promise<void> {
    for (const each of bounds) {
      const change = (held: Bounds): Bounds =>
        adopted(each.bounds, isWhole && this.parts.hasLost?.() !== true)(held)
      await this.parts.versions.bind([each], (held) => (this.isWanted() ? change(held) : held))
    }
  }

  private readonly isWanted = (): boolean => this.parts.sight.isUnderWay(this.move)

  private requestFor(span: Span, of: HostId) {
    return { of, move: this.move, epoch: this.epoch, ...span }
  }

  private legOf(span: number, source: HostId): Leg {
    const part = `${this.task.keyspace} ${formatRange(this.task.range)} ${span}`
    return { move: this.move, part, source }
  }

  private partsFor(source: HostId): SpanParts {
    const onRows = (bytes: number, key: Uint8Array): void => {
      this.bytes += bytes
      this.trouble = undefined
      this.current = Math.max(this.current, this.fractionAt(key))
    }
    const { parts, isWanted, silence } = this
    return { ...parts, silence, paces: parts.paces(source), isWanted, onRows }
  }

  private fractionAt(key: Uint8Array): number {
    const { range } = this.task
    const share = shareOf(range)
    // A range that goes around the end of the ring is copied from the least token on.
    const first = tokenIn(this.spans[0]?.from ?? key) ?? MIN_TOKEN
    const since = shareBetween(range.left, tokenIn(key) ?? first) - shareBetween(range.left, first)
    return (since < 0 ? since + share : since) / share
  }

  private troubleOf(error: unknown, source: HostId): CopyTrouble {
    if (error instanceof StorageError)
      return { why: `${error.message} ${error.next}`, cause: causeOf(error) }
    const name = this.names([source])
    if (!(error instanceof RpcError)) return { why: `${name}: ${errorText(error)}`, cause: '' }
    const cause = CAUSES[error.code] ?? ''
    return { why: `${name}: ${error.trouble}, ${error.message}`, cause }
  }

  private names(hostIds: readonly HostId[]): string {
    return hostIds.map((hostId) => this.parts.sight.nameOf(hostId)).join(', ')
  }
}

/** Causes by the code with which a source refuses a copy. */
const CAUSES: Readonly<Record<string, CopyCause>> = {
  'row.damaged': 'row',
  'storage.damaged': 'damaged',
  'storage.full': 'full',
}

function causeOf(error: StorageError): CopyCause {
  if (error instanceof DamagedRow) return 'row'
  return error.trouble === 'full' || error.trouble === 'damaged' ? error.trouble : ''
}

// ---- Where a range comes from ----

/**
 * The wait after a failed try. It doubles up to the longest, after which a source is soon noticed.
 */
const FIRST_WAIT: Millis = 200
const LONGEST_WAIT: Millis = 5000

/** Decides which replica a range is copied from next, when to try again, and when the copy is complete. */
export class RangeSources {
  private readonly task: CopyTask
  /** The sources whose copy of the whole range is on the disk here; bounded by the replicas. */
  private readonly done = new Set<HostId>()
  private wait = FIRST_WAIT

  constructor(task: CopyTask) {
    this.task = task
  }

  get copied(): number {
    return this.done.size
  }

  /** What to do next. If the keyspace was dropped meanwhile the copy is complete. */
  next(sight: Pick<CopySight, 'isDown' | 'givesRows' | 'isKept'>): NextSource {
    const { task, done } = this
    if (!sight.isKept(task.keyspace)) return { kind: 'copied' }
    const next = nextSource(task, done, (hostId) => !sight.givesRows(hostId))
    // A replica whose disk is an old copy, or fails, is asked last: its refusal says what the copy waits for.
    return next.kind === 'waits' ? nextSource(task, done, (hostId) => sight.isDown(hostId)) : next
  }

  took(from: HostId): void {
    this.done.add(from)
    this.wait = FIRST_WAIT
  }

  /** A try has failed. @returns how long to wait before the next */
  failed(): Millis {
    const { wait } = this
    this.wait = Math.min(wait * 2, LONGEST_WAIT)
    return wait
  }
}

/**
 * Which replica a range is copied from. The replica that loses the range comes first: then every
 * acknowledged write has as many copies afterwards as before. If that replica is dead, enough of
 * the others are merged to include every write acknowledged at QUORUM; any single one may have
 * missed it.
 */
type NextSource =
  | { readonly kind: 'copied' }
  | { readonly kind: 'from'; readonly hostId: HostId }
  | { readonly kind: 'waits'; readonly for: readonly HostId[] }

/**
 * @param done the sources that have been copied to the end
 * @param isDown whether a member is of no use as a source
 */
export function nextSource(
  task: Pick<CopyTask, 'source' | 'others' | 'quorums'>,
  done: ReadonlySet<HostId>,
  isDown: (hostId: HostId) => boolean,
): NextSource {
  const { source, others, quorums } = task
  if (source !== null && done.has(source)) return { kind: 'copied' }
  if (source !== null && !isDown(source)) return { kind: 'from', hostId: source }
  const lacking = quorums.filter(
    ({ of, needed }) => of.filter((hostId) => done.has(hostId)).length < needed,
  )
  if (lacking.length === 0) return { kind: 'copied' }
  const wanted = new Set(lacking.flatMap(({ of }) => of))
  const left = others.filter((hostId) => wanted.has(hostId) && !done.has(hostId))
  const next = left.find((hostId) => !isDown(hostId))
  if (next !== undefined) return { kind: 'from', hostId: next }
  return { kind: 'waits', for: source === null ? left : [source, ...left] }
}

// ---- A span from one source ----

/**
 * Batches that are written at a time, so that the stream need not wait for the disk. As a rule a batch has up to
 * 256 KiB (SCAN_BYTES), and these take 1 MiB.
 */
const WINDOW = 4
/** Bytes between two notes of how far the copy is; after a crash at most these are copied again. */
const NOTED = 8 * 1024 * 1024
/**
 * The longest silence of a source, in milliseconds; the range is then tried again. A source that waits for its pace says
 * so sooner. An agent that restarts is mostly back by then, and the stream goes on where it broke.
 */
const SILENCE = 15_000

export interface SpanParts extends Means {
  /** The floors of the source. Rows below them that the source does not have were deleted. */
  readonly bounds?: readonly Bounded[]
  /** The pace of this node and that of the link: bytes wait for both. */
  readonly paces: readonly Pace[]
  /** The longest silence of the source, instead of SILENCE. */
  readonly silence?: Millis
  /** Whether the movement is still under way. Once it is over this node may delete what it has of the span. */
  readonly isWanted: () => boolean
  /** Told of each batch of the first pass: its bytes, and its last key. */
  readonly onRows: (bytes: number, key: Uint8Array) => void
  /** Awaited once all rows are here, before the journal says so: after a crash nothing more is done for such a span. */
  readonly onWhole?: () => Promise<void>
}

/** Resolves when all rows that the source has of the span are on the disk here, or newer versions of them. */
export async function copySpan(
  from: Address,
  request: CopyRequest,
  leg: Leg,
  parts: SpanParts,
): Promise<void> {
  const reached = parts.journal.reached(leg)
  if (reached?.kind === 'end') return
  const rest = reached === undefined ? request : { ...request, ...behind(request, reached.key) }
  await fetchAll(from, rest, parts, (key) => parts.journal.note(leg, { kind: 'key', key }))
  await compare(from, request, parts)
  await parts.onWhole?.()
  await parts.journal.note(leg, { kind: 'end' })
}

/**
 * The bounds that the source keeps for the parts of the span, see `Bounds`: the promise, up to which it takes no new
 * writes, and the floor, up to which a row that it lacks was deleted. A program of feature level 1 keeps none, and does
 * not know the question.
 */
async function boundsOf(
  from: Address,
  request: CopyRequest,
  rpc: Rpc,
): Promise<readonly Bounded[]> {
  const body = addressedBytes({ of: request.of, body: requestBytes(request) })
  const bytes = await rpc.ask(from, BOUNDS, body, { timeout: SILENCE }).catch((error: unknown) => {
    if (isUnknown(error)) return new Uint8Array()
    throw error
  })
  const bounds = readBounds(bytes)
  if (bounds === undefined) throw new Error('the source sent malformed repair watermarks')
  return bounds
}

interface Written {
  readonly done: Promise<void>
  readonly bytes: number
  readonly key: Uint8Array
}

/** The first pass. @param note is told up to which key all rows are in the store */
async function fetchAll(
  from: Address,
  request: CopyRequest,
  parts: SpanParts,
  note: (key: Uint8Array) => Promise<void>,
): Promise<void> {
  const { versions, onRows } = parts
  /** In the order of the keys; a write that has failed stays the first. */
  const writing: Written[] = []
  let unnoted = 0
  let last: Uint8Array | undefined
  const noteLast = async (): Promise<void> => {
    if (last !== undefined && unnoted > 0) await note(last)
    unnoted = 0
  }
  const settle = async (most: number): Promise<void> => {
    for (
      let [oldest] = writing;
      oldest !== undefined && writing.length > most;
      [oldest] = writing
    ) {
      await oldest.done
      writing.shift()
      unnoted += oldest.bytes
      last = oldest.key
      if (unnoted >= NOTED) await noteLast()
    }
  }
  try {
    for await (const { bytes, position } of piecesOf(from, ROWS, request, parts)) {
      await inPace(bytes, parts)
      const done = versions.mergeRun(rowsIn(bytes))
      // `settle` throws the error of a write; until then it must not count as unhandled.
      done.catch(() => undefined)
      writing.push({ done, bytes: bytes.length, key: position })
      onRows(bytes.length, position)
      await settle(WINDOW)
    }
    await settle(0)
  } catch (error) {
    // The next try goes on from here: a slow source would else never come to the end.
    await settle(0).catch(() => undefined)
    await noteLast().catch(() => undefined)
    throw error
  } finally {
    // After an error the other writes are awaited too, so that none goes on after this function has ended.
    await Promise.allSettled(writing.map(({ done }) => done))
  }
}

/** What a source sends of a span, without its signs of life. */
async function* piecesOf(
  from: Address,
  method: string,
  request: CopyRequest,
  { rpc, silence: timeout = SILENCE }: SpanParts,
): AsyncGenerator<Piece, void> {
  const body = requestBytes({ ...request, isPatient: true })
  for await (const piece of rpc.open(from, method, body, { timeout }))
    if (piece.bytes.length > 0) yield piece
}

/** Waits until rows may be stored. @throws {Error} where the movement has ended meanwhile: they would stay for good */
async function inPace(bytes: Uint8Array, { paces, isWanted }: SpanParts): Promise<void> {
  for (const pace of paces) await pace.take(bytes.length)
  if (!isWanted()) throw new Error('the range movement has ended')
}

async function compare(from: Address, request: CopyRequest, parts: SpanParts): Promise<void> {
  const { storage } = parts
  let rest: Span = request
  for await (const { bytes, position } of piecesOf(from, DIGESTS, request, parts)) {
    const { from: next } = behind(request, position)
    const batch = { from: rest.from, to: next }
    const theirs = readDigest(bytes)
    if (theirs === undefined || !sameDigest(theirs, await storage.digest(batch)))
      await fetchAgain(from, { ...request, ...batch }, parts)
    rest = { from: next, to: request.to }
  }
  await shed(rest, new Set(), parts)
}

/** Fetches a batch that differed, and checks that the store has its rows afterwards, or newer ones. */
async function fetchAgain(from: Address, request: CopyRequest, parts: SpanParts): Promise<void> {
  const { versions } = parts
  /** The keys of the rows of the source, of which a bid alone is none; bounded by a batch. */
  const theirs = new Set<string>()
  for await (const { bytes } of piecesOf(from, ROWS, request, parts)) {
    await inPace(bytes, parts)
    const rows = rowsIn(bytes)
    for (const { key, value } of rows) if (placeOf(value) > 0) theirs.add(key.join())
    await versions.mergeRun(rows)
    if (await versions.holds(rows)) continue
    const message = 'The store is missing rows that it reported as written.'
    throw new StorageError(
      'damaged',
      message,
      'Check its disk. The range movement is waiting for this node.',
    )
  }
  await shed(request, theirs, parts)
}

/** Deletes rows that were deleted elsewhere while this node did not keep the range. @param theirs keys of the source */
async function shed(
  span: Span,
  theirs: ReadonlySet<string>,
  { storage, versions, bounds = [] }: SpanParts,
): Promise<void> {
  if (bounds.every((each) => each.bounds.floor === 0)) return
  for await (const batch of storage.scan(span)) {
    const extra = batch.filter(({ key }) => !theirs.has(key.join()))
    const gone = outlived(extra, bounds)
    if (gone.length > 0) await versions.remove(gone, () => true)
  }
}

function rowsIn(bytes: Uint8Array): Entry[] {
  const entries = unpacked(bytes)
  if (entries === undefined) throw new Error('the source sent malformed rows')
  return entries
}

// ---- What a new replica takes over besides rows ----

/**
 * The change of the bounds of a new replica. It takes the promise before the first row, and the
 * floor only after the last: below a floor a missing row counts as deleted, and during the copy
 * rows are missing that were never deleted.
 *
 * @param isWhole all rows of the source have been copied
 */
export function adopted(bounds: Bounds, isWhole: boolean): (held: Bounds) => Bounds {
  return raised(isWhole ? bounds : { promise: bounds.promise })
}

/**
 * The rows that the new replica must delete: it holds them, its source does not, and they lie at or
 * below the floor of the source. It may have kept the range once before, and all others may have dropped their
 * tombstones since. The token of a lock that was shown for such a row stays, so that lower tokens are still refused.
 *
 * @param extra what the new replica holds and its source does not
 * @param source the bounds of the source, in parts of the range
 */
export function outlived(extra: readonly Entry[], source: readonly Bounded[]): readonly Removal[] {
  return extra.flatMap(({ key, value }) => {
    const place = placeOf(value)
    if (place === 0 || place > floorAt(key, source)) return []
    return [{ key, value, left: forgotten(value) }]
  })
}

function floorAt(key: Uint8Array, source: readonly Bounded[]): number {
  const part = source.find(({ from, to }) => {
    return compareBytes(from, key) <= 0 && (to === null || compareBytes(key, to) < 0)
  })
  return part?.bounds.floor ?? 0
}
