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
import { formatEntry, matchesFilter, parseEntry, readTime, splitLines } from '../core/entry.ts'
import type { RecordedEntry, HistoryFilter, Topic } from '../core/entry.ts'
import { fitToBudget, type HistoryExcerpt } from '../core/excerpt.ts'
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
/** A scan lets other work run after this many lines, which take a few milliseconds. */
const LINES_PER_STEP = 2000
/** A node's further entries in one segment of `members` go to `flapping`. */
const MAX_ENTRIES_PER_MEMBER = 64

interface HistoryLogDeps {
  readonly scope: Scope
  readonly after: ScheduleTimer
  /** Undefined if the agent has no disk. */
  readonly files: Pick<HistoryFiles, 'append' | 'read'> | undefined
  readonly startedAt: number
  /** Returns the entry which says that entries up to a time were dropped before they were written. */
  readonly describeGap: (until: number) => RecordedEntry
}

interface Unwritten {
  /** Oldest first, each with its line break. */
  readonly lines: string[]
  chars: number
  /** Counts the lines that have left `lines`. */
  removed: number
  /** The time of the latest line that was dropped, until the files say so. */
  droppedUntil: number
}

export class HistoryLog {
  private readonly deps: HistoryLogDeps
  private readonly unwritten = new Map<Topic, Unwritten>()
  /** The entries about each node in the current segment of `members`, which bounds it. */
  private readonly memberCounts = new Map<HostId, number>()
  private readonly operations = new SerialQueue()
  private readonly writeTimer: Timer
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
    const queue = getOrCompute(this.unwritten, topic, createUnwritten)
    const line = formatEntry(entry)
    queue.lines.push(line)
    queue.chars += line.length
    const maxChars = this.deps.files === undefined ? EPHEMERAL_CHARS : UNWRITTEN_CHARS
    if (queue.chars > maxChars) {
      const dropped = removeOldest(queue, Math.ceil(queue.lines.length / 8))
      queue.droppedUntil = readTime(dropped.at(-1)?.trimStart() ?? '')
      if (topic === 'members') this.memberCounts.clear()
    }
    if (this.deps.files !== undefined) this.writeTimer.start(WRITE_DELAY_MS)
  }

  /** Never rejects. If the files cannot be read in time, the history begins with what is in memory. */
  async read(filter: HistoryFilter, maxBytes: number, timeoutMs: Millis): Promise<HistoryExcerpt> {
    const { files, after } = this.deps
    let isAbandoned = false
    const isWanted = (): boolean => !isAbandoned && !this.isClosed
    const scanFiles = () => this.scan(filter, maxBytes, files, isWanted).catch(() => undefined)
    const excerpt =
      this.operations.length < MAX_QUEUED_OPERATIONS
        ? await withTimeout(this.operations.run(scanFiles), timeoutMs, after)
        : undefined
    isAbandoned = true
    return excerpt ?? this.scan(filter, maxBytes, undefined, () => true)
  }

  private chooseMemberTopic(hostId: HostId): Topic {
    const count = (this.memberCounts.get(hostId) ?? 0) + 1
    this.memberCounts.set(hostId, count)
    return count > MAX_ENTRIES_PER_MEMBER ? 'flapping' : 'members'
  }

  private async write(): Promise<void> {
    const { files } = this.deps
    if (files === undefined || this.isWriteQueued) return
    this.isWriteQueued = true
    await this.operations
      .run(async () => {
        this.isWriteQueued = false
        for (const [topic, queue] of this.unwritten)
          if (queue.lines.length > 0 && !this.isClosed) await this.writeTopic(files, topic, queue)
      })
      // Other writes report a faulty disk.
      .catch(() => this.writeTimer.restart(WRITE_RETRY_MS))
  }

  private async writeTopic(files: Pick<HistoryFiles, 'append'>, topic: Topic, queue: Unwritten) {
    const { droppedUntil, lines } = queue
    const end = queue.removed + lines.length
    const gap = droppedUntil > 0 ? formatEntry(this.deps.describeGap(droppedUntil)) : ''
    const isNewSegment = await files.append(topic, gap + lines.join(''))
    removeOldest(queue, Math.max(0, end - queue.removed))
    if (queue.droppedUntil === droppedUntil) queue.droppedUntil = 0
    if (isNewSegment && topic === 'members') this.memberCounts.clear()
  }

  /** @param files undefined to scan only what is in memory */
  private async scan(
    filter: HistoryFilter,
    maxBytes: number,
    files: HistoryLogDeps['files'],
    isWanted: () => boolean,
  ): Promise<HistoryExcerpt> {
    const { startedAt } = this.deps
    const selected: string[][] = []
    let begins = 0
    let clockSetAt = 0
    for (const topic of new Set(['runs', ...filter.topics] as const)) {
      if (!isWanted()) break
      const all = await this.listLines(topic, files)
      if (topic === 'runs') clockSetAt = findLastClockStep(all.lines)
      if (!filter.topics.includes(topic)) continue
      begins = Math.max(begins, all.begins)
      selected.push(await this.select(all.lines, filter))
    }
    return { ...fitToBudget(selected, maxBytes), begins, clockSetAt, startedAt }
  }

  private async listLines(topic: Topic, files: HistoryLogDeps['files']) {
    const stored = await files?.read(topic)
    const { lines, removed, droppedUntil } = this.unwritten.get(topic) ?? createUnwritten()
    const recent = lines.map((line) => line.trimStart())
    if (stored === undefined) {
      const hasAll = removed === 0
      const begins = hasAll ? this.deps.startedAt : readTime(recent[0] ?? '') || Infinity
      return { lines: recent, begins }
    }
    const old = splitLines(stored.old)
    // A segment before `old` may have been deleted.
    const oldest = old.values().map(readTime).find(Number.isFinite) ?? 0
    return {
      lines: [...old, ...splitLines(stored.current), ...recent],
      begins: Math.max(stored.begins, oldest, droppedUntil),
    }
  }

  private async select(lines: readonly string[], filter: HistoryFilter): Promise<string[]> {
    // A write that failed halfway is repeated.
    const selected = new Set<string>()
    for (const [i, line] of lines.entries()) {
      if (i % LINES_PER_STEP === LINES_PER_STEP - 1) await this.deps.scope.sleep(0)
      if (matchesFilter(line, filter)) selected.add(line)
    }
    return [...selected]
  }
}

function createUnwritten(): Unwritten {
  return { lines: [], chars: 0, removed: 0, droppedUntil: 0 }
}

function removeOldest(queue: Unwritten, count: number): string[] {
  const lines = queue.lines.splice(0, count)
  queue.removed += lines.length
  for (const { length } of lines) queue.chars -= length
  return lines
}

/** After a step back, entries from before the step have times up to its size ahead. */
function findLastClockStep(lines: readonly string[]): number {
  const step = parseEntry(lines.findLast((line) => line.includes(',"clock.stepped",')) ?? '')
  return step === undefined ? 0 : step.time + Math.max(0, -step.millis)
}
