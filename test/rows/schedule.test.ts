/** Who compares a piece: its first replica that is there, or whoever learns that one of them is wrong. */
import { expect, test } from '@jest/globals'
import { known } from '../../src/base/assert.js'
import { EVERY, RepairSchedule } from '../../src/rows/repair/schedule.js'
import { shareOf } from '../../src/ring/range.js'
import { nextToken } from '../../src/ring/token.js'
import { founders, idOf, withKeyspace } from '../cluster/fixture.js'

const { record } = withKeyspace(founders('n1', 'n2', 'n3'), 3)
const MINUTE = 60_000
const WHOLE = { isWhole: true, isEqual: true, isHeld: false }

test('whoever learns of a dispute leads rounds until the replicas are equal', () => {
  const self = idOf('n2')
  const rota = new RepairSchedule({ self, isPresent: () => true, floorOf: () => 0 })
  rota.under(record, 1, 0)
  const led: (readonly string[])[] = []
  for (let piece = rota.next(0); piece !== undefined; piece = rota.next(0)) {
    led.push(piece.replicas)
    rota.ended(piece, WHOLE, 0)
  }
  expect(led.length).toBeGreaterThan(0)
  expect(led.every(([first]) => first === self)).toBe(true)
  const other = known(
    rota.pieces.find(({ replicas: [first] }) => first !== self),
    'a piece of another',
  )
  rota.dispute(other.keyspace, other.range.right)
  expect(rota.next(0)).toBe(other)
  rota.ended(other, { ...WHOLE, isEqual: false }, 0)
  expect(rota.next(MINUTE - 1)).toBeUndefined()
  expect(rota.next(MINUTE)).toBe(other)
  rota.ended(other, WHOLE, MINUTE)
  expect(rota.next(2 * MINUTE)).toBeUndefined()
})

test('what was equal while rows of others were left is compared once more when they are gone', () => {
  const self = idOf('n1')
  const rota = new RepairSchedule({ self, isPresent: () => true, floorOf: () => 0 })
  rota.under(record, 1, 0)
  const first = known(rota.next(0), 'a piece')
  for (let piece = rota.next(0); piece !== undefined; piece = rota.next(0))
    rota.ended(piece, { ...WHOLE, isHeld: piece === first }, 0)
  expect([rota.isHeld, rota.next(MINUTE)]).toEqual([true, undefined])
  rota.free()
  expect([rota.isHeld, rota.next(MINUTE)]).toEqual([false, first])
})

test('whoever comes back while a piece is compared has it compared again', () => {
  const rota = new RepairSchedule({ self: idOf('n1'), isPresent: () => true, floorOf: () => 0 })
  rota.under(record, 1, 0)
  const piece = known(rota.next(0), 'a piece')
  rota.returned(idOf('n3'))
  rota.ended(piece, { ...WHOLE, isWhole: false }, 0)
  expect(rota.next(0)).toBe(piece)
  rota.ended(piece, WHOLE, 0)
  expect(rota.next(0)).not.toBe(piece)
})

test('a clock that was a year ahead puts off no round once it is set back', () => {
  const YEAR = 365 * 24 * 60 * MINUTE
  let floor = 0
  const rota = new RepairSchedule({ self: idOf('n1'), isPresent: () => true, floorOf: () => floor })
  const all = (now: number): number => {
    rota.under(record, 1, now)
    let count = 0
    for (let piece = rota.next(now); piece !== undefined; piece = rota.next(now), count++)
      rota.ended(piece, WHOLE, now)
    return count
  }
  const count = all(YEAR)
  expect(count).toBeGreaterThan(0)
  floor = YEAR
  expect([all(0), all(EVERY - 1), all(EVERY), all(EVERY + MINUTE)]).toEqual([0, 0, count, 0])
})

test('a clock that is two minutes behind does not have a node repeat the rounds of another', () => {
  const now = 10 * EVERY
  let floor = 0
  const rota = new RepairSchedule({ self: idOf('n2'), isPresent: () => true, floorOf: () => floor })
  rota.under(record, 1, 0)
  const led = rota.pieces.filter(({ replicas }) => replicas[0] === idOf('n2'))
  for (const piece of led) rota.ended(piece, WHOLE, now)
  expect(rota.next(now)).toBeDefined()
  floor = now + MINUTE
  expect(rota.next(now)).toBeUndefined()
})

test.each([
  [1, 8],
  [16, 12],
])('in a store that has grown %i times, a piece that fails is halved %i times', (size, times) => {
  const rota = new RepairSchedule({ self: idOf('n1'), isPresent: () => true, floorOf: () => 0 })
  rota.under(record, 0, 0)
  const before = rota.pieces.length
  rota.under(record, size, 0)
  for (let round = 0; round < 30; round++) rota.failed(known(rota.pieces[0], 'a piece'), 0)
  expect(rota.pieces.length - before).toBe(times)
})

test('a range between tokens that are neighbours is not halved into the whole ring', () => {
  // Where the best place for a token is taken, the planner gives it the next one.
  const [first, second, third] = record.members
  const tokens = [nextToken(known(first?.tokens[0], 'a token'))]
  const members = [first, second && { ...second, tokens }, third].flatMap((each) => each ?? [])
  const rota = new RepairSchedule({ self: idOf('n1'), isPresent: () => true, floorOf: () => 0 })
  rota.under({ ...record, members }, 1, 0)
  for (const piece of rota.pieces) for (const now of [0, MINUTE]) rota.failed(piece, now)
  expect(rota.pieces.reduce((sum, { range }) => sum + shareOf(range), 0)).toBeCloseTo(1)
})
