/**
 * Fencing tokens across datacenters, on the real key-value service and store. The exhaustive test
 * is `test/cluster/fencing-model.slow.test.ts`. Replicas a and b are in dc1, and c alone is in dc2.
 */
import { expect, test } from '@jest/globals'
import { encodeUtf8 } from '../../../../src/base/utf8.js'
import { MAX_FEATURE_LEVEL } from '../../../../src/cluster/record/features.js'
import { networkTopologyStrategy } from '../../../../src/ring/replication.js'
import { MIN_HLC_TIME } from '../../../../src/features/kv/core/hybrid-clock.js'
import { hasGuardOrToken } from '../../../../src/features/kv/core/version.js'
import { applyChanges, bootstrapRing } from '../../../cluster/fixture.js'
import { APPLE, NOON, createThreeReplicas, createRow } from './three-replicas.js'

const layout = applyChanges(bootstrapRing('n1', 'n2', 'n3@dc2/rack1'), [
  { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 2, dc2: 1 }) },
])
const fence = { lock: 'till', token: 7 }
const nextFence = { ...fence, token: 8 }
const { key } = createRow(0, null)

function createCluster(features = MAX_FEATURE_LEVEL) {
  const cluster = createThreeReplicas({ layout, features })
  const local = { ...APPLE, level: 'LOCAL_QUORUM' } as const
  const startLocalPut = (text: string) =>
    cluster.c.kv.put({ ...local, value: encodeUtf8(text), seen: MIN_HLC_TIME }, 90)
  return {
    ...cluster,
    startLocalPut,
    putInDc2: (text: string) => cluster.runToCompletion(startLocalPut(text)),
    getInDc2: () => cluster.runToCompletion(cluster.c.kv.get(local, 90)),
    remove: (token: typeof fence) => cluster.put('', { fence: token, value: null }),
  }
}

test('the first token of a row is rejected while a datacenter is down, and says why', async () => {
  const { a, c, down, runToCompletion, put, get } = createCluster()
  await put('0')
  down.add(c.id)
  const write = a.kv.put({ ...APPLE, value: encodeUtf8('1'), seen: MIN_HLC_TIME, fence }, 90)
  const read = a.kv.get({ ...APPLE, fence: nextFence }, 90)
  await runToCompletion(write)
  const escalation = 'first-token'
  expect(await write).toMatchObject({ outcome: { escalation, short: [{ refused: [c.id] }] } })
  expect(await read).toMatchObject({ outcome: { escalation, trouble: 'unavailable' } })
  expect(await get()).toBe('0')
})

test('later holders read, write and delete a guarded row while a datacenter is down', async () => {
  const { c, down, put, get, remove, putInDc2 } = createCluster()
  await put('1', { fence })
  down.add(c.id)
  expect(await get({ fence: nextFence })).toBe('1')
  expect(await remove(nextFence)).toBe('written')
  expect(await put('2', { fence: { ...fence, token: 9 } })).toBe('written')
  down.clear()
  expect(await putInDc2('3')).toBe('guarded')
})

test('an isolated datacenter accepts LOCAL_QUORUM writes only to rows that were never fenced', async () => {
  const { a, b, down, remove, runToCompletion, startLocalPut, putInDc2 } = createCluster()
  down.add(a.id).add(b.id)
  expect(await putInDc2('1')).toBe('written')
  down.clear()
  await remove(fence)
  down.add(a.id).add(b.id)
  const write = startLocalPut('2')
  await runToCompletion(write)
  expect(await write).toMatchObject({ outcome: { kind: 'failed', escalation: 'fenced-row' } })
})

test('a LOCAL_QUORUM write to a row that its holder deleted is visible at both quorums', async () => {
  const { c, down, get, remove, putInDc2, getInDc2 } = createCluster()
  await remove(fence)
  expect([await putInDc2('1'), await getInDc2()]).toEqual(['written', '1'])
  down.add(c.id)
  expect(await get()).toBe('1')
})

test('a datacenter that loses a deleted row gets its token back from the others', async () => {
  const { b, c, down, put, remove } = createCluster()
  await put('1', { fence })
  down.add(b.id)
  await remove(nextFence)
  down.clear()
  c.storage.isCorrupt = true
  expect(await put('from the former holder', { fence })).toBe('guarded')
})

test('the first read with a token succeeds although the only replica in dc2 is corrupt', async () => {
  const { c, put, get, putInDc2 } = createCluster()
  await put('1')
  c.storage.isCorrupt = true
  expect([await get({ fence }), await putInDc2('2')]).toEqual(['1', 'guarded'])
})

test('a replica that could not store a token checks for it before a write replaces the row', async () => {
  const { a, b, c, runToCompletion, put, putInDc2 } = createCluster()
  await put('1')
  c.storage.isCorrupt = true
  const fenceToken = { ...fence, stamp: { millis: NOON, counter: 0, hostId: a.id } }
  // The token reaches c first, so c finds the row lost and unfenced.
  const stored = c.store.presentToken(key, fenceToken).then(hasGuardOrToken, () => false)
  await runToCompletion(a.kv.get(APPLE, 90))
  expect(await stored).toBe(false)
  for (const { store } of [a, b]) await store.presentToken(key, fenceToken)
  expect(await putInDc2('2')).toBe('guarded')
})

test('a write with the first token replaces a row that all replicas have lost', async () => {
  const { a, b, c, put, get } = createCluster()
  await put('1')
  for (const { storage } of [a, b, c]) storage.isCorrupt = true
  expect([await put('2', { fence }), await get()]).toEqual(['written', '2'])
})
