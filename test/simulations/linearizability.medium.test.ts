/** Tests the linearizability checker against a search through all orders of small histories. */
import { expect, test } from '@jest/globals'
import {
  findLinearizabilityViolation,
  type RegisterOperation,
} from '../../simulations/checkers/linearizability.ts'
import { Random } from '../../src/base/random.ts'

const HISTORIES = 12_000

/** The definition of linearizability. A write of unknown outcome that never applies comes last. */
function hasValidOrder(left: readonly RegisterOperation[], current: string | null = null): boolean {
  if (left.length === 0) return true
  return left.some((next, index) => {
    if (left.some(({ end }) => end < next.start)) return false
    if (next.kind === 'read' && next.value !== current) return false
    return hasValidOrder(left.toSpliced(index, 1), next.value)
  })
}

/** Draws a valid history with many deletes and equal times, then changes the result of some reads. */
function drawHistory(random: Random): RegisterOperation[] {
  const spread = random.pick([2, 4, 8])
  const values: (string | null)[] = [null]
  const valid = Array.from({ length: 3 + random.int(7) }, (_, index): RegisterOperation => {
    const start = 2 * index - random.int(spread)
    const end = random.int(8) === 0 ? Infinity : 2 * index + random.int(spread)
    const kind = random.pick(['read', 'write'] as const)
    if (kind === 'write') values.push(random.int(3) === 0 ? null : `v${index}`)
    return { kind, value: values.at(-1) ?? null, start, end }
  })
  return valid.map((operation) =>
    operation.kind === 'read' && random.int(3) === 0
      ? { ...operation, value: random.int(2) === 0 ? null : random.pick(values) }
      : operation,
  )
}

function write(value: string | null, start: number, end = start + 1): RegisterOperation {
  return { kind: 'write', value, start, end }
}

function read(value: string | null, start: number, end = start + 1): RegisterOperation {
  return { kind: 'read', value, start, end }
}

function isAccepted(...history: RegisterOperation[]): boolean {
  return findLinearizabilityViolation(history) === undefined
}

test('the linearizability checker agrees with a search through all orders', () => {
  const random = Random.from(1)
  const histories = Array.from({ length: HISTORIES }, () => drawHistory(random))
  expect(histories.find((each) => isAccepted(...each) !== hasValidOrder(each))).toBeUndefined()
  const accepted = histories.filter((each) => isAccepted(...each)).length
  expect(Math.min(accepted, HISTORIES - accepted)).toBeGreaterThan(HISTORIES / 10)
})

test('a value that returns after a later write is not linearizable, even if its write is still running', () => {
  const history = [write('a', 0, 20), read('a', 2), write('b', 4), read('b', 6)]
  expect(isAccepted(...history, read('b', 22))).toBe(true)
  expect(isAccepted(...history, read('a', 22))).toBe(false)
})

test('a delete of unknown outcome explains the loss of one value, but not of two', () => {
  const history = [write(null, 0, Infinity), write('a', 2), read(null, 4), write('b', 6)]
  expect(isAccepted(...history)).toBe(true)
  expect(isAccepted(...history, read(null, 8))).toBe(false)
})

test('a value that no client wrote is not linearizable', () => {
  expect(isAccepted(write('a', 0), read('b', 2))).toBe(false)
})

test('the linearizability checker rejects a history with two writes of one value', () => {
  expect(() => isAccepted(write('a', 0), write('a', 2))).toThrow()
})
