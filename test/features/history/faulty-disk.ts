/** One agent's history on real files, in virtual time, with a disk that can be full, slow or unreadable. */
import { expect } from '@jest/globals'
import { Scope } from '../../../src/agent/system/scope.ts'
import { HistoryFiles } from '../../../src/features/history/agent/history-files.ts'
import { HistoryLog, type LogFiles } from '../../../src/features/history/agent/history-log.ts'
import type { HistoryFilter, RecordedEntry } from '../../../src/features/history/core/entry.ts'
import { VirtualTime } from '../../harness/virtual-time.ts'

export const RESERVE_BYTES = 256 * 1024 * 1024
export const READ_TIMEOUT_MS = 2000

export function createEntry(time: number, event: string, name = 'n1', millis = 0): RecordedEntry {
  return { time, event, hostId: `id-${name}`, name, detail: '', millis, mentions: [] }
}

/** A run of an agent. `files` is undefined if it is ephemeral. */
export function openLog(
  files: LogFiles | undefined,
  startedAt: number,
  wall: () => number,
  correction = 0,
) {
  const time = new VirtualTime()
  const after = time.after.bind(time)
  const scope = new Scope({ now: () => time.now, after }, (error) => expect(error).toBeUndefined())
  const log = new HistoryLog({
    ...{ scope, after, files, startedAt, wall },
    getCorrection: () => correction,
    createEntry: (at, event, fields) => ({ ...createEntry(at, event), ...fields }),
  })
  /** Awaits a promise. Only the timers that are due within `millis` fire meanwhile. */
  async function settle<T>(promise: Promise<T>, millis = 0): Promise<T> {
    let isDone = false
    const end = time.now + millis
    const tracked = promise.finally(() => (isDone = true))
    while (!(await time.until(() => isDone, end)));
    return tracked
  }
  return {
    log,
    after,
    settle,
    wait: (millis: number) => time.until(() => false, time.now + millis),
    read: (filter: HistoryFilter, maxBytes: number, millis = 0) =>
      settle(log.read(filter, maxBytes, READ_TIMEOUT_MS), millis),
    close: (millis = 0) => settle(scope.close(), millis),
  }
}

export class FaultyDisk {
  freeBytes = Infinity
  /** While it is set, every operation waits for it. */
  delay: PromiseWithResolvers<void> | undefined
  unreadableTopic: string | undefined
  private readonly directory: string
  private readonly segmentBytes: number

  constructor(directory: string, segmentBytes: number) {
    this.directory = directory
    this.segmentBytes = segmentBytes
  }

  open(startedAt: number, wall: () => number, hostId = 'self'): LogFiles {
    const { directory, segmentBytes } = this
    const files = new HistoryFiles({
      ...{ directory, hostId, startedAt, wall, segmentBytes, reserveBytes: RESERVE_BYTES },
      getFree: () => Promise.resolve(this.freeBytes),
    })
    const run = async <T>(operation: () => Promise<T>): Promise<T> => {
      await this.delay?.promise
      return operation()
    }
    return {
      append: (...args) => run(() => files.append(...args)),
      read: (topic) =>
        run(() =>
          topic === this.unreadableTopic ? Promise.reject(new Error('EIO')) : files.read(topic),
        ),
      readUnwrittenMark: () => run(() => files.readUnwrittenMark()),
      setUnwrittenMark: (time) => run(() => files.setUnwrittenMark(time)),
    }
  }
}
