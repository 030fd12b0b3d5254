/**
 * Checks that clients get consistent results when replicas differ in their purge watermarks, write
 * barriers or stored data.
 */
import { expect, test } from '@jest/globals'
import { encodeUtf8, readUtf8 } from '../../../../src/base/utf8.ts'
import { MAX_CLOCK_AHEAD_MS, MAX_HLC_TIME } from '../../../../src/features/kv/core/hybrid-clock.ts'
import { ALL_ROWS } from '../../../../src/features/kv/core/row.ts'
import { CorruptRowError } from '../../../../src/base/storage.ts'
import { raiseWatermarksTo } from '../../../../src/features/kv/core/store/repair-watermarks.ts'
import {
  isUnderLock,
  decodeRowVersion,
  encodeRowVersion,
} from '../../../../src/features/kv/core/version.ts'
import { bootstrapRing, withKeyspace } from '../../../cluster/fixture.ts'
import { START_TIME } from './data-cluster/gossip.ts'
import { withReplication } from './data-cluster/layouts.ts'
import { corruptRow, createRow, createThreeReplicas } from './data-cluster/single-row.ts'

const fence = { lock: 'till', token: 7 }

test.each([
  { name: 'both other replicas have purged its tombstone', hasTombstone: false },
  { name: 'another replica still has its tombstone', hasTombstone: true },
])(
  'a fenced read does not return a deleted row from a stale disk if $name',
  async ({ hasTombstone }) => {
    const { a, b, c, get } = createThreeReplicas()
    await c.store.put(createRow(START_TIME - 9000, 'deleted'))
    if (hasTombstone) await b.store.put(createRow(START_TIME - 8000, null))
    const raiseWatermarks = raiseWatermarksTo({
      writeBarrier: START_TIME - 5000,
      purgeWatermark: START_TIME - 5000,
    })
    for (const { store } of [a, b]) await store.updateWatermarks([ALL_ROWS], raiseWatermarks)
    expect([await get({ fence }), await get()]).toEqual([null, null])
  },
)

test('a fenced read returns a partial write stored only on the replica that is read last', async () => {
  const { c, get } = createThreeReplicas()
  await c.store.put(createRow(START_TIME - 9000, 'partial write'))
  expect([await get({ fence }), await get()]).toEqual(['partial write', 'partial write'])
})

test.each([
  { name: 'all are up', isDown: false },
  { name: 'another one is down', isDown: true },
])(
  'writes succeed when two replicas have write barriers far in the future and $name',
  async ({ isDown }) => {
    const { a, b, down, put, get } = createThreeReplicas()
    const raiseBarrier = raiseWatermarksTo({ writeBarrier: START_TIME + 24 * MAX_CLOCK_AHEAD_MS })
    for (const { store } of [a, b]) await store.updateWatermarks([ALL_ROWS], raiseBarrier)
    if (isDown) down.add(b.name)
    expect([await put('0.80'), await put('0.95'), await get()]).toEqual([
      'written',
      'written',
      '0.95',
    ])
  },
)

test.each([
  {
    name: 'succeeds if all stores know their latest timestamp',
    knowsLatestTimestamp: true,
    expected: ['written', '0.95'],
  },
  {
    name: 'is rejected if a store does not know its latest timestamp',
    knowsLatestTimestamp: false,
    expected: ['refused', '0.80'],
  },
])(
  'a write over a corrupt row that may have a later timestamp $name',
  async ({ knowsLatestTimestamp, expected }) => {
    const { a, b, c, down, put, get } = createThreeReplicas()
    if (!knowsLatestTimestamp) c.store.getLatestTimestamp = () => MAX_HLC_TIME
    for (const { store } of [a, b])
      await store.put(createRow(START_TIME + 24 * MAX_CLOCK_AHEAD_MS, '0.80'))
    await a.store.getLatestTimestamp()
    corruptRow(a)
    down.add(b.name)
    await put('0.90')
    const writeResult = await put('0.95')
    down.clear()
    expect([writeResult, await get()]).toEqual(expected)
    expect([await put('0.99'), await get()]).toEqual(['written', '0.99'])
  },
)

test('a rejected write of another lock is not stored on a replica that has just started', async () => {
  const { c, down, put, get } = createThreeReplicas()
  down.add(c.name)
  expect(await put('0.80', { fence })).toBe('written')
  down.clear()
  c.membership.trusted = false
  expect(await put('0.95', { fence: { lock: 'other', token: 9 } })).toBe('guarded')
  c.membership.trusted = true
  expect(await get({ level: 'ALL' })).toBe('0.80')
})

test('a coordinator that has just started stores a fenced write before acknowledging it', async () => {
  const { a, down, put } = createThreeReplicas()
  down.add(a.name)
  await put('0.80', { fence })
  down.clear()
  a.membership.trusted = false
  expect(await put('0.95', { fence })).toBe('written')
  const stored = await a.storage.get(createRow(0, null).key)
  expect(stored && decodeRowVersion(stored)?.value).toEqual(encodeUtf8('0.95'))
})

test('a late response to one step does not count for the next step', async () => {
  const { c, get } = createThreeReplicas({
    delay: (to, command) => {
      if (command.kind !== 'write') return undefined
      if (isUnderLock(command.entry.value)) return 1000
      return to === 'n3' ? 30 : undefined
    },
  })
  await c.store.put(createRow(START_TIME - 9000, 'partial write'))
  expect(await get({ fence })).toBe('timeout')
})

test('writes succeed when two replicas have write barriers minutes ahead', async () => {
  const { a, b, put, get } = createThreeReplicas()
  const raiseBarrier = raiseWatermarksTo({ writeBarrier: START_TIME + MAX_CLOCK_AHEAD_MS / 2 })
  for (const { store } of [a, b]) await store.updateWatermarks([ALL_ROWS], raiseBarrier)
  expect([await put('0.80'), await get()]).toEqual(['written', '0.80'])
})

test('a write supersedes a future timestamp that is readable only on a slow replica', async () => {
  const { a, b, c, put, get } = createThreeReplicas({
    delay: (to) => (to === 'n3' ? 20 : undefined),
  })
  for (const { store } of [a, b, c]) {
    await store.put(createRow(START_TIME + 24 * MAX_CLOCK_AHEAD_MS, '0.80'))
    await store.getLatestTimestamp()
  }
  corruptRow(a, b)
  expect([await put('0.95'), await get({ level: 'ALL' })]).toEqual(['written', '0.95'])
})

test('a read with a new token succeeds although the previous token has a timestamp far in the future', async () => {
  const { a, b, put, get } = createThreeReplicas()
  await put('0.80')
  const stamp = { millis: START_TIME + 24 * MAX_CLOCK_AHEAD_MS, counter: 0, hostId: a.hostId }
  for (const { store } of [a, b])
    await store.presentToken(createRow(0, null).key, { ...fence, stamp })
  expect(await get({ fence: { ...fence, token: 8 } })).toBe('0.80')
})

test.each([
  { name: 'completes', writeDelayMs: 2, expected: ['written', '0.95'] },
  { name: 'does not arrive', writeDelayMs: 1000, expected: ['timeout', 'refused'] },
])(
  'a fencing token alone does not replace a lost row when its write $name',
  async ({ writeDelayMs, expected }) => {
    const { a, b, c, put, get } = createThreeReplicas({
      delay: (_to, command) =>
        command.kind === 'write' && command.repairs !== true ? writeDelayMs : undefined,
    })
    await a.store.put(createRow(START_TIME - 9000, 'deleted'))
    for (const { store } of [b, c]) await store.put(createRow(START_TIME - 8000, null))
    corruptRow(b, c)
    if (writeDelayMs > 2) a.store.put = () => new Promise(() => undefined)
    expect([await put('0.95', { fence }), await get()]).toEqual(expected)
  },
)

test('a read keeps a row that a majority has, even if only one of them stored a fencing token', async () => {
  const { a, b, c, get } = createThreeReplicas()
  const kept = createRow(START_TIME - 9000, 'kept')
  for (const { store } of [a, b]) await store.put(kept)
  await a.store.presentToken(kept.key, {
    ...fence,
    stamp: { millis: START_TIME, counter: 0, hostId: a.hostId },
  })
  await c.store.updateWatermarks(
    [ALL_ROWS],
    raiseWatermarksTo({ writeBarrier: START_TIME - 5000, purgeWatermark: START_TIME - 5000 }),
  )
  expect([await get({ level: 'ALL' }), await get()]).toEqual(['refused', 'kept'])
})

test.each([
  { name: 'slow', isDown: false, expected: 'guarded' },
  { name: 'down', isDown: true, expected: 'refused' },
])(
  "a datacenter's only replica does not lose its token to corruption while the other up-to-date replica is $name",
  async ({ isDown, expected }) => {
    const layout = withReplication(bootstrapRing('n1', 'n2', 'n3@dc2/r'), { dc1: 2, dc2: 1 })
    const delay = (to: string) => (to === 'n2' ? 10 : undefined)
    const { b, c, down, put, get } = createThreeReplicas({ layout, delay })
    await put('0.70', { fence })
    // The next lock holder's write reaches a majority.
    const stamp = { millis: START_TIME + 100, counter: 0, hostId: b.hostId }
    const guard = { ...fence, token: 9, own: true, free: false }
    const value = encodeRowVersion({ stamp, guard, value: encodeUtf8('0.90') })
    for (const { store } of [b, c]) await store.put({ ...createRow(0, null), value })
    corruptRow(c)
    if (isDown) down.add(b.name)
    expect(await put('former holder', { fence })).toBe(expected)
    down.clear()
    expect(await get()).toBe('0.90')
  },
)

test('a write replaces a corrupt row on its only replica, even if the guarded-rows flag is corrupt too', async () => {
  const { a, b, c, put, get } = createThreeReplicas({
    layout: withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 1),
  })
  await put('0.70')
  corruptRow(a, b, c)
  for (const { storage } of [a, b, c]) {
    const read = storage.get.bind(storage)
    storage.get = (key) =>
      readUtf8(key) === '!g' ? Promise.reject(new CorruptRowError(key, 'wrong')) : read(key)
  }
  expect([await put('0.80'), await get()]).toEqual(['written', '0.80'])
})
