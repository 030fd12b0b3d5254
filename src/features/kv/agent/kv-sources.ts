/** What the routes for rows read. */
import type { ApiSources } from '../../../agent/api/sources.js'
import type { FeatureState } from '../../../agent/feature.js'
import type { RepairNow } from '../core/repair/repair-now.js'
import type { StoreReplica } from '../core/repair/store-replica.js'
import type { KeyValue } from '../core/requests/key-value.js'
import type { Snapshots } from '../core/streaming/snapshots.js'
import type { KeySampler } from './key-sampler.js'
import type { StoreConnection } from './store-connection.js'
import type { StoreProber } from './store-prober.js'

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
