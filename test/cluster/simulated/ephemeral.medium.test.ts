/**
 * Tests ephemeral (diskless) ring members: they hand over their roles on shutdown, and are removed
 * automatically if killed.
 */
import { deflateSync } from 'node:zlib'
import { describe, expect, test } from '@jest/globals'
import { Recording } from '../../../src/features/recording/agent/recording.ts'
import { HASH_BYTES, encodeSegmentHeader } from '../../../src/features/recording/agent/segment.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import type { Millis } from '../../../src/base/machine.ts'
import { WORK_STOP_MS } from '../../../src/cluster/lock-durations.ts'
import { Node } from '../../../src/node/node.ts'
import { serializeNode } from '../../../src/features/recording/core/node-snapshot.ts'
import type { RingRecord } from '../../../src/cluster/record/record.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { Replayer } from '../../../simulations/replay/replayer.ts'
import { createReplayReport } from '../../../simulations/replay/report.ts'
import { World } from '../../../simulations/engine/world.ts'
import { seeds } from '../../harness/soak.ts'
import {
  getRingEpoch,
  bootstrapCluster,
  submitChange,
  startJoiningHost,
  listRingMembers,
  getRingRecord,
  getRingView,
  waitForRingRecord,
} from './ring-helpers.ts'
import { nth, findEvents } from '../../gossip/simulated/cluster-helpers.ts'

/** Nodes are ephemeral unless the host name starts with `d`. */
const createNode = (
  options: ConstructorParameters<typeof Node>[0],
  now: Millis,
  { name }: VirtualHost,
): Node => new Node({ ...options, ephemeral: !name.startsWith('d'), lockTtl: 5000 }, now)

const hasRing = ({ node }: VirtualHost): boolean =>
  ![undefined, ''].includes(node?.ringView().clusterId)

/**
 * Matches a record whose members are exactly these hosts, with no lock voter reconfiguration
 * pending.
 */
function hasExactMembers(hosts: readonly VirtualHost[]): (record: RingRecord) => boolean {
  return ({ members, locks }) =>
    members.length === hosts.length &&
    members.every((member) => hosts.some(({ hostId }) => hostId === member.hostId)) &&
    locks?.before.length === 0
}

/**
 * Returns the host ID that a replay of the node's snapshot reports.
 * @param hostId the host ID at agent start, which every segment header contains
 */
function replayedHostId(node: Node, hostId: string, now: Millis): string {
  const hash = new Uint8Array(HASH_BYTES)
  const head = {
    release: '1.2.3',
    hostId,
    name: 'n3',
    number: 2,
    steps: 0,
    wall: 0,
    now,
    hash,
  }
  const recording = new Recording(
    encodeSegmentHeader(head, deflateSync(serializeNode(node))),
    'n3.rec',
    head.release,
  )
  const replayer = new Replayer(recording)
  return createReplayReport('n3.rec', recording, replayer, replayer.run({ kind: 'end' })).hostId
}

/**
 * Leaves the ring and then gossip, as an agent does on shutdown.
 * @returns the time until the node was decommissioned
 */
function leaveGracefully(world: World, host: VirtualHost): Millis | undefined {
  const since = world.now
  submitChange(world, host, { kind: 'leave', hostId: host.hostId, force: true })
  const isDecommissioned = (): boolean =>
    findEvents(world, 'ring.decommissioned', since).some(({ by }) => by === host.name)
  const elapsedMs = world.until(isDecommissioned, 10_000, 1)
  world.sendCommand(host, { kind: 'leave' })
  world.until(() => host.node === undefined, 1000)
  return elapsedMs
}

describe.each(seeds(1, 3))('three ephemeral members (seed %i)', (seed) => {
  test('each leave the ring within a second on shutdown, down to the last member', () => {
    const { world, hosts } = bootstrapCluster(3, { seed, make: createNode })
    world.run(12_000)
    const [last, ...others] = hosts
    for (const host of others) expect(leaveGracefully(world, host)).toBeLessThan(1000)
    expect(listRingMembers(getRingRecord(nth(hosts, 0)))).toEqual([last?.name])
  })

  test('are removed after being killed, and a new instance joins', () => {
    const { world, hosts } = bootstrapCluster(3, { seed, make: createNode })
    world.crash(nth(hosts, 2))
    const liveHosts = [nth(hosts, 0), nth(hosts, 1), startJoiningHost(world, 'n4')]
    waitForRingRecord(world, liveHosts, hasExactMembers(liveHosts), 30_000)
  })
})

test("a new instance at a killed member's address can acquire locks before that member is removed", () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 3, make: createNode })
  const dead = nth(hosts, 0)
  const by = nth(hosts, 1)
  world.run(12_000)
  world.crash(dead)
  const next = world.add('n4')
  const { address } = dead
  world.move(dead, next.address)
  world.move(next, address)
  world.start(next, [by.address])
  world.run(1000)
  world.sendCommand(next, { kind: 'lock.acquire', claims: [{ claim: 1, name: 'free', note: '' }] })
  expect(world.until(() => findEvents(world, 'lock.granted').length > 0, 1000)).toBeDefined()
  expect(listRingMembers(getRingRecord(by))).toEqual(['n1', 'n2', 'n3'])
})

test('a ring survives the replacement of all its members, killed 10 s apart', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 4, make: createNode })
  const originalClusterId = nth(hosts, 0).node?.ringView().clusterId
  world.run(12_000)
  let liveHosts = [...hosts]
  for (const name of ['n4', 'n5', 'n6']) {
    const [oldest, ...others] = liveHosts
    if (oldest !== undefined) world.crash(oldest)
    const next = world.add(name)
    const seeds = others.map(({ address }) => address)
    world.start(next, seeds)
    liveHosts = [...others, next]
    world.run(10_000)
  }
  waitForRingRecord(world, liveHosts, hasExactMembers(liveHosts))
  expect(nth(liveHosts, 0).node?.ringView().clusterId).toBe(originalClusterId)
})

test('a member removed during a pause loses its lock and rejoins with a new host ID', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 7, make: createNode })
  const paused = nth(hosts, 2)
  const formerHostId = paused.hostId
  world.run(12_000)
  const claims = [
    { claim: 1, name: 'held', note: '' },
    { claim: 2, name: 'held', note: '' },
  ]
  world.sendCommand(paused, { kind: 'lock.acquire', claims })
  world.run(1000)
  world.stall(paused, 60_000)
  world.run(65_000)
  const emitted = findEvents(world, 'lock.granted').map(({ event }) => event.claim)
  expect([emitted, findEvents(world, 'lock.lost').map(({ event }) => event.claim)]).toEqual([
    [1, 2],
    [1],
  ])
  expect(findEvents(world, 'self.reborn').map(({ by }) => by)).toEqual(['n3'])
  const record = getRingRecord(nth(hosts, 0))
  expect(listRingMembers(record)).toEqual(['n1', 'n2', 'n3'])
  expect(record.members.map(({ hostId }) => hostId)).not.toContain(formerHostId)
  const node = assertDefined(paused.node, 'it runs')
  expect(replayedHostId(node, formerHostId, world.now)).toBe(node.self)
})

test.each([
  { situation: 'runs', pauseMs: 0, hasTime: true },
  { situation: 'was paused', pauseMs: 60_000, hasTime: false },
])(
  'a lock holder that $situation and is then removed knows whether time remains to stop its work',
  ({ pauseMs, hasTime }) => {
    const { world, hosts } = bootstrapCluster(3, { seed: 1, make: createNode })
    const holder = nth(hosts, 0)
    world.run(12_000)
    world.sendCommand(holder, {
      kind: 'lock.acquire',
      claims: [{ claim: 1, name: 'held', note: '' }],
    })
    world.run(1000)
    const lost: { why: string; hasTime: boolean }[] = []
    const { onEvent } = world
    world.onEvent = (emitted) => {
      onEvent(emitted)
      if (emitted.event.kind !== 'lock.lost') return
      const until = assertDefined(holder.node, 'it runs').locksHeldUntil
      lost.push({
        why: emitted.event.why,
        hasTime: until + WORK_STOP_MS > holder.clock.at(world.now * 1000),
      })
    }
    if (pauseMs > 0) world.stall(holder, pauseMs)
    else world.sendCommand(nth(hosts, 1), { kind: 'ban', hostId: holder.hostId, as: 'removed' })
    world.run(pauseMs + 5000)
    expect(lost).toMatchObject([{ hasTime }])
    expect(findEvents(world, 'self.reborn').map(({ by }) => by)).toEqual(['n1'])
  },
)

describe.each(seeds(1, 3))(
  'a majority of ephemeral members is killed at once (seed %i)',
  (seed) => {
    /** @param startEarlyNodes starts the nodes that are already running when the second member dies */
    const expectRebootstrap = (
      startEarlyNodes: (world: World) => VirtualHost[],
      waitMs: Millis,
      ...lateNames: string[]
    ): void => {
      const { world, hosts } = bootstrapCluster(3, { seed, make: createNode })
      const first = nth(hosts, 0)
      const formerClusterId = first.node?.ringView().clusterId
      world.run(12_000)
      world.crash(nth(hosts, 2))
      const early = startEarlyNodes(world)
      world.crash(nth(hosts, 1))
      world.run(waitMs)
      expect(getRingRecord(first).epoch).toBe(1)
      const liveHosts = [first, ...early, ...lateNames.map((name) => startJoiningHost(world, name))]
      const hasNewRing = (): boolean =>
        liveHosts.every(
          ({ node }) => ![undefined, '', formerClusterId].includes(node?.ringView().clusterId),
        )
      expect(world.until(hasNewRing, 20_000)).toBeDefined()
      const names = liveHosts.map(({ name }) => name).join()
      waitForRingRecord(world, liveHosts, (record) => listRingMembers(record).join() === names)
    }

    test('new nodes bootstrap a new ring with the survivor', () => {
      expectRebootstrap(() => [], 20_000, 'n4', 'n5')
    })

    test('a node that was joining the old ring takes part in the new one', () => {
      const joining = (world: World): VirtualHost[] => {
        const startEarlyNodes = startJoiningHost(world, 'n4')
        expect(world.until(() => getRingEpoch(startEarlyNodes) === 1, 10_000, 1)).toBeDefined()
        return [startEarlyNodes]
      }
      expectRebootstrap(joining, 0, 'n5')
    })
  },
)

test('new nodes bootstrap a new ring even long after a majority left', () => {
  const { world, hosts } = bootstrapCluster(3, {
    seed: 2,
    make: createNode,
    settings: { minTombstoneAge: 10_000 },
  })
  const first = nth(hosts, 0)
  const formerClusterId = first.node?.ringView().clusterId
  world.run(12_000)
  for (const host of hosts.slice(1)) world.sendCommand(host, { kind: 'leave' })
  world.run(60_000)
  expect(first.node?.table.size).toBe(1)
  const liveHosts = [first, startJoiningHost(world, 'n4'), startJoiningHost(world, 'n5')]
  const hasNewRing = (record: RingRecord): boolean => listRingMembers(record).join() === 'n1,n4,n5'
  waitForRingRecord(world, liveHosts, hasNewRing, 40_000)
  expect(first.node?.ringView().clusterId).not.toBe(formerClusterId)
})

test.each(['killed', 'shut down'])(
  'if a node is %s during bootstrap, a new instance takes its place',
  (ending) => {
    const world = new World({ seed: 1, expect: 3, make: createNode })
    const hosts = world.boot(3)
    const hasVoted = (host: VirtualHost): boolean => getRingView(host).votedDigest !== ''
    expect(world.until(() => hosts.every(hasVoted), 9000, 1)).toBeDefined()
    expect(hosts.some(hasRing)).toBe(false)
    if (ending === 'killed') world.crash(nth(hosts, 0))
    else world.sendCommand(nth(hosts, 0), { kind: 'leave' })
    const liveHosts = [...hosts.slice(1), startJoiningHost(world, 'n4')]
    expect(world.until(() => liveHosts.every(hasRing), 30_000)).toBeDefined()
    const isComplete = (record: RingRecord): boolean =>
      listRingMembers(record).join() === 'n2,n3,n4'
    waitForRingRecord(world, liveHosts, isComplete, 30_000)
  },
)

test('a node waiting to join a ring without quorum joins the ring that replaces it', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 6, make: createNode })
  world.run(12_000)
  for (const host of hosts.slice(1)) world.crash(host)
  world.run(20_000)
  const early = startJoiningHost(world, 'n4')
  world.run(5000)
  const others = ['n5', 'n6', 'n7'].map((name) => startJoiningHost(world, name))
  const hasAllMembers = (record: RingRecord): boolean =>
    listRingMembers(record).join() === 'n1,n4,n5,n6,n7'
  waitForRingRecord(world, [nth(hosts, 0), early, ...others], hasAllMembers, 40_000)
})

test('fencing tokens exceed those of earlier rings if any bootstrap node is ephemeral', () => {
  const createMixedNode: typeof createNode = (options, now, host) =>
    new Node({ ...options, ephemeral: host.name === 'n3', lockTtl: 5000 }, now)
  const { world, hosts } = bootstrapCluster(3, { seed: 6, make: createMixedNode })
  const claims = [{ claim: 1, name: 'job', note: '' }]
  world.sendCommand(nth(hosts, 0), { kind: 'lock.acquire', claims })
  expect(world.until(() => findEvents(world, 'lock.granted').length > 0, 20_000)).toBeDefined()
  expect(findEvents(world, 'lock.granted')[0]?.event.token).toBeGreaterThan(1e12)
})

describe('an ephemeral member alongside two members with disks', () => {
  const createMixedNode: typeof createNode = (options, now, host) =>
    new Node({ ...options, ephemeral: host.name === 'n3', lockTtl: 5000 }, now)

  test('is removed after a crash even if both others have restarted since', () => {
    const { world, hosts } = bootstrapCluster(3, { seed: 8, make: createMixedNode })
    const one = nth(hosts, 0)
    const two = nth(hosts, 1)
    const dead = nth(hosts, 2)
    world.run(2000)
    world.crash(dead)
    world.run(2000)
    for (const host of [one, two]) world.crash(host)
    for (const host of [one, two]) world.start(host, world.seedsOf(host))
    waitForRingRecord(world, [one, two], hasExactMembers([one, two]), 30_000)
  })

  test.each(seeds(1, 8))('counts as one voter despite a crash loop (seed %i)', (seed) => {
    const { world, hosts } = bootstrapCluster(3, { seed, make: createMixedNode })
    const one = nth(hosts, 0)
    const two = nth(hosts, 1)
    const looping = nth(hosts, 2)
    const restartWithEmptyDisk = (): void => {
      world.loseDisk(looping)
      world.start(looping, world.seedsOf(looping))
    }
    world.crash(looping)
    waitForRingRecord(world, [one, two], hasExactMembers([one, two]), 30_000)
    // Each instance lives long enough to request a join, but not to complete it.
    for (let attempt = 0; attempt < 5; attempt++) {
      restartWithEmptyDisk()
      world.run(400)
      world.crash(looping)
    }
    world.run(10_000)
    restartWithEmptyDisk()
    waitForRingRecord(world, hosts, hasExactMembers(hosts), 45_000)
  })
})

test('instances waiting on a ring without quorum bootstrap a new one once its persistent member is wiped', () => {
  const createMixedNode: typeof createNode = (options, now, host) =>
    new Node({ ...options, ephemeral: host.name !== 'n1', lockTtl: 5000 }, now)
  // With this seed, the new host ID of n1 is not among the first three, so the waiting instances
  // must initiate the bootstrap.
  const { world, hosts } = bootstrapCluster(3, { seed: 4, make: createMixedNode })
  const durableHost = nth(hosts, 0)
  for (const host of hosts.slice(1)) world.crash(host)
  const instances = ['n4', 'n5', 'n6', 'n7'].map((name) => startJoiningHost(world, name))
  world.run(30_000)
  expect(getRingRecord(durableHost).epoch).toBe(1)
  world.crash(durableHost)
  world.loseDisk(durableHost)
  world.start(
    durableHost,
    instances.map(({ address }) => address),
  )
  waitForRingRecord(
    world,
    [durableHost, ...instances],
    hasExactMembers([durableHost, ...instances]),
    60_000,
  )
})

test('an instance that restarts with an empty disk replaces its former self', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 5 })
  const wiped = nth(hosts, 2)
  const formerHostId = wiped.hostId
  world.crash(wiped)
  world.run(1000)
  world.loseDisk(wiped)
  world.start(wiped, world.seedsOf(wiped))
  waitForRingRecord(world, hosts, hasExactMembers(hosts), 30_000)
  expect(getRingRecord(wiped).banned).toMatchObject([{ hostId: formerHostId, as: 'replaced' }])
})

test('a waiter that has outlasted many redeploys gets the lock within 2 s of its release', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 1, make: createNode })
  const holder = nth(hosts, 0)
  const waiter = nth(hosts, 1)
  const claims = [{ claim: 1, name: 'job', note: '' }]
  world.run(12_000)
  for (const host of [holder, waiter]) {
    world.sendCommand(host, { kind: 'lock.acquire', claims })
    world.run(1000)
  }
  let third = nth(hosts, 2)
  for (const name of ['n4', 'n5', 'n6', 'n7']) {
    leaveGracefully(world, third)
    third = startJoiningHost(world, name)
    waitForRingRecord(world, [holder, waiter, third], hasExactMembers([holder, waiter, third]))
    world.run(10_000)
  }
  // New lock voters do not respond until their state transfer has finished.
  world.sendCommand(holder, { kind: 'lock.release', claims: [1] })
  world.stall(waiter, 100)
  const since = world.now
  leaveGracefully(world, holder)
  world.until(() => findEvents(world, 'lock.granted', since).length > 0, 30_000)
  expect(world.now - since).toBeLessThan(2000)
})

test('two survivors of five do not bootstrap with one new node, since the others may be partitioned', () => {
  const world = new World({ seed: 1, expect: 3, make: createNode })
  const hosts = world.boot(5)
  expect(world.until(() => hosts.every(hasRing), 30_000)).toBeDefined()
  waitForRingRecord(world, hosts, hasExactMembers(hosts), 30_000)
  const first = nth(hosts, 0)
  const formerClusterId = first.node?.ringView().clusterId
  for (const host of hosts.slice(2)) world.crash(host)
  const early = startJoiningHost(world, 'n6')
  world.run(25_000)
  expect(first.node?.ringView().clusterId).toBe(formerClusterId)
  const liveHosts = [...hosts.slice(0, 2), early, startJoiningHost(world, 'n7')]
  const isNewRing = (record: RingRecord): boolean =>
    listRingMembers(record).join() === 'n1,n2,n6,n7'
  waitForRingRecord(world, liveHosts, isNewRing, 40_000)
})

test('a replacement node that is itself removed rejoins as an ordinary member', () => {
  const { world, hosts } = bootstrapCluster(3, {
    seed: 7,
    make: (options, now, { name }) =>
      new Node({ ...options, ...(name === 'n4' && { ephemeral: true, replaces: 'n3' }) }, now),
  })
  world.crash(nth(hosts, 2))
  world.run(15_000)
  const replacement = startJoiningHost(world, 'n4')
  const first = nth(hosts, 0)
  const names = (): string => listRingMembers(getRingRecord(first)).join()
  expect(world.until(() => names() === 'n1,n2,n4', 30_000)).toBeDefined()
  world.stall(replacement, 30_000)
  world.run(29_000)
  expect(names()).toBe('n1,n2')
  expect(world.until(() => names() === 'n1,n2,n4', 30_000)).toBeDefined()
})

test('the ring drops its state about peers that gossip has forgotten', () => {
  const { world, hosts } = bootstrapCluster(3, {
    seed: 7,
    make: createNode,
    settings: { minTombstoneAge: 1000 },
  })
  for (let i = 4; i < 14; i++) {
    const startEarlyNodes = startJoiningHost(world, `n${i}`)
    waitForRingRecord(
      world,
      [...hosts, startEarlyNodes],
      hasExactMembers([...hosts, startEarlyNodes]),
    )
    leaveGracefully(world, startEarlyNodes)
    world.run(2000)
  }
  expect(getRingView(nth(hosts, 0)).peers.length).toBeLessThanOrEqual(8)
})

test('a node that restarts under a new identity contacts its former peers even if its seed list is full', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 7, make: createNode })
  const paused = nth(hosts, 2)
  // Simulates a seed list that filled up with members from earlier restarts.
  const addresses = Array.from({ length: 64 }, (_, i) => `10.9.0.${i}:7946`)
  world.sendCommand(paused, { kind: 'seeds', addresses })
  world.run(12_000)
  world.stall(paused, 20_000)
  world.until(() => findEvents(world, 'self.reborn').length > 0, 40_000)
  const seedAddresses = paused.node?.seeds().map(({ address }) => address)
  expect(seedAddresses).toEqual(expect.arrayContaining([addresses[0], nth(hosts, 0).address]))
})
