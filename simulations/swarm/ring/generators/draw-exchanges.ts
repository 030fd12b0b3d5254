/**
 * Draws scenarios in which hosts are exchanged while clients write. The procedure, the layout and the
 * incident take turns, so that one round of seeds has each layout and incident in both procedures.
 */
import { at as getAt } from '../../../../src/base/assert.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import { Random } from '../../../../src/base/random.ts'
import type { PlannedNode } from '../../../engine/scenario.ts'
import { KEYSPACE } from '../keyspace.ts'
import type { RingAction, RingScenario, RingStep } from '../ring-scenario.ts'
import { drawBatchFault, drawBatchScenario, requestAtN1 } from './draw-batches.ts'
import { withExternalStores } from './draw-external-stores.ts'
import { withRepairFaults } from './draw-repair.ts'

/** `successor` is `decommission --to`. With `window`, joins and decommissions wait for `batchWindow`. */
const PROCEDURES = ['successor', 'window'] as const
const LAYOUTS = ['weights', 'small', 'large', 'two datacenters', 'no keyspace'] as const
/** What happens at which step of the exchange. A loss is that of a new host's disk. */
const INCIDENTS = [
  { kind: 'none', step: 'requested' },
  { kind: 'cancel', step: 'read-new' },
  { kind: 'cancel', step: 'prepare' },
  { kind: 'crash', step: 'started' },
  { kind: 'crash', step: 'requested' },
  { kind: 'crash', step: 'read-new' },
  { kind: 'loss', step: 'prepare' },
  { kind: 'crash', step: 'prepare' },
  { kind: 'cancel', step: 'requested' },
] as const

const EXCHANGES_PER_ROUND = PROCEDURES.length * INCIDENTS.length

/** The first round follows CI's other seeds. */
const FIRST_EXCHANGE_SEED = 203
const SEEDS_PER_EXCHANGE = 10
const START_AT: Millis = 2000
const REQUEST_AT: Millis = 5000
const RELEASE_AT: Millis = 5300
/** Covers the downtime of a mid-move crash. */
const FAULT_PHASE_MS: Millis = RELEASE_AT + 13_000
const STEP_TIMES = {
  started: REQUEST_AT - 500,
  requested: REQUEST_AT + 50,
  prepare: RELEASE_AT,
  'read-new': RELEASE_AT,
}
const ROWS_WRITTEN_ONCE = 16
/** Fewer tokens could not follow a weight. This many have the weight 0.5. */
const WEIGHTED_TOKENS = 8

/** The seeds that CI runs. In later rounds, other kinds of scenario take over half of the seeds. */
export const FIRST_EXCHANGE_ROUND = Array.from(
  { length: EXCHANGES_PER_ROUND },
  (_, i) => FIRST_EXCHANGE_SEED + i * SEEDS_PER_EXCHANGE,
)

interface Exchange {
  readonly procedure: (typeof PROCEDURES)[number]
  readonly layout: (typeof LAYOUTS)[number]
  readonly incident: (typeof INCIDENTS)[number]
}

interface Hosts {
  readonly members: readonly PlannedNode[]
  readonly leavers: readonly PlannedNode[]
  /** In the order of the leavers that they succeed. */
  readonly joiners: readonly PlannedNode[]
}

export function isExchangeSeed(seed: number): boolean {
  return seed >= FIRST_EXCHANGE_SEED && (seed - FIRST_EXCHANGE_SEED) % SEEDS_PER_EXCHANGE === 0
}

export function getExchangeOfSeed(seed: number): Exchange {
  const index = Math.floor(Math.abs(seed - FIRST_EXCHANGE_SEED) / SEEDS_PER_EXCHANGE)
  const turn = index % INCIDENTS.length
  const round = Math.floor(index / EXCHANGES_PER_ROUND)
  return {
    procedure: getAt(PROCEDURES, Math.floor(index / INCIDENTS.length) % PROCEDURES.length),
    layout: getAt(LAYOUTS, (turn + round) % LAYOUTS.length),
    incident: getAt(INCIDENTS, turn),
  }
}

export function drawExchanges(seed: number): RingScenario {
  const random = Random.from(seed).fork('exchanges')
  const exchange = getExchangeOfSeed(seed)
  const hosts = drawHosts(random.fork('hosts'), exchange)
  const batch = drawBatchScenario(random, {
    name: `exchanges-${seed}`,
    initialSize: hosts.members.length,
    nodes: [...hosts.members, ...hosts.joiners],
    steps: [
      // The window is set first. Behind a change of weight, it could miss the joins.
      ...drawProcedure(random.fork('procedure'), exchange, hosts),
      ...drawPreparation(random.fork('preparation'), exchange, hosts),
      ...drawIncident(random.fork('incident'), exchange, hosts),
      ...drawFurtherFaults(random.fork('faults'), exchange, hosts),
    ],
    faultPhase: FAULT_PHASE_MS,
  })
  const drawn = { ...batch, deletesDisks: true }
  if (exchange.layout === 'no keyspace') return { ...drawn, load: { ...drawn.load, clients: 0 } }
  // Among three replicas, the last barrier would not wait for a stalled new one.
  const isCancelledLate =
    exchange.incident.kind === 'cancel' && exchange.incident.step === 'read-new'
  const replicationFactor = Math.min(drawn.replicationFactor, isCancelledLate ? 2 : Infinity)
  const scenario = { ...drawn, replicationFactor, prelude: { rows: ROWS_WRITTEN_ONCE } }
  // With this many ranges, slow disks or frequent repair would take long to simulate.
  if (exchange.layout === 'weights')
    return { ...scenario, tokens: WEIGHTED_TOKENS, maxRowLatency: 4 }
  return withExternalStores(withSomeRepair(scenario, random, exchange), random.fork('stores'))
}

function withSomeRepair(scenario: RingScenario, random: Random, exchange: Exchange): RingScenario {
  if (exchange.incident.kind === 'none' || random.fork('has repair').int(5) > 0) return scenario
  const repaired = withRepairFaults(scenario, random.fork('repair'))
  return exchange.procedure === 'successor' ? { ...repaired, olderBuilds: [] } : repaired
}

function drawHosts(random: Random, { procedure, layout, incident }: Exchange): Hosts {
  const sizes = {
    weights: [5, 6],
    small: [2, 3, 3, 3],
    large: [4, 5, 6],
    'two datacenters': [4, 5, 5, 7],
    'no keyspace': [3, 3, 5],
  }
  const datacenters = layout === 'two datacenters' ? 2 : 1
  const racks = layout === 'weights' ? 1 : random.pick([1, 1, 2, 3])
  const members = Array.from({ length: random.pick(sizes[layout]) }, (_, i): PlannedNode => {
    const dc = `dc${1 + (i % datacenters)}`
    return { name: `n${i + 1}`, dc, rack: `rack${1 + (i % racks)}`, startAt: 0 }
  })
  const standby = procedure === 'successor'
  const isPlain = incident.kind === 'none'
  // n1 takes the operator's requests, so it leaves only if no further one follows.
  const takesAll = standby && members.length <= 3 && (isPlain || incident.kind === 'crash')
  const leavers = takesAll ? members : random.sample(members.slice(1), random.pick([1, 1, 2, 3]))
  const surplus = standby || isPlain ? 0 : random.pick([-1, 0, 0, 0, 0, 1])
  const joiners = Array.from({ length: Math.max(1, leavers.length + surplus) }, (_, i) => {
    const old = leavers[i] ?? random.pick(members)
    const rack = !isPlain && random.int(6) === 0 ? 'rack4' : old.rack
    return { name: `n${members.length + i + 1}`, dc: old.dc, rack, startAt: null, standby }
  })
  return { members, leavers, joiners }
}

function drawPreparation(random: Random, { layout }: Exchange, { leavers }: Hosts): RingStep[] {
  if (layout === 'no keyspace')
    return [{ at: 0, action: requestAtN1({ kind: 'drop keyspace', keyspace: KEYSPACE }) }]
  if (layout !== 'weights') return []
  const weight = random.pick([0.2, 0.25, 0.25, 0.7])
  return [
    { at: 0, action: requestAtN1({ kind: 'reweight', node: getAt(leavers, 0).name, weight }) },
    { at: 0, action: { kind: 'await stage', stage: 'read-new' } },
  ]
}

function drawProcedure(random: Random, { procedure }: Exchange, hosts: Hosts): RingStep[] {
  const { members, leavers, joiners } = hosts
  const hasSuccessors = procedure === 'successor'
  // In these layouts, the planner would refuse most decommissions without a successor.
  const isShort =
    joiners.length < leavers.length ||
    joiners.some(
      ({ dc, rack }) => rack === 'rack4' || members.filter((it) => it.dc === dc).length < 3,
    )
  const force = random.int(8) < (isShort && !hasSuccessors ? 7 : 1)
  const steps: RingStep[] = [
    { at: START_AT, action: { kind: 'start', nodes: listNames(joiners) } },
    ...leavers.map(({ name: node }, i) => {
      const to = hasSuccessors && { to: getAt(joiners, i).name }
      return { at: REQUEST_AT, action: requestAtN1({ kind: 'decommission', node, force, ...to }) }
    }),
  ]
  return hasSuccessors ? steps : [setBatchWindow(0, '60'), ...steps, setBatchWindow(RELEASE_AT, '')]
}

function drawIncident(random: Random, { incident }: Exchange, hosts: Hosts): RingStep[] {
  const { kind, step } = incident
  const at = STEP_TIMES[step]
  const joiner = random.pick(hosts.joiners).name
  const moving = random.pick([joiner, joiner, getAt(hosts.leavers, hosts.leavers.length - 1).name])
  const atStep = (action: RingAction): RingStep[] => [
    ...(step === 'prepare' || step === 'read-new'
      ? [{ at, action: { kind: 'await stage', stage: step } as const }]
      : []),
    { at, action },
  ]
  switch (kind) {
    case 'none':
      return []
    case 'loss':
      return atStep({ kind: 'restart', nodes: [joiner], disk: 'lost' })
    case 'crash': {
      const nodes = [random.pick([moving, moving, random.pick(hosts.members.slice(1)).name])]
      const back = at + random.pick([300, 3000, 9000])
      return [...atStep({ kind: 'crash', nodes }), { at: back, action: { kind: 'start', nodes } }]
    }
    case 'cancel': {
      if (step === 'requested') return atStep(requestAtN1({ kind: 'cancel intent' }))
      // With so few rows, the stage would end before the cancellation is agreed on.
      const stall = { kind: 'stall', nodes: listNames(hosts.joiners), span: 3000 } as const
      const cancel = requestAtN1({ kind: 'cancel', node: moving })
      // n1 may learn of the movement later than other nodes.
      return [...atStep(stall), { at: step === 'prepare' ? at + 300 : at, action: cancel }]
    }
  }
}

function drawFurtherFaults(random: Random, { incident }: Exchange, hosts: Hosts): RingStep[] {
  const { members, leavers, joiners } = hosts
  if (incident.kind === 'none' || leavers.length === members.length) return []
  const moving = listNames([...leavers, ...joiners])
  return Array.from({ length: random.pick([0, 0, 1, 2]) }, () =>
    drawBatchFault(random, RELEASE_AT, moving, listNames([...members, ...joiners])),
  ).flat()
}

function setBatchWindow(at: Millis, value: string): RingStep {
  return { at, action: requestAtN1({ kind: 'configure', name: 'batchWindow', value }) }
}

function listNames(nodes: readonly PlannedNode[]): string[] {
  return nodes.map(({ name }) => name)
}
