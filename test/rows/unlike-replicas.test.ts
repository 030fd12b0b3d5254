/** Clients notice nothing of replicas that differ in their floors, their promises, or what their disks have kept. */
import { expect, test } from '@jest/globals'
import { known } from '../../src/base/assert.js'
import type { Rpc } from '../../src/base/rpc.js'
import { encodeUtf8, readUtf8 } from '../../src/base/utf8.js'
import { labelOf } from '../../src/cluster/record/record.js'
import { network } from '../../src/ring/replication.js'
import { AHEAD_MAX, LAST_MOMENT, NO_MOMENT } from '../../src/rows/hybrid-clock.js'
import { MemoryStorage } from '../../src/rows/memory-storage.js'
import { NodeSight } from '../../src/rows/node-sight.js'
import { KeyValue, type Read, type Wrote } from '../../src/rows/requests/key-value.js'
import { readRequest } from '../../src/rows/requests/request-bytes.js'
import type { Ask } from '../../src/rows/requests/request.js'
import { ALL_ROWS, rowEntry } from '../../src/rows/row.js'
import { DamagedRow, type Change, type Entry } from '../../src/rows/storage.js'
import { raised } from '../../src/rows/store/bounds.js'
import { LATEST_KEY } from '../../src/rows/store/latest.js'
import { VersionedStore } from '../../src/rows/store/versioned-store.js'
import { isUnderLock, readVersion, versionBytes } from '../../src/rows/version.js'
import { after, founders, idOf, withKeyspace } from '../cluster/fixture.js'
import { VirtualTime } from '../virtual-time.js'

const NOON = 1_800_000_000_000
const ring = withKeyspace(founders('n1', 'n2', 'n3'), 3)
const record = { ...ring.record, features: 4 }
const apple = { keyspace: 'shop', key: encodeUtf8('apple'), level: 'QUORUM' } as const

function row(millis: number, text: string | null): Entry {
  return rowEntry({
    keyspace: labelOf(known(record.keyspaces[0], 'a keyspace')),
    key: apple.key,
    stamp: { millis, counter: 0, hostId: idOf('n1') },
    value: text === null ? null : encodeUtf8(text),
  })
}

/** A store whose row is unreadable from some time on, until it is written again. */
class Disk extends MemoryStorage {
  isDamaged = false

  override get(key: Uint8Array): Promise<Uint8Array | undefined> {
    if (!this.isDamaged || !isRow({ key })) return super.get(key)
    return Promise.reject(new DamagedRow(key, 'The checksum is wrong.'))
  }

  override write(changes: readonly Change[]): Promise<void> {
    if (changes.some(isRow)) this.isDamaged = false
    return super.write(changes)
  }
}

const isRow = ({ key }: Pick<Entry, 'key'>): boolean => key.join() === row(0, null).key.join()

interface Manners {
  readonly layout?: typeof ring
  readonly features?: number
  /** How long a request is on its way, instead of the usual. */
  readonly delay?: (to: string, ask: Ask) => number | undefined
}

/** The three replicas of a row, in the order in which reads ask them. A message to the last is the fastest. */
function replicas({ layout = ring, features = record.features, delay }: Manners = {}) {
  const virtual = new VirtualTime()
  const time = { ...virtual.clock(), after: virtual.after.bind(virtual) }
  const down = new Set<string>()
  const ids = record.members.map(({ hostId }) => hostId)
  const last = idOf('n3')
  const ask: Rpc['ask'] = async (to, method, body) => {
    const millis = delay?.(to, known(readRequest(body), 'a request').ask)
    await time.sleep(millis ?? (to === last ? 1 : 2))
    return known(all[ids.indexOf(to)], 'a replica').kv.answer(method, body)
  }
  const node = {
    records: [{ ...layout, record: { ...layout.record, features } }],
    isPresent: (hostId: string) => !down.has(hostId),
    isCurrent: (hostId: string) => hostId !== last,
    addressOf: (hostId: string) => hostId,
    time: (now: number) => NOON + now,
  }
  const none = (): void => undefined
  const misses = { missedWhileDown: none, missedWhileUp: none, took: none }
  const all = ids.map((id) => {
    const storage = new Disk()
    const versions = new VersionedStore(storage)
    const own = { ...node, trusted: true }
    const sight = new NodeSight(own, id, 'dc1')
    const parts = { storage, versions, sight, time, misses, command: none, meeting: 0 }
    return { id, node: own, storage, versions, kv: new KeyValue({ ...parts, rpc: { ask } }) }
  })
  const named = (name: string) => known(all[ids.indexOf(idOf(name))], 'a replica')
  /** What the client is told: the value, that it was written, or the trouble. */
  const told = async (request: Promise<Read | Wrote>): Promise<string | null | undefined> => {
    await virtual.until(() => false, virtual.now + 100)
    const ended = await request
    if (ended.kind !== 'ended') return ended.kind
    const { outcome } = ended
    if (outcome.kind !== 'row') return outcome.kind === 'failed' ? outcome.trouble : outcome.kind
    const value = outcome.value && readVersion(outcome.value)?.value
    return value ? readUtf8(value) : null
  }
  const a = named('n1')
  const put = (text: string, more = {}) =>
    told(a.kv.put({ ...apple, value: encodeUtf8(text), seen: NO_MOMENT, ...more }, 90))
  const get = (more = {}) => told(a.kv.get({ ...apple, ...more }, 90))
  return { a, b: named('n2'), c: named('n3'), down, put, get }
}

const fence = { lock: 'till', token: 7 }

test.each([
  ['both others have dropped its mark', false],
  ['one of the others still has its mark', true],
])('the holder of a lock gets no deleted row from an old disk, where %s', async (_, hasMark) => {
  const { a, b, c, get } = replicas()
  await c.versions.put(row(NOON - 9000, 'deleted'))
  if (hasMark) await b.versions.put(row(NOON - 8000, null))
  const proved = raised({ promise: NOON - 5000, floor: NOON - 5000 })
  for (const { versions } of [a, b]) await versions.bind([ALL_ROWS], proved)
  expect([await get({ fence }), await get()]).toEqual([null, null])
})

test('the holder of a lock gets a write that only the replica has which was not read', async () => {
  const { c, get } = replicas()
  await c.versions.put(row(NOON - 9000, 'half done'))
  expect([await get({ fence }), await get()]).toEqual(['half done', 'half done'])
})

test.each([
  ['all are up', false],
  ['another one is down', true],
])('a replica was away while clocks were far ahead: rows are written if %s', async (_, isDown) => {
  const { a, b, down, put, get } = replicas()
  const promised = raised({ promise: NOON + 24 * AHEAD_MAX })
  for (const { versions } of [a, b]) await versions.bind([ALL_ROWS], promised)
  if (isDown) down.add(b.id)
  expect([await put('0.80'), await put('0.95'), await get()]).toEqual([
    'written',
    'written',
    '0.95',
  ])
})

test.each([
  ['wins where all stores know their stamps', true, ['written', '0.95']],
  ['is refused otherwise', false, ['refused', '0.80']],
])('a write over a damaged row that may be stamped later %s', async (_, isKnown, told) => {
  const { a, b, c, down, put, get } = replicas()
  if (!isKnown) c.versions.moment = () => LAST_MOMENT
  for (const { versions } of [a, b]) await versions.put(row(NOON + 24 * AHEAD_MAX, '0.80'))
  await a.versions.moment()
  a.storage.isDamaged = true
  down.add(b.id)
  await put('0.90')
  const wrote = await put('0.95')
  down.clear()
  expect([wrote, await get()]).toEqual(told)
  expect([await put('0.99'), await get()]).toEqual(['written', '0.99'])
})

test('no store gets a bound above its stamps while an older release may come back to it', async () => {
  const { a, b, down, put } = replicas({ features: 3 })
  await put('0.80')
  a.storage.isDamaged = true
  down.add(b.id)
  await put('0.90')
  expect([await put('0.95'), await a.storage.get(LATEST_KEY)]).toEqual(['written', undefined])
})

test('the refused write of another lock stays off a replica that has just started', async () => {
  const { c, down, put, get } = replicas()
  down.add(c.id)
  expect(await put('0.80', { fence })).toBe('written')
  down.clear()
  c.node.trusted = false
  expect(await put('0.95', { fence: { lock: 'other', token: 9 } })).toBe('guarded')
  c.node.trusted = true
  expect(await get({ level: 'ALL' })).toBe('0.80')
})

test('an agent that has just started has the write of a holder on its disk when it answers', async () => {
  const { a, down, put } = replicas()
  down.add(a.id)
  await put('0.80', { fence })
  down.clear()
  a.node.trusted = false
  expect(await put('0.95', { fence })).toBe('written')
  const held = await a.storage.get(row(0, null).key)
  expect(held && readVersion(held)?.value).toEqual(encodeUtf8('0.95'))
})

test('a late answer counts for no later step of a request', async () => {
  const { c, get } = replicas({
    delay: (to, ask) => {
      if (ask.kind !== 'write') return undefined
      if (isUnderLock(ask.entry.value)) return 1000
      return to === idOf('n3') ? 30 : undefined
    },
  })
  await c.versions.put(row(NOON - 9000, 'half done'))
  expect(await get({ fence })).toBe('timeout')
})

test('a replica was away while clocks were minutes ahead: rows are written at level 3', async () => {
  const { a, b, put, get } = replicas({ features: 3 })
  const promised = raised({ promise: NOON + AHEAD_MAX / 2 })
  for (const { versions } of [a, b]) await versions.bind([ALL_ROWS], promised)
  expect([await put('0.80'), await get()]).toEqual(['written', '0.80'])
})

test('a write wins over a stamp in the future that only a slow replica can still read', async () => {
  const { a, b, c, put, get } = replicas({ delay: (to) => (to === idOf('n3') ? 20 : undefined) })
  for (const { versions } of [a, b, c]) {
    await versions.put(row(NOON + 24 * AHEAD_MAX, '0.80'))
    await versions.moment()
  }
  a.storage.isDamaged = b.storage.isDamaged = true
  expect([await put('0.95'), await get({ level: 'ALL' })]).toEqual(['written', '0.95'])
})

test('a new token reads a row for which the last one was shown while clocks were far ahead', async () => {
  const { a, b, put, get } = replicas()
  await put('0.80')
  const stamp = { millis: NOON + 24 * AHEAD_MAX, counter: 0, hostId: a.id }
  for (const { versions } of [a, b]) await versions.bid(row(0, null).key, { ...fence, stamp })
  expect(await get({ fence: { ...fence, token: 8 } })).toBe('0.80')
})

test.each([
  ['is done', 2, ['written', '0.95']],
  ['does not arrive', 1000, ['timeout', 'refused']],
])('a token alone takes the place of no lost row, if its write %s', async (_, millis, told) => {
  const { a, b, c, put, get } = replicas({
    features: 3,
    delay: (_to, ask) => (ask.kind === 'write' && ask.repairs !== true ? millis : undefined),
  })
  await a.versions.put(row(NOON - 9000, 'deleted'))
  for (const { versions, storage } of [b, c]) {
    await versions.put(row(NOON - 8000, null))
    storage.isDamaged = true
  }
  if (millis > 2) a.versions.put = () => new Promise(() => undefined)
  expect([await put('0.95', { fence }), await get()]).toEqual(told)
})

test('a read deletes no row that most replicas have, though one of them alone was shown a token', async () => {
  const { a, b, c, get } = replicas()
  const kept = row(NOON - 9000, 'kept')
  for (const { versions } of [a, b]) await versions.put(kept)
  await a.versions.bid(kept.key, { ...fence, stamp: { millis: NOON, counter: 0, hostId: a.id } })
  await c.versions.bind([ALL_ROWS], raised({ promise: NOON - 5000, floor: NOON - 5000 }))
  expect([await get({ level: 'ALL' }), await get()]).toEqual(['refused', 'kept'])
})

test.each([
  ['slow', false, 'guarded'],
  ['down', true, 'refused'],
])('the only copy in a datacenter loses no token while its twin is %s', async (_, isDown, told) => {
  const replication = network({ dc1: 2, dc2: 1 })
  const layout = after(founders('n1', 'n2', 'n3@dc2/r'), [
    { kind: 'create', name: 'shop', replication },
  ])
  const delay = (to: string) => (to === idOf('n2') ? 10 : undefined)
  const { b, c, down, put, get } = replicas({ layout, delay })
  await put('0.70', { fence })
  // The next holder reaches a majority.
  const stamp = { millis: NOON + 100, counter: 0, hostId: b.id }
  const guard = { ...fence, token: 9, own: true, free: false }
  const value = versionBytes({ stamp, guard, value: encodeUtf8('0.90') })
  for (const { versions } of [b, c]) await versions.put({ ...row(0, null), value })
  c.storage.isDamaged = true
  if (isDown) down.add(b.id)
  expect(await put('former holder', { fence })).toBe(told)
  down.clear()
  expect(await get()).toBe('0.90')
})

test('a write ends the damage of an only copy, though the note that rows are guarded is damaged too', async () => {
  const { a, b, c, put, get } = replicas({ layout: withKeyspace(founders('n1', 'n2', 'n3'), 1) })
  await put('0.70')
  for (const { storage } of [a, b, c]) {
    const read = storage.get.bind(storage)
    storage.isDamaged = true
    storage.get = (key) =>
      readUtf8(key) === '!g' ? Promise.reject(new DamagedRow(key, 'wrong')) : read(key)
  }
  expect([await put('0.80'), await get()]).toEqual(['written', '0.80'])
})
