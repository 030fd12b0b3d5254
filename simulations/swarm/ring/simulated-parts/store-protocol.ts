/** The messages that a simulated external store exchanges with its agent and with other stores. */
import type { Millis } from '../../../../src/base/machine.js'
import type { Entry } from '../../../../src/base/storage.js'
import type { MoveNotification } from '../../../../src/cluster/changes/streaming/move-notifier.js'
import type { StoreRepairOrder } from '../../../../src/features/kv/core/repair/store-replica.js'
import type { RepairWatermarks } from '../../../../src/features/kv/core/store/repair-watermarks.js'
import type { HostId } from '../../../../src/gossip/identity.js'
import type { Range } from '../../../../src/ring/range.js'
import type { SimulatedRangesResponse } from './store-ring.js'

export interface ExchangeRange {
  /** The label of the keyspace in the record. */
  readonly keyspace: string
  readonly range: Range
}

/** A request to another store for its rows in a range. */
export interface ExchangeRequest extends ExchangeRange {
  /** The other store responds only if it knows this epoch. */
  readonly epoch: number
  /** The write barrier: the other store must reject new writes with timestamps up to this. */
  readonly writeBarrier: Millis
  /** Rows that the other store merges before it responds. */
  readonly entries: readonly Entry[]
}

export interface ExchangeResponse extends RepairWatermarks {
  readonly entries: readonly Entry[]
}

/** A notification from the agent. `record` signals a new ring record, as `GET /v1/watch` does. */
export type AgentNotification = MoveNotification | StoreRepairOrder | { readonly kind: 'record' }

/** The part of the agent's API that a store uses. */
export interface StoreAgentApi {
  /** The epoch of the agent's ring record. */
  readonly epoch: number
  isDown(hostId: HostId): boolean
  /** @returns undefined while there is no ring */
  getRanges(): SimulatedRangesResponse | undefined
  /**
   * Reports that the store serves under this epoch.
   * @param onResult called with whether the agent accepted the report
   */
  confirmEpoch(epoch: number, onResult: (isAccepted: boolean) => void): void
  /**
   * Subscribes to notifications.
   * @returns a function that unsubscribes
   */
  subscribe(listener: (notification: AgentNotification) => void): () => void
  reportStreamed(move: string): void
  reportCleaned(epoch: number): void
  reportCompared(round: string, reached: readonly HostId[]): void
}
