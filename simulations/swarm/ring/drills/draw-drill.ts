/**
 * Draws the scenarios that consist of a drill. Replica faults and movements are paired in rotation,
 * so that the first 200 seeds reach every pair. Everything else is random.
 */
import { at } from '../../../../src/base/assert.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import { Random } from '../../../../src/base/random.ts'
import { DEFAULT_TOKENS } from '../../../../src/ring/weight.ts'
import type { PlannedNode } from '../../../engine/scenario.ts'
import type { RingAction, RingScenario } from '../ring-scenario.ts'
import { losesRows, MOVEMENTS, type ReplicaFault } from './combinations.ts'
import { LINK_EPISODES, type Drill, type DrillEpisode, type DrillRound } from './drill-plan.ts'

const SEEDS_PER_DRILL = 8
/** The faults of a drill's two rounds. */
const FAULT_PAIRS: readonly (readonly ReplicaFault[])[] = [
  ['lost rows', 'full disk'],
  ['hanging disk', 'stale disk'],
  ['unconfirmed rows', 'slow disk'],
  ['store down', 'store changed'],
]
/** In every other rotation. Lost rows have the most variants, which also need a changed ring. */
const ALTERNATE_FAULT_PAIRS: readonly (readonly ReplicaFault[])[] = [
  ['stale disk', 'hanging disk'],
  ['slow disk', 'lost rows'],
  ['unconfirmed rows', 'lost rows'],
  ['store down', 'store changed'],
]
/** The drills with replica faults in one rotation. One drill of ephemeral nodes follows them. */
const FAULT_DRILLS = FAULT_PAIRS.length * MOVEMENTS.length
/** Of this many drills in a row, one has each fault of a link. It is prime, to meet every other fault. */
const LINK_ROTATION = 7

/** The initial members in each datacenter. */
const LAYOUTS = [[4], [4], [5], [4, 2]]
const SPARE_NODES = 3
const TOKENS = 2
const FAULT_PHASE_MS: Millis = 3000
const CLOCK_OFFSETS_MS: readonly Millis[] = [-600_000, 600_000, 7_200_000]
/** In effect, external stores fail only when the drill stops them. */
const STORE_FAILURE_INTERVAL_MS: Millis = 86_400_000

export function isDrillSeed(seed: number): boolean {
  return seed % SEEDS_PER_DRILL === SEEDS_PER_DRILL - 1
}

export function drawDrill(seed: number): RingScenario {
  const random = Random.from(seed).fork('drill')
  const index = Math.floor(seed / SEEDS_PER_DRILL)
  const turn = index % (FAULT_DRILLS + 1)
  const rotation = Math.floor(index / (FAULT_DRILLS + 1))
  const pairs = rotation % 2 === 0 ? FAULT_PAIRS : ALTERNATE_FAULT_PAIRS
  const drill: Drill =
    turn === FAULT_DRILLS
      ? { ephemeral: true, rounds: MOVEMENTS.map((movement) => ({ movement })) }
      : { rounds: drawRounds(random.fork('rounds'), pairs, turn) }
  // After a removal, a rebalance moves ranges only if there are still more nodes than replicas.
  const needsSpareMember = drill.ephemeral === true || drill.rounds[0]?.movement === 'remove'
  const layout = needsSpareMember ? [5] : random.pick(LAYOUTS)
  const dcs = layout.flatMap((size, index) => Array<string>(size).fill(`dc${index + 1}`))
  const agents = [...dcs, ...Array<string>(SPARE_NODES).fill('dc1')].map((dc, i): PlannedNode => {
    return { name: `n${i + 1}`, dc, rack: 'rack1', startAt: i < dcs.length ? 0 : null }
  })
  const others = drawOtherNodes(random.fork('kinds'))
  const actions = [
    ...others.map(({ name }): RingAction => ({ kind: 'start', nodes: [name] })),
    ...drawUnequalNodes(random.fork('unequal'), agents.slice(0, dcs.length)),
  ]
  const usesExternalStores = drill.rounds.some(({ fault }) => fault === 'store down')
  const hasBuiltInStore = drill.ephemeral !== true && !usesExternalStores
  const hasTieBreaker = others.some(({ tieBreaker }) => tieBreaker === true)
  const episodes: DrillEpisode[] = []
  if (hasBuiltInStore && layout.length > 1) episodes.push('datacenter outage')
  else if (hasBuiltInStore && hasTieBreaker && random.fork('episodes').int(2) === 0)
    episodes.push('coordinator leaves')
  const linkEpisode = LINK_EPISODES[index % LINK_ROTATION]
  if (hasBuiltInStore && linkEpisode !== undefined) episodes.push(linkEpisode)
  return {
    name: `drill-${seed}`,
    initialSize: dcs.length,
    nodes: [...agents, ...others],
    links: [
      { link: { delay: { kind: 'uniform', from: 0.2, to: random.pick([0.8, 20]) }, loss: 0 } },
    ],
    tokens: TOKENS,
    replicationFactor: 3,
    load: {
      clients: drill.ephemeral === true ? 0 : 2,
      keys: 12,
      pause: 500,
      fencing: false,
      burstsAtRingChanges: drill.ephemeral !== true,
    },
    maxRowLatency: random.pick([4, 100]),
    maxWriteLatency: random.pick([0, 20]),
    steps: actions.map((action) => ({ at: 1, action })),
    faultPhase: FAULT_PHASE_MS,
    ...(drill.ephemeral !== true && { repairInterval: 3000 }),
    ...(usesExternalStores && { storeFailureInterval: STORE_FAILURE_INTERVAL_MS }),
    drill: { ...drill, ...(episodes.length > 0 && { episodes }) },
  }
}

/** The two movements are half a rotation apart, so that at most one of them shrinks the ring. */
function drawRounds(random: Random, pairs: typeof FAULT_PAIRS, turn: number): DrillRound[] {
  const first = Math.floor(turn / pairs.length)
  return at(pairs, turn % pairs.length).map((fault, round) => {
    const movement = at(MOVEMENTS, (first + (round * MOVEMENTS.length) / 2) % MOVEMENTS.length)
    return {
      fault,
      movement,
      // Only the last round lowers the factor: with two replicas, no dead node could be replaced.
      ...(movement === 'alter' && round > 0 && { replicationFactor: 2 }),
      ...(losesRows(fault) && movement === 'remove' && turn % 2 === 0 && { acceptsDataLoss: true }),
      ...(random.int(2) === 0 && { hasDownReplica: true }),
      ...(fault === 'lost rows' && random.int(3) === 0 && { clocksWereAhead: true }),
      ...(fault === 'lost rows' &&
        random.fork(`second loss ${round}`).int(4) === 0 && { hasSecondLoss: true }),
    }
  })
}

/** Draws the nodes that have no tokens. */
function drawOtherNodes(random: Random): PlannedNode[] {
  const location = { rack: 'rack1', startAt: null }
  return [
    { name: 'tie1', dc: 'dc3', ...location, tieBreaker: true },
    { name: 'member1', dc: 'dc1', ...location, gossipOnly: true },
  ].filter(() => random.int(2) === 0)
}

/** Gives a node a wrong clock, and another a weight. */
function drawUnequalNodes(random: Random, members: readonly PlannedNode[]): RingAction[] {
  const weight = (random.pick([0.5, 2]) * TOKENS) / DEFAULT_TOKENS
  const actions: RingAction[] = [
    {
      kind: 'clock offset',
      nodes: [random.pick(members).name],
      offset: random.pick(CLOCK_OFFSETS_MS),
    },
    {
      kind: 'request',
      by: 'n1',
      request: { kind: 'reweight', node: random.pick(members).name, weight },
    },
  ]
  return actions.filter(() => random.int(2) === 0)
}
