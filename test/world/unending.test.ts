/**
 * Tests that no ring change waits forever for a dead node. A change that needs one does not start,
 * a removal unblocks movements that wait for it, and a joining node that dies while streaming is
 * cancelled.
 */
import { advise } from '../../src/base/advice.js'
import { describe, expect, test } from '@jest/globals'
import { known } from '../../src/base/assert.js'
import { preview } from '../../src/cluster/changes/preview.js'
import { recoverRing } from '../../src/cluster/changes/recovery.js'
import { ringKeys } from '../../src/cluster/durable-ring.js'
import type { RingChange } from '../../src/cluster/intent.js'
import { Node, type NodeOptions } from '../../src/cluster/node.js'
import { recoverySteps } from '../../src/cluster/recovery-advice.js'
import { network } from '../../src/ring/replication.js'
import type { VirtualHost } from '../../simulations/host.js'
import type { World } from '../../simulations/world.js'
import { sample } from '../soak.js'
import {
  founded,
  intend,
  joiner,
  keyspace,
  membersIn,
  recordOf,
  ringOf,
  settle,
  type Founded,
} from './ring-story.js'
import { nth, tales } from './story.js'

/** Long enough for a crashed node to be marked down. */
const SEEN = 8000

/**
 * Bootstraps a ring with data at the given feature level. Streaming does not finish until `copy` is
 * called.
 */
function keepers(count: number, features: number, copies = 3): Founded {
  const { world, hosts } = founded(count, {
    seed: 1,
    keepsData: true,
    make: (options, now) => new Node({ ...options, features }, now),
  })
  keyspace(world, hosts, copies)
  return { world, hosts }
}

/** From now on, every live node completes its pending streams every 500 ms. */
function copy(world: World): void {
  for (const host of world.live)
    for (const { move } of host.node?.ringView().copies ?? [])
      world.tell(host, { kind: 'copied', move })
  world.after(500, () => copy(world))
}

function kill(world: World, host: VirtualHost): void {
  world.crash(host)
  world.run(SEEN)
}

function remove(...hosts: readonly VirtualHost[]): RingChange {
  const hostIds = hosts.map(({ hostId }) => hostId).sort()
  return { kind: 'remove', hostIds, loseData: false }
}

function leave({ hostId }: VirtualHost, force = false): RingChange {
  return { kind: 'leave', hostId, force }
}

function begun(world: World): string[] {
  return world.live.flatMap(({ node }) => node?.record?.record.moves ?? []).map(({ kind }) => kind)
}

describe.each(sample([2, 3], [3]))('at feature level %i', (features) => {
  describe('with one node dead', () => {
    test.each<[string, (hosts: readonly VirtualHost[]) => RingChange, string[]]>([
      ['a decommission', (hosts) => leave(nth(hosts, 3)), ['n1', 'n2', 'n3']],
      [
        'a higher replication factor',
        () => ({ kind: 'alter', name: 'shop', replication: network({ dc1: 4 }) }),
        ['n1', 'n2', 'n3', 'n4'],
      ],
    ])('%s reports the blocker and waits until the dead node is removed', (_, wishOf, left) => {
      const { world, hosts } = keepers(5, features)
      copy(world)
      const [n1, n5] = [nth(hosts, 0), nth(hosts, 4)]
      kill(world, n5)
      const wish = wishOf(hosts)
      const current = known(n1.node?.record, 'a record')
      const isAway = (hostId: string): boolean => hostId === n5.hostId
      expect(preview(current, wish, n1.hostId, isAway)).toEqual({
        kind: 'waits',
        reason: { code: 'wait.nodes-down', nodes: ['n5'] },
        why: expect.stringContaining('n5'),
        ...advise(...recoverySteps(current.record, [n5.hostId])),
      })
      intend(world, n1, wish)
      world.run(30_000)
      expect(begun(world)).toEqual([])
      expect(ringOf(n1).holds).toMatchObject([
        {
          reason: { code: 'wait.nodes-down', nodes: ['n5'] },
          next: expect.stringMatching(/murmur remove n5/),
        },
      ])
      intend(world, n1, remove(n5))
      const there = hosts.filter(({ name }) => left.includes(name))
      settle(world, there, (record) => membersIn(record).join() === left.join(), 60_000)
    })

    test('a join that does not need the dead node proceeds at once', () => {
      const { world, hosts } = keepers(4, features)
      copy(world)
      kill(world, nth(hosts, 3))
      joiner(world, 'n5')
      settle(world, world.live, ({ members }) => members.length === 5)
      intend(world, nth(hosts, 0), remove(nth(hosts, 3)))
      settle(world, world.live, (record) => membersIn(record).join() === 'n1,n2,n3,n5')
    })
  })

  test('no range is assigned to a node with a stale disk', () => {
    const { world, hosts } = founded(4, { seed: 1, keepsData: true })
    const [n1, n4] = [nth(hosts, 0), nth(hosts, 3)]
    const old = new Map(n4.disk)
    keyspace(world, hosts, 3)
    copy(world)
    kill(world, n4)
    n4.disk = old
    world.start(n4, world.seedsOf(n4))
    world.run(SEEN)
    const wish = { kind: 'alter', name: 'shop', replication: network({ dc1: 1 }) } as const
    const reason = { code: 'wait.unusable-disks', nodes: ['n4'] }
    const isMute = (hostId: string): boolean =>
      ringOf(n1).peers.some((peer) => peer.hostId === hostId && !peer.votes)
    const current = known(n1.node?.record, 'a record')
    const seen = preview(current, wish, n1.hostId, () => false, isMute)
    const steps = [{ do: 'run', argv: ['murmur', 'doctor'] }]
    expect(seen).toMatchObject({ kind: 'waits', reason, steps })
    intend(world, n1, wish)
    world.run(20_000)
    expect(begun(world)).toEqual([])
    expect(ringOf(n1).holds).toMatchObject([{ reason, steps, missing: [n4.hostId] }])
  })

  test.each([
    ['', false],
    [' by an agent that was restarted meanwhile', true],
  ])(
    'removing a dead node rolls back a decommission that waits for it, which is then resubmitted%s',
    (_, restarted) => {
      const { world, hosts } = keepers(5, features)
      const [n1, n2, n4, n5] = [nth(hosts, 0), nth(hosts, 1), nth(hosts, 3), nth(hosts, 4)]
      intend(world, n1, leave(n4))
      world.run(5000)
      expect(begun(world)).toContain('leave')
      if (restarted) {
        kill(world, n1)
        world.start(n1, world.seedsOf(n1))
      }
      kill(world, n5)
      copy(world)
      world.run(20_000)
      const [hold] = ringOf(n2).holds
      expect(hold).toMatchObject({
        missing: [n5.hostId],
        next: expect.stringMatching(/murmur remove n5/),
      })
      intend(world, n2, remove(n5))
      settle(world, hosts.slice(0, 3), (record) => membersIn(record).join() === 'n1,n2,n3', 60_000)
      const [told] = tales(world, 'ring.withdrawn')
      expect(told).toMatchObject({
        by: 'n1',
        event: {
          wish: 'leave',
          code: 'rolled-back-resubmitted',
        },
      })
    },
  )

  test('two dead nodes are both removed if requested through different agents', () => {
    const { world, hosts } = keepers(7, features)
    copy(world)
    const [n1, n2, n6, n7] = [nth(hosts, 0), nth(hosts, 1), nth(hosts, 5), nth(hosts, 6)]
    // With five replicas, the two dead nodes are not a majority of any range.
    intend(world, n1, { kind: 'alter', name: 'shop', replication: network({ dc1: 5 }) })
    settle(world, hosts, ({ settled }) => settled.length === 2)
    world.crash(n6)
    kill(world, n7)
    intend(world, n1, remove(n6))
    intend(world, n2, remove(n7))
    const left = hosts.slice(0, 5)
    settle(world, left, ({ members }) => members.length === 5, 60_000)
  })

  describe('a joining node that dies while streaming', () => {
    function dying(): Founded & { readonly lost: VirtualHost } {
      const { world, hosts } = keepers(3, features)
      const lost = joiner(world, 'n4')
      world.run(5000)
      expect(begun(world)).toContain('join')
      kill(world, lost)
      return { world, hosts, lost }
    }

    test('can be removed, which cancels its join', () => {
      const { world, hosts, lost } = dying()
      copy(world)
      intend(world, nth(hosts, 0), remove(lost))
      settle(world, hosts, (record) => membersIn(record).join() === 'n1,n2,n3')
      expect(recordOf(nth(hosts, 0)).banned).toMatchObject([{ name: 'n4', as: 'cancelled' }])
      joiner(world, 'n5')
      settle(world, world.live, (record) => membersIn(record).join() === 'n1,n2,n3,n5')
    })

    test('can be replaced by a new node', () => {
      const { world, lost } = dying()
      copy(world)
      const heir = world.add('n5')
      heir.replaces = lost.name
      world.start(heir, world.seedsOf(heir))
      settle(world, world.live, (record) => membersIn(record).join() === 'n1,n2,n3,n5', 60_000)
    })

    test('is cancelled after ten minutes, and no sooner, if another join is waiting', () => {
      const { world } = dying()
      copy(world)
      joiner(world, 'n5')
      world.run(540_000)
      expect(begun(world)).toContain('join')
      settle(world, world.live, (record) => membersIn(record).join() === 'n1,n2,n3,n5', 120_000)
    })
  })

  test('a replacement that dies while streaming can itself be replaced', () => {
    const { world, hosts } = keepers(4, features)
    kill(world, nth(hosts, 3))
    const [lost, heir] = [world.add('n5'), world.add('n6')]
    lost.replaces = 'n4'
    world.start(lost, world.seedsOf(lost))
    world.run(5000)
    expect(begun(world)).toContain('replace')
    kill(world, lost)
    copy(world)
    heir.replaces = 'n5'
    world.start(heir, world.seedsOf(heir))
    settle(world, world.live, (record) => membersIn(record).join() === 'n1,n2,n3,n6', 60_000)
  })
})

/**
 * Crashes a joining node as the movement reaches the `read-new` stage, before that node has
 * persisted the record.
 */
function dyingWhileRead(copies: number): Founded & { readonly lost: VirtualHost } {
  const { world, hosts } = keepers(1, 3, copies)
  const lost = joiner(world, 'n2')
  copy(world)
  untilRead(world)
  world.crash(lost)
  world.run(SEEN)
  expect(begun(world)).toEqual(['join'])
  return { world, hosts, lost }
}

test('a join is rolled back without the joining node if it dies in the read-new stage', () => {
  const { world, hosts, lost } = dyingWhileRead(2)
  intend(world, nth(hosts, 0), remove(lost))
  settle(world, hosts, (record) => membersIn(record).join() === 'n1')
})

describe('a rollback waits for a dead joining node that is the only read replica of a range', () => {
  function goingBack(): Founded & { readonly lost: VirtualHost } {
    const { world, hosts, lost } = dyingWhileRead(1)
    const n1 = nth(hosts, 0)
    intend(world, n1, remove(lost))
    world.run(60_000)
    expect(recordOf(n1).moves).toMatchObject([{ kind: 'join', stage: 'back' }])
    expect(ringOf(n1).holds).toContainEqual(
      expect.objectContaining({
        reason: { code: 'wait.epoch', nodes: ['n2'], epoch: 5 },
        next: expect.stringMatching(/^Start n2 again.*`murmur remove n2 --accept-data-loss`/),
      }),
    )
    return { world, hosts, lost }
  }

  test('until that node restarts', () => {
    const { world, hosts, lost } = goingBack()
    world.start(lost, world.seedsOf(lost))
    settle(world, hosts, (record) => membersIn(record).join() === 'n1')
  })

  test('unless the operator accepts data loss', () => {
    const { world, hosts, lost } = goingBack()
    intend(world, nth(hosts, 0), { ...remove(lost), loseData: true } as RingChange)
    settle(world, hosts, (record) => membersIn(record).join() === 'n1')
  })
})

function losing({ hostId }: VirtualHost): RingChange {
  return { kind: 'remove', hostIds: [hostId], loseData: true }
}

function givingUp(name: string): string {
  return `murmur remove ${name} --accept-data-loss`
}

function untilRead(world: World): void {
  const isRead = (): boolean =>
    world.live.some(({ node }) => node?.record?.record.moves[0]?.stage === 'read-new')
  expect(world.until(isRead, 20_000, 1)).toBeDefined()
}

test('a rollback proceeds without a dead old replica once data loss is accepted', () => {
  const { world, hosts } = keepers(5, 4, 2)
  const [n1, n2] = [nth(hosts, 0), nth(hosts, 1)]
  copy(world)
  intend(world, n1, leave(nth(hosts, 4)))
  untilRead(world)
  kill(world, n2)
  expect(begun(world)).toContain('leave')
  intend(world, n1, remove(n2))
  world.run(10_000)
  expect(recordOf(n1).moves).toMatchObject([{ stage: 'back' }])
  expect(ringOf(n1).holds[0]?.next).toMatch(givingUp('n2'))
  intend(world, n1, losing(n2))
  settle(world, hosts.slice(2, 4), (record) => membersIn(record).join() === 'n1,n3,n4', 60_000)
})

describe('a survivor that dies during recovery streaming can be removed', () => {
  function recovering(copies: number): Founded {
    const { world, hosts } = keepers(7, 4, copies)
    world.run(3000)
    const held = known(nth(hosts, 0).node?.record, 'a record')
    const survivors = hosts.slice(0, 3)
    for (const host of hosts) world.crash(host)
    const ids = survivors.map(({ hostId }) => hostId)
    const made = recoverRing(held, ids)
    if (made.kind === 'refused') throw new Error(made.why)
    for (const host of survivors) {
      host.disk.set(ringKeys.record, made.sealed.bytes)
      world.start(host, world.seedsOf(host))
    }
    world.run(5000)
    return { world, hosts: survivors }
  }

  test.each([
    ['before it has finished streaming', 3, false],
    ['in the read-new stage', 2, true],
  ])('%s', (_, copies, isRead) => {
    const { world, hosts } = recovering(copies)
    const [n1, n3] = [nth(hosts, 0), nth(hosts, 2)]
    if (isRead) {
      copy(world)
      untilRead(world)
    }
    kill(world, n3)
    if (!isRead) copy(world)
    world.run(5000)
    expect(ringOf(n1).holds).toMatchObject([{ next: expect.stringMatching(givingUp('n3')) }])
    intend(world, n1, losing(n3))
    settle(world, world.live, (record) => membersIn(record).join() === 'n1,n2', 60_000)
  })
})

test('a keyspace that would use a node being removed is created after the removal', () => {
  const { world, hosts } = keepers(5, 4)
  const [n1, n5] = [nth(hosts, 0), nth(hosts, 4)]
  kill(world, n5)
  intend(world, n1, remove(n5))
  world.run(5000)
  intend(world, n1, { kind: 'create', name: 'cache', replication: network({ dc1: 2 }) })
  world.run(5000)
  copy(world)
  settle(world, world.live, (it) => it.members.length === 4 && it.keyspaces.length === 2)
})

test('a decommission that would cost the ring its quorum waits until the dead voter is removed', () => {
  // The record's digest picks the remaining lock voter, which must not be n3. Level 4 fixes it.
  const make = (options: NodeOptions, now: number): Node =>
    new Node({ ...options, features: 4 }, now)
  const { world, hosts } = founded(3, { seed: 1, make })
  const [n1, n2, n3] = [nth(hosts, 0), nth(hosts, 1), nth(hosts, 2)]
  world.run(5000)
  kill(world, n3)
  intend(world, n2, leave(n2))
  world.run(10_000)
  expect(ringOf(n1).holds).toMatchObject([
    { reason: { code: 'wait.voter-quorum', nodes: ['n3'], areDown: true }, missing: [n3.hostId] },
  ])
  intend(world, n1, remove(n3))
  settle(world, [n1], (record) => membersIn(record).join() === 'n1')
})

test('with a dead node, only the decommission that would break the quorum waits', () => {
  const { world, hosts } = founded(5, { seed: 1 })
  const n1 = nth(hosts, 0)
  kill(world, nth(hosts, 4))
  for (const host of hosts.slice(1, 4)) intend(world, n1, leave(host))
  settle(world, [n1], ({ members }) => members.length === 3)
  world.run(1000)
  expect(ringOf(n1).holds).toMatchObject([{ missing: [nth(hosts, 4).hostId] }])
})

test('a cancelled change is no longer reported as waiting for a dead node', () => {
  const { world, hosts } = founded(3, { seed: 1 })
  const n1 = nth(hosts, 0)
  kill(world, nth(hosts, 2))
  intend(world, n1, leave(n1))
  intend(world, n1, leave(nth(hosts, 1)))
  world.run(1000)
  intend(world, n1, { kind: 'cancel', move: nth(ringOf(n1).own, 0).id })
  world.run(1000)
  expect(ringOf(n1).holds).toHaveLength(1)
})

test('a decommission blocked by the quorum proceeds once the preceding one is cancelled', () => {
  const { world, hosts } = founded(4, { seed: 1 })
  const n1 = nth(hosts, 0)
  kill(world, nth(hosts, 3))
  intend(world, n1, leave(nth(hosts, 1)))
  world.run(5)
  intend(world, n1, leave(nth(hosts, 2)))
  world.run(200)
  intend(world, n1, { kind: 'cancel', move: nth(ringOf(n1).own, 0).id })
  settle(world, [n1], (record) => membersIn(record).join() === 'n1,n2,n4')
})

test('the decommission of a node with a stale disk is not blocked by other waiting decommissions', () => {
  const { world, hosts } = founded(5, { seed: 1 })
  const [n1, n2, n4] = [nth(hosts, 0), nth(hosts, 1), nth(hosts, 3)]
  const old = new Map(n4.disk)
  intend(world, n1, { kind: 'configure', name: 'app.a', value: '1' })
  settle(world, hosts, ({ epoch }) => epoch === 2)
  world.run(1000)
  world.crash(n4)
  n4.disk = old
  world.start(n4, world.seedsOf(n4))
  world.run(2000)
  world.crash(n2)
  kill(world, nth(hosts, 4))
  for (const host of hosts.slice(1, 4)) {
    intend(world, n1, leave(host))
    world.run(10)
  }
  world.start(n2, world.seedsOf(n2))
  settle(world, [n1], (record) => !membersIn(record).includes('n4'))
})
