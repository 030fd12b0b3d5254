/**
 * Selects the planted bug that is active in this worker thread, as given by each task.
 *
 * Data derived from a ring record is cached by digest, and two runs of one seed produce the same
 * records. The cache is therefore flushed before each run, so that one bug is not detected through
 * state that another left behind.
 */
import { parentPort } from 'node:worker_threads'
import { assert, assertDefined } from '../../src/base/assert.js'
import {
  encodeRecord,
  decodeRecord,
  type EncodedRecord,
} from '../../src/cluster/record/record-codec.js'
import { founders } from '../cluster/fixture.js'
import { NONE, type PlantedTask } from './planted-task.js'

/** More records than the cache holds. */
const OTHERS = 200
const { record } = founders('n1')
const others = Array.from({ length: OTHERS }, (_, attempt) =>
  assertDefined(encodeRecord({ ...record, attempt }), 'a record that fits'),
)
let before = forget()

/** @public The index of the active bug. The code that switches.ts generates reads it. */
export let chosen = NONE

parentPort?.on('message', ({ bug }: PlantedTask) => {
  chosen = NONE
  const now = forget()
  assert(now !== before, 'the record cache was flushed')
  before = now
  chosen = bug
})

/**
 * Evicts the cache by decoding unrelated records.
 * @returns the first of them, newly decoded
 */
function forget(): EncodedRecord {
  const read = others.map(({ bytes }) =>
    assertDefined(decodeRecord(bytes), 'a record that can be read'),
  )
  return assertDefined(read[0], 'the first')
}
