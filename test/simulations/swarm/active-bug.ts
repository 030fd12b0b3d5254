/**
 * Selects the planted bug that is active in this worker thread, as given by each task.
 *
 * Data derived from a ring record is cached by digest, and two runs of one seed produce the same
 * records. The cache is therefore flushed before each run, so that one bug is not detected through
 * state that another left behind.
 */
import { parentPort } from 'node:worker_threads'
import { assert, assertDefined } from '../../../src/base/assert.ts'
import {
  encodeRecord,
  decodeRecord,
  type EncodedRecord,
} from '../../../src/cluster/record/record-codec.ts'
import { bootstrapRing } from '../../cluster/fixture.ts'
import { NO_BUG, type PlantedTask } from './planted-task.ts'

/** More records than the cache holds. */
const EVICTION_RECORD_COUNT = 200
const { record } = bootstrapRing('n1')
const evictionRecords = Array.from({ length: EVICTION_RECORD_COUNT }, (_, attempt) =>
  assertDefined(encodeRecord({ ...record, attempt }), 'a record that fits'),
)
let previousRecord = flushRecordCache()

let activeBug = NO_BUG

/** @public The code that switches.ts generates calls this. */
export function isBugActive(bug: number): boolean {
  return bug === activeBug
}

parentPort?.on('message', ({ bug }: Pick<PlantedTask, 'bug'>) => {
  activeBug = NO_BUG
  const currentRecord = flushRecordCache()
  assert(currentRecord !== previousRecord, 'the record cache was flushed')
  previousRecord = currentRecord
  activeBug = bug
})

/**
 * Evicts the cache by decoding unrelated records.
 * @returns the first of them, newly decoded
 */
function flushRecordCache(): EncodedRecord {
  const decoded = evictionRecords.map(({ bytes }) =>
    assertDefined(decodeRecord(bytes), 'a record that can be read'),
  )
  return assertDefined(decoded[0], 'the first')
}
