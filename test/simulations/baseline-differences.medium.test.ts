/**
 * Lists every difference between murmur and its SWIM baseline, each with a scenario that shows it.
 * A difference is applied to murmur alone, so that no other can explain the result.
 */
import { expect, test } from '@jest/globals'
import type { BaselineSwitches } from '../../src/gossip/baseline.ts'
import { createGossipSettings } from '../../src/gossip/settings.ts'
import { applyVariant, protocolVariants } from '../../simulations/protocols/configurations.ts'
import type { Fault } from '../../simulations/engine/fault.ts'
import type { MeasureName } from '../../simulations/scenarios/measures/declarations.ts'
import { MeasuredRun, type RunMeasurements } from '../../simulations/scenarios/measures/measured.ts'
import type { Scenario } from '../../simulations/engine/scenario.ts'
import {
  createNodes,
  createScenario,
  listNodeNames,
} from '../../simulations/scenarios/built-in/cluster.ts'
import { plainSwim, swimSwitches } from '../../simulations/protocols/variants.ts'

function withFaults(nodes: number, recoveryPhase: number, ...faults: Fault[]): Scenario {
  const steps = faults.map((fault) => ({ at: 2000, fault }))
  return createScenario('test', {
    nodes: createNodes(nodes),
    steps,
    faultPhase: 2000,
    recoveryPhase,
  })
}

const publish = { kind: 'publish', node: 'n2', key: 'k', value: 'v' } as const
const scenarios = {
  update: withFaults(20, 3000, publish),
  lossyUpdate: withFaults(24, 1000, { kind: 'link', link: { loss: 0.65 }, span: 6000 }, publish),
  missedUpdate: withFaults(6, 30_000, { kind: 'partition', sides: [['n6']], span: 1500 }, publish),
  crash: withFaults(24, 2000, { kind: 'crash', nodes: ['n3'] }),
  leave: withFaults(24, 2000, { kind: 'leave', nodes: ['n3'] }),
  join: {
    ...withFaults(20, 3000, { kind: 'start', nodes: ['n20'] }),
    nodes: createNodes(20, { startAt: (index) => (index < 19 ? 0 : null) }),
  },
  bootstrap: { ...withFaults(12, 2000), settled: false },
  pause: withFaults(8, 3000, { kind: 'stall', nodes: ['n3'], span: 1800 }),
  repeatedPauses: withFaults(6, 3000, {
    kind: 'intermittent stall',
    nodes: ['n3'],
    stop: 1200,
    run: 50,
    span: 10_000,
    scope: 'process',
  }),
  partition: withFaults(6, 10_000, {
    kind: 'partition',
    sides: [['n4', 'n5', 'n6']],
    span: 60_000,
  }),
  brokenLink: withFaults(6, 1000, { kind: 'cut', from: ['n1'], to: ['n2'], span: 15_000 }),
  soleSurvivor: withFaults(8, 120_000, { kind: 'outage', nodes: listNodeNames(createNodes(7)) }),
  smallOutage: {
    ...withFaults(4, 15_000, { kind: 'outage', nodes: ['n3'] }),
    settings: { profile: 'lan', confirmations: 3, monitoredPeers: 0 },
  },
  outage: withFaults(8, 15_000, { kind: 'outage', nodes: ['n3'] }),
  shortSuspicion: {
    ...withFaults(2, 5000, { kind: 'outage', nodes: ['n2'] }),
    settings: { profile: 'lan', suspicionFactor: 0.3 },
  },
  heavyLoss: withFaults(8, 1000, { kind: 'link', link: { loss: 0.6 }, span: 20_000 }),
  slowMember: withFaults(6, 1000, {
    kind: 'link',
    from: ['n3'],
    link: { delay: { kind: 'constant', of: 1500 } },
    span: 20_000,
  }),
} satisfies Record<string, Scenario>
type ScenarioName = keyof typeof scenarios

function run(scenario: Scenario, seed = 1): RunMeasurements {
  const measuredRun = new MeasuredRun(scenario, seed, { checked: false })
  while (measuredRun.step(1000)) continue
  return measuredRun.measured
}

const murmurRuns = new Map<string, RunMeasurements>()

function runMurmur(name: ScenarioName, seed: number): RunMeasurements {
  const measured = murmurRuns.get(`${name} ${seed}`) ?? run(scenarios[name], seed)
  murmurRuns.set(`${name} ${seed}`, measured)
  return measured
}

function listSeeds(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i + 1)
}

const SWITCHES: Record<keyof BaselineSwitches, [ScenarioName, 'raises' | 'lowers', MeasureName]> = {
  fixedRounds: ['update', 'raises', 'factMedianMs'],
  noUrgentRounds: ['crash', 'raises', 'detectionLastMs'],
  noFeedback: ['bootstrap', 'raises', 'bytesPerSecond'],
  noSpentRumors: ['lossyUpdate', 'raises', 'factLastMs'],
  trustsRumors: ['join', 'raises', 'arrivalLastMs'],
  gossipedDeparture: ['leave', 'raises', 'departureLastMs'],
  gossipedRefutation: ['pause', 'lowers', 'bytesPerSecond'],
  noStateNotices: ['partition', 'lowers', 'bytesPerSecond'],
  periodicSync: ['missedUpdate', 'raises', 'factLastMs'],
  slowReconnect: ['partition', 'raises', 'agreedMs'],
  noLinkTracking: ['brokenLink', 'lowers', 'bytesPerSecond'],
  noPauseDetection: ['repeatedPauses', 'raises', 'bytesPerSecond'],
  lifeguardHealth: ['soleSurvivor', 'raises', 'detectionLastMs'],
  allOrNoConfirmations: ['smallOutage', 'lowers', 'detectionFirstMs'],
}

/** These have an effect in only about half of the runs, so their mean needs more seeds. */
const OCCASIONAL_SWITCHES = ['noSpentRumors', 'trustsRumors', 'allOrNoConfirmations']

test.each(Object.entries(SWITCHES))(
  'the switch %s shows in the mean of %j',
  (name, [scenario, effect, measure]) => {
    const switched = { ...scenarios[scenario], baseline: { [name]: true } }
    const increase = listSeeds(OCCASIONAL_SWITCHES.includes(name) ? 16 : 5).reduce((sum, seed) => {
      const before = runMurmur(scenario, seed).summary[measure] ?? NaN
      // A run that did not finish counts as the slowest.
      return sum + (run(switched, seed).summary[measure] ?? Infinity) - before
    }, 0)
    expect(effect === 'raises' ? increase : -increase).toBeGreaterThan(0)
  },
)

/** The settings in which plain SWIM differs from murmur. */
const SETTINGS: Record<string, ScenarioName> = {
  minProbeTimeout: 'outage',
  initialProbeTimeout: 'slowMember',
  indirectProbeTimeout: 'outage',
  suspicionFactor: 'outage',
  confirmations: 'smallOutage',
  maxHealthScore: 'heavyLoss',
  suspicionHealthFactor: 'soleSurvivor',
  monitoredPeers: 'outage',
  verifyTimeout: 'outage',
  isolationTimeout: 'soleSurvivor',
  slowMemberTimeout: 'slowMember',
  crashTimeout: 'crash',
  viewDebounce: 'bootstrap',
  failureDebounce: 'outage',
  phiAcceptablePause: 'shortSuspicion',
  phiSuspicion: 'heavyLoss',
  nacks: 'outage',
  buddy: 'pause',
  skipSuspects: 'outage',
  implicitRefutation: 'heavyLoss',
  tcpPing: 'heavyLoss',
}

test('every setting in which plain SWIM differs from murmur has a scenario', () => {
  const defaults = createGossipSettings('lan')
  const differing = Object.entries(plainSwim).filter(
    ([key, value]) => Reflect.get(defaults, key) !== value,
  )
  expect(differing.map(([key]) => key).sort()).toEqual(Object.keys(SETTINGS).sort())
})

test.each(Object.entries(SETTINGS))(
  "SWIM's %s changes some runs of the scenario %s",
  (key, name) => {
    const scenario = scenarios[name]
    const value: unknown = Reflect.get(plainSwim, key)
    const changed = { ...scenario, settings: { ...scenario.settings, [key]: value } }
    const differs = (seed: number): boolean =>
      run(changed, seed).traceHash !== runMurmur(name, seed).traceHash
    expect(listSeeds(16).some(differs)).toBe(true)
  },
)

test('the baselines have all switches, and murmur and its ablations have none', () => {
  for (const variant of protocolVariants) {
    const isBaseline = /^(swim|lifeguard)/.test(variant.name)
    expect(applyVariant(scenarios.update, variant).baseline).toBe(
      isBaseline ? swimSwitches : undefined,
    )
  }
})

test('with one round a second, SWIM cannot inform half of 20 nodes within 100 ms', () => {
  const settings = { profile: 'lan', ...plainSwim, gossipPeriod: 1000 } as const
  const { summary } = run({
    ...scenarios.update,
    recoveryPhase: 10_000,
    settings,
    baseline: swimSwitches,
  })
  expect(summary['factMedianMs']).toBeGreaterThan(100)
})
