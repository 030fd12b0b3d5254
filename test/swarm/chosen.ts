/**
 * Which of the planted bugs is in force in this thread: every task says it. What is derived from a
 * ring record is remembered by its digest, and two tries of one seed make the same records: each try
 * begins with these forgotten, or a bug could be found by what another one left behind.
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

/** More records than are remembered. */
const OTHERS = 200
const { record } = founders('n1')
const others = Array.from({ length: OTHERS }, (_, attempt) =>
  assertDefined(encodeRecord({ ...record, attempt }), 'a record that fits'),
)
let before = forget()

/** @public The functions with planted bugs ask it: see switches.ts. */
export let chosen = NONE

parentPort?.on('message', ({ bug }: PlantedTask) => {
  chosen = NONE
  const now = forget()
  assert(now !== before, 'what an earlier try derived is forgotten')
  before = now
  chosen = bug
})

/** @returns the first of the others, as it was read anew */
function forget(): EncodedRecord {
  const read = others.map(({ bytes }) =>
    assertDefined(decodeRecord(bytes), 'a record that can be read'),
  )
  return assertDefined(read[0], 'the first')
}
