/** A protocol has no value for an event in which it takes no part. */
import { expect, test } from '@jest/globals'
import * as heartbeats from '../../examples/protocols/heartbeats.mjs'
import { simulate } from '../../simulations/command/library/simulate.ts'
import type { ScenarioDocument } from '../../simulations/command/library/types.ts'
import { GroupTally } from '../../simulations/command/sweep/tally.ts'
import { builtInProtocols } from '../../simulations/protocols/catalogue.ts'
import { measureDeclarations } from '../../simulations/scenarios/measures/declarations.ts'
import { findRolesByTrial } from '../../simulations/scenarios/role-trials.ts'
import type { SimulatedProtocol } from '../../src/base/simulated-protocol.ts'

const TRAFFIC = [
  'steadyBytesPerSecond',
  'bytesPerSecond',
  'mostBytesPerSecond',
  'totalMessages',
  'totalBytes',
]

const idle: SimulatedProtocol = {
  start: () => ({ wakeAt: Infinity, wake: () => [], receive: () => [] }),
}

function createScenario(fault: NonNullable<ScenarioDocument['steps']>[number]['fault']) {
  return { nodes: 4, settled: true, steps: [{ at: 1000, fault }], recoveryPhase: 2000 }
}

test.each(builtInProtocols)('the trials find the roles that $name declares', (protocol) => {
  const found = findRolesByTrial({ protocol, settings: {} })
  expect(new Set(found)).toEqual(new Set([...protocol.roles, 'updates']))
})

test.each(['partition', 'stall', 'detection', 'bootstrap', 'rolling'] as const)(
  'in %s, a protocol without membership has only traffic',
  async (scenario) => {
    for (const use of ['push', idle]) {
      const { measures } = await simulate({ scenario, options: { nodes: 6 }, protocol: { use } })
      expect(Object.keys(measures)).toEqual(TRAFFIC)
    }
  },
)

test('a protocol has a convergence time only if it takes part in every step', async () => {
  const measure = async (scenario: ScenarioDocument | 'convergence', protocol: string) => {
    const options = scenario === 'convergence' ? { nodes: 4 } : {}
    return (await simulate({ scenario, options, protocol })).measures
  }
  const update = createScenario({ kind: 'publish', node: 'n1', key: 'k', value: 'v' })
  const { agreedMs, factLastMs } = await measure(update, 'push')
  expect([agreedMs, factLastMs]).toEqual([factLastMs, expect.any(Number)])
  expect(await measure('convergence', 'push')).not.toHaveProperty('agreedMs')
  expect(await measure({ nodes: 4, settled: true }, 'push')).not.toHaveProperty('agreedMs')
  expect(await measure(update, 'phi-accrual')).not.toHaveProperty('factCoverage')
})

test('a detector that is too slow for its trial is measured if it reports in the run', async () => {
  const scenario = { ...createScenario({ kind: 'crash', nodes: ['n4'] }), recoveryPhase: 150_000 }
  const protocol = { use: heartbeats, settings: { interval: 5000, timeout: 140_000 } }
  const { measures } = await simulate({ scenario, protocol })
  expect(measures).toMatchObject({ detectionCoverage: 100, falseAlarms: 0 })
})

test('the worst run has the lowest coverage, and the highest value of any other measure', () => {
  const names = Object.keys(measureDeclarations)
  const tally = new GroupTally('murmur', {})
  for (const value of [20, 30, 10])
    tally.add(Object.fromEntries(names.map((name) => [name, value])))
  for (const name of names) {
    const worst = name.endsWith('Coverage') ? 10 : 30
    expect({ name, ...tally.group.spreads[name] }).toMatchObject({
      name,
      least: 10,
      most: 30,
      worst,
    })
  }
})
