/**
 * If a node leaves right after joining, its pending join rumor and its leave merge into one rumor,
 * which peers must not treat as a sign of life.
 */
import { expect, test } from '@jest/globals'
import { World } from '../../../simulations/engine/world.ts'

test.each([1, 2, 3, 4, 5])(
  'a member that leaves right after joining is left, not down (seed %i)',
  (seed) => {
    const world = new World({ seed })
    const [alice] = world.boot(1)
    const bob = world.add('bob')
    world.run(1000)
    world.start(bob, alice === undefined ? [] : [alice.address])
    const isBobUp = (): boolean =>
      world.events.some(
        ({ by, event }) => by === 'n1' && event.kind === 'member.up' && event.member.name === 'bob',
      )
    expect(world.until(isBobUp, 5000, 1)).toBeDefined()
    world.run(5)
    world.sendCommand(bob, { kind: 'leave' })
    world.run(20)
    const kinds = world.events.filter(({ by }) => by === 'n1').map(({ event }) => event.kind)
    expect(kinds).toContain('member.left')
    world.crash(bob)
    world.run(20_000)
    expect(world.events.map(({ event }) => event.kind)).not.toContain('member.down')
  },
)
