/** Tests the heading of a sweep's HTML report. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { describeLeaders, rankProtocols } from '../../../simulations/command/sweep/leaders.ts'
import { GroupTally, type RunGroup } from '../../../simulations/command/sweep/tally.ts'
import { DEFAULT_VARIANT } from '../../../simulations/protocols/configurations.ts'
import { selectVariants } from '../../../simulations/command/plan.ts'
import { Random } from '../../../src/base/random.ts'
import { renderSweepReport } from '../../../simulations/command/report/sweep-page.ts'
import type { SimulationPlan } from '../../../simulations/command/plan.ts'
import { singleSeed } from '../../../simulations/command/sweep/seeds.ts'
import { detectionScenario } from '../../../simulations/scenarios/built-in/detection.ts'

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
  { outcomeName: 'finished', runs: 40, failures: [], heading: 'stall: 40 runs finished' },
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

test.each([
  { protocols: 'without murmur', variants: selectVariants('push').slice(1), passed: undefined },
  { protocols: 'of murmur alone', variants: [DEFAULT_VARIANT], passed: '1' },
  { protocols: 'of murmur and another', variants: selectVariants('push'), passed: '1' },
])('the report of a sweep $protocols calls only checked runs passed', ({ variants, passed }) => {
  const combinations = [{ given: {}, set: [], varied: {} }]
  const sweep = { combinations, seeds: singleSeed(1), variants, buildPlan: createPlan }
  const page = renderSweepReport(
    createPlan(),
    { ...sweep, command: '', parameters: [], measures: [], scope: 'all' },
    { groups: [], runs: variants.length, planned: variants.length, failures: [] },
  )
  expect(/(\d+) runs passed/.exec(page)?.[1]).toBe(passed)
})

function createGroup(protocol: string, name: string, values: number[], nodes = 10): RunGroup {
  const tally = new GroupTally(protocol, { nodes: String(nodes) })
  for (const value of values) tally.add({ [name]: value })
  return tally.group
}

test.each([
  { name: 'factRounds', sign: 1 },
  { name: 'factCoverage', sign: -1 },
])(
  "a protocol leads in $name exactly if its interval is better than every other's",
  async ({ name, sign }) => {
    const anySamples = fc
      .tuple(fc.nat(40), fc.array(fc.nat(3), { minLength: 1, maxLength: 5 }))
      .map(([base, noise]) => noise.map((each) => base + each))
    await fc.assert(
      fc.property(fc.array(anySamples, { minLength: 2, maxLength: 4 }), (samples) => {
        const groups = samples.map((values, i) => createGroup(`p${i}`, name, values))
        const beats = (one: RunGroup, other: RunGroup): boolean => {
          const [low, high] = sign > 0 ? [one, other] : [other, one]
          return (low.spreads[name]?.meanHigh ?? NaN) < (high.spreads[name]?.meanLow ?? NaN)
        }
        const leaders = groups.filter((one) =>
          groups.every((each) => each === one || beats(one, each)),
        )
        const unbeaten = rankProtocols(name, groups)[0]?.unbeaten ?? []
        expect(unbeaten.length === 1 ? unbeaten : []).toEqual(
          leaders.map(({ protocol }) => protocol),
        )
      }),
      { seed: 1 },
    )
  },
)

test('the heading names the values for which each protocol leads', () => {
  const groups = [10, 20].flatMap((nodes) => [
    createGroup('push', 'factRounds', [nodes, nodes], nodes),
    createGroup('pull', 'factRounds', [15, 15], nodes),
  ])
  expect(describeLeaders('factRounds', groups)[0]).toMatch(/push[^;]*10 nodes; pull[^;]*20 nodes/)
})
