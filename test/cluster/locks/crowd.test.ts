/** Very many who wait for one lock. */
import { expect, test } from '@jest/globals'
import { NOTIFIED_QUEUE_HEAD_LENGTH } from '../../../src/cluster/locks/proposer.js'
import { Stage } from './stage.js'

/** What one agent is told at each hand-over, for so many who wait there, who get it in their order. */
function toldAtEach(waiting: number): number[] {
  const stage = new Stage(1, 1)
  const { world } = stage
  const claims = Array.from({ length: waiting }, (_, i) => ({ claim: i + 1, name: 'a', note: '' }))
  world.tell(stage.host('n1'), { kind: 'lock.acquire', claims })
  let last = stage.granted(1)
  return [2, 3, 4, 5].map((claim) => {
    const before = world.told.length
    stage.release('n1', claim - 1)
    const next = stage.granted(claim)
    expect(next.token).toBeGreaterThan(last.token)
    last = next
    world.run(100)
    return world.told.length - before
  })
}

test('a hand-over costs as much whether a hundred wait or a thousand, and goes to the next in line', () => {
  const few = toldAtEach(100)
  expect(toldAtEach(1000)).toEqual(few)
  // Who gave it back and who has it are told, and of the others those who come next.
  expect(Math.max(...few)).toBeLessThanOrEqual(NOTIFIED_QUEUE_HEAD_LENGTH + 1)
})

test('whoever waits is told at first why, and again once its turn is near or nobody can have it', () => {
  const stage = new Stage(1, 1)
  const claims = Array.from({ length: 3 * NOTIFIED_QUEUE_HEAD_LENGTH }, () => stage.ask('n1', 'a'))
  const [first = 0, second = 0] = claims
  const last = claims.at(-1) ?? 0
  const held = stage.granted(first)
  expect(stage.told('lock.waiting', last)).toMatchObject([{ value: { token: held.token } }])
  stage.release('n1', first)
  const next = stage.granted(second)
  expect(stage.told('lock.waiting', claims[2] ?? 0)).toMatchObject([
    { value: { token: held.token } },
    { value: { token: next.token } },
  ])
  expect(stage.told('lock.waiting', last)).toHaveLength(1)
  for (const claim of claims.slice(1, -2)) {
    stage.granted(claim)
    stage.release('n1', claim)
  }
  const before = stage.granted(claims.at(-2) ?? 0)
  expect(stage.told('lock.waiting', last).at(-1)).toMatchObject({ value: { token: before.token } })
})
