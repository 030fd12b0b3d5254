/**
 * Draws scenarios in which several nodes join in one movement, and several leave in another, while
 * clients write. Some of them crash or are cancelled, before or after their ranges are read.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { Random } from '../../../../src/base/random.ts'
import type { PlannedNode } from '../../../engine/scenario.ts'
import { drawDisturbance } from './draw-disturbances.ts'
import { withExternalStores } from './draw-external-stores.ts'
import { withRepair } from './draw-repair.ts'
import type { ScenarioRequest, RingAction, RingScenario, RingStep } from '../ring-scenario.ts'

/** One in this many seeds of the ring swarm draws such a scenario. */
const SEEDS_PER_SCENARIO = 10
const NAMES = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6', 'n7', 'n8']
/** The time given to one batch and its faults. */
const PHASE_MS: Millis = 16_000
const DISTURBANCES = ['stall', 'partition', 'cut', 'lossy', 'slow disk', 'lag'] as const

export function isBatchSeed(seed: number): boolean {
  return Random.from(seed).fork('batched movements').int(SEEDS_PER_SCENARIO) === 0
}

export function drawBatches(seed: number): RingScenario {
  const random = Random.from(seed).fork('batches')
  const phases = random.pick([['join'], ['join'], ['leave'], ['join', 'leave']] as const)
  const initialSize = phases[0] === 'join' ? random.pick([2, 3, 3, 4]) : random.pick([6, 7])
  const datacenters = random.pick([1, 1, 1, 2])
  const racks = random.pick([1, 1, 2, 3])
  const nodes = NAMES.map((name, i): PlannedNode => {
    const dc = `dc${1 + (i % datacenters)}`
    const rack = `rack${1 + random.int(racks)}`
    return { name, dc, rack, startAt: i < initialSize ? 0 : null }
  })
  const joiners = NAMES.slice(initialSize, initialSize + random.pick([2, 3, 4, 4]))
  const members = [...NAMES.slice(0, initialSize), ...(phases[0] === 'join' ? joiners : [])]
  const steps = phases.flatMap((kind, i) => {
    const at = 1000 + i * PHASE_MS
    const moving =
      kind === 'join' ? joiners : random.sample(members.slice(1), random.pick([2, 3, 4]))
    const faults = Array.from({ length: random.pick([1, 1, 2, 3]) }, () =>
      drawBatchFault(random, at, moving, members),
    )
    return [...drawRequests(random, kind, at, moving), ...faults.flat()]
  })
  const name = `batches-${seed}`
  const faultPhase = 1000 + phases.length * PHASE_MS
  const scenario = drawBatchScenario(random, { name, initialSize, nodes, steps, faultPhase })
  return withExternalStores(withRepair(scenario, random.fork('repair')), random.fork('stores'))
}

/** Draws the links, the load and the disks for the steps of a batch. */
export function drawBatchScenario(
  random: Random,
  plot: Pick<RingScenario, 'name' | 'initialSize' | 'nodes' | 'steps' | 'faultPhase'>,
): RingScenario {
  const { name, initialSize, nodes, steps, faultPhase } = plot
  return {
    ...{ name, initialSize, nodes },
    links: [
      { link: { delay: { kind: 'uniform', from: 0.2, to: random.pick([0.8, 40]) }, loss: 0 } },
    ],
    tokens: random.pick([1, 2, 4]),
    replicationFactor: random.pick([1, 2, 3, 3, 3]),
    load: {
      clients: 3,
      keys: random.pick([12, 40]),
      pause: random.pick([60, 150]),
      fencing: false,
    },
    maxRowLatency: random.pick([4, 400, 1500]),
    maxWriteLatency: random.pick([0, 20, 200]),
    steps: steps
      .map(({ at, action }) => ({ at: Math.round(at), action }))
      .sort((a, b) => a.at - b.at),
    faultPhase,
  }
}

function drawRequests(
  random: Random,
  kind: 'join' | 'leave',
  at: Millis,
  nodes: readonly string[],
): RingStep[] {
  if (kind === 'join') return [{ at, action: { kind: 'start', nodes } }]
  const force = random.int(2) === 0
  return nodes.map((node) => ({ at, action: requestAtN1({ kind: 'decommission', node, force }) }))
}

/**
 * Draws a fault for a batch that is requested at `start`. n1 never fails, and receives the
 * operator's requests.
 */
export function drawBatchFault(
  random: Random,
  start: Millis,
  moving: readonly string[],
  members: readonly string[],
): RingStep[] {
  const node = random.pick(moving)
  const at = start + random.between(1000, 5000)
  const later = at + random.between(500, 7000)
  const cancel = requestAtN1({ kind: 'cancel', node })
  const crash = { at, action: { kind: 'crash', nodes: [node] } } as const
  switch (random.pick(['cancel', 'crash', 'remove', 'late cancel', 'trap', 'disturb'] as const)) {
    case 'cancel':
      return [{ at, action: cancel }]
    case 'crash':
      return [crash, { at: later, action: random.pick([cancel, { kind: 'start', nodes: [node] }]) }]
    case 'remove': {
      const gone = random.pick([node, random.pick(members.slice(1))])
      const remove = requestAtN1({ kind: 'remove', node: gone, loseData: false })
      return [
        { at, action: { kind: 'crash', nodes: [gone] } },
        { at: at + 6000, action: remove },
      ]
    }
    case 'late cancel': {
      const nodes = random.sample(moving, random.pick([1, 2]))
      return [{ at: start, action: { kind: 'mid-move crash', nodes, by: 'n1', cancels: node } }]
    }
    case 'trap': {
      // The first target to stream misses writes for a while, during which another is cancelled.
      const what = random.pick(['crash', 'cut off', 'slow disk'] as const)
      const wait = random.pick([0, 50, 1000])
      return [
        { at: start, action: { kind: 'trap', on: 'copy', wait, what, span: 5000, to: [] } },
        { at: later, action: cancel },
      ]
    }
    case 'disturb':
      return [{ at, action: drawDisturbance(random, members, random.pick(DISTURBANCES), 4000) }]
  }
}

export function requestAtN1(request: ScenarioRequest): RingAction {
  return { kind: 'request', by: 'n1', request }
}
