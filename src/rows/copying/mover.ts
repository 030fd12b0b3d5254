/**
 * The receiving side of range streaming. The node specifies which ranges to fetch from which
 * replicas, and is notified when all ranges of a movement have arrived. Ownership is not decided
 * here. `copy-answers.ts` is the source side.
 *
 * - A movement streams a few of its ranges at a time.
 * - A range is streamed from one source after another, until the data amounts to a complete
 *   replica. After an error, it reports what it is waiting for and is retried later.
 * - A span is streamed from a source in two passes. The first fetches all rows, with periodic
 *   checkpoints. The second compares digests batch by batch, and refetches batches that differ
 *   because of new writes or a faulty disk.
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

interface Means {
  readonly storage: Storage
  readonly versions: VersionedStore
  readonly rpc: Rpc
  readonly journal: CopyJournal
}

// ---- A movement ----

export interface MoverSettings {
  /** The total inbound limit in bytes per second; 0 for no limit. */
  readonly rate: number
  /** The limit per source in bytes per second; 0 for no limit. */
  readonly linkRate: number
  /** How many ranges are streamed concurrently. */
  readonly parallel: number
}

export interface MoverParts extends Means {
  readonly sight: CopySight
  readonly settings: MoverSettings
  /** Whether client requests are being served, in which case streaming backs off. */
  readonly isBusy?: () => boolean
  /**
   * Whether the disk has lost rows, possibly ones that the journal counts as streamed. Adopting a
   * purge watermark would make those rows look deleted.
   */
  readonly hasLost?: () => boolean
  readonly time: WorkerClock
  /** Called when all rows of a movement are durable on this node. */
  readonly copied: (move: string) => void
}

interface Job {
  readonly move: string
  readonly copies: readonly RangeCopy[]
  readonly begun: number
  /** The fraction that had already been streamed when this process started the job. */
  readonly fraction: number
}

export class Mover {
  private readonly parts: MoverParts
  private readonly time: WorkerClock
  private readonly pace: Pace
  /** The rate limiter of each source; bounded by the members. */
  private readonly links = new Map<HostId, Pace>()
  /** Active movements by ID; bounded by the movements in the ring record. */
  private readonly jobs = new Map<string, Job>()
  /** Callbacks of the ranges waiting for a free slot; bounded by the ranges of the jobs. */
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
      // If the journal cannot be pruned now, that happens after the next movement.
      .catch(() => undefined)
  }

  /**
   * Streams a range, retrying after failures.
   * @returns true once the range is complete, false if the movement ended first
   */
  private async copied(copy: RangeCopy): Promise<boolean> {
    for (;;) {
      const next = await this.inTurn(() => copy.run())
      if (typeof next === 'boolean') return next
      // Wait outside the slot, so that other ranges proceed: this range's source may be down for
      // days.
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

  /** Runs at most `parallel` transfers at a time. The rest wait in FIFO order. */
  private async inTurn<T>(run: () => Promise<T>): Promise<T> {
    if (this.running < this.parts.settings.parallel) this.running++
    else await new Promise<void>((resolve) => this.waiting.push(resolve))
    try {
      return await run()
    } finally {
      // Pass the slot directly to the next waiter, so that a new arrival cannot also take it.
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
  // Deduplicate, because several ranges often wait for the same reason.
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

/** The source timeout doubles after each expiry, up to this limit. */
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
  /** Bytes of rows received since this process started. */
  bytes = 0
  /** Why the transfer is blocked; undefined while it is making progress. */
  trouble: CopyTrouble | undefined
  private readonly move: string
  private readonly epoch: number
  private readonly parts: RangeParts
  /** The range as key spans: two if it wraps around the ring, otherwise one. */
  private readonly spans: readonly Span[]
  private readonly sources: RangeSources
  /** The fraction received from the current source, 0..1. */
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
    // A source that was fully streamed before a restart still counts, even if it is down now.
    const isHere = (source: HostId): boolean =>
      this.spans.every((_, i) => parts.journal.reached(this.legOf(i, source))?.kind === 'end')
    const { source, others } = task
    for (const each of source === null ? others : [source, ...others])
      if (isHere(each)) this.sources.took(each)
  }

  /**
   * The completed fraction, 0..1. It is estimated from the last token received, since keys are
   * spread evenly over tokens.
   */
  get fraction(): number {
    if (this.over) return 1
    const { copied } = this.sources
    const needed = this.task.quorums.reduce((sum, quorum) => sum + quorum.needed, 0)
    const expected = this.task.source === null || copied > 0 ? needed : 1
    return Math.min((copied + this.current) / Math.max(copied + 1, expected), 1)
  }

  /**
   * Streams as much as is currently possible.
   *
   * @returns true if the range is complete, false if the movement has ended, or else the delay
   *   before the next attempt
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
        // A refill streams a range that this node already owns. It must not delete local rows,
        // because the source may have lost some.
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
      // Older sources send no keepalives while rate-limited, so allow more time on the next
      // attempt.
      if (error instanceof RpcError && error.trouble === 'timeout')
        this.silence = Math.min(2 * this.silence, SILENCE_MAX)
      return false
    }
  }

  /**
   * Adopts the source's repair watermarks, unless the movement has ended by the time the store
   * applies the change. This node may have deleted the rows by then, and a leftover purge watermark
   * would make the next transfer of the range discard them.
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
    // A range that wraps around the ring is streamed starting from the minimum token.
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

/** Maps the error codes of a source's rejection to causes. */
const CAUSES: Readonly<Record<string, CopyCause>> = {
  'row.damaged': 'row',
  'storage.damaged': 'damaged',
  'storage.full': 'full',
}

function causeOf(error: StorageError): CopyCause {
  if (error instanceof DamagedRow) return 'row'
  return error.trouble === 'full' || error.trouble === 'damaged' ? error.trouble : ''
}

// ---- Source selection ----

/**
 * The retry delay doubles after each failure. The maximum is low, so that a recovered source is
 * soon noticed.
 */
const FIRST_WAIT: Millis = 200
const LONGEST_WAIT: Millis = 5000

/**
 * Decides which replica to stream a range from next, when to retry, and when the range is complete.
 */
export class RangeSources {
  private readonly task: CopyTask
  /** The sources from which the whole range has been streamed; bounded by the replicas. */
  private readonly done = new Set<HostId>()
  private wait = FIRST_WAIT

  constructor(task: CopyTask) {
    this.task = task
  }

  get copied(): number {
    return this.done.size
  }

  /** Returns the next step. If the keyspace has been dropped, the range counts as complete. */
  next(sight: Pick<CopySight, 'isDown' | 'givesRows' | 'isKept'>): NextSource {
    const { task, done } = this
    if (!sight.isKept(task.keyspace)) return { kind: 'copied' }
    const next = nextSource(task, done, (hostId) => !sight.givesRows(hostId))
    // As a last resort, try replicas whose disk is stale or failing. Their rejection explains what
    // the transfer is waiting for.
    return next.kind === 'waits' ? nextSource(task, done, (hostId) => sight.isDown(hostId)) : next
  }

  took(from: HostId): void {
    this.done.add(from)
    this.wait = FIRST_WAIT
  }

  /**
   * Records a failed attempt.
   * @returns the delay before the next attempt
   */
  failed(): Millis {
    const { wait } = this
    this.wait = Math.min(wait * 2, LONGEST_WAIT)
    return wait
  }
}

/**
 * The next step in streaming a range. The replica that gives up the range is preferred, because
 * every acknowledged write then keeps its number of replicas. If that replica is down, enough of
 * the others are merged to include every write acknowledged at QUORUM, since any single one may
 * have missed a write.
 */
type NextSource =
  | { readonly kind: 'copied' }
  | { readonly kind: 'from'; readonly hostId: HostId }
  | { readonly kind: 'waits'; readonly for: readonly HostId[] }

/**
 * Chooses the next source for a range.
 * @param done the sources that have been fully streamed
 * @param isDown whether a member is unusable as a source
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
 * Batches written concurrently, so that the stream need not wait for the disk. A batch normally has
 * up to 256 KiB (`SCAN_BYTES`), for a total of 1 MiB.
 */
const WINDOW = 4
/** Bounds how much is streamed again after a crash. */
const NOTED = 8 * 1024 * 1024
/**
 * The range is retried if the source sends nothing for this long. A rate-limited source sends
 * keepalives more often. A restarting agent is usually back within this time, and the stream then
 * resumes where it broke.
 */
const SILENCE = 15_000

export interface SpanParts extends Means {
  /**
   * The source's repair watermarks. Rows below its purge watermark that the source lacks were
   * deleted.
   */
  readonly bounds?: readonly Bounded[]
  /** The node's and the link's rate limiters. Both apply. */
  readonly paces: readonly Pace[]
  /** How long the source may be silent. Defaults to `SILENCE`. */
  readonly silence?: Millis
  /**
   * Whether the movement is still in progress. Once it has ended, this node may delete its rows of
   * the span.
   */
  readonly isWanted: () => boolean
  /** Called for each batch of the first pass, with its size and last key. */
  readonly onRows: (bytes: number, key: Uint8Array) => void
  /**
   * Awaited after all rows have arrived but before the journal records that, because a span
   * recorded as complete is skipped after a crash.
   */
  readonly onWhole?: () => Promise<void>
}

/**
 * Streams a span from one source. Resolves when all of the source's rows, or newer versions of
 * them, are durable here.
 */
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
 * Fetches the source's repair watermarks for the span: the write barrier, up to which it accepts no
 * new writes, and the purge watermark, up to which a missing row was deleted. Agents at feature
 * level 1 have no watermarks and do not know the method.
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

/**
 * The first pass: streams and stores all rows.
 * @param note called with a key up to which all rows are stored
 */
async function fetchAll(
  from: Address,
  request: CopyRequest,
  parts: SpanParts,
  note: (key: Uint8Array) => Promise<void>,
): Promise<void> {
  const { versions, onRows } = parts
  /** In key order. A failed write stays at the head, so that no checkpoint passes it. */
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
      // The error is thrown when the write is awaited later. Until then it must not count as
      // unhandled.
      done.catch(() => undefined)
      writing.push({ done, bytes: bytes.length, key: position })
      onRows(bytes.length, position)
      await settle(WINDOW)
    }
    await settle(0)
  } catch (error) {
    // Checkpoint for the next attempt. Otherwise a transfer from a slow source might never finish.
    await settle(0).catch(() => undefined)
    await noteLast().catch(() => undefined)
    throw error
  } finally {
    // After an error, await the other writes too, so that none outlives this function.
    await Promise.allSettled(writing.map(({ done }) => done))
  }
}

/** Yields the chunks that a source sends for a span, skipping keepalives. */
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

/**
 * Waits for the rate limiters before rows are stored.
 * @throws {Error} if the movement has ended meanwhile, since the rows would then never be cleaned
 *   up
 */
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

/**
 * Refetches a batch whose digest differed, and checks that the store then has its rows or newer
 * versions.
 */
async function fetchAgain(from: Address, request: CopyRequest, parts: SpanParts): Promise<void> {
  const { versions } = parts
  /**
   * The keys of the source's rows, excluding entries that hold only a fencing token; bounded by one
   * batch.
   */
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

/**
 * Deletes local rows that were deleted elsewhere while this node did not own the range.
 * @param theirs the keys that the source has
 */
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

// ---- Repair watermarks on a new replica ----

/**
 * Returns the watermark update for a new replica. It adopts the write barrier before the first row,
 * but the purge watermark only after the last: below that watermark a missing row counts as
 * deleted, and during streaming many rows are still missing.
 *
 * @param isWhole whether all rows of the source have been streamed
 */
export function adopted(bounds: Bounds, isWhole: boolean): (held: Bounds) => Bounds {
  return raised(isWhole ? bounds : { promise: bounds.promise })
}

/**
 * Returns the rows that a new replica must delete: those that the source lacks and that are at or
 * below the source's purge watermark. The replica may have owned the range before, and all other
 * replicas may since have purged the tombstones. A row's fencing token is kept, so that lower
 * tokens are still rejected.
 *
 * @param extra the rows that the new replica has and the source lacks
 * @param source the source's watermarks for the range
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
