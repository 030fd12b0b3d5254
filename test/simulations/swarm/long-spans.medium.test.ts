/** Tests the long spans that the seeds of CI draw, their scenario files, and a leave that is missed in one. */
import { expect, test } from '@jest/globals'
import { Random } from '../../../src/base/random.ts'
import { parseLockScenario } from '../../../simulations/command/lock-file.ts'
import { parseRingScenario } from '../../../simulations/command/ring-file.ts'
import type { Scenario } from '../../../simulations/engine/scenario.ts'
import { runScenario } from '../../../simulations/scenarios/run.ts'
import { generateLockScenario } from '../../../simulations/swarm/locks/generators/generate-lock-scenario.ts'
import { drawLongSpans, LONG_SPAN_KINDS } from '../../../simulations/swarm/long-spans.ts'
import { drawRingScenario } from '../../../simulations/swarm/ring/generators/draw-ring.ts'
import { SEEDS_PER_SWARM } from './seed-counts.ts'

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

test.each([true, false])(
  'a member that is paused throughout a tombstone does not bring the departed agent back (gossip-only: %s)',
  (gossipOnly) => {
    const nodes = ['n1', 'n2', 'n3'].map((name) => ({ name, dc: 'dc1', rack: 'r1', startAt: 0 }))
    const scenario: Scenario = {
      name: 'missed leave',
      nodes: nodes.map((node) => (node.name === 'n2' ? { ...node, gossipOnly } : node)),
      links: [],
      settings: { profile: 'lan', minTombstoneAge: HOUR_MS },
      steps: [
        { at: 10_000, fault: { kind: 'stall', nodes: ['n2'], span: 10 * HOUR_MS } },
        { at: HOUR_MS, fault: { kind: 'leave', nodes: ['n3'] } },
      ],
      faultPhase: 0,
      recoveryPhase: 60_000,
      skipsIdleTime: true,
    }
    expect(runScenario(scenario, 1).violations).toEqual([])
  },
)
