/** Limits the lines that one cause puts into the log of one process. */
import type { LogLevel } from '../../../../src/agent/events/event-types.ts'
import { getOrCompute } from '../../../../src/base/collections/cache.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { Cause } from './causes.ts'

const MAX_WARNINGS = 1
/** During one cut, the health score rises by its eight steps, and falls again. That is half of this. */
const MAX_INFORMATION = 32

export class LogVolume {
  /** Bounded by the life. */
  private readonly counts = new Map<Cause, Map<string, number>>()

  /**
   * Counts a line.
   * @param topic the event, and the nodes that it is about
   * @returns whether it is within the limit
   */
  add(cause: Cause, host: VirtualHost, level: LogLevel, topic: string): boolean {
    const counts = getOrCompute(this.counts, cause, () => new Map<string, number>())
    const key = `${host.name} ${host.startCount} ${level} ${topic}`
    const count = (counts.get(key) ?? 0) + 1
    counts.set(key, count)
    return count <= (level === 'info' ? MAX_INFORMATION : MAX_WARNINGS)
  }
}
