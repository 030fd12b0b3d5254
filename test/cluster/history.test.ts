/**
 * Tests the stored history of ring records: it respects its limits, survives restarts, and accepts
 * only records that the hash chain verifies.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.js'
import { restoreRing, ringKeys } from '../../src/cluster/durable-ring.js'
import { RecordLog } from '../../src/cluster/changes/log.js'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.js'
import { RingOutbox } from '../../src/cluster/ring-outbox.js'
import { after, founders } from './fixture.js'

const WIDE = { historyRecords: 100, historyBytes: 1_000_000 }

/** Builds a chain of records, each of which changes a setting. */
function chain(length: number): EncodedRecord[] {
  const records = [founders('n1', 'n2', 'n3')]
  while (records.length < length) {
    const value = `${300 + records.length}`
    const wish = { kind: 'configure', name: 'autoReplaceAfter', value } as const
    records.push(after(assertDefined(records.at(-1), 'a parent'), [wish]))
  }
  return records
}

/** A record log on an in-memory disk. */
class Rig {
  readonly disk: Map<string, Uint8Array>
  readonly log: RecordLog
  private readonly outbox = new RingOutbox()

  constructor(bounds = WIDE, disk = new Map<string, Uint8Array>()) {
    this.disk = disk
    const found = restoreRing(disk)
    if (found.kind === 'damaged') throw new Error(`damaged: ${found.key}`)
    this.log = new RecordLog(this.outbox, bounds, found.ring)
    this.store()
  }

  learn(records: readonly EncodedRecord[]): void {
    this.log.append(records)
    this.store()
  }

  recall(records: readonly EncodedRecord[]): number {
    const count = this.log.prepend(records)
    this.store()
    return count
  }

  get epochs(): number[] {
    return this.log.history.map(({ record }) => record.epoch)
  }

  private store(): void {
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
  const rig = new Rig()
  const records = chain(6)
  for (const sealed of records) rig.learn([sealed])
  expect(rig.epochs).toEqual([1, 2, 3, 4, 5, 6])
  const again = new Rig(WIDE, rig.disk)
  expect(again.log.history.map(({ digest }) => digest)).toEqual(records.map(({ digest }) => digest))
  again.learn(chain(7).slice(6))
  expect(new Rig(WIDE, again.disk).epochs).toEqual([1, 2, 3, 4, 5, 6, 7])
})

test('the history is trimmed to its record and byte limits, in memory and on disk', () => {
  const few = new Rig({ ...WIDE, historyRecords: 3 })
  for (const sealed of chain(9)) few.learn([sealed])
  expect(few.epochs).toEqual([7, 8, 9])
  expect([...few.disk.keys()].sort()).toEqual(['ring/history/7', 'ring/history/8', ringKeys.record])
  const size = assertDefined(chain(9).at(-1), 'the last').bytes.length
  const small = new Rig({ ...WIDE, historyBytes: size * 2.5 }, few.disk)
  expect(small.epochs).toEqual([8, 9])
  const one = new Rig({ ...WIDE, historyBytes: 0 }, small.disk)
  expect(one.epochs).toEqual([9])
  expect([...one.disk.keys()]).toEqual([ringKeys.record])
})

test('all records of a batch are persisted', () => {
  const rig = new Rig()
  rig.learn(chain(5))
  expect(new Rig(WIDE, rig.disk).epochs).toEqual([1, 2, 3, 4, 5])
})

test('a record after a gap resets the history, and its ancestors can be backfilled', () => {
  const records = chain(9)
  const rig = new Rig()
  rig.learn(records.slice(0, 3))
  rig.learn(records.slice(7, 8))
  expect(rig.epochs).toEqual([8])
  expect([...rig.disk.keys()]).toEqual([ringKeys.record])
  expect(rig.recall(records.slice(4, 7))).toBe(3)
  expect(rig.recall(records.slice(0, 4))).toBe(4)
  expect(rig.epochs).toEqual([1, 2, 3, 4, 5, 6, 7, 8])
  expect(new Rig(WIDE, rig.disk).epochs).toEqual(rig.epochs)
})

test('backfill rejects a record that is not an ancestor', () => {
  const records = chain(5)
  const rig = new Rig()
  rig.learn(records.slice(4))
  const third = assertDefined(records[2], 'the third')
  const forged = assertDefined(
    encodeRecord({ ...third.record, why: ['never agreed on'] }),
    'a record',
  )
  expect(rig.recall([forged])).toBe(0)
  expect(rig.recall([forged, ...records.slice(3, 4)])).toBe(1)
  expect(rig.epochs).toEqual([4, 5])
  expect(rig.recall(records.slice(0, 1))).toBe(0)
})

test('history entries of another chain are deleted at startup', () => {
  const rig = new Rig()
  rig.learn(chain(4))
  const other = founders('n1', 'n2')
  rig.disk.set(ringKeys.record, other.bytes)
  const again = new Rig(WIDE, rig.disk)
  expect(again.epochs).toEqual([1])
  expect([...again.disk.keys()]).toEqual([ringKeys.record])
})

test('restoring reports the key of a corrupt history entry', () => {
  const disk = new Map([['ring/history/7', new Uint8Array([1, 2, 3])]])
  expect(restoreRing(disk)).toEqual({ kind: 'damaged', key: 'ring/history/7' })
})
