/** What the routes for rows read. */
import type { ApiSources } from '../../../agent/api/sources.ts'
import type { FeatureState } from '../../../agent/feature.ts'
import type { RepairNow } from '../core/repair/repair-now.ts'
import type { StoreReplica } from '../core/repair/store-replica.ts'
import type { KeyValue } from '../core/requests/key-value.ts'
import type { Snapshots } from '../core/streaming/snapshots.ts'
import type { KeySampler } from './key-sampler.ts'
import type { StoreConnection } from './external/store-connection.ts'
import type { StoreProber } from './external/store-prober.ts'

export interface RowStores {
  /** Absent without --kv. */
  readonly kv?: KeyValue | undefined
  /** Absent without --kv. */
  readonly keySampler?: KeySampler | undefined
  /** Reads all rows of the cluster. Absent without --kv. */
  readonly snapshots?: Snapshots | undefined
  /** The external store that this agent serves. Absent without --external-data. */
  readonly externalStore?: StoreReplica | undefined
  /** The connection of that store. Absent without --external-data. */
  readonly storeConnection?: StoreConnection | undefined
  /** Tests that store. Absent without --external-data. */
  readonly storeProber?: StoreProber | undefined
  /** Starts repair ahead of schedule. Absent if the agent stores no rows. */
  readonly triggerRepair?: RepairNow['triggerRepair'] | undefined
}

export interface KvState extends FeatureState {
  readonly stores: RowStores
}

export type KvSources = ApiSources & RowStores
