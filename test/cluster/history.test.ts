/**
 * Tests the stored history of ring records: it respects its limits, survives restarts, and accepts
 * only records that the hash chain verifies.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import { restoreRing, ringKeys } from '../../src/cluster/changes/wire/durable-ring.ts'
import { RecordLog } from '../../src/cluster/changes/state/log.ts'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { RingOutbox } from '../../src/cluster/changes/state/ring-outbox.ts'
import { applyChanges, bootstrapRing } from './fixture.ts'

const LARGE_LIMITS = { historyEpochs: 100, historyBytes: 1_000_000 }

/** Builds a chain of records, each of which changes a setting. */
function createChain(length: number): EncodedRecord[] {
  const records = [bootstrapRing('n1', 'n2', 'n3')]
  while (records.length < length) {
    const value = `${300 + records.length}`
    const change = { kind: 'configure', name: 'autoReplaceAfter', value } as const
    records.push(applyChanges(assertDefined(records.at(-1), 'a parent'), [change]))
  }
  return records
}

/** A record log on an in-memory disk. */
class LogFixture {
  readonly disk: Map<string, Uint8Array>
  readonly log: RecordLog
  private readonly outbox = new RingOutbox()

  constructor(limits = LARGE_LIMITS, disk = new Map<string, Uint8Array>()) {
    this.disk = disk
    const found = restoreRing(disk)
    if (found.kind === 'damaged') throw new Error(`damaged: ${found.key}`)
    this.log = new RecordLog(this.outbox, limits, found.ring)
    this.flushToDisk()
  }

  append(records: readonly EncodedRecord[]): void {
    this.log.append(records)
    this.flushToDisk()
  }

  prepend(records: readonly EncodedRecord[]): number {
    const count = this.log.prepend(records)
    this.flushToDisk()
    return count
  }

  get epochs(): number[] {
    return this.log.history.map(({ record }) => record.epoch)
  }

  private flushToDisk(): void {
    while (!this.outbox.isEmpty)
      for (const task of this.outbox.drain()) {
        if (task.kind !== 'persist') continue
        if (task.bytes === null) this.disk.delete(task.key)
        else this.disk.set(task.key, task.bytes)
        if (task.key === ringKeys.record) this.log.handlePersisted()
      }
  }
}

test('records appended one at a time survive a restart', () => {
  const fixture = new LogFixture()
  const records = createChain(6)
  for (const encoded of records) fixture.append([encoded])
  expect(fixture.epochs).toEqual([1, 2, 3, 4, 5, 6])
  const restarted = new LogFixture(LARGE_LIMITS, fixture.disk)
  expect(restarted.log.history.map(({ digest }) => digest)).toEqual(
    records.map(({ digest }) => digest),
  )
  restarted.append(createChain(7).slice(6))
  expect(new LogFixture(LARGE_LIMITS, restarted.disk).epochs).toEqual([1, 2, 3, 4, 5, 6, 7])
})

test('the history is trimmed to its record and byte limits, in memory and on disk', () => {
  const limitedByCount = new LogFixture({ ...LARGE_LIMITS, historyEpochs: 3 })
  for (const encoded of createChain(9)) limitedByCount.append([encoded])
  expect(limitedByCount.epochs).toEqual([7, 8, 9])
  expect([...limitedByCount.disk.keys()].sort()).toEqual([
    'ring/history/7',
    'ring/history/8',
    ringKeys.record,
  ])
  const size = assertDefined(createChain(9).at(-1), 'the last').bytes.length
  const limitedBySize = new LogFixture(
    { ...LARGE_LIMITS, historyBytes: size * 2.5 },
    limitedByCount.disk,
  )
  expect(limitedBySize.epochs).toEqual([8, 9])
  const withoutHistory = new LogFixture({ ...LARGE_LIMITS, historyBytes: 0 }, limitedBySize.disk)
  expect(withoutHistory.epochs).toEqual([9])
  expect([...withoutHistory.disk.keys()]).toEqual([ringKeys.record])
})

test('all records of a batch are persisted', () => {
  const fixture = new LogFixture()
  fixture.append(createChain(5))
  expect(new LogFixture(LARGE_LIMITS, fixture.disk).epochs).toEqual([1, 2, 3, 4, 5])
})

test('a record after a gap resets the history, and its ancestors can be backfilled', () => {
  const records = createChain(9)
  const fixture = new LogFixture()
  fixture.append(records.slice(0, 3))
  fixture.append(records.slice(7, 8))
  expect(fixture.epochs).toEqual([8])
  expect([...fixture.disk.keys()]).toEqual([ringKeys.record])
  expect(fixture.prepend(records.slice(4, 7))).toBe(3)
  expect(fixture.prepend(records.slice(0, 4))).toBe(4)
  expect(fixture.epochs).toEqual([1, 2, 3, 4, 5, 6, 7, 8])
  expect(new LogFixture(LARGE_LIMITS, fixture.disk).epochs).toEqual(fixture.epochs)
})

test('backfill rejects a record that is not an ancestor', () => {
  const records = createChain(5)
  const fixture = new LogFixture()
  fixture.append(records.slice(4))
  const third = assertDefined(records[2], 'the third')
  const forged = assertDefined(
    encodeRecord({ ...third.record, why: ['never agreed on'] }),
    'a record',
  )
  expect(fixture.prepend([forged])).toBe(0)
  expect(fixture.prepend([forged, ...records.slice(3, 4)])).toBe(1)
  expect(fixture.epochs).toEqual([4, 5])
  expect(fixture.prepend(records.slice(0, 1))).toBe(0)
})

test('history entries of another chain are deleted at startup', () => {
  const fixture = new LogFixture()
  fixture.append(createChain(4))
  const other = bootstrapRing('n1', 'n2')
  fixture.disk.set(ringKeys.record, other.bytes)
  const restarted = new LogFixture(LARGE_LIMITS, fixture.disk)
  expect(restarted.epochs).toEqual([1])
  expect([...restarted.disk.keys()]).toEqual([ringKeys.record])
})

test('restoring reports the key of a corrupt history entry', () => {
  const disk = new Map([['ring/history/7', new Uint8Array([1, 2, 3])]])
  expect(restoreRing(disk)).toEqual({ kind: 'damaged', key: 'ring/history/7' })
})
