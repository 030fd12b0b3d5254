/** Checks when the state that an agent keeps for its external store ends. */
import { expect, jest, test } from '@jest/globals'
import {
  CAUGHT_UP_METADATA_KEY,
  CLEANED_METADATA_KEY,
  EXTERNAL_STORE_METADATA_KEY,
  REPAIR_METADATA_KEY,
} from '../../../../src/base/metadata-keys.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import type { NodeCommand, NodeEvent } from '../../../../src/node/node.ts'
import { encodeRecord } from '../../../../src/cluster/record/record-codec.ts'
import { encodeRepairMetadata } from '../../../../src/reports/metadata/repair-metadata.ts'
import { computeRepairSegments } from '../../../../src/features/kv/core/repair/segment.ts'
import {
  ExternalStore,
  ExternalStoreView,
} from '../../../../src/features/kv/core/repair/external-store.ts'
import { bootstrapRing, hostIdFor, withKeyspace } from '../../../cluster/fixture.ts'
import { Gossip } from './data-cluster/gossip.ts'

const NOW = 1_000_000

test('a reconnected store must report again that it has cleaned up and is up to date', () => {
  const self = hostIdFor('n1')
  const other = hostIdFor('n2')
  const { record: shop } = withKeyspace(bootstrapRing('n1', 'n2'), 2)
  const encoded = assertDefined(encodeRecord(shop), 'a record')
  const metadata = new Map<string, Uint8Array>()
  const node = {
    records: [encoded],
    trusted: true,
    isPresent: () => true,
    addressOf: () => undefined,
    time: () => NOW,
    getMetadata: (key: string) =>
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
    onReturned: () => undefined,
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
    onReturned: () => undefined,
    wallTime: () => NOW,
    after: () => () => undefined,
  })
  const replicas = cluster.untilLeavesRing.createSet().add(hostIdFor('n2')).add(hostIdFor('n3'))

  const { record, digest } = encoded
  store.handleEvent({ kind: 'ring.changed', epoch: record.epoch, digest, why: [], reasons: [] })

  expect(replicas).toEqual(new Set([hostIdFor('n2')]))
})

test.each(['n1', 'n2'])(
  'if a store stops while it owes writes to %s, that replica must compare its ranges again',
  (lagging) => {
    const self = hostIdFor('n1')
    const sender = hostIdFor('n3')
    const { record: shop } = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
    const encoded = assertDefined(encodeRecord(shop), 'a record')
    const gossip = new Gossip()
    const segments = computeRepairSegments(encoded.record, self, 1)
    const onReconnected = jest.fn<(hostId: string) => void>()
    const store = new ExternalStore({
      cluster: new ExternalStoreView(
        gossip.createMembership('n1', [encoded], () => []),
        self,
        'dc1',
      ),
      sendCommand: (command) => {
        if (command.kind === 'publish') gossip.publish(self, command.key, command.value)
      },
      segments: () => segments,
      onReconnected,
      onReturned: () => undefined,
      wallTime: () => NOW,
      after: () => () => undefined,
    })
    const { replica } = store
    const isCaughtUp = () => gossip.metadata.get(CAUGHT_UP_METADATA_KEY)?.has(self)
    const compare = (): void => {
      const round = { epoch: encoded.record.epoch, leader: self, to: self, sessionId: 0 }
      const times = { purgeWatermark: 0, writeBarrier: NOW, upTo: NOW }
      const operation = { kind: 'sketch', buckets: 1 } as const
      for (const segment of segments)
        replica.handleRequest({ ...round, ...times, ...segment, operation }, () => undefined)
    }
    const receive = (session: Uint8Array | null, report: Uint8Array | null): void => {
      gossip.publish(sender, EXTERNAL_STORE_METADATA_KEY, session)
      gossip.publish(sender, REPAIR_METADATA_KEY, report)
      store.handleEvent({
        kind: 'member.facts',
        member: { hostId: sender },
        keys: [REPAIR_METADATA_KEY],
      } as unknown as NodeEvent)
    }
    replica.subscribe((order) => {
      if (order.kind === 'promise') replica.reportCompared(order.round, order.replicas)
    })
    const hints = [{ hostId: hostIdFor(lagging), count: 0, lastUnhintedMissAt: 0 }]
    receive(Uint8Array.of(1), encodeRepairMetadata({ keyspaces: [], hints }))
    compare()
    onReconnected.mockClear()

    receive(null, null)
    expect(onReconnected.mock.calls).toEqual([[hostIdFor(lagging)]])
    expect(isCaughtUp()).toBe(lagging !== 'n1')
    compare()
    expect(isCaughtUp()).toBe(true)
  },
)

test.each(['member.down', 'member.left', 'member.removed'])(
  'an agent follows a store from member.up to %s by reading only the metadata of its member',
  (kind) => {
    const other = hostIdFor('n2')
    let isUp = true
    const said = jest.fn(() => new Map(isUp ? [[other, Uint8Array.of(1)]] : []))
    const node = {
      records: [bootstrapRing('n1', 'n2')],
      trusted: true,
      isPresent: () => isUp,
      addressOf: () => undefined,
      time: () => NOW,
      said,
      getMemberMetadata: (hostId: string, key: string) =>
        isUp && hostId === other && key === EXTERNAL_STORE_METADATA_KEY
          ? Uint8Array.of(1)
          : undefined,
    }
    const cluster = new ExternalStoreView(node, hostIdFor('n1'), 'dc1')
    const onReconnected = jest.fn<(hostId: string) => void>()
    const onReturned = jest.fn<(hostId: string) => void>()
    const store = new ExternalStore({
      cluster,
      sendCommand: () => undefined,
      segments: () => [],
      onReconnected,
      onReturned,
      wallTime: () => NOW,
      after: () => () => undefined,
    })
    const receive = (event: object): void =>
      store.handleEvent({ ...event, member: { hostId: other } } as unknown as NodeEvent)

    receive({ kind: 'member.up' })
    receive({ kind: 'member.facts', keys: [REPAIR_METADATA_KEY] })
    expect(said).toHaveBeenCalledTimes(0)
    expect(cluster.isPresent(other)).toBe(true)
    expect(onReconnected.mock.calls).toEqual([[other]])

    isUp = false
    receive({ kind })
    expect(cluster.sessionIds.size).toBe(0)

    // The store is still in the same session.
    isUp = true
    receive({ kind: 'member.up' })
    expect([onReconnected.mock.calls, onReturned.mock.calls]).toEqual([[[other]], [[other]]])
  },
)
