/**
 * Regression tests from shrunk failures of the lock swarm. Some were bugs in the product, others
 * were checks that demanded too much.
 */
import { expect, test } from '@jest/globals'
import { runLockScenario } from '../../../simulations/swarm/locks/lock-run.ts'
import type { LockScenario, LockStep } from '../../../simulations/swarm/locks/lock-scenario.ts'
import { keepSeeds } from '../../harness/seed-shift.ts'

keepSeeds('each test replays a recorded failure')

const BASE_SCENARIO = {
  agents: ['n1', 'n2', 'n3', 'n4'],
  voters: 3,
  ttl: 2000,
  usesDatagrams: false,
  releaseOnExitShare: 0,
  register: { writers: 0, pause: 0 },
  clockRates: [],
} as const

const cutStep = (at: number, from: string[], to: string[], span: number): LockStep => ({
  at,
  action: { kind: 'cut', from, to, span },
})
const reconfigureStep = (at: number, ...nodes: string[]): LockStep => ({
  at,
  action: { kind: 'reconfigure', nodes },
})
const restartStep = (at: number, disk: 'kept' | 'old', ...nodes: string[]): LockStep => ({
  at,
  action: { kind: 'restart', nodes, disk },
})

test('a session that expires just after the faults end may delay its waiters without a violation', () => {
  const scenario: LockScenario = {
    ...BASE_SCENARIO,
    name: 'a session that expires after the faults',
    maxWriteLatency: 300,
    maxConfigurationDelay: 20,
    load: {
      clientsPerAgent: 1,
      names: 1,
      uniqueNameShare: 0,
      hold: 5000,
      pause: 20,
      cancelledShare: 0,
    },
    link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0.2, repeated: 0.1 },
    steps: [
      cutStep(4370, ['n2', 'n3', 'n4'], ['n1'], 910),
      reconfigureStep(5170, 'n3'),
      cutStep(5400, ['n2'], ['n3', 'n4'], 1170),
    ],
    faultPhase: 6570,
  }
  expect(runLockScenario(scenario, 68).violations).toEqual([])
})

test('it is no violation that nothing is granted after the only voter detects its stale disk', () => {
  const scenario: LockScenario = {
    ...BASE_SCENARIO,
    name: 'a stale disk that is detected late',
    maxWriteLatency: 0,
    maxConfigurationDelay: 3000,
    load: {
      clientsPerAgent: 1,
      names: 2,
      uniqueNameShare: 0.3,
      hold: 5000,
      pause: 20,
      cancelledShare: 0,
    },
    link: { delay: { kind: 'uniform', from: 1, to: 40 }, loss: 0.02, repeated: 0.1, lateMax: 3000 },
    steps: [
      cutStep(1400, ['n1', 'n2'], ['n3'], 580),
      reconfigureStep(1510, 'n4', 'n2', 'n1'),
      restartStep(2020, 'kept', 'n3', 'n4'),
      reconfigureStep(2260, 'n1'),
      restartStep(3010, 'kept', 'n2'),
      restartStep(3130, 'old', 'n1'),
      restartStep(3470, 'kept', 'n4'),
    ],
    faultPhase: 4550,
  }
  // The disk is detected in about one run of six. In others it predates the node becoming a voter,
  // and no peer remembers a later write.
  const runs = Array.from({ length: 30 }, (_, i) => runLockScenario(scenario, i + 1))
  expect(runs.flatMap((run) => run.violations)).toEqual([])
  expect(new Set(runs.map((run) => run.counts['stale lock voters']))).toEqual(new Set([0, 1]))
})

test('a late reply to one register read is not taken as a reply to the next read', () => {
  const scenario: LockScenario = {
    ...BASE_SCENARIO,
    name: 'value registers with late messages',
    agents: ['n1', 'n2', 'n3'],
    maxWriteLatency: 0,
    maxConfigurationDelay: 500,
    steps: [],
    faultPhase: 6300,
    load: {
      clientsPerAgent: 1,
      names: 4,
      uniqueNameShare: 0,
      hold: 1000,
      pause: 2000,
      cancelledShare: 0.3,
    },
    register: { writers: 2, pause: 5 },
    link: { delay: { kind: 'uniform', from: 1, to: 40 }, loss: 0.2, late: 0.02, lateMax: 3000 },
  }
  expect(runLockScenario(scenario, 20_068).violations).toEqual([])
})

test('a wall clock that is set back during a suspend gives no lock two holders', () => {
  const nodes = ['n1', 'n2', 'n3']
  const scenario: LockScenario = {
    ...BASE_SCENARIO,
    name: 'a step back during each suspend',
    agents: nodes,
    maxWriteLatency: 0,
    maxConfigurationDelay: 20,
    load: {
      clientsPerAgent: 1,
      names: 1,
      uniqueNameShare: 0,
      hold: 20_000,
      pause: 20,
      cancelledShare: 0,
    },
    link: {},
    steps: nodes.flatMap((name, i): LockStep[] => [
      { at: 1000 + 8000 * i, action: { kind: 'suspend', nodes: [name], span: 5000 } },
      { at: 2000 + 8000 * i, action: { kind: 'wall clock step', nodes: [name], by: -10_000 } },
    ]),
    faultPhase: 24_000,
  }
  // A suspend meets the holder in only some runs.
  const runs = Array.from({ length: 20 }, (_, i) => runLockScenario(scenario, i + 1))
  expect(runs.flatMap((run) => run.violations)).toEqual([])
})
