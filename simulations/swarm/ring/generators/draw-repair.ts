/**
 * Enables repair in a fraction of the scenarios, with faults that it must tolerate: long outages,
 * duplicates that arrive minutes late, disks that lose or resurrect rows, and nodes of an older
 * build. At the end of such a run all replicas must be equal, and no tombstone may remain.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import { withContinuousRepair } from './draw-continuous-repair.ts'
import { hasRedundantReplicas } from './draw-row-faults.ts'
import type { RingScenario, RingStep } from '../ring-scenario.ts'
import type { RowFault } from '../simulated-parts/row-faults.ts'

const ONE_IN_SCENARIOS = 3
/** One in this many repair scenarios repairs continuously. */
const CONTINUOUS_REPAIR_ONE_IN = 3
const MINUTE: Millis = 60_000
/**
 * Runs with a heavier client load have no outages, because their writes would take too long to
 * simulate.
 */
const MIN_CLIENT_PAUSE_MS: Millis = 100

/** Adds repair to some scenarios. */
export function withRepair(scenario: RingScenario, random: Random): RingScenario {
  if (random.int(ONE_IN_SCENARIOS) > 0) return scenario
  const rounds = random.fork('busy rounds')
  if (rounds.int(CONTINUOUS_REPAIR_ONE_IN) === 0) return withContinuousRepair(scenario, rounds)
  return withRepairFaults(scenario, random)
}

/** Adds repair and its faults, and keeps the scenario's own steps. */
export function withRepairFaults(scenario: RingScenario, random: Random): RingScenario {
  const initialMembers = scenario.nodes.slice(0, scenario.initialSize).map(({ name }) => name)
  const added = REPAIR_FAULTS.flatMap(([kind, draw]) => {
    const forked = random.fork(kind)
    return forked.int(2) === 0 ? draw(forked, scenario, initialMembers) : []
  })
  const steps = [...scenario.steps, ...added.map((step) => ({ ...step, at: Math.round(step.at) }))]
  const last = Math.max(...steps.map(({ at }) => at), 0)
  return {
    ...scenario,
    steps: steps.sort((a, b) => a.at - b.at),
    faultPhase: Math.max(scenario.faultPhase, last + 1000),
    repairInterval: random.pick([300, 1000, 3000]),
    ...(hasRedundantReplicas(scenario) && {
      finalRowFaults: drawDiskFaults(random.fork('disks'), scenario, initialMembers),
    }),
    ...drawOlderBuilds(random.fork('released'), scenario, initialMembers),
  }
}

type DrawFault = (
  random: Random,
  scenario: RingScenario,
  initialMembers: readonly string[],
) => RingStep[]

const REPAIR_FAULTS: readonly (readonly [string, DrawFault])[] = [
  ['absence', drawLongOutage],
  ['late messages', drawLateDuplicates],
]

function drawLongOutage(
  random: Random,
  { load, faultPhase }: RingScenario,
  names: readonly string[],
) {
  const nodes = [random.pick(names)]
  const at = random.between(500, faultPhase / 2)
  const back = at + random.pick([8000, 20_000, 40_000])
  if (load.pause < MIN_CLIENT_PAUSE_MS) return []
  return [
    { at, action: { kind: 'crash', nodes } },
    { at: back, action: { kind: 'start', nodes } },
  ] satisfies RingStep[]
}

function drawLateDuplicates(
  random: Random,
  { faultPhase }: RingScenario,
  names: readonly string[],
) {
  if (random.int(2) > 0) return []
  const nodes = random.sample(names, random.pick([1, names.length]))
  const late = random.pick([MINUTE, 3 * MINUTE])
  const span = random.pick([1500, 5000])
  const action = { kind: 'duplicate', nodes, share: 0.3, late, span } as const
  return [{ at: random.between(0, faultPhase), action }]
}

/** A disk may lose rows only if a majority of the replicas still has them. */
function drawDiskFaults(
  random: Random,
  scenario: RingScenario,
  names: readonly string[],
): RowFault[] {
  const old = { kind: 'restore rows', node: random.pick(names) } as const
  const lost = { kind: 'lose rows', node: random.pick(names), oneIn: random.pick([1, 3]) } as const
  const isAltered = scenario.steps.some(
    ({ action }) => action.kind === 'request' && action.request.kind === 'alter',
  )
  const canLoseRows = !isAltered && scenario.replicationFactor > 2 && names.length > 2
  return canLoseRows ? [old, lost] : [old]
}

/** Picks initial members that start without support for the highest feature level. */
function drawOlderBuilds(
  random: Random,
  { faultPhase }: RingScenario,
  names: readonly string[],
): Pick<RingScenario, 'olderBuilds'> {
  if (random.int(3) > 0) return {}
  const some = random.sample(names, 1 + random.int(names.length))
  return {
    olderBuilds: some.map((name) => ({ name, until: Math.round(random.between(500, faultPhase)) })),
  }
}
