/** Newcomers that do not come in: each is told why, and what it had asked for does not outlive it. */
import { expect, test } from '@jest/globals'
import { ringKeys } from '../../src/cluster/durable-ring.js'
import { founded, joiner, keyspace, recordOf, ringOf } from './ring-story.js'
import { nth, tales } from './story.js'

/** A ring in which a newcomer has asked to join, and waits for n3, which is down and has the only copy of some rows. */
function waiting() {
  const { world, hosts } = founded(3, { seed: 1 })
  keyspace(world, hosts, 1)
  const [n1, n3] = [nth(hosts, 0), nth(hosts, 2)]
  world.crash(n3)
  world.run(15_000)
  const newcomer = joiner(world, 'n4')
  world.run(5000)
  expect(ringOf(n1).intents.map(({ wish }) => wish.kind)).toEqual(['join'])
  return { world, n1, n3, newcomer }
}

test('a newcomer on an earlier copy of its disk is told to begin anew, and then joins', () => {
  const { world, n1, n3, newcomer } = waiting()
  world.crash(newcomer)
  newcomer.disk.delete(ringKeys.record)
  for (const host of [newcomer, n3]) world.start(host, world.seedsOf(host))
  world.run(10_000)
  expect(tales(world, 'ring.muted').map(({ by }) => by)).toEqual(['n4'])
  expect(tales(world, 'ring.refused').map(({ event }) => event)).toMatchObject([
    { wish: 'join', steps: [{ do: 'stop', node: 'n4' }, { do: 'join' }] },
  ])
  world.crash(newcomer)
  world.loseDisk(newcomer)
  world.start(newcomer, world.seedsOf(newcomer))
  world.run(30_000)
  expect(recordOf(n1).members.map(({ hostId }) => hostId)).toContain(newcomer.hostId)
})

test.each(['left', 'removed'] as const)(
  'the request of a dead newcomer ends once that is forgotten, as %s',
  (as) => {
    const { world, n1, newcomer } = waiting()
    world.crash(newcomer)
    world.run(15_000)
    expect(ringOf(n1).intents).toHaveLength(1)
    world.tell(n1, { kind: 'ban', hostId: newcomer.hostId, as })
    world.run(5000)
    expect(world.live.flatMap((host) => [...ringOf(host).intents, ...ringOf(host).holds])).toEqual(
      [],
    )
  },
)
