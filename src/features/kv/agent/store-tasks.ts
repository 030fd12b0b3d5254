/** Converts what an agent asks of its external store to the tasks of `GET /v1/moves/events`. */
import {
  createPeerLookup,
  formatRangeBounds,
  toCleanupResponse,
  toStreamingResponse,
  type PeerSources,
} from '../../../agent/api/streaming-responses.js'
import type { DataPlaneTask } from '../../../client/client.js'
import type { DeepReadonly } from '../../../client/response-types.js'
import type { MoveNotification } from '../../../cluster/changes/streaming/move-notifier.js'
import type { StoreRepairOrder } from '../core/repair/store-replica.js'

export type StoreOrder = MoveNotification | StoreRepairOrder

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
