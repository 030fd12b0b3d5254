/** Tests that each write of a batch keeps its own value and history when the batch is taken apart. */
import { expect, jest, test } from '@jest/globals'
import { assertDefined } from '../../../../src/base/assert.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { MIN_HLC_TIME } from '../../../../src/features/kv/core/hybrid-clock.ts'
import { DataPlane } from '../../../../src/features/kv/core/requests/data-plane.ts'
import type { PlaneEffect } from '../../../../src/features/kv/core/requests/plane-effects.ts'
import type { BatchReply } from '../../../../src/features/kv/core/requests/request.ts'
import { ALL_ROWS } from '../../../../src/features/kv/core/row.ts'
import { raiseWatermarksTo } from '../../../../src/features/kv/core/store/repair-watermarks.ts'
import { START_TIME } from './data-cluster/gossip.ts'
import { startWithRowServices } from './data-cluster/layouts.ts'

test('a batch that a forwarder splits carries both writes of a key', async () => {
  const cluster = await startWithRowServices({ dc1: 1, dc2: 5 }, { dc2: 3 })
  const { clients } = cluster
  const keys = Array.from({ length: 20 }, (_, i) => `row ${i}`)
  for (const value of ['old', 'new'])
    for (const key of keys) clients.submit({ key, value, via: 'n1' })
  await clients.runUntilIdle()
  const reads = keys.map((key) => clients.submit({ key, via: 'n2' }))
  await clients.runUntilIdle()
  expect(reads.map(({ valueRead }) => valueRead)).toEqual(keys.map(() => 'new'))
})

test('a row that is resent alone keeps its timestamp if its batch was sent twice', async () => {
  // The replica may have stored the row the first time, and a client may have read it since.
  const cluster = await startWithRowServices({ dc1: 1, dc2: 1 }, { dc2: 1 })
  const plane = new DataPlane<string>(cluster.getNode('n1').view, { at: () => START_TIME })
  const rows = ['a', 'b'].map((name) => {
    const row = { keyspace: 'shop', key: encodeUtf8(name), value: encodeUtf8(name) }
    const request = { ...row, level: 'QUORUM', seen: MIN_HLC_TIME } as const
    return { request, key: cluster.getStorageKey(name) }
  })
  let effects: readonly PlaneEffect<string>[] = plane.startWrites(rows, 1000, 0).effects
  const getCall = () =>
    assertDefined(
      effects.find((each) => each.kind === 'call'),
      'a call',
    )
  const reply = (response: Omit<BatchReply, 'moment'>): void => {
    effects = plane.handleReply(getCall().call, { ...response, moment: MIN_HLC_TIME }, 1)
  }

  reply({ answer: { kind: 'moment', latest: MIN_HLC_TIME } })
  reply({ answer: { kind: 'written' }, results: [null, undefined], isRepeated: true })
  const resent = getCall().request.ask
  reply({ answer: { kind: 'late', upTo: START_TIME + 1000 } })
  expect(getCall().request.ask.kind).toBe('read')
  reply({ answer: { kind: 'row', value: null } })
  expect(getCall().request.ask).toEqual(resent)
})

test('the read repairs of a batch reach a replica whose write barrier is above their timestamps', async () => {
  const cluster = await startWithRowServices({ dc1: 3 }, { dc1: 3 })
  const keys = ['a', 'b', 'c']
  for (const key of keys) await cluster.storeVersion(['n1', 'n2'], key, 'old')
  const barrier = raiseWatermarksTo({ writeBarrier: START_TIME + 1 })
  await cluster.getNode('n3').store.updateWatermarks([ALL_ROWS], barrier)
  const reads = keys.map((key) => cluster.clients.submit({ key, level: 'ALL' }))
  const putAll = jest.spyOn(cluster.getNode('n3').store, 'putAll')
  await cluster.clients.runUntilIdle()
  expect(reads.map(({ valueRead }) => valueRead)).toEqual(['old', 'old', 'old'])
  // A batch has no flag for repairs, so the replica would take them for late writes of clients.
  expect(putAll).not.toHaveBeenCalled()
})
