/**
 * Regression tests from shrunk failures of the ring swarm. Some were bugs in the product, others
 * were checks that demanded too much.
 */
import { expect, test } from '@jest/globals'
import { RingRun, runRing } from '../../simulations/data/ring-run.js'
import type { RingScenario } from '../../simulations/data/ring-scenario.js'
import { injectFault } from '../../simulations/fault.js'
import { seeds } from '../soak.js'
import { toBareScenario } from './bare-scenario.js'

const createNodeSpec = (name: string) => ({ name, dc: 'dc1', rack: 'rack1', startAt: 0 })
const listNodeNames = (count: number): string[] =>
  Array.from({ length: count }, (_, i) => `n${i + 1}`)

test('a movement does not wait for the streaming of a keyspace that was dropped', async () => {
  const scenario: RingScenario = {
    name: 'dropped while it is copied',
    founders: 3,
    tokens: 4,
    copies: 3,
    disk: 400,
    // The keyspace is dropped before the faults end, because one of its two replicas may be on the
    // node with the stale disk.
    nodes: listNodeNames(5).map(createNodeSpec),
    writes: 20,
    trouble: 35_000,
    load: { clients: 6, keys: 4, pause: 250 },
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    steps: [
      { at: 3325, act: { kind: 'start', nodes: ['n4'] } },
      { at: 4230, act: { kind: 'stall', nodes: ['n1'], span: 1500 } },
      { at: 4734, act: { kind: 'restart', nodes: ['n1'], disk: 'old' } },
      {
        at: 10_047,
        act: { kind: 'ask', by: 'n1', request: { kind: 'create', keyspace: 'k0', copies: 2 } },
      },
      { at: 14_959, act: { kind: 'start', nodes: ['n5'] } },
      { at: 24_878, act: { kind: 'ask', by: 'n3', request: { kind: 'cancel' } } },
      {
        at: 29_175,
        act: { kind: 'ask', by: 'n5', request: { kind: 'drop keyspace', keyspace: 'k0' } },
      },
    ],
  }
  const { violations, counts } = await runRing(scenario, 1)
  expect(violations).toEqual([])
  expect(counts['movements done']).toBeGreaterThan(0)
})

test('a rollback does not skip a partitioned joining node that is the only read replica', async () => {
  const cancel = { kind: 'ask', by: 'n2', request: { kind: 'cancel' } } as const
  const scenario: RingScenario = {
    name: 'cut off while it is read from',
    founders: 4,
    tokens: 4,
    copies: 1,
    disk: 4,
    nodes: listNodeNames(5).map(createNodeSpec),
    writes: 0,
    trouble: 18_000,
    load: { clients: 6, keys: 12, pause: 250 },
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0.02 } }],
    steps: [
      { at: 672, act: { kind: 'start', nodes: ['n5'] } },
      { at: 9000, act: cancel },
      { at: 12_000, act: cancel },
    ],
  }
  const run = new RingRun(scenario, 1)
  const { world } = run
  const { onTold } = world
  const isReadFrom = () => {
    const moves = world.host('n5').node?.record?.record.moves ?? []
    return moves.some(({ stage }) => stage === 'read-new')
  }
  let isCutOff = false
  world.onTold = (emitted) => {
    onTold(emitted)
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
  founders: 2,
  nodes: [createNodeSpec('n1'), createNodeSpec('n2')],
  copies: 3,
  disk: 4,
}
const rollbackAfterWrites: RingScenario = {
  ...twoNodeRing,
  tokens: 2,
  trouble: 9510,
  writes: 0,
  load: { clients: 2, keys: 40, pause: 250 },
  links: [{ link: { delay: { kind: 'exponential', from: 0.2, mean: 20 }, loss: 0 } }],
  steps: [
    { at: 0, act: { kind: 'crash', nodes: ['n2'] } },
    { at: 5767, act: { kind: 'restart', nodes: ['n1'], disk: 'old' } },
    { at: 6914, act: { kind: 'restart', nodes: ['n2'], disk: 'old' } },
  ],
}
const leave = { kind: 'decommission', node: 'n1', force: false } as const
const rollbackWithNewRecords: RingScenario = {
  ...twoNodeRing,
  tokens: 4,
  trouble: 30_000,
  writes: 20,
  load: { clients: 4, keys: 12, pause: 100 },
  links: [{ link: { delay: { kind: 'uniform', from: 20, to: 120 }, loss: 0.02 } }],
  steps: [
    { at: 13_402, act: { kind: 'stall', nodes: ['n2', 'n1'], span: 9104 } },
    { at: 13_473, act: { kind: 'restart', nodes: ['n2'], disk: 'old' } },
    { at: 16_022, act: { kind: 'restart', nodes: ['n1'], disk: 'old' } },
    { at: 19_050, act: { kind: 'ask', by: 'n2', request: leave } },
  ],
}

test.each([
  ['315480: its earlier rows need not survive', rollbackAfterWrites, 315_480],
  ['320947: its new records do not count as conflicts', rollbackWithNewRecords, 320_947],
])(
  'a ring whose disks were all rolled back counts as a new ring, seed %s',
  async (_, scenario, seed) => {
    const { violations, counts } = await runRing(toBareScenario(scenario), seed)
    expect(counts['old disks restored']).toBe(2)
    expect(counts.writes).toBeGreaterThan(0)
    expect(counts['majorities lost']).toBe(1)
    expect(violations).toEqual([])
  },
)

/** Shrunk from seed 353167: at RF 1, a paused node is removed with data loss accepted. */
const removedWhileAlive: RingScenario = {
  ...twoNodeRing,
  name: 'removed while alive',
  founders: 3,
  tokens: 2,
  copies: 1,
  disk: 400,
  nodes: ['n1', 'n2', 'n3'].map(createNodeSpec),
  writes: 0,
  trouble: 14_500,
  load: { clients: 3, keys: 40, pause: 100 },
  links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
  steps: [
    {
      at: 1057,
      act: { kind: 'ask', by: 'n3', request: { kind: 'remove', node: 'n2', loseData: true } },
    },
    { at: 2119, act: { kind: 'stall', nodes: ['n1', 'n2'], span: 1500 } },
    { at: 3339, act: { kind: 'stall', nodes: ['n2'], span: 11_200 } },
  ],
}

test('writes acknowledged by a node that is unaware of its removal may be lost, seed 353167', async () => {
  const { violations, counts } = await runRing(toBareScenario(removedWhileAlive), 353_167)
  expect(counts['data given up']).toBe(1)
  expect(violations).toEqual([])
})

/**
 * Shrunk from seed 354025: a joining node whose movement is rolled back is down and gets a stale
 * disk.
 */
const downWithStaleDisk: RingScenario = {
  ...removedWhileAlive,
  name: 'down with an old disk',
  writes: 200,
  trouble: 25_471,
  nodes: ['n1', 'n2', 'n3', 'n4'].map(createNodeSpec),
  load: { clients: 2, keys: 4, pause: 250 },
  steps: [
    { at: 2999, act: { kind: 'start', nodes: ['n4'] } },
    { at: 5663, act: { kind: 'ambush', nodes: ['n1', 'n4'], by: 'n3' } },
    { at: 5718, act: { kind: 'stall', nodes: ['n4'], span: 3000 } },
    { at: 5992, act: { kind: 'ask', by: 'n1', request: { kind: 'cancel' } } },
    {
      at: 6674,
      act: { kind: 'ask', by: 'n3', request: { kind: 'decommission', node: 'n1', force: true } },
    },
    { at: 8598, act: { kind: 'cut', from: ['n1', 'n3'], to: ['n3', 'n1', 'n2'], span: 1500 } },
    {
      at: 24_057,
      act: { kind: 'trap', on: 'proposed', wait: 0, what: 'crash', span: 1500, to: [] },
    },
    { at: 24_677, act: { kind: 'restart', nodes: ['n4'], disk: 'old' } },
  ],
}

test('a stale disk restored on a down node during the rollback of its join causes no violation, seed 354025', async () => {
  const { violations, counts } = await runRing(toBareScenario(downWithStaleDisk), 354_025)
  expect(counts['old disks restored']).toBe(1)
  expect(violations).toEqual([])
})

/** Counters that must be non-zero for a run to be meaningful. */
const REQUIRED_COUNTERS = [
  'marks forgotten',
  'replicas in doubt',
  'rows recalled',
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
      founders: 3,
      tokens: 2,
      copies: 3,
      disk: 4,
      nodes: listNodeNames(4).map(createNodeSpec),
      writes: 0,
      trouble: 10_000,
      repairs: 500,
      load: { clients: 4, keys: 12, pause: 100, deletions: 3 },
      links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
      steps: [
        { at: 1000, act: { kind: 'full', nodes: ['n1'], span: 3000 } },
        { at: 2000, act: { kind: 'crash', nodes: ['n3'] } },
        { at: 3000, act: { kind: 'start', nodes: ['n4'] } },
        { at: 9000, act: { kind: 'start', nodes: ['n3'] } },
      ],
      afterwards: [
        { kind: 'recall', node: 'n2' },
        { kind: 'lose', node: 'n2', oneIn: 1 },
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
    founders: 3,
    tokens: 4,
    copies: 3,
    disk: 4,
    writes: 20,
    trouble: 6371,
    advised: true,
    nodes: listNodeNames(4).map((name, i) => ({ ...createNodeSpec(name), ...racks[i] })),
    load: { clients: 1, keys: 4, pause: 250 },
    links: [{ link: { delay: { kind: 'exponential', from: 0.2, mean: 20 }, loss: 0 } }],
    steps: [
      { at: 2446, act: { kind: 'start', nodes: ['n4'] } },
      { at: 2788, act: { kind: 'stall', nodes: ['n1'], span: 8000 } },
      { at: 3605, act: { kind: 'disk', nodes: listNodeNames(4), storing: 'fails', span: 12_000 } },
    ],
  }
  const run = new RingRun(toBareScenario(scenario), 456)
  const { violations, counts } = await run.run(true)
  expect(violations).toEqual([])
  expect(counts['writes refused']).toBeGreaterThan(0)
  expect(run.world.hosts.map(({ name }) => name)).toEqual(listNodeNames(4))
})

test('a joining node streams from the other replicas if its source has a stale disk', async () => {
  const scenario: RingScenario = {
    name: 'copied beside an old disk',
    founders: 4,
    tokens: 4,
    copies: 3,
    disk: 4,
    nodes: listNodeNames(5).map(createNodeSpec),
    writes: 0,
    trouble: 12_000,
    load: { clients: 2, keys: 12, pause: 250 },
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    steps: [
      { at: 1000, act: { kind: 'restart', nodes: ['n4'], disk: 'old' } },
      { at: 2000, act: { kind: 'start', nodes: ['n5'] } },
    ],
  }
  const run = new RingRun(scenario, 1)
  const { violations, counts } = await run.run(true)
  expect(violations).toEqual([])
  expect(counts).toMatchObject({ 'nodes muted': 1, 'copies merged': 1 })
  // The node with the stale disk did not have to be stopped.
  expect(run.world.host('n4').node).toBeDefined()
})

test('the final snapshot of a run waits for nodes that have all just restarted', async () => {
  const scenario: RingScenario = {
    name: 'all start in the calm',
    founders: 2,
    tokens: 4,
    copies: 2,
    disk: 4,
    nodes: listNodeNames(2).map(createNodeSpec),
    writes: 0,
    trouble: 2000,
    load: { clients: 1, keys: 4, pause: 250 },
    links: [{ link: { delay: { kind: 'uniform', from: 60, to: 120 }, loss: 0 } }],
    steps: [{ at: 0, act: { kind: 'crash', nodes: listNodeNames(2) } }],
  }
  const { violations, counts } = await runRing(scenario, 1)
  expect(violations).toEqual([])
  expect(counts.snapshots).toBe(1)
})

test('a write whose hint is lost in a crash of its coordinator may wait for repair', async () => {
  const scenario: RingScenario = {
    name: 'crash before the hints are flushed',
    founders: 3,
    tokens: 1,
    copies: 2,
    disk: 4,
    nodes: listNodeNames(3).map(createNodeSpec),
    writes: 0,
    trouble: 11_872,
    load: { clients: 4, keys: 120, pause: 50, guards: false, atOne: true },
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    steps: [
      { at: 2789, act: { kind: 'crash', nodes: ['n1'] } },
      { at: 2814, act: { kind: 'crash', nodes: ['n2'] } },
      { at: 3436, act: { kind: 'start', nodes: ['n3'] } },
      { at: 10_872, act: { kind: 'start', nodes: ['n2'] } },
    ],
    absent: { node: 'n1', within: 154_349 },
    past: { death: { node: 'n3', ago: 3_598_559 } },
    advised: true,
  }
  const run = new RingRun(toBareScenario(scenario), 12_929)
  const { violations } = await run.run(true)
  expect(violations).toEqual([])
  const { missedWrites } = run.checks.getRowStore(run.world.host('n2').hostId)
  const { hostId } = run.world.host('n3')
  expect(
    missedWrites.earlierHints.map((hints) => missedWrites.hasLostHints(hints, hostId)),
  ).toEqual([true])
})

test('a node whose decommission completes just before a recovery is not a survivor', async () => {
  const scenario: RingScenario = {
    name: 'decommission before a recovery',
    features: 5,
    founders: 4,
    tokens: 1,
    copies: 3,
    disk: 4,
    nodes: listNodeNames(4).map((name, i) => ({ ...createNodeSpec(name), dc: `dc${1 + (i % 2)}` })),
    writes: 20,
    trouble: 6510,
    load: { clients: 6, keys: 40, pause: 40, guards: false },
    links: [{ link: { delay: { kind: 'uniform', from: 20, to: 120 }, loss: 0 } }],
    steps: [
      {
        at: 2656,
        act: { kind: 'ask', by: 'n2', request: { kind: 'decommission', node: 'n4', force: true } },
      },
      {
        at: 3736,
        act: { kind: 'trap', on: 'proposed', wait: 5, what: 'stall', span: 5000, to: ['n2', 'n4'] },
      },
    ],
    removesDatacenter: true,
    advised: true,
  }
  const { violations, counts } = await runRing(toBareScenario(scenario), 6107)
  expect(violations).toEqual([])
  expect(counts['rings recovered online']).toBe(1)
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
    founders: 3,
    tokens: 2,
    copies: 1,
    load: { clients: 3, keys: 40, pause: 250, guards: false, batches: true, bursts: true },
    disk: 4,
    writes: 20,
    steps: [
      { at: 0, act: { kind: 'crash', nodes: ['n3'] } },
      { at: 1229, act: { kind: 'disk', nodes: ['n1', 'n3'], storing: 'fails', span: 1500 } },
      { at: 1710, act: { kind: 'crash', nodes: ['n1'] } },
      { at: 1980, act: { kind: 'restart', nodes: ['n1'], disk: 'kept' } },
      { at: 3022, act: { kind: 'disk', nodes: ['n3', 'n1'], storing: 'fails', span: 12000 } },
      { at: 4019, act: { kind: 'disk', nodes: ['n4', 'n1'], storing: 'fails', span: 300 } },
      { at: 4163, act: { kind: 'restart', nodes: ['n4'], disk: 'kept' } },
      {
        at: 5316,
        act: {
          kind: 'trap',
          on: 'proposed',
          wait: 10,
          what: 'cut off',
          span: 300,
          to: ['n1', 'n2'],
        },
      },
      { at: 5973, act: { kind: 'start', nodes: ['n3'] } },
      {
        at: 7943,
        act: { kind: 'ask', by: 'n2', request: { kind: 'remove', node: 'n1', loseData: true } },
      },
      { at: 10473, act: { kind: 'start', nodes: ['n1', 'n3'] } },
      { at: 14473, act: { kind: 'crash', nodes: ['n1'] } },
      { at: 27069, act: { kind: 'start', nodes: ['n1'] } },
    ],
    trouble: 28069,
    repairs: 3000,
    outside: 20000,
    released: [],
  }
  const { violations, counts } = await runRing(toBareScenario(scenario), 2802)
  expect(violations).toEqual([])
  expect(counts['data given up']).toBe(1)
})

test('another replica may acknowledge a write at ONE that the fence on the coordinator rejects', async () => {
  // After the partition, n3 lacks the fences. With slow disks, it may accept a write before the
  // coordinator's own replica has rejected it.
  const scenario: RingScenario = {
    name: 'one replica misses the fences',
    nodes: listNodeNames(3).map(createNodeSpec),
    founders: 3,
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    tokens: 4,
    copies: 3,
    load: { clients: 100, keys: 100, pause: 100, guards: true, atOne: true },
    disk: 100,
    writes: 0,
    steps: [{ at: 0, act: { kind: 'partition', sides: [['n1', 'n2'], ['n3']], span: 1500 } }],
    trouble: 3500,
  }
  const { violations, excused } = await runRing(toBareScenario(scenario), 1)
  expect(violations).toEqual([])
  expect(excused["the coordinator's own fence rejects a write"]).toBe(1)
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
    copies: 3,
    founders: 5,
    steps: [],
    trouble: 1000,
    load: { clients: 3, keys: 40, pause: 200, guards: true, merged: true, mergedReads: true },
    disk: 50,
    writes: 0,
    repairs: 4000,
    past: { moved: ['n2', 'n3', 'n4', 'n5'], shutdown: { how: 'drain', downtime: 60000 } },
  }
  expect((await runRing(toBareScenario(scenario), 4665)).violations).toEqual([])
})

test('the operator forgets a node whose host has only the data directory of a removed node', async () => {
  // n7 gets a second host ID from an empty disk, and then returns to its first disk. The join of
  // the first host ID is cancelled, so n7 exits whenever the operator starts it.
  const scenario: RingScenario = {
    name: 'two host IDs, one removed',
    features: 5,
    founders: 2,
    nodes: [
      { name: 'n1', dc: 'dc1', rack: 'rack3', startAt: 0 },
      { name: 'n2', dc: 'dc1', rack: 'rack2', startAt: 0 },
      { name: 'n3', dc: 'dc1', rack: 'rack1', startAt: null },
      { name: 'n4', dc: 'dc1', rack: 'rack3', startAt: null },
      { name: 'n5', dc: 'dc1', rack: 'rack1', startAt: null },
      { name: 'n6', dc: 'dc1', rack: 'rack3', startAt: null },
      { name: 'n7', dc: 'dc1', rack: 'rack2', startAt: null },
      { name: 'n8', dc: 'dc1', rack: 'rack1', startAt: null },
      { name: 'n9', dc: 'dc1', rack: 'rack2', startAt: null },
    ],
    links: [{ link: { delay: { kind: 'lognormal', median: 2, sigma: 1.5 }, loss: 0 } }],
    tokens: 2,
    copies: 1,
    load: { clients: 6, keys: 4, pause: 100, guards: false, batches: true },
    disk: 400,
    writes: 0,
    steps: [
      {
        at: 4092,
        act: { kind: 'ask', by: 'n2', request: { kind: 'decommission', node: 'n1', force: false } },
      },
      { at: 5378, act: { kind: 'start', nodes: ['n4'] } },
      { at: 6854, act: { kind: 'lossy', nodes: ['n1'], way: 'in', share: 0.2, span: 300 } },
      {
        at: 6906,
        act: { kind: 'lossy', nodes: ['n3', 'n4', 'n2'], way: 'both', share: 0.6, span: 1500 },
      },
      { at: 7568, act: { kind: 'start', nodes: ['n5'] } },
      { at: 14377, act: { kind: 'stall', nodes: ['n4'], span: 10000 } },
      { at: 16403, act: { kind: 'start', nodes: ['n7'] } },
      { at: 18719, act: { kind: 'start', nodes: ['n8'] } },
      { at: 20580, act: { kind: 'ask', by: 'n8', request: { kind: 'cancel' } } },
      {
        at: 20743,
        act: { kind: 'lossy', nodes: ['n4', 'n3', 'n5'], way: 'both', share: 0.6, span: 6144 },
      },
      { at: 21546, act: { kind: 'restart', nodes: ['n7'], disk: 'lost' } },
      { at: 21823, act: { kind: 'restart', nodes: ['n7'], disk: 'found' } },
      { at: 22467, act: { kind: 'ask', by: 'n2', request: { kind: 'cancel' } } },
    ],
    trouble: 23467,
    advised: true,
  }
  const run = new RingRun(toBareScenario(scenario), 2588)
  const { violations } = await run.run(true)
  expect(violations).toEqual([])
  const { world } = run
  const members = world.host('n2').node?.view(world.now).members ?? []
  const departures = members.filter(({ name }) => name === 'n7').map(({ gone }) => gone)
  expect(departures.sort()).toEqual(['left', 'removed'])
})

test('the operator keeps a paused node when another node of the same advice cannot start', async () => {
  const scenario: RingScenario = {
    name: 'one node paused, one with a removed disk',
    founders: 5,
    tokens: 4,
    copies: 3,
    disk: 4,
    nodes: listNodeNames(5).map(createNodeSpec),
    writes: 0,
    trouble: 85_000,
    load: { clients: 1, keys: 8, pause: 500, guards: false },
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    steps: [
      { at: 1000, act: { kind: 'crash', nodes: ['n5'] } },
      {
        at: 15_000,
        act: { kind: 'ask', by: 'n1', request: { kind: 'remove', node: 'n5', loseData: false } },
      },
      { at: 35_000, act: { kind: 'restart', nodes: ['n5'], disk: 'lost' } },
      { at: 70_000, act: { kind: 'restart', nodes: ['n5'], disk: 'found' } },
      { at: 71_000, act: { kind: 'stall', nodes: ['n4'], span: 30_000 } },
    ],
    advised: true,
  }
  const run = new RingRun(scenario, 1)
  const { violations, counts } = await run.run(true)
  expect(violations).toEqual([])
  expect(counts['data given up']).toBe(0)
  expect(run.checks.newest?.members.map(({ name }) => name)).toContain('n4')
})

test('a snapshot finishes although a backlog of hints takes most of the rate limit', async () => {
  const clockOffsets = { n1: 38, n2: 1036, n3: 3560, n4: 2361, n9: 1550 }
  const scenario: RingScenario = {
    name: 'hints after full disks',
    founders: 4,
    tokens: 1,
    copies: 3,
    disk: 4,
    nodes: listNodeNames(9).map((name, i) => ({
      ...createNodeSpec(name),
      startAt: i < 4 ? 0 : null,
    })),
    writes: 0,
    trouble: 22_560,
    load: {
      clients: 4,
      keys: 120,
      pause: 100,
      guards: false,
      deletions: 8,
      atOne: true,
      bursts: true,
    },
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    steps: [
      ...Object.entries(clockOffsets).map(([name, off]) => ({
        at: 0,
        act: { kind: 'wall' as const, nodes: [name], off },
      })),
      { at: 5969, act: { kind: 'crash', nodes: ['n3'] } },
      { at: 10_800, act: { kind: 'start', nodes: ['n9'] } },
      { at: 17_560, act: { kind: 'full', nodes: ['n2', 'n1', 'n4', 'n9'], span: 9000 } },
      { at: 17_561, act: { kind: 'start', nodes: ['n3'] } },
    ],
    repairs: 3000,
  }
  const { violations, counts, excused } = await runRing(scenario, 270)
  expect(violations).toEqual([])
  expect(counts.snapshots).toBe(1)
  expect(excused['a snapshot shares the rate limit with a backlog of hints']).toBe(1)
})

/** Five ephemeral members, of which three vote. */
const ephemeralRing: Omit<RingScenario, 'name' | 'steps' | 'trouble'> = {
  founders: 5,
  tokens: 4,
  copies: 1,
  disk: 4,
  nodes: listNodeNames(5).map(createNodeSpec),
  writes: 0,
  load: { clients: 0, keys: 1, pause: 1000, guards: false },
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
  { killed: ['n5'], excusedRuns: 0, members: 4 },
  { killed: ['n4', 'n5'], excusedRuns: 1, members: 5 },
])(
  'killed ephemeral voters $killed must be removed only if their committee keeps its quorum',
  async ({ killed, excusedRuns, members }) => {
    const scenario: RingScenario = {
      ...ephemeralRing,
      name: 'ephemeral voters killed',
      features: 5,
      trouble: 4000,
      steps: [{ at: 3000, act: { kind: 'crash', nodes: killed } }],
    }
    const run = new RingRun(scenario, 320)
    const { violations, excused } = await run.run(true)
    expect(violations).toEqual([])
    expect(excused['no liveness without a quorum of voters'] ?? 0).toBe(excusedRuns)
    expect(run.checks.newest?.members).toHaveLength(members)
  },
)

test('an ephemeral node whose join is rolled back joins under a new host ID', async () => {
  const scenario: RingScenario = {
    ...ephemeralRing,
    name: 'ephemeral joiner banned',
    features: 5,
    copies: 2,
    nodes: [...ephemeralRing.nodes, { ...createNodeSpec('n6'), startAt: null }],
    trouble: 60_000,
    steps: [
      { at: 0, act: { kind: 'hang', nodes: ['n6'], span: 30_000 } },
      { at: 0, act: { kind: 'start', nodes: ['n6'] } },
      { at: 5000, act: { kind: 'crash', nodes: ['n4'] } },
    ],
  }
  const run = new RingRun(scenario, 627)
  const { violations } = await run.run(true)
  expect(violations).toEqual([])
  const { members = [], banned = [] } = run.checks.newest ?? {}
  expect(members.map(({ name }) => name).sort()).toEqual(['n1', 'n2', 'n3', 'n5', 'n6'])
  expect(banned.map(({ name }) => name).sort()).toEqual(['n4', 'n6'])
})
