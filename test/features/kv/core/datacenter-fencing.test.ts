/**
 * Fencing tokens across datacenters, on the real key-value service and store. The exhaustive test
 * is `test/cluster/fencing-model.slow.test.ts`. Replicas a and b are in dc1, and c alone is in dc2.
 */
import { expect, test } from '@jest/globals'
import { hasGuardOrToken } from '../../../../src/features/kv/core/version.ts'
import { bootstrapRing } from '../../../cluster/fixture.ts'
import { START_TIME } from './data-cluster/gossip.ts'
import { withReplication } from './data-cluster/layouts.ts'
import { corruptRow, createRow, createThreeReplicas } from './data-cluster/single-row.ts'

const layout = withReplication(bootstrapRing('n1', 'n2', 'n3@dc2/rack1'), { dc1: 2, dc2: 1 })
const fence = { lock: 'till', token: 7 }
const nextFence = { ...fence, token: 8 }
const { key } = createRow(0, null)
const IN_DC2 = { via: 'n3', level: 'LOCAL_QUORUM' } as const

function createCluster() {
  const cluster = createThreeReplicas({ layout })
  return {
    ...cluster,
    putInDc2: (text: string) => cluster.put(text, IN_DC2),
    getInDc2: () => cluster.get(IN_DC2),
    remove: (token: typeof fence) => cluster.put(null, { fence: token }),
  }
}

test('the first token of a row is rejected while a datacenter is down, and says why', async () => {
  const { c, down, send, put, get } = createCluster()
  await put('0')
  down.add(c.name)
  const [write, read] = await Promise.all([send({ value: '1', fence }), send({ fence: nextFence })])
  const escalation = 'first-token'
  expect(write).toMatchObject({ outcome: { escalation, short: [{ refused: [c.hostId] }] } })
  expect(read).toMatchObject({ outcome: { escalation, trouble: 'unavailable' } })
  expect(await get()).toBe('0')
})

test('later holders read, write and delete a guarded row while a datacenter is down', async () => {
  const { c, down, put, get, remove, putInDc2 } = createCluster()
  await put('1', { fence })
  down.add(c.name)
  expect(await get({ fence: nextFence })).toBe('1')
  expect(await remove(nextFence)).toBe('written')
  expect(await put('2', { fence: { ...fence, token: 9 } })).toBe('written')
  down.clear()
  expect(await putInDc2('3')).toBe('guarded')
})

test('an isolated datacenter accepts LOCAL_QUORUM writes only to rows that were never fenced', async () => {
  const { a, b, down, remove, send, putInDc2 } = createCluster()
  down.add(a.name).add(b.name)
  expect(await putInDc2('1')).toBe('written')
  down.clear()
  await remove(fence)
  down.add(a.name).add(b.name)
  const write = await send({ ...IN_DC2, value: '2' })
  expect(write).toMatchObject({ outcome: { kind: 'failed', escalation: 'fenced-row' } })
})

test('a LOCAL_QUORUM write to a row that its holder deleted is visible at both quorums', async () => {
  const { c, down, get, remove, putInDc2, getInDc2 } = createCluster()
  await remove(fence)
  expect([await putInDc2('1'), await getInDc2()]).toEqual(['written', '1'])
  down.add(c.name)
  expect(await get()).toBe('1')
})

test('a datacenter that loses a deleted row gets its token back from the others', async () => {
  const { b, c, down, put, remove } = createCluster()
  await put('1', { fence })
  down.add(b.name)
  await remove(nextFence)
  down.clear()
  corruptRow(c)
  expect(await put('from the former holder', { fence })).toBe('guarded')
})

test('the first read with a token succeeds although the only replica in dc2 is corrupt', async () => {
  const { c, put, get, putInDc2 } = createCluster()
  await put('1')
  corruptRow(c)
  expect([await get({ fence }), await putInDc2('2')]).toEqual(['1', 'guarded'])
})

test('a replica that could not store a token checks for it before a write replaces the row', async () => {
  const { a, b, c, put, get, putInDc2 } = createCluster()
  await put('1')
  corruptRow(c)
  const fenceToken = { ...fence, stamp: { millis: START_TIME, counter: 0, hostId: a.hostId } }
  // The token reaches c first, so c finds the row lost and unfenced.
  const stored = c.store.presentToken(key, fenceToken).then(hasGuardOrToken, () => false)
  await get()
  expect(await stored).toBe(false)
  for (const { store } of [a, b]) await store.presentToken(key, fenceToken)
  expect(await putInDc2('2')).toBe('guarded')
})

test('a write with the first token replaces a row that all replicas have lost', async () => {
  const { a, b, c, put, get } = createCluster()
  await put('1')
  corruptRow(a, b, c)
  expect([await put('2', { fence }), await get()]).toEqual(['written', '2'])
})
