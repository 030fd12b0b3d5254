/** Tests the checker of the end-to-end consistency run: it must detect each kind of violation. */
import { expect, test } from '@jest/globals'
import { checkStores, type StoreContents } from './consistency/store-check.js'
import { DELETED, Ledger } from './consistency/ledger.js'

const REPLICAS = ['n1', 'n2', 'n3']

function createLedger(): Ledger {
  const made = new Ledger(2, 40)
  for (const row of [0, 1]) made.recordAck(row, made.beginWrite(row), 'QUORUM')
  return made
}

function createStores(...stores: readonly (readonly number[])[]): Map<string, StoreContents> {
  const holdings = stores.map((each) => ({ versions: Uint32Array.from(each), unexpected: [] }))
  return new Map(holdings.map((each, i) => [`n${i + 1}`, each]))
}

const findViolations = (of: Ledger, stores: Map<string, StoreContents>): readonly string[] =>
  checkStores(of, stores, () => REPLICAS).wrong

test('a read may return an unacknowledged write, but never an older version than an earlier read', () => {
  const rows = createLedger()
  rows.beginWrite(0)
  rows.recordRead(0, rows.minVersion(0), rows.formatValue(0, 2))
  expect(rows.violations).toEqual([])
  expect(rows.minVersion(0)).toBe(2)
  rows.recordRead(0, rows.minVersion(0), rows.formatValue(0, 1))
  rows.recordRead(0, rows.minVersion(0), rows.formatValue(0, 3))
  rows.recordRead(0, rows.minVersion(0), null)
  rows.recordRead(0, rows.minVersion(0), rows.formatValue(1, 2))
  expect(rows.violations).toEqual([
    'customer 000000 is stale: version 1, not version 2',
    'customer 000000 is ahead: version 3, tried version 2',
    'customer 000000 is lost: nothing, not version 2',
    'customer 000000 reads what was never written',
  ])
})

test('a deleted row that reappears is a violation', () => {
  const rows = createLedger()
  rows.beginDelete(1)
  rows.recordRead(1, rows.minVersion(1), rows.formatValue(1, 1))
  rows.recordAck(1, DELETED, 'QUORUM')
  rows.recordRead(1, rows.minVersion(1), null)
  expect(rows.violations).toEqual([])
  rows.recordRead(1, rows.minVersion(1), rows.formatValue(1, 1))
  expect(rows.violations).toEqual(['customer 000001 is stale: version 1, not deleted'])
})

test('a QUORUM write must be on a majority of replicas, and an ALL write on every replica', () => {
  const rows = createLedger()
  expect(checkStores(rows, createStores([1, 1], [1, 1], [0, 1]), () => REPLICAS)).toEqual({
    ...{ whole: 1, partly: 1, wrong: [] },
  })
  expect(findViolations(rows, createStores([1, 1], [0, 1], [0, 1]))).toEqual([
    'customer 000000: version 1 was acknowledged, and is on 1 of 3',
  ])
  rows.recordAck(0, 1, 'ALL')
  expect(findViolations(rows, createStores([1, 1], [1, 1], [0, 1]))).toEqual([
    'customer 000000: version 1 was acknowledged at ALL, n3 has nothing',
  ])
})

test('a row on a non-replica, or a version that no client wrote, is a violation', () => {
  const rows = createLedger()
  expect(findViolations(rows, createStores([1, 1], [1, 1], [1, 1], [0, 1]))).toEqual([
    'customer 000001: n4 keeps it and has no part in it',
  ])
  expect(findViolations(rows, createStores([1, 2], [1, 1], [1, 1]))).toEqual([
    'customer 000001: n1 has version 2, never tried',
  ])
  const stores = createStores([1, 1], [1, 1], [1, 1])
  stores.set('n1', { versions: Uint32Array.of(1, 1), unexpected: ['a row x that nobody wrote'] })
  expect(findViolations(rows, stores)).toEqual(['n1 has a row x that nobody wrote'])
})
