/**
 * Regression tests from shrunk failures of the ring swarm. Some were bugs in the product, others
 * were checks that demanded too much.
 */
import { expect, test } from '@jest/globals'
import { checkDatacenterRemoval } from '../../../simulations/swarm/ring/checkers/final-removal-check.ts'
import { drawDrill } from '../../../simulations/swarm/ring/drills/draw-drill.ts'
import { RingCluster } from '../../../simulations/swarm/ring/ring-cluster.ts'
import { RingRun, runRing } from '../../../simulations/swarm/ring/ring-run.ts'
import { performAction, type RingScenario } from '../../../simulations/swarm/ring/ring-scenario.ts'
import { setUpRing } from '../../../simulations/swarm/ring/ring-setup.ts'
import { injectFault } from '../../../simulations/engine/fault.ts'
import { seeds } from '../../harness/soak.ts'
import { toBareScenario } from './bare-scenario.ts'

const createNodeSpec = (name: string) => ({ name, dc: 'dc1', rack: 'rack1', startAt: 0 })
const listNodeNames = (count: number): string[] =>
  Array.from({ length: count }, (_, i) => `n${i + 1}`)

test('a movement does not wait for the streaming of a keyspace that was dropped', async () => {
  const scenario: RingScenario = {
    name: 'dropped while it is copied',
    initialSize: 3,
    tokens: 4,
    replicationFactor: 3,
    maxRowLatency: 400,
    // The keyspace is dropped before the faults end, because one of its two replicas may be on the
    // node with the stale disk.
    nodes: listNodeNames(5).map(createNodeSpec),
    maxWriteLatency: 20,
    faultPhase: 35_000,
    load: { clients: 6, keys: 4, pause: 250 },
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    steps: [
      { at: 3325, action: { kind: 'start', nodes: ['n4'] } },
      { at: 4230, action: { kind: 'stall', nodes: ['n1'], span: 1500 } },
      { at: 4734, action: { kind: 'restart', nodes: ['n1'], disk: 'old' } },
      {
        at: 10_047,
        action: {
          kind: 'request',
          by: 'n1',
          request: { kind: 'create', keyspace: 'k0', replicationFactor: 2 },
        },
      },
      { at: 14_959, action: { kind: 'start', nodes: ['n5'] } },
      { at: 24_878, action: { kind: 'request', by: 'n3', request: { kind: 'cancel' } } },
      {
        at: 29_175,
        action: { kind: 'request', by: 'n5', request: { kind: 'drop keyspace', keyspace: 'k0' } },
      },
    ],
  }
  const { violations, counts } = await runRing(scenario, 1)
  expect(violations).toEqual([])
  expect(counts['movements done']).toBeGreaterThan(0)
})

test('a rollback does not skip a partitioned joining node that is the only read replica', async () => {
  const cancel = { kind: 'request', by: 'n2', request: { kind: 'cancel' } } as const
  const scenario: RingScenario = {
    name: 'cut off while it is read from',
    initialSize: 4,
    tokens: 4,
    replicationFactor: 1,
    maxRowLatency: 4,
    nodes: listNodeNames(5).map(createNodeSpec),
    maxWriteLatency: 0,
    faultPhase: 18_000,
    load: { clients: 6, keys: 12, pause: 250 },
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0.02 } }],
    steps: [
      { at: 672, action: { kind: 'start', nodes: ['n5'] } },
      { at: 9000, action: cancel },
      { at: 12_000, action: cancel },
    ],
  }
  const run = new RingRun(scenario, 1)
  const { world } = run.cluster
  const { onEvent } = world
  const isReadFrom = () => {
    const moves = world.host('n5').node?.record?.record.moves ?? []
    return moves.some(({ stage }) => stage === 'read-new')
  }
  let isCutOff = false
  world.onEvent = (emitted) => {
    onEvent(emitted)
    if (isCutOff || emitted.by !== 'n5' || emitted.event.kind !== 'ring.changed' || !isReadFrom())
      return
    isCutOff = true
    injectFault(world, { kind: 'partition', sides: [['n5']], span: 15_000 })
  }
  const { violations, counts } = await run.run(false)
  expect(violations).toEqual([])
  expect(counts['aborts from read-new']).toBe(1)
})

/** Shrunk swarm failures: rows are acknowledged, and then both disks are rolled back. */
const twoNodeRing = {
  name: 'both set back',
  initialSize: 2,
  nodes: [createNodeSpec('n1'), createNodeSpec('n2')],
  replicationFactor: 3,
  maxRowLatency: 4,
}
const rollbackAfterWrites: RingScenario = {
  ...twoNodeRing,
  tokens: 2,
  faultPhase: 9510,
  maxWriteLatency: 0,
  load: { clients: 2, keys: 40, pause: 250 },
  links: [{ link: { delay: { kind: 'exponential', from: 0.2, mean: 20 }, loss: 0 } }],
  steps: [
    { at: 0, action: { kind: 'crash', nodes: ['n2'] } },
    { at: 5767, action: { kind: 'restart', nodes: ['n1'], disk: 'old' } },
    { at: 6914, action: { kind: 'restart', nodes: ['n2'], disk: 'old' } },
  ],
}
const leave = { kind: 'decommission', node: 'n1', force: false } as const
const rollbackWithNewRecords: RingScenario = {
  ...twoNodeRing,
  tokens: 4,
  faultPhase: 30_000,
  maxWriteLatency: 20,
  load: { clients: 4, keys: 12, pause: 100 },
  links: [{ link: { delay: { kind: 'uniform', from: 20, to: 120 }, loss: 0.02 } }],
  steps: [
    { at: 13_402, action: { kind: 'stall', nodes: ['n2', 'n1'], span: 9104 } },
    { at: 13_473, action: { kind: 'restart', nodes: ['n2'], disk: 'old' } },
    { at: 16_022, action: { kind: 'restart', nodes: ['n1'], disk: 'old' } },
    { at: 19_050, action: { kind: 'request', by: 'n2', request: leave } },
  ],
}

test.each([
  ['315480: its earlier rows need not survive', rollbackAfterWrites, 315_480],
  ['320947: its new records do not count as conflicts', rollbackWithNewRecords, 320_947],
])(
  'a ring whose disks were all rolled back counts as a new ring, seed %s',
  async (_, scenario, seed) => {
    const { violations, counts } = await runRing(toBareScenario(scenario), seed)
    expect(counts['stale disks restored']).toBe(2)
    expect(counts.writes).toBeGreaterThan(0)
    expect(counts['majorities lost']).toBe(1)
    expect(violations).toEqual([])
  },
)

/** Shrunk from seed 353167: at RF 1, a paused node is removed with data loss accepted. */
const removedWhileAlive: RingScenario = {
  ...twoNodeRing,
  name: 'removed while alive',
  initialSize: 3,
  tokens: 2,
  replicationFactor: 1,
  maxRowLatency: 400,
  nodes: ['n1', 'n2', 'n3'].map(createNodeSpec),
  maxWriteLatency: 0,
  faultPhase: 14_500,
  load: { clients: 3, keys: 40, pause: 100 },
  links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
  steps: [
    {
      at: 1057,
      action: {
        kind: 'request',
        by: 'n3',
        request: { kind: 'remove', node: 'n2', loseData: true },
      },
    },
    { at: 2119, action: { kind: 'stall', nodes: ['n1', 'n2'], span: 1500 } },
    { at: 3339, action: { kind: 'stall', nodes: ['n2'], span: 11_200 } },
  ],
}

test('writes acknowledged by a node that is unaware of its removal may be lost, seed 353167', async () => {
  const { violations, counts } = await runRing(toBareScenario(removedWhileAlive), 353_167)
  expect(counts['removals with data loss']).toBe(1)
  expect(violations).toEqual([])
})

/**
 * Shrunk from seed 354025: a joining node whose movement is rolled back is down and gets a stale
 * disk.
 */
const downWithStaleDisk: RingScenario = {
  ...removedWhileAlive,
  name: 'down with an old disk',
  maxWriteLatency: 200,
  faultPhase: 25_471,
  nodes: ['n1', 'n2', 'n3', 'n4'].map(createNodeSpec),
  load: { clients: 2, keys: 4, pause: 250 },
  steps: [
    { at: 2999, action: { kind: 'start', nodes: ['n4'] } },
    { at: 5663, action: { kind: 'mid-move crash', nodes: ['n1', 'n4'], by: 'n3' } },
    { at: 5718, action: { kind: 'stall', nodes: ['n4'], span: 3000 } },
    { at: 5992, action: { kind: 'request', by: 'n1', request: { kind: 'cancel' } } },
    {
      at: 6674,
      action: {
        kind: 'request',
        by: 'n3',
        request: { kind: 'decommission', node: 'n1', force: true },
      },
    },
    { at: 8598, action: { kind: 'cut', from: ['n1', 'n3'], to: ['n3', 'n1', 'n2'], span: 1500 } },
    {
      at: 24_057,
      action: { kind: 'trap', on: 'proposed', wait: 0, what: 'crash', span: 1500, to: [] },
    },
    { at: 24_677, action: { kind: 'restart', nodes: ['n4'], disk: 'old' } },
  ],
}

test('a stale disk restored on a down node during the rollback of its join causes no violation, seed 354025', async () => {
  const { violations, counts } = await runRing(toBareScenario(downWithStaleDisk), 354_025)
  expect(counts['stale disks restored']).toBe(1)
  expect(violations).toEqual([])
})

/** Counters that must be non-zero for a run to be meaningful. */
const REQUIRED_COUNTERS = [
  'tombstones purged',
  'replicas with lost rows',
  'rows back from a backup',
  'rows lost',
] as const

/**
 * Repair runs while a range moves, a disk is full and a node is down. No deleted row may reappear,
 * and in the end all replicas must be equal and all tombstones purged.
 */
test.each(seeds(4, 5, 6))(
  'repair converges during a range movement, a full disk and a crash, seed %i',
  async (seed) => {
    const scenario: RingScenario = {
      name: 'repaired',
      initialSize: 3,
      tokens: 2,
      replicationFactor: 3,
      maxRowLatency: 4,
      nodes: listNodeNames(4).map(createNodeSpec),
      maxWriteLatency: 0,
      faultPhase: 10_000,
      repairInterval: 500,
      load: { clients: 4, keys: 12, pause: 100, deletions: 3 },
      links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
      steps: [
        { at: 1000, action: { kind: 'disk full', nodes: ['n1'], span: 3000 } },
        { at: 2000, action: { kind: 'crash', nodes: ['n3'] } },
        { at: 3000, action: { kind: 'start', nodes: ['n4'] } },
        { at: 9000, action: { kind: 'start', nodes: ['n3'] } },
      ],
      finalRowFaults: [
        { kind: 'restore rows', node: 'n2' },
        { kind: 'lose rows', node: 'n2', oneIn: 1 },
      ],
    }
    const { violations, counts } = await runRing(toBareScenario(scenario), seed, true)
    expect(violations).toEqual([])
    expect(REQUIRED_COUNTERS.filter((what) => counts[what] === 0)).toEqual([])
  },
)

test('a voter whose disk writes fail is not replaced as if its disk were stale', async () => {
  const racks = [{ rack: 'rack2' }, { dc: 'dc2' }, {}, { dc: 'dc2' }]
  const scenario: RingScenario = {
    name: 'advised beside failing disks',
    initialSize: 3,
    tokens: 4,
    replicationFactor: 3,
    maxRowLatency: 4,
    maxWriteLatency: 20,
    faultPhase: 6371,
    followsAdvice: true,
    nodes: listNodeNames(4).map((name, i) => ({ ...createNodeSpec(name), ...racks[i] })),
    load: { clients: 1, keys: 4, pause: 250 },
    links: [{ link: { delay: { kind: 'exponential', from: 0.2, mean: 20 }, loss: 0 } }],
    steps: [
      { at: 2446, action: { kind: 'start', nodes: ['n4'] } },
      { at: 2788, action: { kind: 'stall', nodes: ['n1'], span: 8000 } },
      {
        at: 3605,
        action: { kind: 'disk', nodes: listNodeNames(4), storing: 'fails', span: 12_000 },
      },
    ],
  }
  const run = new RingRun(toBareScenario(scenario), 456)
  const { violations, counts } = await run.run(true)
  expect(violations).toEqual([])
  expect(counts['state write failures']).toBeGreaterThan(0)
  expect(run.cluster.world.hosts.map(({ name }) => name)).toEqual(listNodeNames(4))
})

test('a joining node streams from the other replicas if its source has a stale disk', async () => {
  const scenario: RingScenario = {
    name: 'copied beside an old disk',
    initialSize: 4,
    tokens: 4,
    replicationFactor: 3,
    maxRowLatency: 4,
    nodes: listNodeNames(5).map(createNodeSpec),
    maxWriteLatency: 0,
    faultPhase: 12_000,
    load: { clients: 2, keys: 12, pause: 250 },
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    steps: [
      { at: 1000, action: { kind: 'restart', nodes: ['n4'], disk: 'old' } },
      { at: 2000, action: { kind: 'start', nodes: ['n5'] } },
    ],
  }
  const run = new RingRun(scenario, 1)
  const { world, checks } = run.cluster
  // The operator replaces the stale disk at the end of the run, but the join must not need that.
  let afterJoin: object | undefined
  const watchJoin = (): void => {
    if (checks.newest?.members.length === 5 && checks.newest.moves.length === 0)
      afterJoin = { ...checks.counts, isStaleNodeRunning: world.host('n4').node !== undefined }
    else world.after(100, watchJoin)
  }
  watchJoin()
  expect((await run.run(true)).violations).toEqual([])
  expect(afterJoin).toMatchObject({
    'stale ring voters': 1,
    'multi-source streams': 1,
    isStaleNodeRunning: true,
  })
})

test('the final snapshot of a run waits for nodes that have all just restarted', async () => {
  const scenario: RingScenario = {
    name: 'all start in the recovery phase',
    initialSize: 2,
    tokens: 4,
    replicationFactor: 2,
    maxRowLatency: 4,
    nodes: listNodeNames(2).map(createNodeSpec),
    maxWriteLatency: 0,
    faultPhase: 2000,
    load: { clients: 1, keys: 4, pause: 250 },
    links: [{ link: { delay: { kind: 'uniform', from: 60, to: 120 }, loss: 0 } }],
    steps: [{ at: 0, action: { kind: 'crash', nodes: listNodeNames(2) } }],
  }
  const { violations, counts } = await runRing(scenario, 1)
  expect(violations).toEqual([])
  expect(counts.snapshots).toBe(1)
})

/** Crashes the coordinator n2, checks the run, and returns whether the crash has lost a hint. */
async function crashCoordinator(crashAt: number): Promise<boolean> {
  const scenario: RingScenario = {
    name: 'crash before the hints are flushed',
    initialSize: 3,
    tokens: 1,
    replicationFactor: 2,
    maxRowLatency: 4,
    nodes: listNodeNames(3).map(createNodeSpec),
    maxWriteLatency: 0,
    faultPhase: 11_872,
    load: { clients: 4, keys: 120, pause: 50, fencing: false, atOne: true },
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    steps: [
      { at: 2789, action: { kind: 'crash', nodes: ['n1'] } },
      { at: crashAt, action: { kind: 'crash', nodes: ['n2'] } },
      { at: 3436, action: { kind: 'start', nodes: ['n3'] } },
      { at: 10_872, action: { kind: 'start', nodes: ['n2'] } },
    ],
    deadNode: { node: 'n1', within: 154_349 },
    prelude: { death: { node: 'n3', ago: 3_598_559 } },
    followsAdvice: true,
  }
  const run = new RingRun(toBareScenario(scenario), 12_929)
  const { violations } = await run.run(true)
  expect(violations).toEqual([])
  const { missedWrites } = run.cluster.checks.getRowStore(run.cluster.world.host('n2').hostId)
  const { hostId } = run.cluster.world.host('n3')
  return missedWrites.earlierHints.some((hints) => missedWrites.hasLostHints(hints, hostId))
}

test('a write whose hint is lost in a crash of its coordinator may wait for repair', async () => {
  // A hint waits only briefly for its flush, and a change of the protocol can move that moment.
  let hasLostHint = false
  for (let crashAt = 2814; crashAt < 3014 && !hasLostHint; crashAt += 35)
    hasLostHint = await crashCoordinator(crashAt)
  expect(hasLostHint).toBe(true)
})

test('a datacenter is removed although its last member leaves just as it is lost', async () => {
  const scenario: RingScenario = {
    name: 'decommission before a removal',
    initialSize: 3,
    tokens: 1,
    replicationFactor: 3,
    maxRowLatency: 4,
    nodes: listNodeNames(3).map((name, i) => ({ ...createNodeSpec(name), dc: `dc${1 + i}` })),
    maxWriteLatency: 0,
    faultPhase: 0,
    load: { clients: 1, keys: 1, pause: 250, fencing: false },
    links: [{ link: { delay: { kind: 'uniform', from: 20, to: 120 }, loss: 0 } }],
    steps: [],
    removesDatacenter: true,
    followsAdvice: true,
    deletesDisks: true,
  }
  // With this seed, the removal loses dc2. The operator deletes the disk of n2 once that has left.
  const cluster = new RingCluster(scenario, 2034)
  const { world, checks } = cluster
  await setUpRing(cluster)
  const request = { kind: 'decommission', node: 'n2', force: true } as const
  performAction(world, { kind: 'request', by: 'n1', request })
  const isInLastStage = (): boolean =>
    world.live.every(({ node }) => node?.record?.record.moves[0]?.stage === 'read-new')
  expect(await cluster.waitFor(isInLastStage, 30_000)).toBe(true)
  await checkDatacenterRemoval(cluster)
  expect(checks.violations).toEqual([])
  expect(checks.counts['datacenters removed']).toBe(1)
  expect(checks.newest?.banned).toMatchObject([{ name: 'n2', as: 'left' }])
})

test('a node whose decommission completes just before a recovery is not a survivor', async () => {
  const scenario: RingScenario = {
    name: 'decommission before a recovery',
    initialSize: 4,
    tokens: 1,
    replicationFactor: 3,
    maxRowLatency: 4,
    nodes: listNodeNames(4).map((name, i) => ({ ...createNodeSpec(name), dc: `dc${1 + (i % 2)}` })),
    maxWriteLatency: 20,
    faultPhase: 0,
    load: { clients: 2, keys: 12, pause: 250, fencing: false },
    links: [{ link: { delay: { kind: 'uniform', from: 20, to: 120 }, loss: 0 } }],
    steps: [],
    removesDatacenter: true,
    followsAdvice: true,
  }
  // With this seed, the removal loses dc1. It starts while n4 of dc2 is still leaving.
  const cluster = new RingCluster(toBareScenario(scenario), 1)
  const { world, checks } = cluster
  await setUpRing(cluster)
  const request = { kind: 'decommission', node: 'n4', force: true } as const
  performAction(world, { kind: 'request', by: 'n2', request })
  const isInLastStage = (): boolean =>
    world.live.every(({ node }) => node?.record?.record.moves[0]?.stage === 'read-new')
  expect(await cluster.waitFor(isInLastStage, 30_000)).toBe(true)
  await checkDatacenterRemoval(cluster)
  expect(checks.violations).toEqual([])
  expect(checks.counts['rings recovered online']).toBe(1)
  expect(checks.newest?.banned.find(({ name }) => name === 'n4')?.as).toBe('left')
})

test('an external store that lags behind its removal with data loss may lose writes', async () => {
  const scenario: RingScenario = {
    name: 'removed while its store serves by an older record',
    nodes: listNodeNames(4).map((name, i) => ({
      ...createNodeSpec(name),
      rack: 'rack2',
      startAt: i < 3 ? 0 : null,
    })),
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    initialSize: 3,
    tokens: 2,
    replicationFactor: 1,
    load: { clients: 3, keys: 40, pause: 250, fencing: false, batches: true, bursts: true },
    maxRowLatency: 4,
    maxWriteLatency: 20,
    steps: [
      { at: 0, action: { kind: 'crash', nodes: ['n3'] } },
      { at: 1229, action: { kind: 'disk', nodes: ['n1', 'n3'], storing: 'fails', span: 1500 } },
      { at: 1710, action: { kind: 'crash', nodes: ['n1'] } },
      { at: 1980, action: { kind: 'restart', nodes: ['n1'], disk: 'kept' } },
      { at: 3022, action: { kind: 'disk', nodes: ['n3', 'n1'], storing: 'fails', span: 12000 } },
      { at: 4019, action: { kind: 'disk', nodes: ['n4', 'n1'], storing: 'fails', span: 300 } },
      { at: 4163, action: { kind: 'restart', nodes: ['n4'], disk: 'kept' } },
      {
        at: 5316,
        action: {
          kind: 'trap',
          on: 'proposed',
          wait: 10,
          what: 'cut off',
          span: 300,
          to: ['n1', 'n2'],
        },
      },
      { at: 5973, action: { kind: 'start', nodes: ['n3'] } },
      {
        at: 7943,
        action: {
          kind: 'request',
          by: 'n2',
          request: { kind: 'remove', node: 'n1', loseData: true },
        },
      },
      { at: 10473, action: { kind: 'start', nodes: ['n1', 'n3'] } },
      { at: 14473, action: { kind: 'crash', nodes: ['n1'] } },
      { at: 27069, action: { kind: 'start', nodes: ['n1'] } },
    ],
    faultPhase: 28069,
    repairInterval: 3000,
    storeFailureInterval: 20000,
    olderBuilds: [],
  }
  const { violations, counts } = await runRing(toBareScenario(scenario), 2802)
  expect(violations).toEqual([])
  expect(counts['removals with data loss']).toBe(1)
})

test('another replica may acknowledge a write at ONE that the fence on the coordinator rejects', async () => {
  // While its disk is full, n3 misses the first tokens of some rows. It then accepts a write before
  // the slow disk of the coordinator, which has only the token so far, has rejected it.
  const scenario: RingScenario = {
    name: 'one replica misses the fences',
    nodes: listNodeNames(3).map(createNodeSpec),
    initialSize: 3,
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    tokens: 4,
    replicationFactor: 3,
    load: { clients: 400, keys: 200, pause: 200, fencing: true, atOne: true },
    maxRowLatency: 4,
    maxWriteLatency: 0,
    steps: [
      { at: 0, action: { kind: 'slow disk', nodes: ['n1', 'n2'], maxLatency: 600, span: 1500 } },
      { at: 0, action: { kind: 'disk full', nodes: ['n3'], span: 300 } },
    ],
    faultPhase: 1500,
  }
  // Only some seeds order the events in that way.
  let races = 0
  for (let seed = 1; seed <= 20 && races === 0; seed++) {
    const { violations, excused } = await runRing(toBareScenario(scenario), seed)
    expect(violations).toEqual([])
    races = excused["the coordinator's own fence rejects a write"] ?? 0
  }
  expect(races).toBeGreaterThan(0)
})

test('a voter that drains need not schedule its own replacement', async () => {
  const scenario: RingScenario = {
    nodes: ['dc1', 'dc1', 'dc1', 'dc2', 'dc3'].map((dc, i) => ({
      ...createNodeSpec(`n${i + 1}`),
      dc,
      startAt: i < 5 ? 0 : null,
    })),
    name: 'drain of a voter',
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    tokens: 2,
    replicationFactor: 3,
    initialSize: 5,
    steps: [],
    faultPhase: 1000,
    load: { clients: 3, keys: 40, pause: 200, fencing: true, merged: true, mergedReads: true },
    maxRowLatency: 50,
    maxWriteLatency: 0,
    repairInterval: 4000,
    prelude: { moved: ['n2', 'n3', 'n4', 'n5'], shutdown: { how: 'drain', downtime: 60000 } },
  }
  expect((await runRing(toBareScenario(scenario), 4665)).violations).toEqual([])
})

test('the operator forgets a node whose host has only the data directory of a removed node', async () => {
  // n7 gets a second host ID from an empty disk, and then returns to its first disk. The join of
  // the first host ID is cancelled, so n7 exits whenever the operator starts it.
  const scenario: RingScenario = {
    name: 'two host IDs, one removed',
    initialSize: 3,
    nodes: [...listNodeNames(3).map(createNodeSpec), { ...createNodeSpec('n7'), startAt: null }],
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    tokens: 2,
    replicationFactor: 1,
    load: { clients: 2, keys: 40, pause: 100, fencing: false },
    maxRowLatency: 4,
    maxWriteLatency: 0,
    steps: [
      // The hung disk keeps the join from completing before it is cancelled.
      { at: 1000, action: { kind: 'disk hang', nodes: ['n7'], span: 10_000 } },
      { at: 1000, action: { kind: 'start', nodes: ['n7'] } },
      { at: 8000, action: { kind: 'restart', nodes: ['n7'], disk: 'lost' } },
      { at: 8300, action: { kind: 'restart', nodes: ['n7'], disk: 'found' } },
      { at: 8400, action: { kind: 'request', by: 'n2', request: { kind: 'cancel' } } },
    ],
    faultPhase: 12_000,
    followsAdvice: true,
  }
  const run = new RingRun(toBareScenario(scenario), 2588)
  const { violations } = await run.run(true)
  expect(violations).toEqual([])
  const { world } = run.cluster
  const members = world.host('n2').node?.view(world.now).members ?? []
  const departures = members.filter(({ name }) => name === 'n7').map(({ gone }) => gone)
  expect(departures.sort()).toEqual(['left', 'removed'])
})

test('the operator keeps a paused node when another node of the same advice cannot start', async () => {
  const scenario: RingScenario = {
    name: 'one node paused, one with a removed disk',
    initialSize: 5,
    tokens: 4,
    replicationFactor: 3,
    maxRowLatency: 4,
    nodes: listNodeNames(5).map(createNodeSpec),
    maxWriteLatency: 0,
    faultPhase: 85_000,
    load: { clients: 1, keys: 8, pause: 500, fencing: false },
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    steps: [
      { at: 1000, action: { kind: 'crash', nodes: ['n5'] } },
      {
        at: 15_000,
        action: {
          kind: 'request',
          by: 'n1',
          request: { kind: 'remove', node: 'n5', loseData: false },
        },
      },
      { at: 35_000, action: { kind: 'restart', nodes: ['n5'], disk: 'lost' } },
      { at: 70_000, action: { kind: 'restart', nodes: ['n5'], disk: 'found' } },
      { at: 71_000, action: { kind: 'stall', nodes: ['n4'], span: 30_000 } },
    ],
    followsAdvice: true,
  }
  const run = new RingRun(scenario, 1)
  const { violations, counts } = await run.run(true)
  expect(violations).toEqual([])
  expect(counts['removals with data loss']).toBe(0)
  expect(run.cluster.checks.newest?.members.map(({ name }) => name)).toContain('n4')
})

test('a snapshot finishes although a backlog of hints takes most of the rate limit', async () => {
  const clockOffsets = { n1: 38, n2: 1036, n3: 3560, n4: 2361, n9: 1550 }
  const scenario: RingScenario = {
    name: 'hints after full disks',
    initialSize: 4,
    tokens: 1,
    replicationFactor: 3,
    maxRowLatency: 4,
    nodes: listNodeNames(9).map((name, i) => ({
      ...createNodeSpec(name),
      startAt: i < 4 ? 0 : null,
    })),
    maxWriteLatency: 0,
    faultPhase: 26_000,
    load: {
      clients: 4,
      keys: 300,
      pause: 100,
      fencing: false,
      deletions: 8,
      atOne: true,
      bursts: true,
    },
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    steps: [
      ...Object.entries(clockOffsets).map(([name, offset]) => ({
        at: 0,
        action: { kind: 'clock offset' as const, nodes: [name], offset },
      })),
      { at: 5969, action: { kind: 'crash', nodes: ['n3'] } },
      { at: 10_800, action: { kind: 'start', nodes: ['n9'] } },
      { at: 17_560, action: { kind: 'disk full', nodes: ['n2', 'n1', 'n4', 'n9'], span: 9000 } },
      { at: 17_561, action: { kind: 'start', nodes: ['n3'] } },
    ],
    repairInterval: 3000,
  }
  const { violations, counts, excused } = await runRing(scenario, 270)
  expect(violations).toEqual([])
  expect(counts.snapshots).toBe(1)
  expect(excused['a snapshot shares the rate limit with a backlog of hints']).toBe(1)
})

/** Five ephemeral members, of which three vote. */
const ephemeralRing: Omit<RingScenario, 'name' | 'steps' | 'faultPhase'> = {
  initialSize: 5,
  tokens: 4,
  replicationFactor: 1,
  maxRowLatency: 4,
  nodes: listNodeNames(5).map(createNodeSpec),
  maxWriteLatency: 0,
  load: { clients: 0, keys: 1, pause: 1000, fencing: false },
  links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
  policies: {
    settings: { autoRebalance: 'false' },
    joinerTimeout: 90_000,
    ephemeral: true,
    within: 120_000,
  },
  thresholds: {
    membersWithoutCommittee: 3,
    committeeSize: 3,
    groupSize: 2,
    summarizedMoves: 1,
    chunkBytes: 512,
  },
}

test.each([
  { killed: 1, excusedRuns: 0, members: 4 },
  { killed: 2, excusedRuns: 1, members: 5 },
])(
  '$killed killed ephemeral voters must be removed only if their committee keeps its quorum',
  async ({ killed, excusedRuns, members }) => {
    const quiet = { ...ephemeralRing, name: 'ephemeral voters killed', faultPhase: 4000, steps: [] }
    // The same seed forms the same ring, so a run without faults shows who votes.
    const preview = new RingCluster(quiet, 320)
    await setUpRing(preview)
    const voters = preview.world.hosts.filter(({ hostId }) =>
      preview.checks.newest?.committee.includes(hostId),
    )
    expect(voters).toHaveLength(3)
    const nodes = voters.slice(-killed).map(({ name }) => name)
    const run = new RingRun(
      { ...quiet, steps: [{ at: 3000, action: { kind: 'crash', nodes } }] },
      320,
    )
    const { violations, excused } = await run.run(true)
    expect(violations).toEqual([])
    expect(excused['no liveness without a quorum of voters'] ?? 0).toBe(excusedRuns)
    expect(run.cluster.checks.newest?.members).toHaveLength(members)
  },
)

test('an ephemeral node whose join is cancelled joins under a new host ID', async () => {
  const scenario: RingScenario = {
    ...ephemeralRing,
    name: 'ephemeral joiner banned',
    replicationFactor: 2,
    nodes: [...ephemeralRing.nodes, { ...createNodeSpec('n6'), startAt: null }],
    faultPhase: 60_000,
    steps: [
      { at: 0, action: { kind: 'start', nodes: ['n6'] } },
      // An ephemeral node streams nothing, so only its late confirmations keep the join pending.
      { at: 100, action: { kind: 'slow disk', nodes: ['n6'], maxLatency: 20_000, span: 15_000 } },
      { at: 5000, action: { kind: 'request', by: 'n2', request: { kind: 'cancel' } } },
    ],
  }
  const run = new RingRun(scenario, 627)
  const { violations } = await run.run(true)
  expect(violations).toEqual([])
  const { members = [], banned = [] } = run.cluster.checks.newest ?? {}
  expect(members.map(({ name }) => name).sort()).toEqual(listNodeNames(6))
  expect(banned.map(({ name }) => name)).toEqual(['n6'])
})

/** Shrunk from seed 11152: the join request outlives the disk of the node that made it. */
test("the doctor's advice ends the pending join of a node that restarted on a stale disk, seed 11152", async () => {
  const racks = [3, 1, 2, 3, 3, 1, 3, 3, 3]
  const scenario: RingScenario = {
    name: 'ring-11152',
    initialSize: 3,
    nodes: racks.map((rack, i) => {
      return { name: `n${i + 1}`, dc: 'dc1', rack: `rack${rack}`, startAt: i < 3 ? 0 : null }
    }),
    links: [{ link: { delay: { kind: 'exponential', from: 0.2, mean: 20 }, loss: 0 } }],
    tokens: 4,
    replicationFactor: 3,
    load: { clients: 6, keys: 4, pause: 100, fencing: false, bursts: true },
    maxRowLatency: 1500,
    maxWriteLatency: 0,
    steps: [
      { at: 11_264, action: { kind: 'start', nodes: ['n5'] } },
      // Half a second after n5 has opened its slow disk.
      { at: 13_287, action: { kind: 'restart', nodes: ['n5'], disk: 'old' } },
    ],
    faultPhase: 18_287,
    followsAdvice: true,
  }
  const run = new RingRun(scenario, 11_152)
  const { violations, counts } = await run.run(true)
  expect(violations).toEqual([])
  expect(counts['stale ring voters']).toBe(1)
  expect(run.cluster.checks.newest?.members.map(({ name }) => name)).toContain('n5')
})

const createSpareSpec = (name: string) => ({ ...createNodeSpec(name), startAt: null })
const drillBase = {
  links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
  tokens: 2,
  replicationFactor: 3,
  load: { clients: 2, keys: 12, pause: 500, fencing: false, burstsAtRingChanges: true },
  maxRowLatency: 100,
  maxWriteLatency: 0,
  steps: [],
  faultPhase: 1000,
  repairInterval: 3000,
} satisfies Partial<RingScenario>

/** Shrunk from seed 30047: n2 is safe to stop, and its disk still hangs when it starts again. */
test('a node whose store cannot open on a hanging disk does not count as a replica, seed 30047', async () => {
  const scenario: RingScenario = {
    ...drillBase,
    name: 'drill-30047',
    initialSize: 4,
    nodes: [
      ...listNodeNames(4).map(createNodeSpec),
      ...['n5', 'n6', 'n7'].map(createSpareSpec),
      { ...createSpareSpec('tie1'), dc: 'dc3', tieBreaker: true },
      { ...createSpareSpec('member1'), gossipOnly: true },
    ],
    drill: { rounds: [{ fault: 'hanging disk', movement: 'rebalance' }] },
  }
  const { violations, counts } = await runRing(scenario, 30_047)
  expect(violations).toEqual([])
  // The rebalance streams from the other replicas instead of waiting for n2.
  expect(counts['verdicts while a movement waits']).toBe(0)
  expect(counts['movements done']).toBe(1)
})

/** Shrunk from seed 30383: both remaining replicas of k8 lose their logs after they have purged it. */
test('replicas that have purged a tombstone do not miss it once their purge watermarks are reset, seed 30383', async () => {
  const scenario: RingScenario = {
    ...drillBase,
    name: 'drill-30383',
    initialSize: 5,
    nodes: [
      ...listNodeNames(5).map(createNodeSpec),
      ...['n6', 'n7', 'n8'].map(createSpareSpec),
      { ...createSpareSpec('member1'), gossipOnly: true },
    ],
    drill: {
      rounds: [
        { fault: 'unconfirmed rows', movement: 'replace' },
        {
          fault: 'lost rows',
          movement: 'alter',
          replicationFactor: 2,
          clocksWereAhead: true,
          hasSecondLoss: true,
        },
      ],
    },
  }
  const { violations, counts } = await runRing(scenario, 30_383)
  expect(violations).toEqual([])
  expect(counts['lost logs repaired']).toBe(2)
  expect(counts['tombstones purged']).toBeGreaterThan(0)
})

/** Shrunk from seed 100666: n1 must recover a segment whose purge watermark its peer keeps raising. */
test('a node with a stale disk recovers while other repairs are requested continuously, seed 100666', async () => {
  const scenario: RingScenario = {
    name: 'ring-100666',
    initialSize: 3,
    nodes: [
      createNodeSpec('n1'),
      ...['n2', 'n3'].map((name) => ({ ...createNodeSpec(name), rack: 'rack3' })),
      ...Object.entries({
        n4: 'rack1',
        n5: 'rack3',
        n6: 'rack2',
        n7: 'rack2',
        n8: 'rack3',
        n9: 'rack2',
      }).map(([name, rack]) => ({ ...createSpareSpec(name), rack })),
    ],
    links: [{ link: { delay: { kind: 'uniform', from: 20, to: 120 }, loss: 0 } }],
    tokens: 1,
    replicationFactor: 3,
    load: { clients: 6, keys: 12, pause: 40, fencing: false, deletions: 2 },
    maxRowLatency: 1000,
    maxWriteLatency: 200,
    steps: [
      { at: 0, action: { kind: 'lag', from: ['n1'], to: ['n2', 'n3'], by: 1500, span: 8674 } },
      { at: 2160, action: { kind: 'crash', nodes: ['n3'] } },
      { at: 3160, action: { kind: 'start', nodes: ['n3'] } },
      { at: 4277, action: { kind: 'slow disk', nodes: ['n1', 'n2'], maxLatency: 400, span: 4000 } },
      { at: 4484, action: { kind: 'crash', nodes: ['n3'] } },
      { at: 4584, action: { kind: 'start', nodes: ['n3'] } },
      { at: 5512, action: { kind: 'stall', nodes: ['n2'], span: 1500 } },
      { at: 6256, action: { kind: 'stall', nodes: ['n2'], span: 4000 } },
      {
        at: 7865,
        action: { kind: 'request', by: 'n1', request: { kind: 'alter', replicationFactor: 2 } },
      },
      { at: 10_826, action: { kind: 'start', nodes: ['n3'] } },
    ],
    faultPhase: 8674,
    repairInterval: 400,
    finalRowFaults: [
      { kind: 'restore rows', node: 'n1' },
      { kind: 'restore rows', node: 'n1' },
    ],
  }
  const { violations, counts } = await runRing(scenario, 100_666)
  expect(violations).toEqual([])
  // The checks end with one more restore.
  expect(counts['stale disks detected']).toBe(3)
  expect(counts['lost logs repaired']).toBe(3)
})

test('a safe stop does not rely on a replica that serves only its datacenter while another is up', async () => {
  const scenario: RingScenario = {
    ...drawDrill(510_119),
    thresholds: {
      membersWithoutCommittee: 3,
      committeeSize: 3,
      groupSize: 3,
      summarizedMoves: 1,
      chunkBytes: 512,
    },
    drill: { rounds: [{ fault: 'unconfirmed rows', movement: 'leave' }] },
  }
  expect((await runRing(scenario, 510_119)).violations).toEqual([])
})

test('a new replica gets a write that its source rejected as the range began to move', async () => {
  const reweight = { kind: 'reweight', node: 'n5', weight: 0.25 } as const
  const scenario: RingScenario = {
    name: 'drill-1550775',
    thresholds: {
      membersWithoutCommittee: 3,
      committeeSize: 3,
      groupSize: 3,
      summarizedMoves: 1,
      chunkBytes: 128,
    },
    initialSize: 5,
    nodes: [
      ...listNodeNames(8).map((name, i) => ({
        ...createNodeSpec(name),
        startAt: i < 5 ? 0 : null,
      })),
      { name: 'tie1', dc: 'dc3', rack: 'rack1', startAt: null, tieBreaker: true },
    ],
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 20 }, loss: 0 } }],
    tokens: 2,
    replicationFactor: 3,
    load: { clients: 2, keys: 12, pause: 500, fencing: false, burstsAtRingChanges: true },
    maxRowLatency: 100,
    maxWriteLatency: 0,
    steps: [
      { at: 1, action: { kind: 'start', nodes: ['tie1'] } },
      { at: 1, action: { kind: 'request', by: 'n1', request: reweight } },
    ],
    faultPhase: 3000,
    repairInterval: 3000,
    drill: { rounds: [{ fault: 'slow disk', movement: 'replace', hasDownReplica: true }] },
  }
  expect((await runRing(scenario, 1_550_775)).violations).toEqual([])
})

test('routine repair need not purge a tombstone whose timestamp follows its first pass', async () => {
  const scenario: RingScenario = {
    name: 'a deletion that is timestamped a day ahead',
    initialSize: 4,
    nodes: listNodeNames(9).map((name, i) => ({
      ...createNodeSpec(name),
      startAt: i < 4 ? 0 : null,
    })),
    links: [{ link: { delay: { kind: 'lognormal', median: 2, sigma: 1.5 }, loss: 0 } }],
    tokens: 1,
    replicationFactor: 2,
    load: { clients: 2, keys: 40, pause: 100, fencing: false, batches: true, bursts: true },
    maxRowLatency: 400,
    maxWriteLatency: 20,
    steps: [
      { at: 3771, action: { kind: 'cut', from: ['n3', 'n2'], to: ['n4'], span: 14_697 } },
      {
        at: 7795,
        action: { kind: 'future timestamps', nodes: ['n1', 'n4'], oneIn: 3, by: 86_400_000 },
      },
    ],
    faultPhase: 8795,
    usesDefaults: true,
  }
  expect((await runRing(scenario, 1_581_065)).violations).toEqual([])
})

test('repair is judged with a majority of correct clocks, also if a decommission has ended that majority', async () => {
  const request = { kind: 'decommission', node: 'n3', force: false } as const
  const scenario: RingScenario = {
    name: 'one of two clocks is slow',
    initialSize: 3,
    nodes: listNodeNames(3).map(createNodeSpec),
    links: [],
    tokens: 2,
    replicationFactor: 2,
    load: { clients: 0, keys: 1, pause: 1000 },
    maxRowLatency: 4,
    maxWriteLatency: 0,
    steps: [
      { at: 100, action: { kind: 'request', by: 'n1', request } },
      { at: 10_000, action: { kind: 'clock offset', nodes: ['n2'], offset: -600_000 } },
      { at: 10_000, action: { kind: 'restart', nodes: ['n1', 'n2'], disk: 'kept' } },
    ],
    faultPhase: 12_000,
    usesDefaults: true,
  }
  const { violations, counts } = await runRing(scenario, 1)
  expect(violations).toEqual([])
  expect(counts['repair deadlines']).toBe(1)
})

/** The disk of n2 is full and unconfirmed, so its replica holds the failure while n1 acknowledges. */
test('a coordinator names itself as having missed a write that its unconfirmed disk failed, seed 1900115', async () => {
  const alter = (replicationFactor: number) =>
    ({ kind: 'request', by: 'n1', request: { kind: 'alter', replicationFactor } }) as const
  const scenario: RingScenario = {
    name: 'ring-1900115',
    initialSize: 2,
    nodes: listNodeNames(9).map((name, i) =>
      i < 2 ? createNodeSpec(name) : createSpareSpec(name),
    ),
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    tokens: 4,
    replicationFactor: 3,
    load: {
      clients: 6,
      keys: 4,
      pause: 20,
      fencing: true,
      bursts: true,
      burstsAtRingChanges: true,
    },
    maxRowLatency: 4,
    maxWriteLatency: 0,
    steps: [
      { at: 0, action: { kind: 'clock offset', nodes: ['n1'], offset: 13 } },
      { at: 0, action: { kind: 'slow disk', nodes: ['n1'], maxLatency: 500, span: 8406 } },
      { at: 1630, action: alter(1) },
      { at: 2477, action: { kind: 'disk full', nodes: ['n1', 'n2'], span: 300 } },
      { at: 2790, action: { kind: 'disk', nodes: ['n1'], storing: 'fails', span: 1500 } },
      { at: 3241, action: alter(2) },
      {
        at: 3581,
        action: { kind: 'disk', nodes: ['n3', 'n2', 'n1', 'n4'], storing: 'fails', span: 12_000 },
      },
      { at: 4185, action: { kind: 'restart', nodes: ['n1'], disk: 'kept' } },
      { at: 6189, action: { kind: 'stall', nodes: ['n1', 'n2'], span: 3000 } },
      { at: 8278, action: { kind: 'disk full', nodes: ['n2'], span: 5000 } },
    ],
    faultPhase: 9278,
    gossipOnlyMembers: 10,
    usesDefaults: true,
  }
  const { violations, counts } = await runRing(scenario, 1_900_115)
  expect(violations).toEqual([])
  expect(counts['writes on a full disk']).toBeGreaterThan(0)
})

test('an automatic rebalance that a decommission overtakes waits for rebalancePause again', async () => {
  const request = { kind: 'decommission', node: 'n3', force: false } as const
  const scenario: RingScenario = {
    name: 'a rebalance is requested beside a decommission',
    thresholds: {
      membersWithoutCommittee: 3,
      committeeSize: 5,
      groupSize: 2,
      summarizedMoves: 0,
      chunkBytes: 128,
    },
    initialSize: 4,
    nodes: listNodeNames(9).map((name, i) => ({
      ...createNodeSpec(name),
      startAt: i < 4 ? 0 : null,
    })),
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    tokens: 1,
    replicationFactor: 3,
    maxRowLatency: 4,
    maxWriteLatency: 0,
    load: { clients: 4, keys: 40, pause: 50, fencing: false, mustSucceed: true },
    steps: [
      { at: 4291, action: { kind: 'disk full', nodes: ['n9'], span: 12_000 } },
      { at: 4291, action: { kind: 'start', nodes: ['n9'] } },
    ],
    faultPhase: 18_291,
    prelude: { moved: ['n2', 'n3', 'n4'] },
    // The pause ends for n9 while the others are down, so it requests a rebalance on their return.
    longSpans: [{ kind: 'crash', nodes: ['n2', 'n3', 'n4', 'n1'], span: 395_798_106, request }],
  }
  expect((await runRing(scenario, 1_900_286)).violations).toEqual([])
})

test('a read at ALL waits for a restored replica whose slow disk takes minutes to repair', async () => {
  const scenario: RingScenario = {
    name: 'a slow disk is restored from a backup',
    initialSize: 4,
    nodes: listNodeNames(4).map((name, i) => ({ ...createNodeSpec(name), dc: `dc${1 + (i % 2)}` })),
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    tokens: 8,
    replicationFactor: 3,
    load: { clients: 6, keys: 4, pause: 250, fencing: false },
    maxRowLatency: 1500,
    maxWriteLatency: 200,
    steps: [],
    faultPhase: 5378,
    repairInterval: 1000,
    finalRowFaults: [{ kind: 'restore rows', node: 'n3' }],
  }
  const { violations, counts } = await runRing(scenario, 691)
  expect(violations).toEqual([])
  expect(counts['stale disks detected']).toBeGreaterThan(0)
})

test('the doctor does not blame the running store of a voter with a stale disk', async () => {
  const scenario: RingScenario = {
    name: 'an agent with a stale disk rejects the reports of its store',
    initialSize: 3,
    nodes: listNodeNames(9).map((name, i) => ({
      ...createNodeSpec(name),
      startAt: i < 3 ? 0 : null,
    })),
    links: [{ link: { delay: { kind: 'lognormal', median: 2, sigma: 1.5 }, loss: 0 } }],
    tokens: 4,
    replicationFactor: 1,
    load: { clients: 2, keys: 12, pause: 250, fencing: false, burstsAtRingChanges: true },
    maxRowLatency: 1500,
    maxWriteLatency: 0,
    steps: [{ at: 10_350, action: { kind: 'restart', nodes: ['n2'], disk: 'old' } }],
    faultPhase: 11_350,
    storeFailureInterval: 8000,
    olderBuilds: [],
    usesDefaults: true,
  }
  expect((await runRing(scenario, 170_018)).violations).toEqual([])
})
