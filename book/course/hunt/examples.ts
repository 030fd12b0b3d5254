/** Short histories with a known answer, for the first check of chapter 35. */
import type { Millis } from '../../../src/base/machine.ts'
import type { History, Operation } from '../given/scenario.ts'

export interface Example {
  /** The first four are in the chapter's table. */
  readonly name: string
  readonly isViolation: boolean
  readonly history: History
}

function write(value: string, start: Millis, end: Millis, more?: Partial<Operation>): Operation {
  return { kind: 'write', node: 'n1', key: 'a', value, start, end, isOk: true, ...more }
}

function read(value: string, start: Millis, end: Millis, more?: Partial<Operation>): Operation {
  return write(value, start, end, { kind: 'read', node: 'n2', ...more })
}

function example(name: string, isViolation: boolean, ...operations: Operation[]): Example {
  return { name, isViolation, history: { operations, verdicts: [], end: 50_000 } }
}

const FAILED = { isOk: false }

export const EXAMPLES: readonly Example[] = [
  example('history A', true, write('v1', 0, 10), write('v2', 20, 30), read('v1', 40, 50)),
  example('history B', false, write('v1', 0, 10), write('v2', 20, 50), read('v1', 30, 60)),
  example('history C', false, write('v1', 0, 30), write('v2', 10, 40), read('v1', 50, 60)),
  example('history D', false, write('v1', 0, 10, FAILED), write('v2', 20, 30), read('v1', 40, 50)),
  example('a read of nothing after a write', true, write('v1', 0, 10), read('', 20, 30)),
  example('a read of a value that nobody wrote', true, read('v9', 0, 10)),
  example('a read of nothing before any write', false, read('', 0, 10), write('v1', 20, 30)),
  example('a read of a write in progress', false, write('v1', 0, 30), read('v1', 10, 20)),
  example('a read of a write that began later', false, read('v1', 0, 30), write('v1', 10, 20)),
  example('a read that misses a failed write', false, write('v1', 0, 10, FAILED), read('', 20, 30)),
  example('a read that fails', false, write('v1', 0, 10), read('', 20, 30, FAILED)),
  example('a read of another key', false, write('v1', 0, 10), read('', 20, 30, { key: 'b' })),
]
