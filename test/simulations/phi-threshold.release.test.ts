/** Asserts the shape of the failure detector's trade-off, which bench/README.md tabulates. */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import { getOrCompute } from '../../src/base/collections/cache.ts'
import { Random } from '../../src/base/random.ts'
import { protocolSettings, type ProtocolSettings } from '../../src/gossip/protocol-settings.ts'
import { MeasuredRun } from '../../simulations/scenarios/measures/measured.ts'
import { findScope, type RunScope } from '../../simulations/scenarios/measures/scope.ts'
import type { Summary } from '../../simulations/scenarios/measures/summary.ts'
import { detectionScenario } from '../../simulations/scenarios/built-in/detection.ts'
import type { NamedScenario } from '../../simulations/scenarios/built-in/named.ts'
import { noiseScenario } from '../../simulations/scenarios/built-in/noise.ts'

const SEEDS = [1, 2, 3, 4, 5, 6]
/** False alarms are rare at high thresholds, so their order needs more runs. */
const MORE_SEEDS = [...SEEDS, 7, 8, 9, 10, 11, 12]
const THRESHOLDS = [4, 8, 12, 16]

/** The summaries of the runs so far, kept because two tests need the same ones. */
const summaries = new Map<string, Summary>()

function runScenario(
  named: NamedScenario,
  options: Record<string, unknown>,
  settings: Partial<ProtocolSettings>,
  seed: number,
  scope: RunScope = 'all',
): Summary {
  const built = named.build(options, Random.from(seed))
  if (built.kind === 'refused') throw new RangeError('the options were rejected')
  const scenario = { ...built.scenario, settings: { ...built.scenario.settings, ...settings } }
  return getOrCompute(summaries, JSON.stringify([scenario, seed, scope]), () => {
    const run = new MeasuredRun(scenario, seed, { checked: false, scope })
    while (run.step(1000)) continue
    return run.measured.summary
  })
}

function computeMean(runs: readonly Summary[], name: string): number {
  const values = runs.map((summary) => assertDefined(summary[name] ?? undefined, name))
  return values.reduce((sum, value) => sum + value) / values.length
}

/** Returns means over the seeds. */
function measureNoise(
  options: Record<string, unknown>,
  settings: Partial<ProtocolSettings>,
  seeds = SEEDS,
) {
  const runs = seeds.map((seed) => runScenario(noiseScenario, options, settings, seed))
  return {
    detectionMs: computeMean(runs, 'detectionMedianMs'),
    falseAlarms: computeMean(runs, 'troubledCalledDown') + computeMean(runs, 'falseAlarms'),
  }
}

/** Returns the mean over the seeds. Each run ends once all hosts have detected the death. */
function measureDetection(nodes: number, settings: Partial<ProtocolSettings>): number {
  const scope = findScope(['detectionMedianMs'])
  const runs = SEEDS.map((seed) => runScenario(detectionScenario, { nodes }, settings, seed, scope))
  return computeMean(runs, 'detectionMedianMs')
}

/** The detection time is that of a randomly chosen host, which is irregular one time in six. */
function measureAnyHost(noise: string, settings: Partial<ProtocolSettings>) {
  const regular = measureNoise({ noise, victim: 'regular' }, settings)
  const noisy = measureNoise({ noise, victim: 'noisy' }, settings)
  return { ...regular, detectionMs: (5 * regular.detectionMs + noisy.detectionMs) / 6 }
}

test.each([3, 12, 30])(
  'each step of phiThreshold from 4 to 16 detects a dead host among %i later, by at least half in all',
  (nodes) => {
    const times = THRESHOLDS.map((phiThreshold) =>
      measureDetection(nodes, { phiThreshold, crashTimeout: 0 }),
    )
    expect(times).toEqual([...new Set(times)].sort((a, b) => a - b))
    expect(Math.max(...times)).toBeGreaterThan(1.5 * Math.min(...times))
  },
)

describe.each([
  { noise: 'pauses', suspicionFactor: 2.5 },
  { noise: 'jitter', suspicionFactor: 4 },
])('with $noise', ({ noise, suspicionFactor }) => {
  test('each step of phiThreshold from 4 to 16 raises fewer false alarms', () => {
    const alarms = THRESHOLDS.map(
      (phiThreshold) => measureNoise({ noise }, { phiThreshold }, MORE_SEEDS).falseAlarms,
    )
    expect(alarms).toEqual([...new Set(alarms)].sort((a, b) => b - a))
  })

  test('phi raises fewer false alarms than a fixed timeout that detects later', () => {
    const learning = measureAnyHost(noise, { phiThreshold: protocolSettings.phiThreshold.default })
    const fixed = measureAnyHost(noise, { slowMemberTimeout: 0, suspicionFactor })
    expect(learning.detectionMs).toBeLessThan(fixed.detectionMs)
    expect(learning.falseAlarms).toBeLessThan(fixed.falseAlarms)
  })
})
