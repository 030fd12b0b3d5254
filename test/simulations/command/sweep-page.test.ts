/** Tests the heading of a sweep's HTML report. */
import { expect, test } from '@jest/globals'
import { Random } from '../../../src/base/random.js'
import { renderSweepReport } from '../../../simulations/command/report/sweep-page.js'
import type { SimulationPlan } from '../../../simulations/command/plan.js'
import { singleSeed } from '../../../simulations/command/sweep/seeds.js'
import { detectionScenario } from '../../../simulations/scenarios/built-in/detection.js'

function createPlan(): SimulationPlan {
  const built = detectionScenario.build({ nodes: 3 }, Random.from(1))
  if (built.kind === 'refused') throw new RangeError('the size is valid')
  return {
    scenario: { ...built.scenario, name: 'stall' },
    question: detectionScenario.question,
    figure: detectionScenario.figure,
    measures: detectionScenario.measures,
    seed: 1,
    options: [],
    settings: {},
    profile: 'calm',
    variants: [],
    command: '',
  }
}

const failure = { what: 'a property broke', repeat: 'murmur simulate' }

test.each([
  { outcomeName: 'stopped', runs: 12, failures: [], heading: 'stall: stopped after 12 of 40 runs' },
  {
    outcomeName: 'failed',
    runs: 40,
    failures: [failure],
    heading: 'stall: some of 40 runs failed',
  },
  { outcomeName: 'passed', runs: 40, failures: [], heading: 'stall: all 40 runs passed' },
])(
  'the report heading gives the outcome of a sweep: $outcomeName',
  ({ runs, failures, heading }) => {
    const combinations = [{ given: {}, set: [], varied: {} }]
    const sweep = { combinations, seeds: singleSeed(1), variants: [], buildPlan: createPlan }
    const outcome = { groups: [], runs, planned: 40, failures }
    const page = renderSweepReport(
      createPlan(),
      { ...sweep, command: '', parameters: [], measures: [], scope: 'all' },
      outcome,
    )
    expect(/<h1>(.*)<\/h1>/.exec(page)?.[1]).toBe(heading)
  },
)
