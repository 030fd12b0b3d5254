/** Tests that the seeds of CI draw every kind of long span, and that scenario files keep them. */
import { expect, test } from '@jest/globals'
import { Random } from '../../../src/base/random.js'
import { parseLockScenario } from '../../../simulations/command/lock-file.js'
import { parseRingScenario } from '../../../simulations/command/ring-file.js'
import { generateLockScenario } from '../../../simulations/swarm/locks/generators/generate-lock-scenario.js'
import { drawLongSpans, LONG_SPAN_KINDS } from '../../../simulations/swarm/long-spans.js'
import { drawRingScenario } from '../../../simulations/swarm/ring/generators/draw-ring.js'
import { SEEDS_PER_SWARM } from './seed-counts.js'

const HOUR_MS = 3_600_000

const listSeeds = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1)

const SWARMS = [
  { swarm: 'ring', draw: drawRingScenario, parse: parseRingScenario },
  { swarm: 'locks', draw: generateLockScenario, parse: parseLockScenario },
] as const

test('long spans have every order of magnitude from a millisecond to weeks', () => {
  const spans = listSeeds(300).flatMap((seed) => drawLongSpans(Random.from(seed), ['n1']))
  const digits = new Set(spans.map(({ span }) => String(span).length))
  expect([...digits].sort((a, b) => a - b)).toEqual(listSeeds(10))
})

test.each(SWARMS)(
  "CI's $swarm seeds have each kind of span for over six hours",
  ({ swarm, draw }) => {
    const spans = listSeeds(SEEDS_PER_SWARM[swarm]).flatMap((seed) => draw(seed).longSpans ?? [])
    const kinds = spans.filter(({ span }) => span > 6 * HOUR_MS).map(({ kind }) => kind)
    expect(new Set(kinds)).toEqual(new Set(LONG_SPAN_KINDS))
  },
)

test.each(SWARMS)('a $swarm file keeps its long spans, and rejects an unknown node', (each) => {
  const { swarm, draw, parse } = each
  const scenario = listSeeds(SEEDS_PER_SWARM[swarm])
    .map((seed) => draw(seed))
    .find(({ longSpans }) => longSpans !== undefined)
  expect(parse(scenario, '')).toMatchObject({ [swarm]: { longSpans: scenario?.longSpans } })

  const longSpans = [{ kind: 'stall', nodes: ['n99'], span: 1 }]
  expect(parse({ ...scenario, longSpans }, '')).toMatchObject({
    problems: [{ path: 'longSpans.0.nodes.0' }],
  })
})
