/**
 * Tests leaderless ring changes in a simulated cluster: joins, leaves, removals and replacements,
 * under crashes and partitions.
 */
import { describe, expect, test } from '@jest/globals'
import { Random } from '../../../src/base/random.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { sample } from '../../harness/soak.ts'
import { nth, findEvents } from '../../gossip/simulated/cluster-helpers.ts'
import { describeReason } from '../../../src/cluster/record/reason-text.ts'
import {
  getRingEpoch,
  bootstrapCluster,
  healPartition,
  submitChange,
  startJoiningHost,
  createShopKeyspace,
  listRingMembers,
  partitionHosts,
  getRingRecord,
  getRingView,
  waitForRingRecord,
  listRecordedReasons,
} from './ring-helpers.ts'

describe('a join', () => {
  test('of a fourth node completes automatically within five seconds', () => {
    const { world, hosts } = bootstrapCluster(3, { seed: 1 })
    createShopKeyspace(world, hosts)
    startJoiningHost(world, 'n4')
    const elapsedMs = waitForRingRecord(world, world.hosts, ({ members }) => members.length === 4)
    expect(elapsedMs).toBeLessThan(5000)
    expect(listRecordedReasons(world).slice(-3)).toMatchObject([
      { code: 'join.started', node: 'n4', tokens: 16, start: 'streaming' },
      { code: 'move.reading-new', nodes: ['n4'] },
      { code: 'move.completed', nodes: ['n4'] },
    ])
  })

  // Operators move on to the next host once the status reports `settled`.
  test.each([1, 3])(
    'keeps the status unsettled on every node that knows of it (seed %i)',
    (seed) => {
      const { world, hosts } = bootstrapCluster(3, { seed })
      createShopKeyspace(world, hosts)
      startJoiningHost(world, 'n4')
      const prematurelySettled = new Set<string>()
      const hasJoinedRecord = (host: VirtualHost): boolean =>
        getRingEpoch(host) > 0 && listRingMembers(getRingRecord(host)).includes('n4')
      const elapsedMs = world.until(
        () => {
          const statuses = world.live.map((host) => ({
            host,
            status: host.node?.status(world.now),
          }))
          for (const { host, status } of statuses) {
            const knowsJoiner = status?.nodes.length === 4
            if (knowsJoiner && status.settled && !hasJoinedRecord(host))
              prematurelySettled.add(host.name)
          }
          return statuses.every(({ host, status }) => hasJoinedRecord(host) && status?.settled)
        },
        20_000,
        2,
      )
      expect([...prematurelySettled]).toEqual([])
      expect(elapsedMs).toBeDefined()
    },
  )

  test('of several nodes at once is queued, and none is rejected', () => {
    const { world, hosts } = bootstrapCluster(3, { seed: 2 })
    createShopKeyspace(world, hosts)
    for (const name of ['n4', 'n5', 'n6']) startJoiningHost(world, name)
    waitForRingRecord(world, world.hosts, ({ members }) =>
      members.every(({ state }) => state === 'normal'),
    )
    waitForRingRecord(world, world.hosts, ({ members }) => members.length === 6)
    const outcomes = getRingRecord(nth(hosts, 0)).settled.map(({ outcome }) => outcome)
    expect(outcomes).toEqual(['done', 'done', 'done', 'done'])
  })

  test('waits for streaming and then completes', () => {
    const { world, hosts } = bootstrapCluster(3, { seed: 3, keepsData: true })
    createShopKeyspace(world, hosts)
    const fourth = startJoiningHost(world, 'n4')
    const requestedAfterMs = world.until(() => findEvents(world, 'ring.copy').length > 0, 9000)
    expect(requestedAfterMs).toBeDefined()
    world.run(20_000)
    expect(listRingMembers(getRingRecord(fourth))).toEqual(['n1', 'n2', 'n3', 'n4 joining'])
    expect(getRingView(nth(hosts, 0)).blockedChanges).toMatchObject([
      { reason: { code: 'wait.streaming', nodes: ['n4'] } },
    ])
    const { move, tasks } = nth(findEvents(world, 'ring.copy'), 0).event
    const isOfShop = (label: string): boolean => label.startsWith('shop@')
    expect(tasks.every(({ keyspace, source }) => isOfShop(keyspace) && source !== null)).toBe(true)
    world.sendCommand(fourth, { kind: 'copied', move })
    waitForRingRecord(world, world.hosts, ({ members }) =>
      members.every(({ state }) => state === 'normal'),
    )
  })

  test('that is cancelled leaves the ring unchanged and bans the joining node', () => {
    const { world, hosts } = bootstrapCluster(3, { seed: 4, keepsData: true })
    createShopKeyspace(world, hosts)
    const fourth = startJoiningHost(world, 'n4')
    waitForStage(world, 'prepare')
    const first = nth(hosts, 0)
    const [move] = getRingRecord(first).moves
    submitChange(world, first, { kind: 'cancel', move: move?.id ?? '' })
    waitForRingRecord(world, hosts, ({ banned }) => banned.length === 1)
    expect(listRingMembers(getRingRecord(first))).toEqual(['n1', 'n2', 'n3'])
    world.run(2000)
    expect(fourth.node).toBeUndefined()
    expect(findEvents(world, 'self.banned').map(({ by }) => by)).toEqual(['n4'])
  })

  test('completes after the joining node or any member crashes and restarts', () => {
    for (let victim = 0; victim < 4; victim++) {
      const { world, hosts } = bootstrapCluster(3, { seed: 10 + victim })
      createShopKeyspace(world, hosts)
      startJoiningHost(world, 'n4')
      world.run(1000 + victim * 150)
      const host = nth(world.hosts, victim)
      world.crash(host)
      world.run(4000)
      world.start(host, world.seedsOf(host))
      waitForRingRecord(
        world,
        world.hosts,
        (record) => listRingMembers(record).join() === 'n1,n2,n3,n4',
      )
    }
  })
})

function waitForStage(world: World, stage: string): void {
  const reachedAfterMs = world.until(
    () =>
      world.hosts.some(
        (host) => getRingEpoch(host) > 0 && getRingRecord(host).moves[0]?.stage === stage,
      ),
    9000,
  )
  expect(reachedAfterMs).toBeDefined()
}

describe('a decommission', () => {
  test("hands over the node's ranges and notifies it that it may stop", () => {
    const { world, hosts } = bootstrapCluster(4, { seed: 5 })
    createShopKeyspace(world, hosts)
    const [first, second, third, fourth] = hosts
    submitChange(world, nth(hosts, 0), {
      kind: 'leave',
      hostId: nth(hosts, 3).hostId,
      force: false,
    })
    const remainingHosts = [first, second, third].flatMap((host) => host ?? [])
    waitForRingRecord(
      world,
      remainingHosts,
      (record) => listRingMembers(record).join() === 'n1,n2,n3',
    )
    world.run(1000)
    expect(findEvents(world, 'ring.decommissioned').map(({ by }) => by)).toEqual([fourth?.name])
    expect(getRingRecord(nth(hosts, 0)).banned).toMatchObject([{ name: 'n4', as: 'left' }])
  })

  test('is rejected at once if a keyspace would have too few replicas', () => {
    const { world, hosts } = bootstrapCluster(3, { seed: 6 })
    createShopKeyspace(world, hosts)
    submitChange(world, nth(hosts, 0), {
      kind: 'leave',
      hostId: nth(hosts, 2).hostId,
      force: false,
    })
    const argv = ['murmur', 'decommission', 'n3', '--force']
    expect(findEvents(world, 'command.refused').map(({ event }) => event)).toMatchObject([
      {
        reason: describeReason({
          code: 'leave.too-few-nodes',
          keyspace: 'shop',
          dc: 'dc1',
          replicas: 3,
          left: 2,
        }),
        steps: [{ do: 'mend' }, { do: 'run', argv }],
      },
    ])
  })
})

describe('failed nodes', () => {
  test('do not change the ring by themselves', () => {
    const { world, hosts } = bootstrapCluster(4, { seed: 7 })
    createShopKeyspace(world, hosts)
    const before = getRingEpoch(nth(hosts, 0))
    world.crash(nth(hosts, 3))
    world.run(60_000)
    expect(hosts.slice(0, 3).map(getRingEpoch)).toEqual([before, before, before])
  })

  test('are removed on request, and cannot rejoin', () => {
    const { world, hosts } = bootstrapCluster(4, { seed: 8 })
    createShopKeyspace(world, hosts)
    const dead = nth(hosts, 3)
    world.crash(dead)
    world.run(4000)
    const change = { kind: 'remove', hostIds: [dead.hostId], loseData: false } as const
    submitChange(world, nth(hosts, 0), change)
    waitForRingRecord(
      world,
      hosts.slice(0, 3),
      (record) => listRingMembers(record).join() === 'n1,n2,n3',
    )
    world.start(dead, world.seedsOf(dead))
    world.run(10_000)
    expect(listRingMembers(getRingRecord(nth(hosts, 0)))).toEqual(['n1', 'n2', 'n3'])
    expect(dead.node).toBeUndefined()
  })

  test('can be replaced by a new node that takes over their tokens', () => {
    const { world, hosts } = bootstrapCluster(3, { seed: 9 })
    createShopKeyspace(world, hosts)
    const dead = nth(hosts, 2)
    const tokens = getRingRecord(dead).members.find(({ name }) => name === 'n3')?.tokens
    world.crash(dead)
    world.run(8000)
    const newHost = world.add('n4')
    newHost.replaces = dead.hostId
    world.start(newHost, world.seedsOf(newHost))
    waitForRingRecord(
      world,
      [...hosts.slice(0, 2), newHost],
      (record) => listRingMembers(record).join() === 'n1,n2,n4',
    )
    const inheritedTokens = getRingRecord(newHost).members.find(({ name }) => name === 'n4')?.tokens
    expect(inheritedTokens).toEqual(tokens)
  })

  test('are not removed on request if they still respond', () => {
    const { world, hosts } = bootstrapCluster(4, { seed: 10 })
    const change = {
      kind: 'remove',
      hostIds: [nth(hosts, 3).hostId],
      loseData: false,
    } as const
    submitChange(world, nth(hosts, 0), change)
    world.run(30_000)
    expect(getRingEpoch(nth(hosts, 0))).toBe(1)
    expect(nth(getRingView(nth(hosts, 0)).blockedChanges, 0).why).toMatch(/n4 still answers/)
  })
})

describe('a partition', () => {
  test('blocks changes in the minority, whose request is applied after healing', () => {
    const { world, hosts } = bootstrapCluster(5, { seed: 11 })
    createShopKeyspace(world, hosts)
    const minority = hosts.slice(3)
    const majority = hosts.slice(0, 3)
    partitionHosts(world, minority)
    world.run(10_000)
    const before = getRingEpoch(nth(minority, 0))
    submitChange(world, nth(minority, 0), { kind: 'drop', name: 'shop' })
    world.run(10_000)
    expect(minority.map(getRingEpoch)).toEqual([before, before])
    expect(findEvents(world, 'ring.frozen').map(({ by }) => by)).toContain('n4')
    const waitReasons = nth(minority, 0)
      .node?.status(world.now)
      .waitingFor.map((wait) => wait.for)
    expect(waitReasons).toContain(`waits for a quorum of the ring voters at epoch ${before}`)
    submitChange(world, nth(majority, 0), { kind: 'rebalance', bar: 1001 })
    world.run(10_000)
    healPartition(world)
    waitForRingRecord(world, hosts, ({ keyspaces }) => keyspaces.length === 0)
  })

  test("with a joining node on each side admits only the majority's until it heals", () => {
    const { world, hosts } = bootstrapCluster(5, { seed: 12 })
    const left = hosts.slice(0, 3)
    const right = hosts.slice(3)
    const minorityJoiner = world.add('n6')
    const majorityJoiner = world.add('n7')
    partitionHosts(world, [...right, minorityJoiner])
    world.start(
      minorityJoiner,
      right.map(({ address }) => address),
    )
    world.start(
      majorityJoiner,
      left.map(({ address }) => address),
    )
    world.run(20_000)
    expect(listRingMembers(getRingRecord(nth(left, 0)))).toContain('n7')
    expect(listRingMembers(getRingRecord(nth(right, 0)))).not.toContain('n6')
    expect(getRingEpoch(minorityJoiner)).toBe(0)
    healPartition(world)
    waitForRingRecord(world, world.hosts, ({ members }) => members.length === 7, 40_000)
  })
})

describe('ring consensus', () => {
  test('keeps deciding changes if the latest proposer is killed each time', () => {
    const { world, hosts } = bootstrapCluster(5, { seed: 13 })
    for (let i = 0; i < 6; i++) {
      const proposed = findEvents(world, 'ring.proposed').at(-1)
      const victim = hosts.find(({ name }) => name === proposed?.by) ?? nth(hosts, 0)
      world.crash(victim)
      world.run(4000)
      const requester = hosts.find((host) => host.node !== undefined) ?? nth(hosts, 0)
      const create = i % 2 === 0
      if (create) createShopKeyspace(world, world.live)
      else {
        submitChange(world, requester, { kind: 'drop', name: 'shop' })
        waitForRingRecord(world, world.live, ({ keyspaces }) => keyspaces.length === 0)
      }
      world.start(victim, world.seedsOf(victim))
      world.run(3000)
    }
    waitForRingRecord(world, hosts, ({ epoch }) => epoch === 7)
  })

  test('permanently excludes a voter whose disk was restored from a backup', () => {
    const { world, hosts } = bootstrapCluster(3, { seed: 14 })
    const host = nth(hosts, 2)
    const backup = new Map(host.disk)
    createShopKeyspace(world, hosts)
    world.crash(host)
    host.disk = backup
    world.run(3000)
    world.start(host, world.seedsOf(host))
    world.run(8000)
    expect(findEvents(world, 'ring.muted').map(({ by }) => by)).toEqual(['n3'])
    expect(getRingView(host).votes).toBe(false)
    world.crash(host)
    world.start(host, world.seedsOf(host))
    world.run(5000)
    expect(getRingView(host).votes).toBe(false)
  })

  test('applies one of two conflicting requests and voids the other', () => {
    const { world, hosts } = bootstrapCluster(4, { seed: 15 })
    createShopKeyspace(world, hosts, 2)
    const target = nth(hosts, 3).hostId
    submitChange(world, nth(hosts, 0), { kind: 'leave', hostId: target, force: false })
    submitChange(world, nth(hosts, 1), { kind: 'leave', hostId: target, force: true })
    submitChange(world, nth(hosts, 2), { kind: 'drop', name: 'shop' })
    waitForRingRecord(
      world,
      hosts.slice(0, 3),
      (record) => listRingMembers(record).join() === 'n1,n2,n3',
    )
    const outcomes = getRingRecord(nth(hosts, 0)).settled.map(({ outcome }) => outcome)
    expect([...outcomes].sort()).toEqual(['done', 'done', 'done', 'void'])
  })
})

test('a voter with a hung disk is reported as lagging and does not block changes', () => {
  const { world, hosts } = bootstrapCluster(4, { seed: 16 })
  const stuck = nth(hosts, 3)
  // With a hung disk the node stays alive but cannot advance its record.
  stuck.diskMode = 'hangs'
  createShopKeyspace(world, hosts.slice(0, 3))
  submitChange(world, nth(hosts, 0), { kind: 'drop', name: 'shop' })
  waitForRingRecord(world, hosts.slice(0, 3), ({ keyspaces }) => keyspaces.length === 0, 30_000)
  expect(getRingEpoch(stuck)).toBe(1)
  const laggingIds = findEvents(world, 'ring.laggards').flatMap(({ event }) => event.hostIds)
  expect(new Set(laggingIds)).toEqual(new Set([stuck.hostId]))
})

test('nodes never hold different records for one epoch under random faults', () => {
  for (let seed = 1; seed <= sample(10, 2); seed++) {
    const random = Random.from(seed).fork('ring trouble')
    const { world, hosts } = bootstrapCluster(5, { seed, link: { loss: 0.02 } })
    const byEpoch = new Map<number, string>()
    world.onStep = (host) => {
      const current = host.node?.record
      if (current === undefined) return
      const { epoch } = current.record
      const known = byEpoch.get(epoch) ?? current.digest
      byEpoch.set(epoch, known)
      if (known !== current.digest) throw new Error(`seed ${seed}: two records of epoch ${epoch}`)
    }
    createShopKeyspace(world, hosts)
    for (let step = 0; step < 14; step++) {
      const host = random.pick(world.hosts)
      const action = random.int(6)
      if (action === 0 && world.hosts.length < 7)
        startJoiningHost(world, `n${world.hosts.length + 1}`)
      else if (action === 1) partitionHosts(world, random.sample(world.hosts, 1 + random.int(3)))
      else if (action === 2) healPartition(world)
      else if (host.node === undefined) world.start(host, world.seedsOf(host))
      else if (action === 3) world.crash(host)
      else if (action === 4) {
        const name = `k${random.int(3)}`
        const create = {
          kind: 'create',
          name,
          replication: { kind: 'simple', factor: { all: 2, transient: 0 } },
        } as const
        submitChange(world, host, random.int(2) === 0 ? create : { kind: 'drop', name })
      } else world.stall(host, random.between(500, 4000))
      world.run(random.between(100, 3000))
    }
    healPartition(world)
    for (const host of world.hosts)
      if (host.node === undefined) world.start(host, world.seedsOf(host))
    waitForRingRecord(
      world,
      world.hosts,
      ({ members }) => members.every(({ state }) => state === 'normal'),
      60_000,
    )
  }
})

describe('the node to be replaced', () => {
  test('can be specified by name', () => {
    const { world, hosts } = bootstrapCluster(3, { seed: 18 })
    world.crash(nth(hosts, 2))
    world.run(8000)
    const newHost = world.add('n4')
    newHost.replaces = 'n3'
    world.start(newHost, world.seedsOf(newHost))
    waitForRingRecord(
      world,
      [...hosts.slice(0, 2), newHost],
      (record) => listRingMembers(record).join() === 'n1,n2,n4',
    )
  })

  test.each(['with', 'without'])('can be specified by its address %s the port', (port) => {
    const { world, hosts } = bootstrapCluster(3, { seed: 18 })
    const dead = nth(hosts, 2)
    world.crash(dead)
    world.run(8000)
    const newHost = world.add('n4')
    newHost.replaces = port === 'with' ? dead.address : dead.address.replace(/:\d+$/, '')
    world.start(newHost, world.seedsOf(newHost))
    const running = [...hosts.slice(0, 2), newHost]
    waitForRingRecord(world, running, ({ members }) => members.some(({ name }) => name === 'n4'))
    expect(listRingMembers(getRingRecord(newHost))).toEqual(['n1', 'n2', 'n4'])
  })

  test('must exist and be in the same rack, or the request is rejected locally', () => {
    const { world, hosts } = bootstrapCluster(3, { seed: 19 })
    const unknownTarget = world.add('n4')
    const wrongRack = world.add('n5', { rack: 'other' })
    unknownTarget.replaces = 'n9'
    wrongRack.replaces = 'n3'
    world.crash(nth(hosts, 2))
    for (const host of [unknownTarget, wrongRack]) world.start(host, world.seedsOf(host))
    world.run(20_000)
    const events = findEvents(world, 'ring.refused').map(
      ({ by, event }) => `${by}: ${event.reason}`,
    )
    expect([...new Set(events)].sort()).toEqual([
      'n4: 0 ring members are named n9',
      `n5: ${describeReason({ code: 'replace.wrong-location', node: 'n3', dc: 'dc1', rack: 'rack1', by: 'n5', byDc: 'dc1', byRack: 'other' })}`,
    ])
    expect(hosts.slice(0, 2).map(getRingEpoch)).toEqual([1, 1])
  })
})

test('a stale disk is detected even after all nodes have restarted', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 20 })
  const host = nth(hosts, 2)
  const backup = new Map(host.disk)
  createShopKeyspace(world, hosts)
  world.run(3000)
  for (const each of hosts) world.crash(each)
  host.disk = backup
  for (const each of hosts) world.start(each, world.seedsOf(each))
  world.run(12_000)
  expect(findEvents(world, 'ring.muted').map(({ by }) => by)).toEqual(['n3'])
})

test('the status is not settled between a leave request and its completion', () => {
  const { world, hosts } = bootstrapCluster(4, { seed: 1 })
  createShopKeyspace(world, hosts)
  const n1 = nth(hosts, 0)
  world.run(2000)
  submitChange(world, n1, { kind: 'leave', hostId: nth(hosts, 3).hostId, force: false })
  world.until(() => n1.node?.status(world.now).settled === true, 20_000, 4)
  expect(listRingMembers(getRingRecord(n1))).toEqual(['n1', 'n2', 'n3'])
})
