/** What an agent asks of its external store, and its form in `GET /v1/moves/events`. */
import {
  createPeerLookup,
  formatRangeBounds,
  toCleanupResponse,
  toStreamingResponse,
  type PeerSources,
} from '../../../../agent/api/responses/streaming-responses.ts'
import type { Millis } from '../../../../base/machine.ts'
import type { DataPlaneTask } from '../../../../client/client.ts'
import type { DeepReadonly } from '../../../../client/api/response-types.ts'
import {
  MoveNotifier,
  type MoveNotification,
} from '../../../../cluster/changes/streaming/move-notifier.ts'
import type { StoreRepairOrder } from '../../core/repair/store-replica.ts'
import type { KvSources } from '../kv-sources.ts'

export type StoreOrder = MoveNotification | StoreRepairOrder

/** How often to check whether any task must be sent again. */
const TASK_POLL_INTERVAL_MS: Millis = 5000

type OrderSources = Pick<
  KvSources,
  'scope' | 'journal' | 'ring' | 'dataPlane' | 'storeConnection' | 'externalStore'
>

/**
 * Sends the pending orders, and then each new one. Meanwhile the store counts as connected.
 * @param includeRepair whether the store takes part in repair
 * @returns a function that ends the subscription
 */
export function subscribeToStoreOrders(
  sources: OrderSources,
  includeRepair: boolean,
  send: (order: StoreOrder) => void,
): () => void {
  const moves = new MoveNotifier()
  const sendUpdates = (): void => {
    const cleanedEpoch = sources.dataPlane()?.cleanedEpoch ?? 0
    moves.takeNotifications(sources.ring(), cleanedEpoch, sources.scope.now()).forEach(send)
  }
  const stopPolling = sources.scope.every(TASK_POLL_INTERVAL_MS, sendUpdates)
  const unsubscribe = sources.journal.subscribe(({ event }) => {
    if (event.startsWith('ring.')) sendUpdates()
  })
  const disconnect = sources.storeConnection?.connect()
  sendUpdates()
  const unsubscribeFromRepair = includeRepair ? sources.externalStore?.subscribe(send) : undefined
  return () => {
    stopPolling()
    unsubscribe()
    unsubscribeFromRepair?.()
    disconnect?.()
  }
}

export function toStoreTask(order: StoreOrder, sources: PeerSources): DeepReadonly<DataPlaneTask> {
  switch (order.kind) {
    case 'copy':
      return { kind: 'copy', ...toStreamingResponse(order.copy, sources) }
    case 'over':
      return { kind: 'over', move: order.move, why: order.why }
    case 'drop':
      return { kind: 'drop', ...toCleanupResponse(order.drop, sources) }
    case 'promise': {
      const replicas = order.replicas.map(createPeerLookup(sources))
      return { kind: 'promise', round: order.round, ...toRepairScope(order), replicas }
    }
    case 'raise':
      return { kind: 'raise', ...toRepairScope(order) }
  }
}

function toRepairScope({ epoch, keyspace, range, upTo }: StoreRepairOrder) {
  return { epoch, keyspace, range: formatRangeBounds(range), upTo: new Date(upTo).toISOString() }
}
