/**
 * Publishes the data plane's streaming progress, repair progress and load as node metadata. The
 * node gossips an entry only when its value changes.
 */
import {
  LOAD_METADATA_KEY,
  REPAIR_METADATA_KEY,
  STREAMING_METADATA_KEY,
} from '../../../base/metadata-keys.js'
import {
  encodeStreamProgress,
  type StreamProgress,
} from '../../../cluster/changes/streaming-metadata.js'
import { shouldPublishLoad, encodeLoad } from '../../../cluster/changes/load-metadata.js'
import type { NodeCommand } from '../../../cluster/node.js'
import {
  encodeRepairMetadata,
  type RepairMetadata,
} from '../../../cluster/reports/repair-metadata.js'
import { monotonic } from '../../../agent/system/clock.js'
import type { Scope } from '../../../agent/system/scope.js'

type SendCommand = (sendCommand: NodeCommand) => void

const STREAMING_REPORT_INTERVAL_MS = 2000
const REPAIR_REPORT_INTERVAL_MS = 5000

/**
 * Periodically publishes this node's streaming progress.
 *
 * @param onWait called when a range movement becomes blocked, or is blocked for a new reason
 */
export function startStreamingReports(
  scope: Scope,
  progress: () => readonly StreamProgress[],
  sendCommand: SendCommand,
  onWait: (move: string, reason: string) => void,
): void {
  /** The last reason reported for each range movement. Bounded by the movements in progress. */
  const waitReasons = new Map<string, string>()
  scope.every(STREAMING_REPORT_INTERVAL_MS, () => {
    const all = progress()
    for (const { move, waitsFor } of all) {
      const reason = waitsFor.join('; ')
      // The same reason is not reported again, even if streaming made progress in between.
      if (reason === '' || reason === waitReasons.get(move)) continue
      waitReasons.set(move, reason)
      onWait(move, reason)
    }
    if (all.length === 0) waitReasons.clear()
    sendCommand({ kind: 'publish', key: STREAMING_METADATA_KEY, value: encodeStreamProgress(all) })
  })
}

/** Periodically publishes this node's repair progress. */
export function startRepairReports(
  scope: Scope,
  repair: () => RepairMetadata,
  sendCommand: SendCommand,
): void {
  scope.every(REPAIR_REPORT_INTERVAL_MS, () =>
    sendCommand({
      kind: 'publish',
      key: REPAIR_METADATA_KEY,
      value: encodeRepairMetadata(repair()),
    }),
  )
}

const MIN_SIZE_POLL_INTERVAL_MS = 10_000
/**
 * The largest fraction of time spent measuring the store's size, which for some engines means
 * reading every row.
 */
const MAX_POLL_TIME_FRACTION = 0.01

/** Periodically measures and publishes how many bytes of rows this node stores. */
export class LoadReporter {
  publishedBytes: number | undefined
  private readonly size: () => Promise<number | undefined>
  private readonly sendCommand: SendCommand
  private readonly scope: Scope

  constructor(scope: Scope, size: () => Promise<number | undefined>, sendCommand: SendCommand) {
    this.scope = scope
    this.size = size
    this.sendCommand = sendCommand
    scope.spawn(() => this.pollSize())
  }

  private async pollSize(): Promise<void> {
    const startedAt = monotonic()
    const bytes = await this.size()
    if (this.scope.isClosed) return
    const wait = Math.max(
      MIN_SIZE_POLL_INTERVAL_MS,
      (monotonic() - startedAt) / MAX_POLL_TIME_FRACTION,
    )
    this.scope.after(wait, () => this.pollSize())
    if (bytes === undefined || !shouldPublishLoad(this.publishedBytes, bytes)) return
    this.publishedBytes = bytes
    this.sendCommand({ kind: 'publish', key: LOAD_METADATA_KEY, value: encodeLoad(bytes) })
  }
}
