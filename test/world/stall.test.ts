/** Tests process pauses: a node that misses its own deadlines must not suspect its peers for it. */
import { describe, expect, test } from '@jest/globals'
import { seeds } from '../soak.js'
import { calledDown, formed, namesOf, nth, tales, viewOf, whole } from './story.js'

test('no healthy node is suspected if 8 of 32 nodes repeatedly pause for 8 s (seed 1)', () => {
  const { world, hosts } = formed(32, { seed: 1 })
  const slow = hosts.slice(3, 11)
  const since = world.now
  for (let cycle = 0; cycle < 2; cycle++) {
    for (const host of slow) world.after(cycle * 8500, () => world.stall(host, 8000))
  }
  world.run(17_000)
  const names = namesOf(slow)
  const healthy = (name: string): boolean => !names.includes(name)
  expect(calledDown(world, since).filter(healthy)).toEqual([])
  const suspected = tales(world, 'member.suspect', since).map(({ event }) => event.member.name)
  expect(suspected.filter(healthy)).toEqual([])
  expect(world.until(() => whole(world), 10_000, 500)).toBeDefined()
})

describe.each(seeds(2, 3, 4))('a node that pauses for 5 s (seed %i)', (seed) => {
  const { world, hosts } = formed(10, { seed })
  const sleeper = nth(hosts, 6)
  world.stall(sleeper, 5000)
  world.run(5000)
  const woke = world.now
  world.run(8000)

  test('reports the pause and worsens its local health', () => {
    const [stall] = tales(world, 'node.stalled')
    expect(stall?.by).toBe(sleeper.name)
    expect(stall?.event.millis).toBeGreaterThan(3500)
    const [health] = tales(world, 'health.changed', woke)
    expect(health?.event.score).toBeGreaterThan(0)
  })

  test('suspects no peer after resuming', () => {
    const accused = tales(world, 'member.suspect', woke).map(({ event }) => event.member.name)
    expect(accused.filter((name) => name !== sleeper.name)).toEqual([])
    expect(calledDown(world, woke).filter((name) => name !== sleeper.name)).toEqual([])
  })

  test('is up again on all nodes, with the same generation', () => {
    expect(whole(world)).toBe(true)
    expect(viewOf(world, sleeper).health).toBe(0)
    expect(tales(world, 'self.reborn')).toEqual([])
  })
})

test('no node is marked down if all pause together, as in a machine suspend (seed 5)', () => {
  const { world, hosts } = formed(8, { seed: 5 })
  for (const host of hosts) world.stall(host, 60_000)
  world.run(65_000)
  expect(calledDown(world)).toEqual([])
  expect(whole(world)).toBe(true)
})

test('repeated one-second pauses get no node marked down (seed 6)', () => {
  const { world, hosts } = formed(8, { seed: 6 })
  for (let start = 0; start < 20_000; start += 1500) {
    world.after(start, () => world.stall(nth(hosts, 2), 1000))
  }
  world.run(26_000)
  expect(calledDown(world)).toEqual([])
  expect(whole(world)).toBe(true)
})

test('a node isolated for three seconds suspects no peer (seed 8)', () => {
  const { world, hosts } = formed(8, { seed: 8 })
  const alone = nth(hosts, 3)
  world.network.passes = (from, to) => from !== alone && to !== alone
  world.run(3000)
  world.network.passes = () => true
  world.run(8000)
  const said = tales(world, 'member.suspect').filter(({ by }) => by === alone.name)
  expect(said).toEqual([])
  expect(tales(world, 'member.down').filter(({ by }) => by === alone.name)).toEqual([])
  expect(viewOf(world, alone).counters['probes.void']).toBeGreaterThan(0)
  expect(whole(world)).toBe(true)
})

test('a permanently isolated node eventually marks all peers down (seed 9)', () => {
  const { world, hosts } = formed(5, { seed: 9 })
  const alone = nth(hosts, 3)
  world.network.passes = (from, to) => from !== alone && to !== alone
  world.run(60_000)
  expect(whole(world, [alone])).toBe(true)
})

test('a node detects a crash that happened during its own pause (seed 7)', () => {
  const { world, hosts } = formed(6, { seed: 7 })
  const [sleeper, victim] = [nth(hosts, 1), nth(hosts, 4)]
  world.stall(sleeper, 4000)
  world.crash(victim)
  world.run(14_000)
  const downs = tales(world, 'member.down').filter(({ event }) => event.member.name === victim.name)
  expect(downs.map(({ by }) => by).sort()).toEqual(namesOf(world.live))
  expect(whole(world)).toBe(true)
})

test('a pause with an ack in flight does not inflate the round-trip estimate (seed 11)', () => {
  const link = { delay: { kind: 'uniform', from: 40, to: 50 } } as const
  const { world, hosts } = formed(2, { seed: 11, link })
  const [sleeper, victim] = [nth(hosts, 0), nth(hosts, 1)]
  const isProbing = (): boolean =>
    sleeper.node?.queues().some(({ name, length }) => name === 'probes' && length > 0) === true
  expect(world.until(isProbing, 5000, 1)).toBeDefined()
  world.stall(sleeper, 30_000)
  world.run(32_000)
  const since = world.now
  victim.dark = true
  world.crash(victim)
  const isDown = (): boolean => tales(world, 'member.down', since).length > 0
  expect(world.until(isDown, 10_000)).toBeDefined()
})

test.each(seeds(12, 13))(
  'a power failure after a 30 s pause is detected within the usual time (seed %i)',
  (seed) => {
    const { world, hosts } = formed(8, { seed })
    const victim = nth(hosts, 2)
    world.stall(victim, 30_000)
    world.run(40_000)
    const since = world.now
    victim.dark = true
    world.crash(victim)
    const isMissed = (): boolean => tales(world, 'member.down', since).length === 7
    expect(world.until(isMissed, 6000)).toBeDefined()
  },
)

test('a node that paused just before a suspicion expired waits another second (seed 1)', () => {
  const { world, hosts } = formed(2, { seed: 1, settings: { crashWait: 0 } })
  world.crash(nth(hosts, 1))
  world.until(() => tales(world, 'member.suspect').length > 0, 10_000, 10)
  world.run(1100)
  world.stall(nth(hosts, 0), 2000)
  world.run(6000)
  const [woke, verdict] = [tales(world, 'node.stalled'), tales(world, 'member.down')]
  expect(Math.round(nth(verdict, 0).at - nth(woke, 0).at)).toBeGreaterThanOrEqual(1000)
})

test('a node without peers keeps a health score of 0 after a pause, since no ack could restore it (seed 1)', () => {
  const { world, hosts } = formed(2, { seed: 1 })
  const [stays, goes] = [nth(hosts, 0), nth(hosts, 1)]
  const scoreAfterStall = (): number => {
    world.stall(stays, 5000)
    world.run(6000)
    return viewOf(world, stays).health
  }
  world.crash(goes)
  world.run(5000)
  expect(scoreAfterStall()).toBeGreaterThan(0)
  world.tell(stays, { kind: 'ban', hostId: goes.hostId, as: 'left' })
  expect(viewOf(world, stays).health).toBe(0)
  expect(scoreAfterStall()).toBe(0)
})
