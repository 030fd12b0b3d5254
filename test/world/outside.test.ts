/**
 * Tests joins that cannot proceed: the joining node reports why, and its request ends when the node
 * is removed.
 */
import { expect, test } from '@jest/globals'
import { ringKeys } from '../../src/cluster/durable-ring.js'
import { founded, joiner, keyspace, recordOf, ringOf } from './ring-story.js'
import { nth, tales } from './story.js'

/**
 * Creates a ring in which a join is blocked because n3 is down and holds the only replica of some
 * ranges.
 */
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

test('a joining node with a rolled-back disk is advised to start over, and joins with an empty disk', () => {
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
  "a dead node's join request ends once the node is marked %s",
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
