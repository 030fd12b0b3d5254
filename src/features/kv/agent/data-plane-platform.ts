/**
 * What a data plane is assembled on: the agent, and a platform that supplies sockets and a disk.
 * `node-platform.ts` is the platform of a real agent. The simulator has its own.
 */
import type { StaleDiskMarker } from '../../../agent/disk/rows-directory.ts'
import type { Log } from '../../../agent/events/log.ts'
import type { Host } from '../../../agent/feature.ts'
import type { LocalFindings } from '../../../agent/health/local-findings.ts'
import type { Rpc } from '../../../base/rpc.ts'
import type { Span, Storage, StorageError } from '../../../base/storage.ts'
import type { Traffic } from '../../common/agent/rpc/rpc-socket.ts'
import type { ClusterView } from '../core/cluster-view.ts'
import type { RepairTimes } from '../core/repair/repairer.ts'
import type { MissedLogDeps, StoredMisses } from '../core/requests/missed-log.ts'
import type { RowServicesDeps } from '../core/row-services.ts'
import type { VersionedStore } from '../core/store/versioned-store.ts'
import type { StreamingJournal } from '../core/streaming/streaming-journal.ts'
import type { LossMarker } from './lost-rows.ts'
import type { StoreIdentityFile } from './external/store-connection.ts'

/** The part of an agent that its data plane uses. */
export interface DataPlaneHost extends Pick<
  Host,
  'configuration' | 'clock' | 'storageScope' | 'submitCommand' | 'publish' | 'emit'
> {
  readonly node: ConstructorParameters<typeof ClusterView>[0] & Pick<Host['node'], 'self'>
  readonly findings: Pick<LocalFindings, 'report' | 'clear' | 'flush'>
  readonly log: Pick<Log, 'say'>
}

export interface DataPlanePlatform {
  /** Starts to accept connections from other nodes. */
  openRpc(): Rpc & { readonly traffic?: Traffic }
  /** Shortens the timings of repair, so that a simulated minute has many rounds. */
  readonly repairTimes?: RepairTimes | undefined
}

export interface EmbeddedPlatform extends DataPlanePlatform {
  /** Needed before the disk is open, because opening it may reveal a loss. */
  readonly lossMarker: LossMarker
  openDisk(listeners: DiskListeners): Promise<RowDisk>
  readonly getFreeBytes: () => Promise<number>
  readonly instruments?: Partial<RowInstruments>
}

export interface ExternalPlatform extends DataPlanePlatform {
  readonly identityFile: StoreIdentityFile
}

/** What a disk reports about itself, while it opens and afterwards. */
export interface DiskListeners {
  /** Called after each write or probe, with its error if it failed. */
  readonly onWriteResult: (error: StorageError | undefined) => void
  /** Called if the engine scans or drops only the beginning of a key range. */
  readonly onTruncatedRange: () => void
  /** Called with the file name if the engine's log has lost acknowledged writes. */
  readonly onLoss: (log: string) => Promise<void>
  /** Called when an engine that had lost this node's rows has them again. */
  readonly onEngineRestored: () => void
}

/** An open disk with a node's rows. */
export interface RowDisk {
  readonly storage: Storage
  readonly journal: StreamingJournal
  /** The missed-write log, as the last process left it. */
  readonly storedMisses: StoredMisses
  /** Set if an earlier process has found this disk to be stale. */
  readonly staleMarker: StaleDiskMarker | undefined
  readonly writeMisses: MissedLogDeps['write']
  writeStaleMarker(): Promise<void>
  /** Reports to `onWriteResult` whether the disk would accept a write. */
  readonly probe: () => Promise<void>
  /** Returns the bytes stored in a span, or in the whole store; undefined if the store fails. */
  readonly measureSize: (span?: Span) => Promise<number | undefined>
  /**
   * Returns the bytes that the size of a span leaves out, by the label of their keyspace; undefined
   * if the store fails. Absent if it leaves out none.
   */
  readonly measureUnflushed?: () => Promise<ReadonlyMap<string, number> | undefined>
  close(): Promise<void>
}

/**
 * Lets the simulator's checkers see what neither clients nor disks can: the timestamp of each attempt
 * of a write, the writes in flight, the ring record behind a deletion, and the range of missing rows.
 */
export interface RowInstruments {
  createStore(...args: ConstructorParameters<typeof VersionedStore>): VersionedStore
  createObservers(
    cluster: ClusterView,
    store: VersionedStore,
  ): Pick<RowServicesDeps, 'plane' | 'cleanupStore'>
  readonly onRowsMissing: RowServicesDeps['onRowsMissing']
}
