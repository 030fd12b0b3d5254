/**
 * One agent's history. Entries wait in memory until they are on disk, so an agent whose disk is absent,
 * full or hung still has the latest ones. At most one file operation is in flight, because a hung one
 * occupies a thread that votes and rows need too.
 */
import type { Scope, Timer } from '../../../agent/system/scope.ts'
import { getOrCompute } from '../../../base/collections/cache.ts'
import type { Millis } from '../../../base/machine.ts'
import { withTimeout, type ScheduleTimer } from '../../../base/timers.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { applyCorrection } from '../core/correction.ts'
import { formatEntry, readTime } from '../core/entry.ts'
import type { RecordedEntry, HistoryFilter, Topic } from '../core/entry.ts'
import { createExcerpt, type HistoryExcerpt } from '../core/excerpt.ts'
import { createGap, HOLE_EVENT, joinGaps, type Gap } from '../core/gaps.ts'
import { cutLines, TopicScan, type Segment } from '../core/segments.ts'
import type { HistoryFiles } from './history-files.ts'
import { SerialQueue } from './serial-queue.ts'

/** The characters of one topic that an agent without a disk keeps. */
export const EPHEMERAL_CHARS = 64 * 1024
/** Those that may wait for a disk: enough for a verdict on each of 1,000 members at once. */
const UNWRITTEN_CHARS = 128 * 1024
/** A burst is written at once, and a crash loses little. */
const WRITE_DELAY_MS: Millis = 100
const WRITE_RETRY_MS: Millis = 60_000
/** How long a stop waits for the last write. */
const CLOSE_TIMEOUT_MS: Millis = 500
/** Further requests are answered from memory. */
const MAX_QUEUED_OPERATIONS = 8
/** A node's further entries in one segment of `members` go to `flapping`. */
const MAX_ENTRIES_PER_MEMBER = 64

export type LogFiles = Pick<
  HistoryFiles,
  'append' | 'read' | 'readUnwrittenMark' | 'setUnwrittenMark'
>

interface HistoryLogDeps {
  readonly scope: Scope
  readonly after: ScheduleTimer
  readonly wall: () => number
  /** How far `wall` is ahead of the machine's clock. */
  readonly getCorrection: () => Millis
  /** Undefined if the agent has no disk. */
  readonly files: LogFiles | undefined
  readonly startedAt: number
  /** Returns an entry about this agent. */
  readonly createEntry: (time: number, event: string, fields: { millis: Millis }) => RecordedEntry
}

interface Unwritten {
  /** Oldest first. */
  lines: string[]
  chars: number
  /** The lines that were dropped, until the files say so. */
  dropped: Gap | undefined
}

export class HistoryLog {
  private readonly deps: HistoryLogDeps
  private readonly unwritten = new Map<Topic, Unwritten>()
  /** The entries about each node in the current segment of `members`, which bounds it. */
  private readonly memberCounts = new Map<HostId, number>()
  private readonly operations = new SerialQueue()
  private readonly writeTimer: Timer
  /** Whether the files say that entries wait for them. Undefined until they have been asked. */
  private isMarked: boolean | undefined
  private isWriteQueued = false
  private isClosed = false

  constructor(deps: HistoryLogDeps) {
    this.deps = deps
    this.writeTimer = deps.scope.timer(() => void this.write())
    deps.scope.defer(async () => {
      await withTimeout(this.write(), CLOSE_TIMEOUT_MS, deps.after)
      this.isClosed = true
    })
  }

  add(given: Topic, entry: RecordedEntry): void {
    const topic = given === 'members' ? this.chooseMemberTopic(entry.hostId) : given
    const queue = this.getQueue(topic)
    const line = formatEntry(entry).trimStart()
    queue.lines.push(line)
    queue.chars += line.length + 1
    if (queue.chars > (this.deps.files === undefined ? EPHEMERAL_CHARS : UNWRITTEN_CHARS)) {
      shrink(queue, topic)
      if (topic === 'members') this.memberCounts.clear()
    }
    if (this.deps.files !== undefined) this.writeTimer.start(WRITE_DELAY_MS)
  }

  /**
   * Never rejects. A topic whose files cannot be read in time has a gap, and what is in memory.
   * @param maxWaitMs until then, the timeout is renewed whenever it has brought a further topic
   */
  async read(
    filter: HistoryFilter,
    maxBytes: number,
    timeoutMs: Millis,
    maxWaitMs = timeoutMs,
  ): Promise<HistoryExcerpt> {
    const { files, after, startedAt, getCorrection } = this.deps
    const topics = [...new Set(['runs', ...filter.topics] as const)]
    const scans = new Map<Topic, TopicScan>()
    let isAbandoned = false
    const scanFiles = async (from: LogFiles): Promise<void> => {
      await this.recoverHole(from)
      for (const topic of topics) {
        if (isAbandoned || this.isClosed) return
        const stored = await from.read(topic).catch(() => undefined)
        if (stored === undefined) continue
        const scan = new TopicScan(topic, filter, stored.begins)
        const segments = [stored.old, stored.current, this.getUnwritten(topic)]
        for (const [i, segment] of applyCorrection(segments, getCorrection()).entries())
          if (i === 0) scan.addOld(segment)
          else scan.add(segment)
        scans.set(topic, this.addDropped(scan))
      }
    }
    if (files !== undefined && this.operations.length < MAX_QUEUED_OPERATIONS) {
      const scanning = Promise.allSettled([this.operations.run(() => scanFiles(files))])
      for (let waited = 0; waited < maxWaitMs; waited += timeoutMs) {
        const { size } = scans
        if ((await withTimeout(scanning, timeoutMs, after)) || scans.size === size) break
      }
    }
    isAbandoned = true
    const all = topics.map((topic) => scans.get(topic) ?? this.scanMemory(topic, filter))
    return { ...createExcerpt(all, filter, maxBytes, this.deps.wall()), startedAt }
  }

  private getQueue(topic: Topic): Unwritten {
    return getOrCompute(this.unwritten, topic, () => ({ lines: [], chars: 0, dropped: undefined }))
  }

  private chooseMemberTopic(hostId: HostId): Topic {
    const count = (this.memberCounts.get(hostId) ?? 0) + 1
    this.memberCounts.set(hostId, count)
    return count > MAX_ENTRIES_PER_MEMBER ? 'flapping' : 'members'
  }

  /** A fault of the disk is not reported here, because other writes report it. */
  private async write(): Promise<void> {
    const { files } = this.deps
    if (files === undefined || this.isWriteQueued) return
    this.isWriteQueued = true
    await this.operations
      .run(async () => {
        this.isWriteQueued = false
        await this.recoverHole(files)
        let firstFailed: number | undefined
        for (const [topic, queue] of this.unwritten) {
          if (this.isClosed) return
          if (queue.lines.length === 0) continue
          await this.writeTopic(files, topic, queue).catch(() => {
            const times = [queue.dropped?.from ?? Infinity, ...queue.lines.map(readTime)]
            firstFailed = Math.min(firstFailed ?? Infinity, ...times)
          })
        }
        const hasFailed = firstFailed !== undefined
        if (hasFailed) this.writeTimer.restart(WRITE_RETRY_MS)
        if (hasFailed !== this.isMarked) await files.setUnwrittenMark(firstFailed)
        this.isMarked = hasFailed
      })
      .catch(() => this.writeTimer.restart(WRITE_RETRY_MS))
  }

  private async writeTopic(files: LogFiles, topic: Topic, queue: Unwritten): Promise<void> {
    const { dropped, lines } = queue
    const written = new Set(lines)
    const hole =
      dropped === undefined ? '' : formatEntry(this.describeHole(dropped.from, dropped.to))
    const isNewSegment = await files.append(topic, `${hole}\n${lines.join('\n')}`)
    setLines(
      queue,
      queue.lines.filter((line) => !written.has(line)),
    )
    if (queue.dropped === dropped) queue.dropped = undefined
    if (isNewSegment && topic === 'members') this.memberCounts.clear()
  }

  /** What the previous run could not write has ended with it. */
  private async recoverHole(files: LogFiles): Promise<void> {
    if (this.isMarked !== undefined) return
    const from = await files.readUnwrittenMark()
    this.isMarked = from !== undefined
    if (from !== undefined) this.add('runs', this.describeHole(from, this.deps.startedAt))
  }

  private describeHole(from: number, to: number): RecordedEntry {
    const millis = Math.max(1, Math.abs(to - from))
    return this.deps.createEntry(Math.max(from, to), HOLE_EVENT, { millis })
  }

  private scanMemory(topic: Topic, filter: HistoryFilter): TopicScan {
    const { files, startedAt } = this.deps
    const scan = new TopicScan(topic, filter, files === undefined ? startedAt : 0)
    if (files !== undefined) scan.gaps.push(createGap('unread', null, 0, Infinity))
    scan.add(this.getUnwritten(topic))
    return this.addDropped(scan)
  }

  private getUnwritten(topic: Topic): Segment {
    return { text: this.getQueue(topic).lines.join('\n'), writtenAt: Infinity }
  }

  private addDropped(scan: TopicScan): TopicScan {
    const { dropped } = this.getQueue(scan.topic)
    if (dropped === undefined) return scan
    if (this.deps.files !== undefined) scan.gaps.push({ ...dropped, reason: 'lost' })
    else if (dropped.longestMs !== null) scan.gaps.push(dropped)
    else scan.begins = Math.max(scan.begins, dropped.to + 1)
    return scan
  }
}

/** Drops about an eighth. The later half is spared, so that long old entries do not displace the present. */
function shrink(queue: Unwritten, topic: Topic): void {
  const earlier = queue.lines.slice(0, Math.ceil(queue.lines.length / 2))
  const maxBytes = (3 / 4) * earlier.reduce((sum, { length }) => sum + length + 1, 0)
  const { kept, gaps } = cutLines([{ topic, lines: earlier }], maxBytes)
  setLines(queue, [...kept, ...queue.lines.slice(earlier.length)])
  queue.dropped = gaps.reduce(joinGaps, queue.dropped)
}

function setLines(queue: Unwritten, lines: string[]): void {
  queue.lines = lines
  queue.chars = lines.reduce((sum, { length }) => sum + length + 1, 0)
}
