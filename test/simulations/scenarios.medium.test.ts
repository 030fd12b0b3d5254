/**
 * Tests the scenario catalogue: each scenario passes at a small size and produces its measurements,
 * and plain SWIM performs worse where expected.
 */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'
import { applyVariant, findVariant } from '../../simulations/protocols/configurations.ts'
import { MeasuredRun } from '../../simulations/scenarios/measures/measured.ts'
import { namedScenarios } from '../../simulations/scenarios/built-in/catalogue.ts'
import type { Scenario } from '../../simulations/engine/scenario.ts'
import { sample } from '../harness/soak.ts'

type ScenarioOptions = Readonly<Record<string, number | string>>

function buildScenario(name: string, options: ScenarioOptions, seed: number): Scenario {
  const built = namedScenarios.find((each) => each.name === name)?.build(options, Random.from(seed))
  if (built?.kind !== 'scenario') throw new Error(`${name}: ${JSON.stringify(built)}`)
  return built.scenario
}

function runMeasured(
  name: string,
  options: ScenarioOptions,
  seed: number,
  configuration = 'murmur',
) {
  const scenario = buildScenario(name, options, seed)
  const variant = assertDefined(findVariant(configuration), configuration)
  const checked = configuration === 'murmur'
  const run = new MeasuredRun(applyVariant(scenario, variant), seed, { checked })
  while (run.step(1000)) continue
  return run.measured
}

/** Small enough to run quickly, but large enough for indirect probes. */
const SMALL_OPTIONS: Readonly<Record<string, ScenarioOptions>> = {
  stall: { nodes: 16, stalled: 3, span: 30_000, stop: 4000 },
  flipflop: { nodes: 16 },
  churn: { nodes: 12, span: 20_000 },
  rolling: { nodes: 6 },
  small: { nodes: 2 },
}

/** Enough for several rounds of gossip. */
const LARGE_NODE_COUNT = sample(40, 24)

/** Scenarios that are run again, with the same seed and with another, to check determinism. */
const REPEATED_SCENARIOS = sample<readonly string[]>(
  namedScenarios.map(({ name }) => name),
  ['churn'],
)

describe.each(namedScenarios.map(({ name }) => name))('%s', (name) => {
  const options = SMALL_OPTIONS[name] ?? { nodes: sample(15, 9) }

  const first = runMeasured(name, options, 3)

  test('passes at a small size', () => {
    expect(first.outcome.violations).toEqual([])
    expect(first.outcome.passed).toBe(true)
  })

  if (!REPEATED_SCENARIOS.includes(name)) return
  test('depends on the seed alone', () => {
    expect(runMeasured(name, options, 3)).toEqual(first)
    expect(runMeasured(name, options, 4).outcome.traceHash).not.toBe(first.outcome.traceHash)
  })
})

test('a join and a metadata update reach all nodes, the update in a median of under 200 ms', () => {
  const { summary } = runMeasured('convergence', { nodes: LARGE_NODE_COUNT }, 5)
  expect(summary['arrivalMissed']).toBe(0)
  expect(summary['factMissed']).toBe(0)
  expect(summary['factMedianMs']).toBeLessThan(200)
})

test('all nodes detect a crash in less than half the time of plain SWIM', () => {
  const [murmur, swim] = ['murmur', 'swim'].map(
    (configuration) =>
      runMeasured('detection', { nodes: LARGE_NODE_COUNT }, 6, configuration).summary,
  )
  expect(murmur?.['detectionMissed']).toBe(0)
  expect(murmur?.['detectionLastMs']).toBeLessThan(Number(swim?.['detectionLastMs']) / 2)
})

test('under heavy loss, the default protocol has under a fiftieth of the false positives of plain SWIM', () => {
  const options = { nodes: sample(30, 16), loss: 60 }
  const ofSwim = runMeasured('loss', options, 7, 'swim').summary['falseAlarms'] ?? 0
  expect(ofSwim).toBeGreaterThan(50)
  // Among 16 nodes, about every second run has one.
  expect(runMeasured('loss', options, 7).summary['falseAlarms']).toBeLessThan(ofSwim / 50)
})

test('invalid scenario options are rejected with their range, and unknown ones with a suggestion', () => {
  const stall = namedScenarios.find(({ name }) => name === 'stall')
  const built = stall?.build({ nodes: 1, stoped: 3 }, Random.from(1))
  expect(built).toMatchObject({ kind: 'refused' })
  const messages = built?.kind === 'refused' ? built.problems.map((problem) => problem.says) : []
  expect(messages.join()).toContain('2 to 20000 nodes')
  expect(messages.join()).toContain('did you mean stop')
})
