/**
 * Tests that no ring change waits forever for a dead node. A change that needs one does not start,
 * a removal unblocks movements that wait for it, and a joining node that dies while streaming is
 * cancelled.
 */
import { createAdvice } from '../../../src/base/text/advice.ts'
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import { previewChange } from '../../../src/cluster/changes/preview/preview.ts'
import { recoverRing } from '../../../src/cluster/changes/recovery/recovery.ts'
import { ringKeys } from '../../../src/cluster/changes/wire/durable-ring.ts'
import type { RingChange } from '../../../src/cluster/change-request.ts'
import { listRecoverySteps } from '../../../src/cluster/recovery-advice.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'
import {
  bootstrapCluster,
  submitChange,
  startJoiningHost,
  createShopKeyspace,
  listRingMembers,
  getRingRecord,
  getRingView,
  waitForRingRecord,
  type BootstrappedCluster,
} from './ring-helpers.ts'
import { nth, findEvents } from '../../gossip/simulated/cluster-helpers.ts'

/** Long enough for a crashed node to be marked down. */
const DETECTION_MS = 8000

/**
 * Bootstraps a ring with data. Streaming does not finish until
 * `completeStreams` is called.
 */
function bootstrapWithData(count: number, replicas = 3): BootstrappedCluster {
  const { world, hosts } = bootstrapCluster(count, {
    seed: 1,
    keepsData: true,
  })
  createShopKeyspace(world, hosts, replicas)
  return { world, hosts }
}

/** From now on, every live node completes its pending streams every 500 ms. */
function completeStreams(world: World): void {
  for (const host of world.live)
    for (const { move } of host.node?.ringView().copies ?? [])
      world.sendCommand(host, { kind: 'copied', move })
  world.after(500, () => completeStreams(world))
}

function crashAndDetect(world: World, host: VirtualHost): void {
  world.crash(host)
  world.run(DETECTION_MS)
}

function removeChange(...hosts: readonly VirtualHost[]): RingChange {
  const hostIds = hosts.map(({ hostId }) => hostId).sort()
  return { kind: 'remove', hostIds, loseData: false }
}

function leaveChange({ hostId }: VirtualHost, force = false): RingChange {
  return { kind: 'leave', hostId, force }
}

function listMovementKinds(world: World): string[] {
  return world.live.flatMap(({ node }) => node?.record?.record.moves ?? []).map(({ kind }) => kind)
}

describe('with one node dead', () => {
  test.each<{
    change: string
    createChange: (hosts: readonly VirtualHost[]) => RingChange
    remainingNames: string[]
  }>([
    {
      change: 'a decommission',
      createChange: (hosts) => leaveChange(nth(hosts, 3)),
      remainingNames: ['n1', 'n2', 'n3'],
    },
    {
      change: 'a higher replication factor',
      createChange: () => ({
        kind: 'alter',
        name: 'shop',
        replication: networkTopologyStrategy({ dc1: 4 }),
      }),
      remainingNames: ['n1', 'n2', 'n3', 'n4'],
    },
  ])(
    '$change reports the blocker and waits until the dead node is removed',
    ({ createChange, remainingNames }) => {
      const { world, hosts } = bootstrapWithData(5)
      completeStreams(world)
      const n1 = nth(hosts, 0)
      const n5 = nth(hosts, 4)
      crashAndDetect(world, n5)
      const change = createChange(hosts)
      const current = assertDefined(n1.node?.record, 'a record')
      const isDown = (hostId: string): boolean => hostId === n5.hostId
      expect(previewChange(current, change, n1.hostId, isDown)).toEqual({
        kind: 'waits',
        reason: { code: 'wait.nodes-down', nodes: ['n5'] },
        why: expect.stringContaining('n5'),
        missing: [n5.hostId],
        ...createAdvice(...listRecoverySteps(current.record, [n5.hostId])),
      })
      submitChange(world, n1, change)
      world.run(30_000)
      expect(listMovementKinds(world)).toEqual([])
      expect(getRingView(n1).blockedChanges).toMatchObject([
        {
          reason: { code: 'wait.nodes-down', nodes: ['n5'] },
          next: expect.stringMatching(/murmur remove n5/),
        },
      ])
      submitChange(world, n1, removeChange(n5))
      const remainingHosts = hosts.filter(({ name }) => remainingNames.includes(name))
      waitForRingRecord(
        world,
        remainingHosts,
        (record) => listRingMembers(record).join() === remainingNames.join(),
        60_000,
      )
    },
  )

  test('a join that does not need the dead node proceeds at once', () => {
    const { world, hosts } = bootstrapWithData(4)
    completeStreams(world)
    crashAndDetect(world, nth(hosts, 3))
    startJoiningHost(world, 'n5')
    waitForRingRecord(world, world.live, ({ members }) => members.length === 5)
    submitChange(world, nth(hosts, 0), removeChange(nth(hosts, 3)))
    waitForRingRecord(
      world,
      world.live,
      (record) => listRingMembers(record).join() === 'n1,n2,n3,n5',
    )
  })
})

test('no range is assigned to a node with a stale disk', () => {
  const { world, hosts } = bootstrapCluster(4, { seed: 1, keepsData: true })
  const n1 = nth(hosts, 0)
  const n4 = nth(hosts, 3)
  const backup = new Map(n4.disk)
  createShopKeyspace(world, hosts, 3)
  completeStreams(world)
  crashAndDetect(world, n4)
  n4.disk = backup
  world.start(n4, world.seedsOf(n4))
  world.run(DETECTION_MS)
  const change = {
    kind: 'alter',
    name: 'shop',
    replication: networkTopologyStrategy({ dc1: 1 }),
  } as const
  const reason = { code: 'wait.unusable-disks', nodes: ['n4'] }
  const isNonVoting = (hostId: string): boolean =>
    getRingView(n1).peers.some((peer) => peer.hostId === hostId && !peer.votes)
  const current = assertDefined(n1.node?.record, 'a record')
  const preview = previewChange(current, change, n1.hostId, () => false, isNonVoting)
  const steps = [{ do: 'run', argv: ['murmur', 'doctor'] }]
  expect(preview).toMatchObject({ kind: 'waits', reason, steps })
  submitChange(world, n1, change)
  world.run(20_000)
  expect(listMovementKinds(world)).toEqual([])
  expect(getRingView(n1).blockedChanges).toMatchObject([{ reason, steps, missing: [n4.hostId] }])
})

test.each([
  { titleSuffix: '', restarted: false },
  { titleSuffix: ' by an agent that was restarted meanwhile', restarted: true },
])(
  'removing a dead node rolls back a decommission that waits for it, which is then resubmitted$titleSuffix',
  ({ restarted }) => {
    const { world, hosts } = bootstrapWithData(5)
    const n1 = nth(hosts, 0)
    const n2 = nth(hosts, 1)
    const n4 = nth(hosts, 3)
    const n5 = nth(hosts, 4)
    submitChange(world, n1, leaveChange(n4))
    world.run(5000)
    expect(listMovementKinds(world)).toContain('leave')
    if (restarted) {
      crashAndDetect(world, n1)
      world.start(n1, world.seedsOf(n1))
    }
    crashAndDetect(world, n5)
    completeStreams(world)
    world.run(20_000)
    const [blockedChange] = getRingView(n2).blockedChanges
    expect(blockedChange).toMatchObject({
      missing: [n5.hostId],
      next: expect.stringMatching(/murmur remove n5/),
    })
    submitChange(world, n2, removeChange(n5))
    waitForRingRecord(
      world,
      hosts.slice(0, 3),
      (record) => listRingMembers(record).join() === 'n1,n2,n3',
      60_000,
    )
    const [withdrawal] = findEvents(world, 'ring.withdrawn')
    expect(withdrawal).toMatchObject({
      by: 'n1',
      event: {
        wish: 'leave',
        code: 'rolled-back-resubmitted',
      },
    })
  },
)

test('two dead nodes are both removed if requested through different agents', () => {
  const { world, hosts } = bootstrapWithData(7)
  completeStreams(world)
  const n1 = nth(hosts, 0)
  const n2 = nth(hosts, 1)
  const n6 = nth(hosts, 5)
  const n7 = nth(hosts, 6)
  // With five replicas, the two dead nodes are not a majority of any range.
  submitChange(world, n1, {
    kind: 'alter',
    name: 'shop',
    replication: networkTopologyStrategy({ dc1: 5 }),
  })
  waitForRingRecord(world, hosts, ({ settled }) => settled.length === 2)
  world.crash(n6)
  crashAndDetect(world, n7)
  submitChange(world, n1, removeChange(n6))
  submitChange(world, n2, removeChange(n7))
  const survivors = hosts.slice(0, 5)
  waitForRingRecord(world, survivors, ({ members }) => members.length === 5, 60_000)
})

describe('a joining node that dies while streaming', () => {
  function crashWhileStreaming(): BootstrappedCluster & { readonly deadJoiner: VirtualHost } {
    const { world, hosts } = bootstrapWithData(3)
    const deadJoiner = startJoiningHost(world, 'n4')
    world.run(5000)
    expect(listMovementKinds(world)).toContain('join')
    crashAndDetect(world, deadJoiner)
    return { world, hosts, deadJoiner }
  }

  test('can be removed, which cancels its join', () => {
    const { world, hosts, deadJoiner } = crashWhileStreaming()
    completeStreams(world)
    submitChange(world, nth(hosts, 0), removeChange(deadJoiner))
    waitForRingRecord(world, hosts, (record) => listRingMembers(record).join() === 'n1,n2,n3')
    expect(getRingRecord(nth(hosts, 0)).banned).toMatchObject([{ name: 'n4', as: 'cancelled' }])
    startJoiningHost(world, 'n5')
    waitForRingRecord(
      world,
      world.live,
      (record) => listRingMembers(record).join() === 'n1,n2,n3,n5',
    )
  })

  test('can be replaced by a new node', () => {
    const { world, deadJoiner } = crashWhileStreaming()
    completeStreams(world)
    const replacement = world.add('n5')
    replacement.replaces = deadJoiner.name
    world.start(replacement, world.seedsOf(replacement))
    waitForRingRecord(
      world,
      world.live,
      (record) => listRingMembers(record).join() === 'n1,n2,n3,n5',
      60_000,
    )
  })

  test('is cancelled after ten minutes, and no sooner, if another join is waiting', () => {
    const { world } = crashWhileStreaming()
    completeStreams(world)
    startJoiningHost(world, 'n5')
    world.run(540_000)
    expect(listMovementKinds(world)).toContain('join')
    waitForRingRecord(
      world,
      world.live,
      (record) => listRingMembers(record).join() === 'n1,n2,n3,n5',
      120_000,
    )
  })
})

test('a replacement that dies while streaming can itself be replaced', () => {
  const { world, hosts } = bootstrapWithData(4)
  crashAndDetect(world, nth(hosts, 3))
  const deadJoiner = world.add('n5')
  const replacement = world.add('n6')
  deadJoiner.replaces = 'n4'
  world.start(deadJoiner, world.seedsOf(deadJoiner))
  world.run(5000)
  expect(listMovementKinds(world)).toContain('replace')
  crashAndDetect(world, deadJoiner)
  completeStreams(world)
  replacement.replaces = 'n5'
  world.start(replacement, world.seedsOf(replacement))
  waitForRingRecord(
    world,
    world.live,
    (record) => listRingMembers(record).join() === 'n1,n2,n3,n6',
    60_000,
  )
})

/**
 * Crashes a joining node as the movement reaches the `read-new` stage, before that node has
 * persisted the record.
 */
function crashInReadStage(
  replicas: number,
): BootstrappedCluster & { readonly deadJoiner: VirtualHost } {
  const { world, hosts } = bootstrapWithData(1, replicas)
  const deadJoiner = startJoiningHost(world, 'n2')
  completeStreams(world)
  waitForReadStage(world)
  world.crash(deadJoiner)
  world.run(DETECTION_MS)
  expect(listMovementKinds(world)).toEqual(['join'])
  return { world, hosts, deadJoiner }
}

test('a join is rolled back without the joining node if it dies in the read-new stage', () => {
  const { world, hosts, deadJoiner } = crashInReadStage(2)
  submitChange(world, nth(hosts, 0), removeChange(deadJoiner))
  waitForRingRecord(world, hosts, (record) => listRingMembers(record).join() === 'n1')
})

describe('a rollback waits for a dead joining node that is the only read replica of a range', () => {
  function startBlockedRollback(): BootstrappedCluster & { readonly deadJoiner: VirtualHost } {
    const { world, hosts, deadJoiner } = crashInReadStage(1)
    const n1 = nth(hosts, 0)
    submitChange(world, n1, removeChange(deadJoiner))
    world.run(60_000)
    expect(getRingRecord(n1).moves).toMatchObject([{ kind: 'join', stage: 'back' }])
    expect(getRingView(n1).blockedChanges).toContainEqual(
      expect.objectContaining({
        reason: { code: 'wait.epoch', nodes: ['n2'], epoch: 5 },
        next: expect.stringMatching(/^Start n2 again.*`murmur remove n2 --accept-data-loss`/),
      }),
    )
    return { world, hosts, deadJoiner }
  }

  test('until that node restarts', () => {
    const { world, hosts, deadJoiner } = startBlockedRollback()
    world.start(deadJoiner, world.seedsOf(deadJoiner))
    waitForRingRecord(world, hosts, (record) => listRingMembers(record).join() === 'n1')
  })

  test('unless the operator accepts data loss', () => {
    const { world, hosts, deadJoiner } = startBlockedRollback()
    submitChange(world, nth(hosts, 0), {
      ...removeChange(deadJoiner),
      loseData: true,
    } as RingChange)
    waitForRingRecord(world, hosts, (record) => listRingMembers(record).join() === 'n1')
  })
})

function removeWithDataLoss({ hostId }: VirtualHost): RingChange {
  return { kind: 'remove', hostIds: [hostId], loseData: true }
}

function formatDataLossCommand(name: string): string {
  return `murmur remove ${name} --accept-data-loss`
}

function waitForReadStage(world: World): void {
  const isInReadStage = (): boolean =>
    world.live.some(({ node }) => node?.record?.record.moves[0]?.stage === 'read-new')
  expect(world.until(isInReadStage, 20_000, 1)).toBeDefined()
}

test('a rollback proceeds without a dead old replica once data loss is accepted', () => {
  const { world, hosts } = bootstrapWithData(5, 2)
  const n1 = nth(hosts, 0)
  const n2 = nth(hosts, 1)
  completeStreams(world)
  submitChange(world, n1, leaveChange(nth(hosts, 4)))
  waitForReadStage(world)
  crashAndDetect(world, n2)
  expect(listMovementKinds(world)).toContain('leave')
  // With two replicas this removal is refused, so only a cancel starts the rollback.
  submitChange(world, n1, removeChange(n2))
  world.run(10_000)
  expect(getRingRecord(n1).moves).toMatchObject([{ stage: 'read-new' }])
  submitChange(world, n1, { kind: 'cancel', move: nth(getRingRecord(n1).moves, 0).id })
  world.run(10_000)
  expect(getRingRecord(n1).moves).toMatchObject([{ stage: 'back' }])
  expect(getRingView(n1).blockedChanges[0]?.next).toMatch(formatDataLossCommand('n2'))
  submitChange(world, n1, removeWithDataLoss(n2))
  waitForRingRecord(
    world,
    hosts.slice(2, 4),
    (record) => listRingMembers(record).join() === 'n1,n3,n4,n5',
    60_000,
  )
})

describe('a survivor that dies during recovery streaming can be removed', () => {
  function startRecovery(replicas: number): BootstrappedCluster {
    const { world, hosts } = bootstrapWithData(7, replicas)
    world.run(3000)
    const current = assertDefined(nth(hosts, 0).node?.record, 'a record')
    const survivors = hosts.slice(0, 3)
    for (const host of hosts) world.crash(host)
    const ids = survivors.map(({ hostId }) => hostId)
    const recovery = recoverRing(current, ids)
    if (recovery.kind === 'refused') throw new Error(recovery.why)
    for (const host of survivors) {
      host.disk.set(ringKeys.record, recovery.encoded.bytes)
      world.start(host, world.seedsOf(host))
    }
    world.run(5000)
    return { world, hosts: survivors }
  }

  test.each([
    ['before it has finished streaming', 3, false],
    ['in the read-new stage', 2, true],
  ])('%s', (_, replicas, inReadStage) => {
    const { world, hosts } = startRecovery(replicas)
    const n1 = nth(hosts, 0)
    const n3 = nth(hosts, 2)
    if (inReadStage) {
      completeStreams(world)
      waitForReadStage(world)
    }
    crashAndDetect(world, n3)
    if (!inReadStage) completeStreams(world)
    world.run(5000)
    expect(getRingView(n1).blockedChanges).toMatchObject([
      { next: expect.stringMatching(formatDataLossCommand('n3')) },
    ])
    submitChange(world, n1, removeWithDataLoss(n3))
    waitForRingRecord(
      world,
      world.live,
      (record) => listRingMembers(record).join() === 'n1,n2',
      60_000,
    )
  })
})

test('a keyspace that would use a node being removed is created after the removal', () => {
  const { world, hosts } = bootstrapWithData(5)
  const n1 = nth(hosts, 0)
  const n5 = nth(hosts, 4)
  crashAndDetect(world, n5)
  submitChange(world, n1, removeChange(n5))
  world.run(5000)
  submitChange(world, n1, {
    kind: 'create',
    name: 'cache',
    replication: networkTopologyStrategy({ dc1: 2 }),
  })
  world.run(5000)
  completeStreams(world)
  waitForRingRecord(world, world.live, (it) => it.members.length === 4 && it.keyspaces.length === 2)
})

test('a decommission that would cost the ring its quorum waits until the dead voter is removed', () => {
  // The record's digest picks the remaining lock voter, which must not be n3.
  const { world, hosts } = bootstrapCluster(3, { seed: 1 })
  const n1 = nth(hosts, 0)
  const n2 = nth(hosts, 1)
  const n3 = nth(hosts, 2)
  world.run(5000)
  crashAndDetect(world, n3)
  submitChange(world, n2, leaveChange(n2))
  world.run(10_000)
  expect(getRingView(n1).blockedChanges).toMatchObject([
    { reason: { code: 'wait.voter-quorum', nodes: ['n3'], areDown: true }, missing: [n3.hostId] },
  ])
  submitChange(world, n1, removeChange(n3))
  waitForRingRecord(world, [n1], (record) => listRingMembers(record).join() === 'n1')
})

test('with a dead node, only the decommission that would break the quorum waits', () => {
  const { world, hosts } = bootstrapCluster(5, { seed: 1 })
  const n1 = nth(hosts, 0)
  crashAndDetect(world, nth(hosts, 4))
  for (const host of hosts.slice(1, 4)) submitChange(world, n1, leaveChange(host))
  waitForRingRecord(world, [n1], ({ members }) => members.length === 3)
  world.run(1000)
  expect(getRingView(n1).blockedChanges).toMatchObject([{ missing: [nth(hosts, 4).hostId] }])
})

test('a cancelled change is no longer reported as waiting for a dead node', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 1 })
  const n1 = nth(hosts, 0)
  crashAndDetect(world, nth(hosts, 2))
  submitChange(world, n1, leaveChange(n1))
  submitChange(world, n1, leaveChange(nth(hosts, 1)))
  world.run(1000)
  submitChange(world, n1, { kind: 'cancel', move: nth(getRingView(n1).localRequests, 0).id })
  world.run(1000)
  expect(getRingView(n1).blockedChanges).toHaveLength(1)
})

test('a decommission blocked by the quorum proceeds once the preceding one is cancelled', () => {
  const { world, hosts } = bootstrapCluster(4, { seed: 1 })
  const n1 = nth(hosts, 0)
  crashAndDetect(world, nth(hosts, 3))
  submitChange(world, n1, leaveChange(nth(hosts, 1)))
  world.run(5)
  submitChange(world, n1, leaveChange(nth(hosts, 2)))
  world.run(200)
  submitChange(world, n1, { kind: 'cancel', move: nth(getRingView(n1).localRequests, 0).id })
  waitForRingRecord(world, [n1], (record) => listRingMembers(record).join() === 'n1,n2,n4')
})

test('the decommission of a node with a stale disk is not blocked by other waiting decommissions', () => {
  const { world, hosts } = bootstrapCluster(5, { seed: 1 })
  const n1 = nth(hosts, 0)
  const n2 = nth(hosts, 1)
  const n4 = nth(hosts, 3)
  const backup = new Map(n4.disk)
  submitChange(world, n1, { kind: 'configure', name: 'app.a', value: '1' })
  waitForRingRecord(world, hosts, ({ epoch }) => epoch === 2)
  world.run(1000)
  world.crash(n4)
  n4.disk = backup
  world.start(n4, world.seedsOf(n4))
  world.run(2000)
  world.crash(n2)
  crashAndDetect(world, nth(hosts, 4))
  for (const host of hosts.slice(1, 4)) {
    submitChange(world, n1, leaveChange(host))
    world.run(10)
  }
  world.start(n2, world.seedsOf(n2))
  waitForRingRecord(world, [n1], (record) => !listRingMembers(record).includes('n4'))
})
