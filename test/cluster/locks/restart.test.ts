/** Agents and voters that start again. */
import { expect, test } from '@jest/globals'
import { readLockMessage } from '../../../src/cluster/locks/lock-message.js'
import { Stage } from './stage.js'

test('once a voter that has started is quiet no more, another one may stop', () => {
  const stage = new Stage(4, 3)
  const { world } = stage
  const [n1, n2] = [stage.host('n1'), stage.host('n2')]
  stage.granted(stage.ask('n4', 'before'))
  const isQuiet = (): boolean => n1.node?.locks.isQuiet(world.now) === true
  expect(isQuiet()).toBe(false)
  world.crash(n1)
  world.start(n1)
  expect(isQuiet()).toBe(true)
  expect(world.until(() => !isQuiet(), 5000, 10)).toBeDefined()
  world.crash(n2)
  const asked = world.now
  expect(stage.granted(stage.ask('n4', 'after')).at - asked).toBeLessThan(100)
})

test.each([1500, 1650, 1800])(
  'an old disk is noticed by the renewals of a holder with the ttl of earlier releases, %i ms later',
  (offset) => {
    const stage = new Stage(5, 3, { ttl: 5000, ttls: { n4: 10_000 } })
    const { world } = stage
    const [n1, n2, n3] = [stage.host('n1'), stage.host('n2'), stage.host('n3')]
    world.run(5000)
    const old = new Map(n1.disk)
    world.crash(n3)
    const held = stage.ask('n4', 'doc')
    stage.granted(held)
    world.run(3000)
    world.start(n3)
    world.run(4000 + offset)
    world.crash(n2)
    world.crash(n1)
    n1.disk.clear()
    for (const [key, bytes] of old) n1.disk.set(key, bytes)
    world.start(n1)
    world.run(1700)
    const next = stage.ask('n5', 'doc')
    world.run(3000)
    expect(stage.told('lock.lost', held)).toEqual([])
    expect(stage.told('lock.granted', next)).toEqual([])
  },
)

test('an agent that starts again is not promised the ballot in which it has proposed before', () => {
  const stage = new Stage(4, 3)
  const { world } = stage
  const { network } = world
  // All voters promise the first ballot, and only n1 hears its proposal.
  network.onSent = ({ from, bytes }) => {
    const body = readLockMessage(bytes)?.body
    if (body?.kind === 'asks' && body.asks[0]?.kind === 'accept')
      network.passes = (sender, to) => sender !== from || to.name === 'n1'
  }
  stage.ask('n4', 'doc')
  world.run(50)
  world.crash(stage.host('n4'))
  network.onSent = undefined
  network.passes = (from, to) => from.name !== 'n1' && to.name !== 'n1'
  world.start(stage.host('n4'))
  const held = stage.ask('n4', 'doc')
  stage.granted(held, 5000)
  network.passes = () => true
  const other = stage.ask('n1', 'doc')
  world.run(3000)
  expect(stage.told('lock.lost', held)).toEqual([])
  expect(stage.told('lock.granted', other)).toEqual([])
})
