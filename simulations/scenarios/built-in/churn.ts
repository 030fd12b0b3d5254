/** Churn: at regular intervals a node crashes, drains or leaves, and returns a little later. */
import type { Millis } from '../../../src/base/machine.ts'
import type { Random } from '../../../src/base/random.ts'
import type { FaultStep } from '../../engine/fault.ts'
import { listNodeNames, createNodes, WARM_UP_MS, createScenario } from './cluster.ts'
import { defineScenario, nodesOption } from './named.ts'

/** Long enough for all other nodes to detect a crash. */
const DOWNTIME_MS: Millis = 12_000
/** The first nodes never stop, because they are the seeds of the others. */
const STABLE_SEED_COUNT = 3

export const churnScenario = defineScenario({
  name: 'churn',
  question: 'does membership stay consistent while nodes come and go?',
  figure: 'tables',
  measures: ['detectionLastMs', 'arrivalLastMs', 'agreedMs', 'falseAlarms'],
  compare: ['swim'],
  settings: ['gossipFanout', 'gossipPeriod', 'syncDelay'],
  options: {
    nodes: nodesOption(50, STABLE_SEED_COUNT + 2),
    every: {
      kind: 'number',
      unit: 'ms',
      default: 2000,
      min: 100,
      max: 600_000,
      why: 'Interval between node departures.',
    },
    span: {
      kind: 'number',
      unit: 'ms',
      default: 60_000,
      min: 1000,
      max: 3_600_000,
      why: 'Duration of the churn.',
    },
  },
  make: ({ nodes: count, every, span }, random) => {
    const nodes = createNodes(count)
    const steps = drawPeriodicChurn(
      listNodeNames(nodes).slice(STABLE_SEED_COUNT),
      every,
      span,
      random.fork('churn'),
    )
    const faultPhase = WARM_UP_MS + span + DOWNTIME_MS
    return createScenario('churn', { nodes, steps, faultPhase, recoveryPhase: 20_000 })
  },
})

function drawPeriodicChurn(
  names: readonly string[],
  every: Millis,
  span: Millis,
  random: Random,
): FaultStep[] {
  const steps: FaultStep[] = []
  const eligibleAt = new Map<string, Millis>()
  for (let at = WARM_UP_MS; at < WARM_UP_MS + span; at += every) {
    const present = names.filter((name) => (eligibleAt.get(name) ?? 0) <= at)
    if (present.length < 2) continue
    const nodes = [random.pick(present)]
    const kind = random.pick(['crash', 'drain', 'leave'] as const)
    const restart = { kind: 'restart', nodes, disk: 'kept' } as const
    steps.push({ at, fault: { kind, nodes } }, { at: at + DOWNTIME_MS, fault: restart })
    for (const name of nodes) eligibleAt.set(name, at + DOWNTIME_MS + every)
  }
  return steps.sort((a, b) => a.at - b.at)
}
