/** Tests the checker of the end-to-end consistency run: it must detect each kind of violation. */
import { expect, test } from '@jest/globals'
import { checkStores, type StoreContents } from '../harness/consistency/store-check.ts'
import { DELETED, Ledger } from '../harness/consistency/ledger.ts'

const REPLICAS = ['n1', 'n2', 'n3']

function createLedger(): Ledger {
  const ledger = new Ledger(2, 40)
  for (const row of [0, 1]) ledger.recordAck(row, ledger.beginWrite(row), 'QUORUM')
  return ledger
}

function createStores(...stores: readonly (readonly number[])[]): Map<string, StoreContents> {
  const contents = stores.map((each) => ({ versions: Uint32Array.from(each), unexpected: [] }))
  return new Map(contents.map((each, i) => [`n${i + 1}`, each]))
}

const findViolations = (ledger: Ledger, stores: Map<string, StoreContents>): readonly string[] =>
  checkStores(ledger, stores, () => REPLICAS).wrong

test('a read may return an unacknowledged write, but never an older version than an earlier read', () => {
  const ledger = createLedger()
  ledger.beginWrite(0)
  ledger.recordRead(0, ledger.minVersion(0), ledger.formatValue(0, 2))
  expect(ledger.violations).toEqual([])
  expect(ledger.minVersion(0)).toBe(2)
  ledger.recordRead(0, ledger.minVersion(0), ledger.formatValue(0, 1))
  ledger.recordRead(0, ledger.minVersion(0), ledger.formatValue(0, 3))
  ledger.recordRead(0, ledger.minVersion(0), null)
  ledger.recordRead(0, ledger.minVersion(0), ledger.formatValue(1, 2))
  expect(ledger.violations).toEqual([
    'customer 000000 is stale: version 1, not version 2',
    'customer 000000 is ahead: version 3, tried version 2',
    'customer 000000 is lost: nothing, not version 2',
    'customer 000000 reads what was never written',
  ])
})

test('a deleted row that reappears is a violation', () => {
  const ledger = createLedger()
  ledger.beginDelete(1)
  ledger.recordRead(1, ledger.minVersion(1), ledger.formatValue(1, 1))
  ledger.recordAck(1, DELETED, 'QUORUM')
  ledger.recordRead(1, ledger.minVersion(1), null)
  expect(ledger.violations).toEqual([])
  ledger.recordRead(1, ledger.minVersion(1), ledger.formatValue(1, 1))
  expect(ledger.violations).toEqual(['customer 000001 is stale: version 1, not deleted'])
})

test('a QUORUM write must be on a majority of replicas, and an ALL write on every replica', () => {
  const ledger = createLedger()
  expect(checkStores(ledger, createStores([1, 1], [1, 1], [0, 1]), () => REPLICAS)).toEqual({
    ...{ whole: 1, partly: 1, wrong: [] },
  })
  expect(findViolations(ledger, createStores([1, 1], [0, 1], [0, 1]))).toEqual([
    'customer 000000: version 1 was acknowledged, and is on 1 of 3',
  ])
  ledger.recordAck(0, 1, 'ALL')
  expect(findViolations(ledger, createStores([1, 1], [1, 1], [0, 1]))).toEqual([
    'customer 000000: version 1 was acknowledged at ALL, n3 has nothing',
  ])
})

test('a row on a non-replica, or a version that no client wrote, is a violation', () => {
  const ledger = createLedger()
  expect(findViolations(ledger, createStores([1, 1], [1, 1], [1, 1], [0, 1]))).toEqual([
    'customer 000001: n4 stores it but is not a replica',
  ])
  expect(findViolations(ledger, createStores([1, 2], [1, 1], [1, 1]))).toEqual([
    'customer 000001: n1 has version 2, never tried',
  ])
  const stores = createStores([1, 1], [1, 1], [1, 1])
  stores.set('n1', { versions: Uint32Array.of(1, 1), unexpected: ['a row x that nobody wrote'] })
  expect(findViolations(ledger, stores)).toEqual(['n1 has a row x that nobody wrote'])
})
