/**
 * Publishes the data plane's streaming progress, repair progress and load as node metadata. The
 * node gossips an entry only when its value changes.
 */
import { COPY_FACT, copyFactBytes, type CopyProgress } from '../../cluster/changes/copy-fact.js'
import { isNews, loadFactBytes, LOAD_FACT } from '../../cluster/changes/load-fact.js'
import type { NodeCommand } from '../../cluster/node.js'
import { REPAIR_FACT, repairFactBytes, type Repair } from '../../cluster/reports/repair-fact.js'
import { monotonic } from '../system/clock.js'

type Command = (command: NodeCommand) => void

const COPIES_PERIOD = 2000
const REPAIR_PERIOD = 5000

/**
 * Periodically publishes this node's streaming progress.
 *
 * @param onWait called when a range movement becomes blocked, or is blocked for a new reason
 * @returns a function that stops the reports
 */
export function reportCopies(
  progress: () => readonly CopyProgress[],
  command: Command,
  onWait: (move: string, why: string) => void,
): () => void {
  /** The last reason reported for each range movement. Bounded by the movements in progress. */
  const waits = new Map<string, string>()
  return reportEvery(COPIES_PERIOD, () => {
    const all = progress()
    for (const { move, waitsFor } of all) {
      const why = waitsFor.join('; ')
      // The same reason is not reported again, even if streaming made progress in between.
      if (why === '' || why === waits.get(move)) continue
      waits.set(move, why)
      onWait(move, why)
    }
    if (all.length === 0) waits.clear()
    command({ kind: 'publish', key: COPY_FACT, value: copyFactBytes(all) })
  })
}

/**
 * Periodically publishes this node's repair progress.
 * @returns a function that stops the reports
 */
export function reportRepair(repair: () => Repair, command: Command): () => void {
  return reportEvery(REPAIR_PERIOD, () =>
    command({ kind: 'publish', key: REPAIR_FACT, value: repairFactBytes(repair()) }),
  )
}

function reportEvery(period: number, report: () => void): () => void {
  const timer = setInterval(report, period).unref()
  return () => clearInterval(timer)
}

const SIZE_PERIOD = 10_000
/**
 * The largest fraction of time spent measuring the store's size, which for some engines means
 * reading every row.
 */
const SHARE = 0.01

/** Periodically measures and publishes how many bytes of rows this node stores. */
export class LoadReport {
  told: number | undefined
  private readonly size: () => Promise<number | undefined>
  private readonly command: Command
  private timer: NodeJS.Timeout | undefined
  private over = false

  constructor(size: () => Promise<number | undefined>, command: Command) {
    this.size = size
    this.command = command
    void this.look()
  }

  end(): void {
    this.over = true
    clearTimeout(this.timer)
  }

  private async look(): Promise<void> {
    const begun = monotonic()
    const bytes = await this.size()
    if (this.over) return
    const wait = Math.max(SIZE_PERIOD, (monotonic() - begun) / SHARE)
    this.timer = setTimeout(() => void this.look(), wait).unref()
    if (bytes === undefined || !isNews(this.told, bytes)) return
    this.told = bytes
    this.command({ kind: 'publish', key: LOAD_FACT, value: loadFactBytes(bytes) })
  }
}
