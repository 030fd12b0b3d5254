/** Tests what autoReplace does during the outage of several members, and how each of its holds ends. */
import { describe, expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import { Random } from '../../../src/base/random.ts'
import type { ProtocolSettings } from '../../../src/gossip/protocol-settings.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import { diagnoseAt } from './doctor-helpers.ts'
import {
  getRingRecord,
  listRecordedReasons,
  submitChange,
  waitForRingRecord,
} from './ring-helpers.ts'

const SECOND = 1000
const AUTO_REPLACE = { autoReplace: 'true', autoReplaceAfter: '300', autoRebalance: 'false' }
/** `autoReplaceAfter`, and the time to detect a failure and to agree on a removal. */
const OVERDUE = 340 * SECOND

/**
 * Bootstraps a ring with three replicas in each datacenter. A name such as `a12` stands for
 * datacenter a, rack 1, node 2. The first node observes the ring.
 */
function createRing(names: string, settings: Partial<ProtocolSettings> = {}) {
  const all = names.split(' ')
  const world = new World({ seed: 1, expect: all.length, tokens: 8, keepsData: true, settings })
  const hosts = all.map((name) => world.add(name, { dc: name.charAt(0), rack: name.charAt(1) }))
  const observer = world.host(names.slice(0, 3))
  const forEachHost = (apply: (host: VirtualHost) => unknown) => (list: string) => {
    for (const name of list.split(' ')) apply(world.host(name))
  }
  const start = forEachHost((host) => world.start(host, world.seedsOf(host)))
  start(names)
  waitForRingRecord(world, hosts, ({ epoch }) => epoch === 1)
  const replication = networkTopologyStrategy(Object.fromEntries(hosts.map(({ dc }) => [dc, 3])))
  submitChange(world, observer, { kind: 'create', name: 'shop', replication })
  for (const [name, value] of Object.entries(AUTO_REPLACE))
    submitChange(world, observer, { kind: 'configure', name, value })
  waitForRingRecord(world, hosts, ({ config }) => config.length === 3)

  const slowDatacenters = new Set<string>()
  const stream = (): void => {
    for (const host of world.live.filter(({ dc }) => !slowDatacenters.has(dc)))
      for (const { move } of host.node?.ringView().copies ?? [])
        world.sendCommand(host, { kind: 'copied', move })
    world.after(2 * SECOND, stream)
  }
  stream()
  return {
    world,
    observer,
    /** The datacenters whose nodes never finish streaming. */
    slowDatacenters,
    start,
    crash: forEachHost((host) => world.crash(host)),
    listBanned: () =>
      getRingRecord(observer)
        .banned.map(({ name }) => name)
        .sort(),
    countMoves: () => getRingRecord(observer).moves.length,
    countRemovals: () =>
      listRecordedReasons(world).filter(({ code }) => code === 'remove.started').length,
    listEvidence: (wanted: string) =>
      diagnoseAt(world, observer).flatMap(({ code, evidence }) =>
        code === wanted ? [evidence] : [],
      ),
  }
}

const LARGE_RACK = 'a21 a22 a31 a32 a11 a12 a13'
const FOUR_NODES = 'a21 a31 a12 a11'

describe('a rack that autoReplace has held back', () => {
  test('keeps the nodes that return in turn, and loses the others when the doctor predicts it', () => {
    const { world, start, crash, listBanned, countRemovals, listEvidence } = createRing(LARGE_RACK)
    crash('a11 a12 a13')
    world.run(OVERDUE)
    expect(listEvidence('policy.waits')).toHaveLength(1)
    expect(listEvidence('node.expiring')).toEqual([])
    start('a11')
    world.run(50 * SECOND)
    start('a12')
    world.run(50 * SECOND)
    expect(listEvidence('policy.waits')).toEqual([])
    expect(listEvidence('node.expiring')).toEqual([
      { node: 'a13', secondsLeft: expect.closeTo(200, -1) },
    ])
    world.run(190 * SECOND)
    expect(countRemovals()).toBe(0)
    world.run(30 * SECOND)
    expect(listBanned()).toEqual(['a13'])
  })

  test('loses its dead nodes once the one that has returned stops crashing', () => {
    const { world, start, crash, listBanned } = createRing(LARGE_RACK)
    crash('a11 a12 a13')
    world.run(OVERDUE)
    for (let i = 0; i < 2; i++) {
      start('a11')
      world.run(100 * SECOND)
      crash('a11')
      world.run(20 * SECOND)
    }
    start('a11')
    world.run(130 * SECOND)
    expect(listBanned()).toEqual([])
    world.run(OVERDUE - 130 * SECOND)
    expect(listBanned()).toEqual(['a12', 'a13'])
  })

  test('keeps its other nodes for autoReplaceAfter once one of them is replaced', () => {
    const { world, start, crash, listBanned } = createRing(LARGE_RACK)
    crash('a11 a12 a13')
    world.run(OVERDUE)
    world.add('a14', { dc: 'a', rack: '1' }).replaces = 'a11'
    start('a14')
    world.run(280 * SECOND)
    expect(listBanned()).toEqual(['a11'])
    world.run(80 * SECOND)
    expect(listBanned()).toEqual(['a11', 'a12', 'a13'])
  })
})

describe('after a long prohibition, the countdown of a dead node starts from zero', () => {
  type Ring = ReturnType<typeof createRing>
  const setAutoReplace = ({ world, observer }: Ring, value: string) =>
    submitChange(world, observer, { kind: 'configure', name: 'autoReplace', value })
  const stopAndStart = (names: string) => ({
    forbid: (ring: Ring) => ring.crash(names),
    allow: (ring: Ring) => ring.start(names),
  })

  test.each([
    { when: 'the rest of its rack returns', ...stopAndStart('a12') },
    { when: 'another replica of its ranges returns', ...stopAndStart('a31') },
    { when: 'the voters regain their quorum', ...stopAndStart('a31 a12') },
    {
      when: 'a node that takes over its ranges returns after a leave',
      forbid: ({ world }: Ring) => world.sendCommand(world.host('a12'), { kind: 'leave' }),
      allow: (ring: Ring) => {
        ring.crash('a12')
        ring.start('a12')
      },
    },
    {
      when: 'autoReplace is turned on again',
      forbid: (ring: Ring) => setAutoReplace(ring, 'false'),
      allow: (ring: Ring) => setAutoReplace(ring, 'true'),
    },
  ])('when $when', ({ forbid, allow }) => {
    const ring = createRing(FOUR_NODES)
    const { world, crash, listBanned, countRemovals, listEvidence } = ring
    crash('a11')
    world.run(130 * SECOND)
    forbid(ring)
    world.run(140 * SECOND)
    expect(listEvidence('node.expiring')).toEqual([])
    allow(ring)
    world.run(290 * SECOND)
    expect(countRemovals()).toBe(0)
    world.run(OVERDUE - 290 * SECOND)
    expect(listBanned()).toEqual(['a11'])
  })

  test('when its removal comes to need a later failure, so that both are removed together', () => {
    const { world, crash, listBanned, listEvidence } = createRing(LARGE_RACK)
    crash('a11')
    world.run(200 * SECOND)
    crash('a12')
    world.run(200 * SECOND)
    expect(listEvidence('node.expiring')).toMatchObject([
      { node: 'a11' },
      { node: 'a12', secondsLeft: expect.closeTo(100, -1) },
    ])
    world.run(90 * SECOND)
    expect(listBanned()).toEqual([])
    world.run(OVERDUE - 290 * SECOND)
    expect(listBanned()).toEqual(['a11', 'a12'])
  })
})

describe('a brief prohibition sets the countdown of a dead node back only briefly', () => {
  test.each([
    { seed: 1, restarted: 'a12 a13' },
    { seed: 2, restarted: 'a22 a31' },
  ])('when $restarted restart in turn', ({ seed, restarted }) => {
    const { world, start, crash, listBanned } = createRing(LARGE_RACK)
    const random = Random.from(seed)
    const removedBy = world.now + OVERDUE + 5 * 2 * 10 * SECOND
    crash('a11')
    while (world.now < removedBy)
      for (const name of restarted.split(' ')) {
        world.run(random.between(80, 120) * SECOND)
        if (world.now >= removedBy) break
        world.sendCommand(world.host(name), { kind: 'drain' })
        world.run(random.between(2, 10) * SECOND)
        start(name)
      }
    expect(listBanned()).toEqual(['a11'])
  })

  test('by as long as it has lasted', () => {
    const { world, start, crash, listEvidence } = createRing(FOUR_NODES)
    crash('a11')
    world.run(200 * SECOND)
    crash('a31')
    world.run(50 * SECOND)
    start('a31')
    world.run(10 * SECOND)
    expect(listEvidence('node.expiring')).toEqual([
      { node: 'a11', secondsLeft: expect.closeTo(140, -1) },
    ])
  })
})

describe('the countdown of a dead node across restarts of the voters', () => {
  const SURVIVORS = 'a21 a31 a12'

  test('ends in a ring of four, although no survivor runs for autoReplaceAfter', () => {
    const { world, start, crash, listBanned } = createRing(FOUR_NODES)
    crash('a11')
    for (const name of `${SURVIVORS} ${SURVIVORS}`.split(' ')) {
      world.run(80 * SECOND)
      crash(name)
      world.run(3 * SECOND)
      start(name)
    }
    world.run(30 * SECOND)
    expect(listBanned()).toEqual(['a11'])
  })

  test.each([
    { outage: 60, clockChange: 0 },
    // Without a battery, a clock continues from where it stopped.
    { outage: 3600, clockChange: -3600 },
    { outage: 60, clockChange: -3600 },
    { outage: 60, clockChange: 3600 },
  ])(
    'starts over after a power cut of $outage s, if the clocks change by $clockChange s',
    ({ outage, clockChange }) => {
      const { world, start, crash, listEvidence } = createRing(FOUR_NODES)
      crash('a11')
      world.run(200 * SECOND)
      crash(SURVIVORS)
      world.run(outage * SECOND)
      for (const name of SURVIVORS.split(' '))
        world.host(name).wallClockOffset += clockChange * SECOND
      start(SURVIVORS)
      // The doctor judges the ring once the search for peers has ended.
      world.run(10 * SECOND)
      const [evidence] = listEvidence('node.expiring')
      const secondsFromStart = Number(Reflect.get(evidence ?? {}, 'secondsLeft')) + 10
      expect(secondsFromStart).toBeGreaterThanOrEqual(295)
      expect(secondsFromStart).toBeLessThanOrEqual(310)
    },
  )

  test('starts from zero on a voter that was off while the node returned and failed again', () => {
    const { world, start, crash, listEvidence } = createRing(FOUR_NODES)
    crash('a11')
    world.run(200 * SECOND)
    crash('a21')
    start('a11')
    world.run(5 * SECOND)
    crash('a11')
    world.run(10 * SECOND)
    start('a21')
    world.run(20 * SECOND)
    expect(listEvidence('node.expiring')).toEqual([
      { node: 'a11', secondsLeft: expect.closeTo(280, -1) },
    ])
  })
})

describe('a dead node of another datacenter is removed', () => {
  const TWO_DATACENTERS = `b21 b31 b12 b11 ${FOUR_NODES}`

  test('while a rack is held back, and the doctor tells the two apart', () => {
    const { world, crash, listBanned, listEvidence } = createRing(TWO_DATACENTERS)
    crash('a21')
    world.run(60 * SECOND)
    crash('b11')
    world.run(60 * SECOND)
    expect(listEvidence('node.expiring')).toMatchObject([{ node: 'b11' }])
    expect(listEvidence('policy.waits')).toMatchObject([{ nodes: ['a21'], risks: [{ dc: 'a' }] }])
    world.run(OVERDUE - 60 * SECOND)
    expect(listBanned()).toEqual(['b11'])
  })

  test('on time although a node that failed with it returns', () => {
    const { world, start, crash, listBanned } = createRing(TWO_DATACENTERS)
    crash('a11 b11')
    world.run(200 * SECOND)
    start('a11')
    world.run(OVERDUE - 200 * SECOND)
    expect(listBanned()).toEqual(['b11'])
  })

  test('although its removal is rolled back for a node that returns, whose rack starts over', () => {
    const ring = createRing(`b21 b31 b12 b11 ${LARGE_RACK}`)
    const { world, start, crash, slowDatacenters, listBanned, countMoves } = ring
    slowDatacenters.add('a')
    crash('a11 a12 b11')
    world.run(OVERDUE)
    expect(countMoves()).toBe(1)
    start('a11')
    world.run(10 * SECOND)
    slowDatacenters.clear()
    world.run(60 * SECOND)
    expect(listBanned()).toEqual(['b11'])
  })

  test('while a removal waits for a node that has left', () => {
    const { world, crash, listBanned } = createRing(TWO_DATACENTERS)
    world.sendCommand(world.host('a12'), { kind: 'leave' })
    crash('a11 b11')
    world.run(OVERDUE)
    expect(listBanned()).toEqual(['b11'])
  })

  test('although an earlier removal is stuck, because its rack has failed since', () => {
    const { world, crash, slowDatacenters, listBanned, countMoves } = createRing(TWO_DATACENTERS)
    slowDatacenters.add('a')
    crash('a11')
    world.run(OVERDUE)
    expect(countMoves()).toBe(1)
    world.sendCommand(world.host('a12'), { kind: 'leave' })
    crash('b11')
    world.run(OVERDUE)
    expect(listBanned()).toEqual(['b11'])
  })
})

describe('a removal that is still streaming', () => {
  function startRemoval(settings?: Partial<ProtocolSettings>) {
    const ring = createRing(FOUR_NODES, settings)
    ring.slowDatacenters.add('a')
    ring.crash('a11')
    ring.world.run(OVERDUE)
    expect(ring.countMoves()).toBe(1)
    return ring
  }

  test('is rolled back when its target returns, and begins again after its next failure', () => {
    const { world, start, crash, slowDatacenters, listBanned, countMoves } = startRemoval()
    start('a11')
    world.run(5 * SECOND)
    expect([countMoves(), listBanned()]).toEqual([0, []])
    slowDatacenters.clear()
    crash('a11')
    world.run(290 * SECOND)
    expect(listBanned()).toEqual([])
    world.run(OVERDUE - 290 * SECOND)
    expect(listBanned()).toEqual(['a11'])
  })

  test('is rolled back when its target returns after a restart of all nodes', () => {
    const { world, start, crash, listBanned, countMoves } = startRemoval()
    crash('a21 a31 a12')
    start(FOUR_NODES)
    world.run(10 * SECOND)
    expect([countMoves(), listBanned()]).toEqual([0, []])
  })

  test('continues while only one voter reaches its target, and is rolled back as soon as most do', () => {
    // With indirect probes, the other voters would reach the target through this one.
    const { world, observer, start, countMoves, countRemovals } = startRemoval({
      indirectProbes: 0,
    })
    const target = world.host('a11')
    world.network.passes = (from, to) =>
      (from !== target && to !== target) || from === observer || to === observer
    start('a11')
    world.run(80 * SECOND)
    expect(observer.node?.isPresent(target.hostId)).toBe(true)
    expect([countMoves(), countRemovals()]).toEqual([1, 1])
    // Like a member of a large ring that is no voter, the target cannot propose the rollback itself.
    target.diskMode = 'hangs'
    world.network.passes = () => true
    const isSeenByAll = () => world.live.every(({ node }) => node?.isPresent(target.hostId))
    for (let i = 0; i < 30 && !isSeenByAll(); i++) world.run(SECOND)
    world.run(5 * SECOND)
    expect(countMoves()).toBe(0)
  })

  test('is rolled back by a return that would also let it pass its last barrier', () => {
    const { world, observer, start, slowDatacenters, listBanned, countMoves } = startRemoval()
    const getStage = () => getRingRecord(observer).moves[0]?.stage
    const replica = world.host('a31')
    world.onStep = () => {
      if (getStage() === 'read-new')
        world.network.passes = (from, to) => from !== replica && to !== replica
    }
    slowDatacenters.clear()
    world.run(20 * SECOND)
    expect(getStage()).toBe('read-new')
    start('a11')
    world.run(20 * SECOND)
    expect([countMoves(), listBanned()]).toEqual([0, []])
  })

  test('continues when its target returns if an operator has requested it', () => {
    const { world, observer, start, crash, slowDatacenters, countMoves } = createRing(FOUR_NODES)
    slowDatacenters.add('a')
    crash('a11')
    world.run(30 * SECOND)
    const hostIds = [world.host('a11').hostId]
    submitChange(world, observer, { kind: 'remove', hostIds, loseData: false })
    world.run(10 * SECOND)
    start('a11')
    world.run(20 * SECOND)
    expect(countMoves()).toBe(1)
  })
})
