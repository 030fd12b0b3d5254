/**
 * Tests ring bootstrap: it waits for all expected nodes, and never creates two rings that share a
 * node.
 */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import { Random } from '../../../src/base/random.ts'
import { encodeRingMessage } from '../../../src/cluster/changes/wire/message.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { OBSERVATION_KINDS, judgeBootstrap } from '../../../src/cluster/bootstrap-verdict.ts'
import { World } from '../../../simulations/engine/world.ts'
import { sample } from '../../harness/soak.ts'
import { nth, findEvents } from '../../gossip/simulated/cluster-helpers.ts'
import {
  getRingEpoch,
  bootstrapCluster,
  healPartition,
  listRingMembers,
  partitionHosts,
  getRingRecord,
  getRingView,
  waitForRingRecord,
} from './ring-helpers.ts'

describe('ring bootstrap', () => {
  test.each([1, 2, 3, 5, 12])('with %i nodes quickly creates a single ring', (count) => {
    const { world, hosts } = bootstrapCluster(count, { seed: count })
    expect(new Set(hosts.map((host) => getRingView(host).current?.digest)).size).toBe(1)
    expect(getRingRecord(nth(hosts, 0)).members).toHaveLength(count)
    expect(world.now).toBeLessThan(2500 + count * 450)
  })

  test('waits until all expected nodes have started', () => {
    const world = new World({ seed: 4, expect: 4 })
    const hosts = world.boot(3)
    world.run(20_000)
    expect(hosts.map(getRingEpoch)).toEqual([0, 0, 0])
    const last = world.add('n4')
    world.start(last, world.seedsOf(last))
    waitForRingRecord(world, world.hosts, ({ members }) => members.length === 4)
  })

  test('does not happen unless a cluster size is expected', () => {
    const world = new World({ seed: 5 })
    const hosts = world.boot(3)
    world.run(20_000)
    expect(hosts.map(getRingEpoch)).toEqual([0, 0, 0])
    expect(nth(hosts, 0).node?.status(world.now)).toMatchObject({
      clusterId: null,
      epoch: null,
      settled: true,
    })
  })

  test('does not happen beside a ring that has lost its majority', () => {
    // Every node expects only one member, so each could bootstrap a ring alone.
    const { world, hosts } = bootstrapCluster(1, { seed: 7 })
    const startHost = (name: string): VirtualHost => {
      const host = world.add(name)
      world.start(host, [nth(hosts, 0).address])
      return host
    }
    const others = [startHost('n2'), startHost('n3')]
    waitForRingRecord(world, [...hosts, ...others], ({ members }) => members.length === 3)
    for (const host of others) world.crash(host)
    const late = startHost('n4')
    world.run(60_000)
    expect(getRingEpoch(late)).toBe(0)
  })

  test('does not happen after contact with a ring member that is now unreachable', () => {
    const { world, hosts } = bootstrapCluster(1, { seed: 7 })
    const late = world.add('n2')
    world.start(late, [nth(hosts, 0).address])
    world.until(() => getRingView(late).peers.length > 0, 5000, 0.05)
    partitionHosts(world, [late])
    world.run(40_000)
    expect(getRingEpoch(late)).toBe(0)
    healPartition(world)
    waitForRingRecord(world, world.hosts, ({ members }) => members.length === 2, 60_000)
  })

  test.each([0, 0.5, 1])(
    'does not happen after a restart, when the ring became unreachable %f ms after its first message',
    (delay) => {
      const { world, hosts } = bootstrapCluster(1, { seed: 7 })
      const late = world.add('n2')
      const node = world.start(late, [nth(hosts, 0).address])
      world.until(() => node.view(world.now).members.length > 1, 5000, 0.05)
      world.run(delay)
      partitionHosts(world, [late])
      world.run(5000)
      world.crash(late)
      world.start(late, [nth(hosts, 0).address])
      world.run(20_000)
      healPartition(world)
      waitForRingRecord(world, world.hosts, ({ members }) => members.length === 2, 60_000)
    },
  )

  test('by an operator includes all running nodes, and is rejected the second time', () => {
    const world = new World({ seed: 6 })
    const hosts = world.boot(3)
    world.run(3000)
    world.sendCommand(nth(hosts, 1), { kind: 'found' })
    waitForRingRecord(world, hosts, ({ members }) => members.length === 3)
    world.sendCommand(nth(hosts, 1), { kind: 'found' })
    expect(findEvents(world, 'command.refused').map(({ event }) => event.reason)).toEqual([
      'this node already belongs to a ring',
    ])
  })

  test.each([0, 1])('is not held up by node %i, which yields, whatever their host IDs', (index) => {
    const world = new World({ seed: 1, expect: 1 })
    const hosts = world.boot(2)
    const facts = [{ kind: 'earlier-peer', what: '', steps: [] }] as const
    world.sendCommand(nth(hosts, index), { kind: 'holdBootstrap', facts })
    waitForRingRecord(world, hosts, ({ members }) => members.length === 2)
    const [first] = getRingView(nth(hosts, 1 - index)).history
    expect(first?.record.members.map(({ hostId }) => hostId)).toEqual([
      nth(hosts, 1 - index).hostId,
    ])
  })

  test.each(OBSERVATION_KINDS)(
    'by an operator follows the verdict on %s, until the vote',
    (kind) => {
      const facts = [{ kind, what: '', steps: [] }]
      for (const ignoreSilentSeeds of [false, true])
        for (const isLate of [false, true]) {
          const world = new World({ seed: 1, tokens: 4 })
          const host = nth(world.boot(1), 0)
          world.run(100)
          if (!isLate) world.sendCommand(host, { kind: 'holdBootstrap', facts })
          world.sendCommand(host, { kind: 'found', ignoreSilentSeeds })
          if (isLate) world.sendCommand(host, { kind: 'holdBootstrap', facts })
          world.run(5000)
          const trigger = ignoreSilentSeeds ? 'override' : 'operator'
          const isRefused = judgeBootstrap({ trigger }, facts).action === 'refuse'
          expect(getRingView(host).current === null).toBe(isRefused)
          expect(findEvents(world, 'command.refused')).toHaveLength(Number(isRefused && !isLate))
        }
    },
  )

  test('by an operator is refused beside a member that has a ring', () => {
    const world = new World({ seed: 1, expect: 2 })
    const hosts = world.boot(2)
    waitForRingRecord(world, hosts, ({ members }) => members.length === 2)
    world.crash(nth(hosts, 1))
    const late = world.add('n3')
    world.start(late, world.seedsOf(late))
    world.run(5000)
    world.sendCommand(late, { kind: 'found', ignoreSilentSeeds: true })
    world.run(5000)
    expect(findEvents(world, 'command.refused')).toHaveLength(1)
    expect(getRingView(late).current).toBeNull()
  })

  test('by an operator succeeds with fewer nodes than expected', () => {
    const world = new World({ seed: 1, expect: 3 })
    const hosts = world.boot(2)
    world.run(3000)
    world.sendCommand(nth(hosts, 0), { kind: 'found' })
    waitForRingRecord(world, hosts, ({ members }) => members.length === 2)
    const late = world.add('n3')
    world.start(late, world.seedsOf(late))
    waitForRingRecord(world, world.hosts, ({ members }) => members.length === 3)
  })

  test('by an operator completes if another agent starts meanwhile', () => {
    for (let seed = 1; seed <= 4; seed++) {
      const world = new World({ seed })
      const hosts = world.boot(3)
      world.run(3000)
      const highestId = nth(
        [...hosts].sort((a, b) => (a.hostId < b.hostId ? 1 : -1)),
        0,
      )
      world.sendCommand(highestId, { kind: 'found' })
      const late = world.add('n4')
      world.start(late, world.seedsOf(late))
      waitForRingRecord(world, world.hosts, ({ members }) => members.length === 4)
    }
  })

  test('completes if a node crashes and restarts after the first bootstrap vote', () => {
    for (let seed = 1; seed <= sample(8, 2); seed++) {
      const world = new World({ seed, expect: 3 })
      const hosts = world.boot(3)
      const votedAfterMs = world.until(
        () => hosts.some((host) => getRingView(host).votedDigest !== ''),
        9000,
        1,
      )
      expect(votedAfterMs).toBeDefined()
      const victim = nth(hosts, seed % 3)
      world.crash(victim)
      world.run(3000)
      world.start(victim, world.seedsOf(victim))
      waitForRingRecord(world, hosts, ({ members }) => members.length === 3)
    }
  })

  test('completes if the first node cannot reach another one', () => {
    const world = new World({ seed: 3, expect: 5 })
    const hosts = world.boot(5)
    const ordered = hosts.toSorted((a, b) => (a.hostId < b.hostId ? -1 : 1))
    const apart = [nth(ordered, 0), nth(ordered, 4)]
    world.run(500)
    world.network.passes = (from, to) => !(apart.includes(from) && apart.includes(to))
    waitForRingRecord(world, hosts, ({ members }) => members.length === 5)
  })

  test('completes at once when a node that missed the request returns after a long time', () => {
    const world = new World({ seed: 3, expect: 5 })
    const hosts = world.boot(5)
    const late = nth(
      hosts.toSorted((a, b) => (a.hostId < b.hostId ? -1 : 1)),
      4,
    )
    world.run(1000)
    late.diskMode = 'hangs'
    world.run(1000)
    world.crash(late)
    world.run(60_000)
    expect(hosts.map(getRingEpoch)).toEqual([0, 0, 0, 0, 0])
    late.diskMode = 'works'
    world.start(late, world.seedsOf(late))
    expect(waitForRingRecord(world, hosts, ({ members }) => members.length === 5)).toBeLessThan(
      1000,
    )
  })

  test('starts over with all voters as soon as one node rejects the record', () => {
    const world = new World({ seed: 3, expect: 5 })
    const hosts = world.boot(5).toSorted((a, b) => (a.hostId < b.hostId ? -1 : 1))
    const first = nth(hosts, 0)
    const last = nth(hosts, 4)
    const voters = hosts.slice(0, 4)
    const listVotes = (): string[] => voters.map((host) => getRingView(host).votedDigest)
    world.run(1000)
    world.stall(last, 2000)
    world.until(() => !listVotes().includes(''), 1000)
    const { votedDigest: digest } = getRingView(first)
    expect(new Set(listVotes())).toEqual(new Set([digest]))
    expect(digest).not.toBe('')

    const head = { sender: last.hostId, clusterId: '', epoch: 0, digest: '', voteCount: 0 }
    const rejection = encodeRingMessage({ head, body: { kind: 'bootstrapRejection', digest } })
    world.inject(first.address, last.address, assertDefined(rejection, 'a message'), 'stream')
    world.run(100)
    expect(listVotes()).toEqual(['', '', '', ''])
    waitForRingRecord(world, hosts, ({ attempt }) => attempt === 1)
  })

  test('in two halves that expect half each gives two rings that never merge', () => {
    const world = new World({ seed: 7, expect: 2 })
    const hosts = Array.from({ length: 4 }, (_, i) => world.add(`n${i + 1}`))
    partitionHosts(world, hosts.slice(0, 2))
    for (const host of hosts) world.start(host, world.seedsOf(host))
    world.run(15_000)
    healPartition(world)
    world.run(30_000)
    const rings = hosts.map((host) => listRingMembers(getRingRecord(host)).join())
    expect(rings).toEqual(['n1,n2', 'n1,n2', 'n3,n4', 'n3,n4'])
  })

  test('under partitions and crashes never makes two rings that share a node', () => {
    for (let seed = 1; seed <= sample(12, 2); seed++) {
      const random = Random.from(seed).fork('founding')
      const world = new World({ seed, expect: 3 })
      const hosts = Array.from({ length: 5 }, (_, i) => world.add(`n${i + 1}`))
      for (const host of hosts) world.start(host, world.seedsOf(host))
      for (let step = 0; step < 12; step++) {
        const host = random.pick(hosts)
        if (random.int(3) === 0) partitionHosts(world, random.sample(hosts, 1 + random.int(4)))
        else if (host.node === undefined) world.start(host, world.seedsOf(host))
        else if (random.int(2) === 0) world.crash(host)
        world.run(random.between(100, 2500))
      }
      healPartition(world)
      for (const host of hosts) if (host.node === undefined) world.start(host, world.seedsOf(host))
      waitForRingRecord(world, hosts, ({ members }) => members.length === 5, 60_000)
    }
  })
})
