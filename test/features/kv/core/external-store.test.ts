/** Checks when the state that an agent keeps for its external store ends. */
import { expect, test } from '@jest/globals'
import {
  CAUGHT_UP_METADATA_KEY,
  CLEANED_METADATA_KEY,
  EXTERNAL_STORE_METADATA_KEY,
} from '../../../../src/base/metadata-keys.js'
import { assertDefined } from '../../../../src/base/assert.js'
import type { NodeCommand } from '../../../../src/cluster/node.js'
import { encodeRecord } from '../../../../src/cluster/record/record-codec.js'
import { computeRepairSegments } from '../../../../src/features/kv/core/repair/segment.js'
import {
  ExternalStore,
  ExternalStoreView,
} from '../../../../src/features/kv/core/repair/external-store.js'
import { bootstrapRing, hostIdFor, withKeyspace } from '../../../cluster/fixture.js'

const NOW = 1_000_000

test('a reconnected store must report again that it has cleaned up and is up to date', () => {
  const self = hostIdFor('n1')
  const other = hostIdFor('n2')
  const { record: shop } = withKeyspace(bootstrapRing('n1', 'n2'), 2)
  const encoded = assertDefined(encodeRecord({ ...shop, features: 2 }), 'a record')
  const metadata = new Map<string, Uint8Array>()
  const node = {
    records: [encoded],
    trusted: true,
    isPresent: () => true,
    addressOf: () => undefined,
    time: () => NOW,
    said: (key: string) =>
      new Map([...metadata].flatMap(([k, v]) => (k === key ? [[self, v]] : []))),
  }
  const publish = (command: NodeCommand): void => {
    if (command.kind !== 'publish') return
    if (command.value === null) metadata.delete(command.key)
    else metadata.set(command.key, command.value)
  }
  const segments = computeRepairSegments(encoded.record, self, 1)
  const { replica } = new ExternalStore({
    cluster: new ExternalStoreView(node, self, 'dc1'),
    sendCommand: publish,
    segments: () => segments,
    onReconnected: () => undefined,
    wallTime: () => NOW,
    after: () => () => undefined,
  })
  const connectStore = () =>
    replica.subscribe((order) => {
      if (order.kind === 'promise') replica.reportCompared(order.round, order.replicas)
    })
  const disconnect = connectStore()
  replica.reportCleaned(encoded.record.epoch)
  const round = {
    epoch: encoded.record.epoch,
    leader: other,
    to: self,
    sessionId: 0,
    purgeWatermark: 0,
  }
  const sketchOperation = { kind: 'sketch', buckets: 1 } as const
  for (const { keyspace, range } of segments)
    replica.handleRequest(
      { ...round, keyspace, range, writeBarrier: NOW, upTo: NOW, operation: sketchOperation },
      () => undefined,
    )
  expect([...metadata.keys()].sort()).toEqual(
    [CLEANED_METADATA_KEY, CAUGHT_UP_METADATA_KEY, EXTERNAL_STORE_METADATA_KEY].sort(),
  )
  disconnect()
  expect([...metadata.keys()]).toEqual([])
  connectStore()
  expect([...metadata.keys()]).toEqual([EXTERNAL_STORE_METADATA_KEY])
})

test('an agent with an external store forgets members that have left the ring', () => {
  const encoded = bootstrapRing('n1', 'n2')
  const node = {
    records: [encoded],
    trusted: true,
    isPresent: () => true,
    addressOf: () => undefined,
    time: () => NOW,
  }
  const cluster = new ExternalStoreView(node, hostIdFor('n1'), 'dc1')
  const store = new ExternalStore({
    cluster,
    sendCommand: () => undefined,
    segments: () => [],
    onReconnected: () => undefined,
    wallTime: () => NOW,
    after: () => () => undefined,
  })
  const replicas = cluster.untilLeavesRing.createSet().add(hostIdFor('n2')).add(hostIdFor('n3'))

  const { record, digest } = encoded
  store.handleEvent({ kind: 'ring.changed', epoch: record.epoch, digest, why: [], reasons: [] })

  expect(replicas).toEqual(new Set([hostIdFor('n2')]))
})
