/** Tests how the ring swarm judges what its clients read, at each consistency level. */
import { expect, test } from '@jest/globals'
import { ClientHistory } from '../../simulations/swarm/ring/checkers/history.ts'
import { OperationHistory } from '../../simulations/swarm/ring/checkers/operation-history.ts'
import type { ConsistencyLevel } from '../../src/base/settings/consistency-level.ts'
import { encodeUtf8 } from '../../src/base/utf8.ts'
import { encodeRowEntry } from '../../src/features/kv/core/row.ts'
import { bootstrapRing, hostIdFor } from '../cluster/fixture.ts'

const NOON = 1_800_000_000_000
const { record } = bootstrapRing('n1', 'n2', 'n3')
const coordinator = { dc: 'dc1', record }

function encodeVersion(text: string | null, millis: number): Uint8Array {
  const stamp = { millis, counter: 0, hostId: hostIdFor('n1') }
  const value = text === null ? null : encodeUtf8(text)
  return encodeRowEntry({ keyspace: 'shop', key: encodeUtf8('cart'), value, stamp }).value
}

/** A history of one key, in which each event happens after the previous one. */
function createHistory() {
  let now = 0
  const operations = new OperationHistory(['dc1', 'dc2'], () => now++)
  const startRead = (level: ConsistencyLevel, dc = 'dc1') => {
    const read = operations.startRead('cart', { level, dc })
    return (value: string | null) => operations.completeRead(read, value, level)
  }
  const write = (value: string | null, level: ConsistencyLevel, dc = 'dc1') =>
    operations.acknowledgeWrite(operations.startWrite('cart', value, { level, dc }), { level, dc })
  return { operations, startRead, write, isValid: () => operations.takeViolations().length === 0 }
}

test.each([
  ['QUORUM', 'QUORUM', 'dc2', true],
  ['LOCAL_QUORUM', 'LOCAL_QUORUM', 'dc1', true],
  ['EACH_QUORUM', 'LOCAL_QUORUM', 'dc2', true],
  ['LOCAL_QUORUM', 'ALL', 'dc2', true],
  ['LOCAL_QUORUM', 'LOCAL_QUORUM', 'dc2', false],
  ['LOCAL_QUORUM', 'QUORUM', 'dc1', false],
  ['ONE', 'QUORUM', 'dc1', false],
  ['QUORUM', 'ONE', 'dc1', false],
] as const)(
  'a write at %s in dc1 must be seen by a read at %s in %s: %s',
  (writeLevel, readLevel, dc, mustSee) => {
    const { write, startRead, isValid } = createHistory()
    write('milk', 'ALL')
    write('eggs', writeLevel)
    startRead(readLevel, dc)('milk')
    expect(isValid()).toBe(!mustSee)
  },
)

test('a write at ONE can be ordered before an earlier write only for a read that overlaps both', () => {
  const { write, startRead, isValid } = createHistory()
  const completeSlowRead = startRead('QUORUM')
  write('milk', 'QUORUM')
  write('eggs', 'ONE')
  completeSlowRead('eggs')
  startRead('QUORUM')('milk')
  expect(isValid()).toBe(true)
  startRead('QUORUM')('eggs')
  expect(isValid()).toBe(false)
})

test('a delete that was reported as not applied does not explain a missing row', () => {
  const { operations, write, startRead, isValid } = createHistory()
  write('milk', 'QUORUM')
  const failed = operations.startWrite('cart', null, { level: 'QUORUM', dc: 'dc1' })
  startRead('QUORUM')(null)
  expect(isValid()).toBe(true)
  operations.rejectWrite(failed)
  expect(isValid()).toBe(false)
})

test.each([
  [-1, false],
  [1, true],
])('a failed delete %i ms after a write explains a missing row: %s', (offset, isExplained) => {
  const history = new ClientHistory('shop', ['dc1'])
  history.purgesTombstones = true
  history.recordAttempt('cart', encodeVersion(null, NOON + offset))
  history.recordAck('cart', 'QUORUM', coordinator, encodeVersion('milk', NOON))
  const violation = history.checkRead(
    'cart',
    history.getLowerBound('cart', 'QUORUM', coordinator),
    null,
  )
  expect(violation === undefined).toBe(isExplained)
})

test('a read at ONE must see a write at ALL', () => {
  const history = new ClientHistory('shop', ['dc1'])
  history.recordAck('cart', 'ALL', coordinator, encodeVersion('milk', NOON))
  const lowerBound = history.getLowerBound('cart', 'ONE', coordinator)
  expect(history.checkRead('cart', lowerBound, encodeVersion('eggs', NOON + 1))).toBeUndefined()
  expect(history.checkRead('cart', lowerBound, encodeVersion('eggs', NOON - 1))).toBeDefined()
})

test('a read or snapshot at QUORUM must not return a write at ONE that a later write has replaced', () => {
  const history = new ClientHistory('shop', ['dc1'])
  const milk = encodeVersion('milk', NOON)
  const eggs = encodeVersion('eggs', NOON + 1)
  history.recordAck('cart', 'ONE', coordinator, milk)
  history.recordAck('cart', 'QUORUM', coordinator, eggs)
  const lowerBound = history.getLowerBound('cart', 'QUORUM', coordinator)
  expect(history.checkRead('cart', lowerBound, eggs)).toBeUndefined()
  expect(history.checkRead('cart', lowerBound, milk)).toBeDefined()
  const bounds = history.getSnapshotBounds()
  expect(history.checkSnapshotRow('cart', bounds, eggs)).toBeUndefined()
  expect(history.checkSnapshotRow('cart', bounds, milk)).toBeDefined()
})

test('a snapshot may miss a version only if a quorum acknowledged it after the snapshot began', () => {
  const history = new ClientHistory('shop', ['dc1'])
  const milk = encodeVersion('milk', NOON)
  history.recordAck('cart', 'QUORUM', coordinator, milk)
  const bounds = history.getSnapshotBounds()
  history.recordRead('cart', 'QUORUM', coordinator, encodeVersion('milk', NOON + 1))
  expect(history.checkSnapshotRow('cart', bounds, milk)).toBeUndefined()
  expect(history.checkSnapshotRow('cart', bounds, encodeVersion('tea', NOON - 1))).toBeDefined()
  expect(history.checkSnapshotRow('cart', bounds, null)).toBeDefined()
  expect(history.checkSnapshotRow('cart', history.getSnapshotBounds(), milk)).toBeDefined()
})
