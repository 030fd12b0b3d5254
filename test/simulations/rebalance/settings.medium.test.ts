/** Tests that the settings which `rebalance` accepts reach its nodes, and that others are refused. */
import { expect, test } from '@jest/globals'
import { resolveScenario } from '../../../simulations/command/library/resolve.ts'
import { simulate } from '../../../simulations/command/library/simulate.ts'
import { applySettingOptions } from '../../../simulations/command/plan.ts'
import { overrideSettings } from '../../../simulations/command/setting-overrides.ts'
import { GossipRun } from '../../../simulations/scenarios/run.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { parseClusterSettings } from '../../../src/cluster/cluster-settings.ts'
import { ringSettings } from '../../../src/cluster/ring-settings.ts'
import type { NodeOptions } from '../../../src/node/node-components.ts'

const SMALL = { scenario: 'rebalance', options: { nodes: 4, joins: 1, tokens: 2 } } as const

test('every ring setting, and batchWindow, reaches every node from the command and the library', () => {
  const changed = Object.fromEntries(
    Object.entries(ringSettings).map(([name, setting]) => [name, setting.default + 1]),
  )
  const given = { ...changed, batchWindow: '2s' }
  const set = Object.entries(given).map((entry) => entry.join('='))
  const scenario = applySettingOptions(resolveScenario(SMALL, {}, 1), { seed: 1, set })
  expect(resolveScenario(SMALL, given, 1)).toEqual(scenario)

  const run = new GossipRun(scenario, 1, {})
  while (run.step(Infinity)) continue
  for (const host of run.world.hosts) {
    const node = assertDefined(host.node, 'a running node')
    const options = Reflect.get(node, 'options') as NodeOptions
    expect(options.ringSettings).toEqual(changed)
    expect(parseClusterSettings(node.record?.record.config ?? []).batchWindow).toBe(2)
  }
})

test.each([
  [{ stableRounds: 20 }, {}, 20 * 200],
  [{ batchWindow: 320 }, {}, 320_000],
  [{ minDowntime: 40_000 }, { joins: 0, deaths: 1 }, 25_000],
])(
  'with %j, a rebalance waits, and its run lasts until it is complete',
  async (settings, options, wait) => {
    const { measures } = await simulate({
      ...SMALL,
      options: { ...SMALL.options, ...options },
      settings,
    })
    expect(measures.ringRatifiedMs).toBeGreaterThan(wait)
    expect(measures.ringCoverage).toBe(100)
  },
)

test('at half the streamThroughput, a long rebalance takes twice as long', async () => {
  const run = async (streamThroughput: number): Promise<number> => {
    const options = { ...SMALL.options, size: '1TiB' }
    return Number(
      (await simulate({ ...SMALL, options, settings: { streamThroughput } })).measures.ringFinalMs,
    )
  }
  expect((await run(10)) / (await run(20))).toBeCloseTo(2, 2)
})

test.each([
  ['small', 'stableRounds'],
  ['rebalance', 'rebalanceAbove'],
  ['rebalance', 'streamThroughput'],
] as const)('%s refuses %s, which would have no effect on it', (scenario, setting) => {
  expect(overrideSettings(resolveScenario({ scenario }, {}, 1), { [setting]: 2 })).toMatchObject({
    kind: 'refused',
    problems: [{ setting }],
  })
})
