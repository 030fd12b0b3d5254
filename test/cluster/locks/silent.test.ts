/**
 * Tests single-attempt acquisition of locks whose holder crashed without releasing them, in virtual
 * time.
 */
import { expect, test } from '@jest/globals'
import { Stage, TTL } from './stage.js'

/**
 * Returns the kind of the first event for a request, which is all that a single-attempt caller
 * sees.
 */
function firstWord(stage: Stage, claim: number): string | undefined {
  const find = () =>
    stage.world.told.find(({ event }) => 'claim' in event && event.claim === claim)?.event.kind
  stage.world.until(() => find() !== undefined, 1000, 1)
  return find()
}

/** Requests the lock, and withdraws the request unless the first event is a grant. */
function tryOnce(stage: Stage, by: string): string | undefined {
  const claim = stage.ask(by, 'nightly')
  const word = firstWord(stage, claim)
  if (word !== 'lock.granted') stage.release(by, claim)
  return word
}

test.each([
  ['every agent', ['n1', 'n2', 'n3'], true],
  ['the agent of the holder', ['n3'], true],
  ['the agent of the holder, without a restart,', ['n3'], false],
])('one TTL after a crash of %s a single attempt acquires the lock', (_, crashed, isBack) => {
  const stage = new Stage(3, 3)
  const { world } = stage
  const { token } = stage.granted(stage.ask('n3', 'nightly'))
  for (const name of crashed) world.crash(stage.host(name))
  if (isBack) for (const name of crashed) world.start(stage.host(name))
  world.run(TTL / 2)
  expect(tryOnce(stage, 'n1')).toBe('lock.waiting')
  world.run(TTL)
  const claim = stage.ask('n1', 'nightly')
  expect(firstWord(stage, claim)).toBe('lock.granted')
  expect(stage.granted(claim).token).toBeGreaterThan(token)
})

test('a single attempt on a lock with a live holder gets lock.waiting at once, even behind other waiters', () => {
  const stage = new Stage(3, 3)
  const { world } = stage
  const held = stage.ask('n3', 'nightly')
  stage.granted(held)
  stage.ask('n1', 'nightly')
  world.run(3 * TTL)
  for (const by of ['n1', 'n2']) {
    const asked = world.now
    expect(tryOnce(stage, by)).toBe('lock.waiting')
    expect(world.now - asked).toBeLessThan(50)
  }
  expect(stage.told('lock.lost', held)).toEqual([])
})
