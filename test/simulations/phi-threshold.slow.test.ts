/** Asserts the shape of the failure detector's trade-off, which docs/benchmarks.md tabulates. */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.js'
import { Random } from '../../src/base/random.js'
import type { ProtocolSettings } from '../../src/gossip/protocol-settings.js'
import { MeasuredRun } from '../../simulations/scenarios/measures/measured.js'
import { detectionScenario } from '../../simulations/scenarios/built-in/detection.js'
import type { NamedScenario } from '../../simulations/scenarios/built-in/named.js'
import { noiseScenario } from '../../simulations/scenarios/built-in/noise.js'

const SEEDS = [1, 2, 3, 4, 5, 6]
/** False alarms are rare at high thresholds, so their order needs more runs. */
const MORE_SEEDS = [...SEEDS, 7, 8, 9, 10, 11, 12]
const THRESHOLDS = [4, 8, 12, 16]

/** Returns means over the seeds. */
function measure(
  named: NamedScenario,
  options: Record<string, unknown>,
  settings: Partial<ProtocolSettings>,
  seeds = SEEDS,
) {
  const means = { detectionMs: 0, falseAlarms: 0 }
  for (const seed of seeds) {
    const built = named.build(options, Random.from(seed))
    if (built.kind === 'refused') throw new RangeError('the options were rejected')
    const scenario = { ...built.scenario, settings: { ...built.scenario.settings, ...settings } }
    const run = new MeasuredRun(scenario, seed, { checked: false })
    while (run.step(1000)) continue
    const { summary } = run.measured
    const read = (name: string) => assertDefined(summary[name] ?? undefined, name)
    means.detectionMs += read('detectionMedianMs') / seeds.length
    means.falseAlarms += (read('troubledCalledDown') + read('falseAlarms')) / seeds.length
  }
  return means
}

/** The detection time is that of a randomly chosen host, which is irregular one time in six. */
function measureAnyHost(noise: string, settings: Partial<ProtocolSettings>) {
  const regular = measure(noiseScenario, { noise, victim: 'regular' }, settings)
  const noisy = measure(noiseScenario, { noise, victim: 'noisy' }, settings)
  return { ...regular, detectionMs: (5 * regular.detectionMs + noisy.detectionMs) / 6 }
}

test.each([3, 12, 30])(
  'each step of phiThreshold from 4 to 16 detects a dead host among %i later, by at least half in all',
  (nodes) => {
    const times = THRESHOLDS.map(
      (phiThreshold) =>
        measure(detectionScenario, { nodes }, { phiThreshold, crashTimeout: 0 }).detectionMs,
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
      (phiThreshold) => measure(noiseScenario, { noise }, { phiThreshold }, MORE_SEEDS).falseAlarms,
    )
    expect(alarms).toEqual([...new Set(alarms)].sort((a, b) => b - a))
  })

  test('phi raises fewer false alarms than a fixed timeout that detects later', () => {
    const learning = measureAnyHost(noise, {})
    const fixed = measureAnyHost(noise, { slowMemberTimeout: 0, suspicionFactor })
    expect(learning.detectionMs).toBeLessThan(fixed.detectionMs)
    expect(learning.falseAlarms).toBeLessThan(fixed.falseAlarms)
  })
})
