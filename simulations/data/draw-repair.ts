/**
 * Enables repair in a fraction of the scenarios, with faults that it must tolerate: long outages,
 * duplicates that arrive minutes late, disks that lose or resurrect rows, and nodes of an older
 * build. At the end of such a run all replicas must be equal, and no tombstone may remain.
 */
import type { Millis } from '../../src/base/machine.js'
import type { Random } from '../../src/base/random.js'
import { withContinuousRepair } from './draw-continuous-repair.js'
import { hasRedundantReplicas } from './draw-row-faults.js'
import type { RingScenario, RingStep } from './ring-scenario.js'
import type { RowFault } from './row-faults.js'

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
  const founders = scenario.nodes.slice(0, scenario.founders).map(({ name }) => name)
  const added = REPAIR_FAULTS.flatMap(([kind, draw]) => {
    const forked = random.fork(kind)
    return forked.int(2) === 0 ? draw(forked, scenario, founders) : []
  })
  const steps = [...scenario.steps, ...added.map((step) => ({ ...step, at: Math.round(step.at) }))]
  const last = Math.max(...steps.map(({ at }) => at), 0)
  return {
    ...scenario,
    steps: steps.sort((a, b) => a.at - b.at),
    trouble: Math.max(scenario.trouble, last + 1000),
    repairs: random.pick([300, 1000, 3000]),
    ...(hasRedundantReplicas(scenario) && {
      afterwards: drawDiskFaults(random.fork('disks'), scenario, founders),
    }),
    ...drawOlderBuilds(random.fork('released'), scenario, founders),
  }
}

type DrawFault = (random: Random, scenario: RingScenario, founders: readonly string[]) => RingStep[]

const REPAIR_FAULTS: readonly (readonly [string, DrawFault])[] = [
  ['absence', drawLongOutage],
  ['late messages', drawLateDuplicates],
]

function drawLongOutage(random: Random, { load, trouble }: RingScenario, names: readonly string[]) {
  const nodes = [random.pick(names)]
  const at = random.between(500, trouble / 2)
  const back = at + random.pick([8000, 20_000, 40_000])
  if (load.pause < MIN_CLIENT_PAUSE_MS) return []
  return [
    { at, act: { kind: 'crash', nodes } },
    { at: back, act: { kind: 'start', nodes } },
  ] satisfies RingStep[]
}

function drawLateDuplicates(random: Random, { trouble }: RingScenario, names: readonly string[]) {
  if (random.int(2) > 0) return []
  const nodes = random.sample(names, random.pick([1, names.length]))
  const [late, span] = [random.pick([MINUTE, 3 * MINUTE]), random.pick([1500, 5000])]
  const act = { kind: 'echo', nodes, share: 0.3, late, span } as const
  return [{ at: random.between(0, trouble), act }]
}

/** A disk may lose rows only if a majority of the replicas still has them. */
function drawDiskFaults(
  random: Random,
  scenario: RingScenario,
  names: readonly string[],
): RowFault[] {
  const old = { kind: 'recall', node: random.pick(names) } as const
  const lost = { kind: 'lose', node: random.pick(names), oneIn: random.pick([1, 3]) } as const
  const isAltered = scenario.steps.some(
    ({ act }) => act.kind === 'ask' && act.request.kind === 'alter',
  )
  const canLoseRows = !isAltered && scenario.copies > 2 && names.length > 2
  return canLoseRows ? [old, lost] : [old]
}

/** Picks initial members that start at the feature level of the previous release. */
function drawOlderBuilds(
  random: Random,
  { trouble }: RingScenario,
  names: readonly string[],
): Pick<RingScenario, 'released'> {
  if (random.int(3) > 0) return {}
  const some = random.sample(names, 1 + random.int(names.length))
  return {
    released: some.map((name) => ({ name, until: Math.round(random.between(500, trouble)) })),
  }
}
