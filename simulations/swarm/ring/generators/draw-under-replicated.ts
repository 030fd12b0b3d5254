/**
 * Draws range movements in which some replicas are missing rows. With equal replicas, neither the
 * choice of streaming source nor the former replica's handover would matter. There are enough keys
 * that some rows are not accessed, and thereby repaired, before their range moves.
 */
import type { Random } from '../../../../src/base/random.ts'
import {
  placeInOneRack,
  type RingAction,
  type RingScenario,
  type RingStep,
} from '../ring-scenario.ts'

/** Rare, because these scenarios take five to ten times as long to simulate as the others. */
const ONE_IN_SCENARIOS = 48
const LOAD = { clients: 4, pause: 100, fencing: false, deletions: 8 }
const LINK = { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } as const

interface ScenarioNodes {
  /** In random order. */
  readonly initialMembers: readonly string[]
  readonly joiner: string
}

type MovementScenario = Pick<
  RingScenario,
  'load' | 'steps' | 'faultPhase' | 'repairInterval' | 'finalRowFaults'
> &
  Partial<Pick<RingScenario, 'replicationFactor' | 'tokens'>>

/** Occasionally replaces the scenario with a movement of under-replicated rows. */
export function withUnderReplicatedRows(drawn: RingScenario, random: Random): RingScenario {
  if (random.int(ONE_IN_SCENARIOS) > 0) return drawn
  const count = random.pick([3, 4])
  const ring = placeInOneRack(drawn, count)
  const names = ring.nodes.map(({ name }) => name)
  const initialMembers = random.sample(names.slice(0, count), count)
  const scenarioNodes = { initialMembers, joiner: names.at(-1) ?? '' }
  const hasLaggingSources = random.fork('unaware').int(4) === 0
  const scenario = (
    hasLaggingSources ? drawLaggingSources : random.pick([drawLostHints, drawSoleReplicaHandover])
  )(random, scenarioNodes)
  return {
    ...{ name: drawn.name, ...ring, links: [{ link: LINK }] },
    ...{ tokens: random.pick([1, 4]), replicationFactor: 3, maxRowLatency: 4, maxWriteLatency: 0 },
    ...scenario,
    steps: scenario.steps.map((step) => ({ ...step, at: Math.round(step.at) })),
    faultPhase: Math.round(scenario.faultPhase),
  }
}

/**
 * A coordinator that cannot reach one replica dies permanently, and its hints are lost. Its ranges
 * are then streamed from the two remaining replicas, one of which missed its last writes.
 */
function drawLostHints(
  random: Random,
  { initialMembers, joiner }: ScenarioNodes,
): MovementScenario {
  const [lost = '', unreachable = '', by = '', fourth] = initialMembers
  const from = random.between(1000, 4000)
  const dead = from + random.pick([3000, 4000])
  const then = dead + random.between(5000, 8000)
  const remove = { kind: 'remove', node: lost, loseData: false } as const
  const isRemoved = fourth !== undefined && random.int(3) === 0
  const end: RingAction = isRemoved
    ? { kind: 'request', by, request: remove }
    : { kind: 'replace', node: lost, by: joiner }
  const steps: RingStep[] = [
    {
      at: from,
      action: { kind: 'cut', from: [lost], to: [unreachable], span: dead + 1000 - from },
    },
    { at: dead, action: { kind: 'crash', nodes: [lost] } },
    { at: then, action: end },
  ]
  return { steps, faultPhase: then + 10_000, load: { ...LOAD, keys: 300 } }
}

/**
 * One node accepts writes alone because the other disks are full, and is then down during a join.
 * On its return it is the only replica of some rows, and must hand them over to owners whose disks
 * are full again.
 */
function drawSoleReplicaHandover(
  random: Random,
  { initialMembers: [alone = '', ...others], joiner }: ScenarioNodes,
): MovementScenario {
  const from = random.between(1000, 3000)
  const down = from + random.pick([3000, 4000])
  const back = down + random.between(11_000, 14_000)
  const steps: RingStep[] = [
    { at: from, action: { kind: 'disk full', nodes: others, span: down - from } },
    { at: down, action: { kind: 'crash', nodes: [alone] } },
    { at: down + random.between(3000, 5000), action: { kind: 'start', nodes: [joiner] } },
    { at: back, action: { kind: 'disk full', nodes: [...others, joiner], span: 9000 } },
    { at: back + 1, action: { kind: 'start', nodes: [alone] } },
  ]
  const load = { ...LOAD, keys: 120, atOne: true }
  // The loss of a write that only one replica acknowledged can be detected only after repair has
  // made all replicas equal.
  return { steps, faultPhase: back + 5000, load, repairInterval: 3000, finalRowFaults: [] }
}

/**
 * The only replicas are slow to persist ring records, so they still accept writes under the old
 * epoch when a joining node is ready to stream from them.
 */
function drawLaggingSources(
  random: Random,
  { initialMembers, joiner }: ScenarioNodes,
): MovementScenario {
  const from = random.between(1000, 3000)
  const steps: RingStep[] = [
    {
      at: from,
      action: { kind: 'slow disk', nodes: initialMembers, maxLatency: 3000, span: 10_000 },
    },
    { at: from + 1, action: { kind: 'start', nodes: [joiner] } },
  ]
  const load = { ...LOAD, clients: 8, pause: 20, keys: 400 }
  return { steps, faultPhase: from + 15_000, replicationFactor: 1, tokens: 4, load }
}
