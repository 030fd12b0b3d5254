/** Tests crash detection when another process binds the address before the crash is proved. */
import { describe, expect, test } from '@jest/globals'
import type { Millis } from '../../../src/base/machine.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World, WorldOptions } from '../../../simulations/engine/world.ts'
import { seeds } from '../../harness/soak.ts'
import { findEvents, formCluster, hasGossipConverged, nth, sumCounter } from './cluster-helpers.ts'

const CRASH_TIMEOUT_MS: Millis = 400
const START_DELAYS_MS = [0, 50, 200, 350]

/** Kills a process, and starts the next one on its host after a delay. */
function restart(
  size: number,
  options: WorldOptions,
  delay: Millis,
  start: (world: World, host: VirtualHost) => void,
) {
  const { world, hosts } = formCluster(size, options, 5000 + 137 * (options.seed % 20))
  const host = nth(hosts, 1)
  const { hostId } = host
  const since = world.now
  world.crash(host)
  world.run(delay)
  start(world, host)
  world.run(8000)
  const downs = findEvents(world, 'member.down', since).filter(
    ({ by, event }) => by !== host.name && event.member.hostId === hostId,
  )
  return { world, downAfter: downs.map(({ at }) => at - since) }
}

function startSuccessor(world: World, host: VirtualHost): void {
  world.loseDisk(host)
  world.start(host, world.seedsOf(host))
}

describe.each(seeds(1, 3))('seed %i', (seed) => {
  test.each([
    { size: 2, deadline: 550 },
    { size: 3, deadline: 550 },
    { size: 4, deadline: 700 },
    { size: 10, deadline: 800 },
  ])('a successor does not delay the proof among $size members', ({ size, deadline }) => {
    for (const delay of START_DELAYS_MS) {
      const { downAfter } = restart(size, { seed }, delay, startSuccessor)
      expect(downAfter).toHaveLength(size - 1)
      expect(Math.min(...downAfter)).toBeGreaterThanOrEqual(CRASH_TIMEOUT_MS)
      expect(Math.max(...downAfter)).toBeLessThan(deadline)
    }
  })

  test.each([
    { roundTrip: 2, loss: 0 },
    { roundTrip: 150, loss: 0 },
    { roundTrip: 150, loss: 0.1 },
  ])(
    'a restart with the same disk proves nothing, at $roundTrip ms and a loss of $loss',
    ({ roundTrip, loss }) => {
      const link = { delay: { kind: 'constant', of: roundTrip / 2 }, loss } as const
      for (const size of [2, 5])
        for (const delay of START_DELAYS_MS) {
          const { world, downAfter } = restart(size, { seed, link }, delay, (world, host) =>
            world.start(host, seed % 2 === 0 ? world.seedsOf(host) : []),
          )
          expect({ size, delay, downAfter }).toEqual({ size, delay, downAfter: [] })
          expect(sumCounter(world, 'verdicts.proved')).toBe(0)
        }
    },
  )

  test('an agent of another cluster proves nothing, so the suspicion runs its course', () => {
    const { world, downAfter } = restart(3, { seed }, 200, (world, host) => {
      host.cluster = 'elsewhere'
      startSuccessor(world, host)
    })
    expect(downAfter).toHaveLength(2)
    expect(sumCounter(world, 'verdicts.proved')).toBe(0)
  })

  test('an agent that advertises another address proves nothing, because the route may be wrong', () => {
    const { world, downAfter } = restart(3, { seed }, 200, (world, host) => {
      host.advertised = '10.9.9.9:7946'
      startSuccessor(world, host)
    })
    expect(downAfter).toHaveLength(2)
    expect(Math.min(...downAfter)).toBeGreaterThan(1000)
    expect(sumCounter(world, 'verdicts.proved', [world.host('n1'), world.host('n3')])).toBe(0)
  })

  test('a successor proves nothing if crashTimeout is 0', () => {
    const options = { seed, settings: { crashTimeout: 0 } }
    const { world, downAfter } = restart(3, options, 200, startSuccessor)
    expect(downAfter).toHaveLength(2)
    expect(sumCounter(world, 'verdicts.proved')).toBe(0)
  })

  test('two agents that swap their addresses, and keep their disks, stay up', () => {
    const { world, hosts } = formCluster(5, { seed })
    const one = nth(hosts, 1)
    const other = nth(hosts, 2)
    const first = one.address
    const second = other.address
    world.crash(one)
    world.crash(other)
    world.move(one, '10.9.9.9:7946')
    world.move(other, first)
    world.move(one, second)
    world.run(100)
    for (const host of [one, other]) world.start(host, world.seedsOf(host))
    world.run(10_000)
    expect(findEvents(world, 'member.down')).toEqual([])
    expect(hasGossipConverged(world)).toBe(true)
  })
})
