/** Tests work that began on an intact replica, and must not succeed once that is no longer intact. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../../src/base/assert.ts'
import { REPLICA_RULES } from '../../../../src/reports/replica-state.ts'
import { findSourceRejection } from '../../../../src/features/kv/core/local-state.ts'
import { AdaptiveRateLimiter } from '../../../../src/features/kv/core/rate-limiter.ts'
import { ALL_ROWS } from '../../../../src/features/kv/core/row.ts'
import { BUCKET_HASH_BYTES } from '../../../../src/features/kv/core/streaming/bucket-hashes.ts'
import {
  AddressedRequest,
  DifferencesRequest,
  encodeRowBatch,
  HandoverRequest,
  StreamingRequest,
} from '../../../../src/features/kv/core/streaming/streaming-codec.ts'
import {
  HANDOVER_METHOD,
  STREAM_DIFFERENCES_METHOD,
  STREAM_ROWS_METHOD,
  StreamingSource,
} from '../../../../src/features/kv/core/streaming/streaming-source.ts'
import { encodeRowVersion } from '../../../../src/features/kv/core/version.ts'
import { bootstrapRing, hostIdFor } from '../../../cluster/fixture.ts'
import { TIMESTAMP } from './data-cluster/data-cluster.ts'
import type { DataNode } from './data-cluster/data-node.ts'
import { startWithRowServices } from './data-cluster/layouts.ts'
import { joinNodes } from './data-cluster/movements.ts'

const LOST_ROWS = REPLICA_RULES['lost-rows'].reason

/** The next scan finds no rows, because the store has just lost them. */
function loseRowsDuringScan({ storage, view }: DataNode): void {
  storage.scan = async function* () {
    view.hasLostRows = true
    yield await Promise.resolve([])
  }
}

function createSource({ storage, store, view, clock }: DataNode): StreamingSource {
  const rateLimiter = new AdaptiveRateLimiter(0, clock)
  return new StreamingSource({ storage, store, cluster: view, rateLimiter })
}

test.each(['stalled', 'rejecting-writes', 'slow'] as const)(
  'a replica with lost rows is no source while its disk is %s too',
  (fault) => {
    const history = [bootstrapRing('n1', 'n2').record]
    const conditions = { history, trusted: true, hasLostRows: true, getDiskFault: () => fault }
    expect(findSourceRejection(conditions)).toBe(LOST_ROWS)
  },
)

test.each([
  { what: 'rows', method: STREAM_ROWS_METHOD },
  { what: 'differences', method: STREAM_DIFFERENCES_METHOD },
])('a stream of $what fails if its source loses rows during the scan', async ({ method }) => {
  const cluster = await startWithRowServices({ dc1: 3 }, { dc1: 3 })
  await joinNodes(cluster, ['n4@dc1/rack1'])
  const node = cluster.getNode('n1')
  const { id: move, since: epoch } = assertDefined(cluster.ring.record.moves[0], 'a movement')
  const request = StreamingRequest.encode({ source: node.hostId, move, epoch, ...ALL_ROWS })
  const bucketHashes = new Uint8Array(BUCKET_HASH_BYTES)
  const body =
    method === STREAM_ROWS_METHOD ? request : DifferencesRequest.encode({ request, bucketHashes })
  loseRowsDuringScan(node)
  const chunks = createSource(node).stream(method, body, new Uint8Array())[Symbol.asyncIterator]()
  await expect(chunks.next()).rejects.toThrow(LOST_ROWS)
})

test('a snapshot fails if a replica loses rows during its scan', async () => {
  const cluster = await startWithRowServices({ dc1: 3 }, { dc1: 3 })
  const node = cluster.getNode('n1')
  await node.store.readWatermarks()
  loseRowsDuringScan(node)
  const sources = { record: cluster.ring.record, readable: [node.hostId] }
  await expect(node.services.snapshots.mergeRows(sources).next()).rejects.toThrow('n1')
})

test('a handover fails if its receiver stops accepting rows during the write', async () => {
  const cluster = await startWithRowServices({ dc1: 3 }, { dc1: 3 })
  const node = cluster.getNode('n1')
  const { storage, membership, hostId, view } = node
  const write = storage.write.bind(storage)
  storage.write = (changes) => write(changes).finally(() => (membership.trusted = false))
  const value = encodeRowVersion({ stamp: TIMESTAMP, value: null })
  const rows = encodeRowBatch([{ key: cluster.getStorageKey('a'), value }])
  const body = HandoverRequest.encode({ epoch: view.epoch, by: hostIdFor('n2'), rows })
  const request = AddressedRequest.encode({ recipient: hostId, body })
  await expect(createSource(node).answer(HANDOVER_METHOD, request)).rejects.toThrow(
    REPLICA_RULES.unconfirmed.reason,
  )
  expect(await node.readRows()).toHaveLength(1)
})
