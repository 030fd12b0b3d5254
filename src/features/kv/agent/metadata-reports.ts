/**
 * Publishes the data plane's streaming progress, repair progress and load as node metadata. The
 * node gossips an entry only when its value changes.
 */
import type { FindingReporter } from '../../../agent/health/local-findings.ts'
import { createFinding } from '../../../reports/finding.ts'
import {
  LOAD_METADATA_KEY,
  REPAIR_METADATA_KEY,
  STORE_KIND_METADATA_KEY,
  STREAMING_METADATA_KEY,
  type ReservedKey,
} from '../../../base/metadata-keys.ts'
import type { Millis } from '../../../base/machine.ts'
import type { Span } from '../../../base/storage.ts'
import {
  encodeStreamProgress,
  STREAMING_REPORT_INTERVAL_MS,
  type StreamProgress,
} from '../../../cluster/changes/wire/streaming-metadata.ts'
import {
  divideLoad,
  encodeLoad,
  hashKeyspace,
  shouldPublishLoad,
  type KeyspaceSizes,
} from '../../../cluster/changes/wire/load-metadata.ts'
import { getKeyspaceLabel, type RecordKeyspace } from '../../../cluster/record/record.ts'
import {
  encodeRepairMetadata,
  type RepairMetadata,
} from '../../../reports/metadata/repair-metadata.ts'
import type { Scope } from '../../../agent/system/scope.ts'
import { getKeyspaceSpan } from '../core/row.ts'
import type { DataPlaneHost, RowDisk } from './data-plane-platform.ts'

type Publish = (key: ReservedKey, value: Uint8Array) => void
type ReportingHost = Pick<DataPlaneHost, 'storageScope' | 'publish' | 'log'>

const REPAIR_REPORT_INTERVAL_MS = 5000

/** Periodically publishes this node's streaming progress, and logs why a movement is blocked. */
export function startStreamingReports(
  host: ReportingHost,
  progress: () => readonly StreamProgress[],
): void {
  /** The last reason reported for each range movement. Bounded by the movements in progress. */
  const waitReasons = new Map<string, string>()
  host.storageScope.every(STREAMING_REPORT_INTERVAL_MS, () => {
    const all = progress()
    for (const { move, waitsFor } of all) {
      const reason = waitsFor.join('; ')
      // The same reason is not reported again, even if streaming made progress in between.
      if (reason === '' || reason === waitReasons.get(move)) continue
      waitReasons.set(move, reason)
      host.log.say('warn', `Streaming for range movement ${move} is waiting for ${reason}`)
    }
    if (all.length === 0) waitReasons.clear()
    host.publish(STREAMING_METADATA_KEY, encodeStreamProgress(all))
  })
}

/** Periodically publishes this node's repair progress. */
export function startRepairReports(host: ReportingHost, repair: () => RepairMetadata): void {
  host.storageScope.every(REPAIR_REPORT_INTERVAL_MS, () => {
    host.publish(REPAIR_METADATA_KEY, encodeRepairMetadata(repair()))
  })
}

/** Call before gossip starts, so that a peer that sees this node's ring record also sees this. */
export function publishStoreKind(host: ReportingHost, kind: 'kv' | 'own'): void {
  host.publish(STORE_KIND_METADATA_KEY, Buffer.from(kind))
}

const MIN_SIZE_POLL_INTERVAL_MS = 10_000
/**
 * The largest fraction of time spent measuring the store's size, which for some engines means
 * reading every row.
 */
const MAX_POLL_TIME_FRACTION = 0.01

interface LoadSources {
  /** Returns the bytes stored in a span, or in the whole store; undefined if the store fails. */
  readonly measureSize: (span?: Span) => Promise<number | undefined>
  readonly measureUnflushed?: RowDisk['measureUnflushed']
  /** Returns the bytes that streaming may still write; undefined if that cannot be measured. */
  readonly measureStreamingSpace?: () => Promise<number | undefined>
  readonly listKeyspaces: () => readonly RecordKeyspace[]
}

/** Periodically measures and publishes how many bytes of rows this node stores. */
export class LoadReporter {
  publishedBytes: number | undefined
  private publishedKeyspaces: KeyspaceSizes = new Map()
  private publishedSpace: number | undefined
  private lastPollDuration: Millis = 0
  private mustPublishNext = false
  private readonly sources: LoadSources
  private readonly publish: Publish
  private readonly scope: Scope

  constructor(scope: Scope, sources: LoadSources, publish: Publish) {
    this.scope = scope
    this.sources = sources
    this.publish = publish
    scope.spawn(() => this.pollSize())
  }

  /** A cleanup often frees too little to count as a change, but operators look for its effect. */
  publishNextMeasurement(): void {
    this.mustPublishNext = true
  }

  private async pollSize(): Promise<void> {
    const mustPublish = this.mustPublishNext
    this.mustPublishNext = false
    const startedAt = this.scope.now()
    const bytes = await this.sources.measureSize()
    const measured = await this.measureKeyspaces()
    const space = await this.sources.measureStreamingSpace?.()
    if (this.scope.isClosed) return
    const duration = this.scope.now() - startedAt
    // A single slow measurement may be due to a pause of the process, and not to the engine.
    const cost = Math.min(duration, this.lastPollDuration)
    this.lastPollDuration = duration
    const wait = Math.max(MIN_SIZE_POLL_INTERVAL_MS, cost / MAX_POLL_TIME_FRACTION)
    this.scope.after(wait, () => this.pollSize())
    if (bytes === undefined) return
    if (mustPublish) this.publishedBytes = undefined
    this.publishIfChanged(bytes, divideLoad(bytes, measured), space)
  }

  /** Returns no sizes if a measurement fails. */
  private async measureKeyspaces(): Promise<KeyspaceSizes> {
    const keyspaces = this.sources.listKeyspaces()
    const sizes = new Map<number, number>()
    const unflushed = await this.sources.measureUnflushed?.()
    if (this.sources.measureUnflushed !== undefined && unflushed === undefined) return sizes
    for (const keyspace of keyspaces) {
      const label = getKeyspaceLabel(keyspace)
      const span = getKeyspaceSpan(label)
      const size = this.scope.isClosed ? undefined : await this.sources.measureSize(span)
      if (size === undefined) return new Map()
      sizes.set(hashKeyspace(keyspace), size + (unflushed?.get(label) ?? 0))
    }
    return sizes
  }

  publishIfChanged(bytes: number, keyspaces: KeyspaceSizes = new Map(), space?: number): void {
    const { publishedBytes, publishedKeyspaces } = this
    const hasChanged =
      shouldPublishLoad(publishedBytes, bytes) ||
      (space !== undefined && shouldPublishLoad(this.publishedSpace, space)) ||
      [...keyspaces].some(([hash, size]) => shouldPublishLoad(publishedKeyspaces.get(hash), size))
    if (!hasChanged) return
    this.publishedBytes = bytes
    this.publishedKeyspaces = keyspaces
    this.publishedSpace = space
    this.publish(LOAD_METADATA_KEY, encodeLoad(bytes, keyspaces, space))
  }
}

/** Reports the keyspaces that a store keeps without evidence of a drop, or that there are none. */
export function reportUnlistedKeyspaces(
  findings: FindingReporter,
  keyspaces: readonly string[],
): void {
  if (keyspaces.length === 0) findings.clear('keyspace.unlisted')
  else findings.report(createFinding('keyspace.unlisted', { keyspaces }))
}
