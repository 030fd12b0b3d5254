/** Scenario files that were written for version 0.2.0 describe the same runs as before. */
import { Ajv } from 'ajv'
import { expect, test } from '@jest/globals'
import { parseGossipScenario } from '../../../simulations/command/gossip-file.js'
import type { ScenarioDocument } from '../../../simulations/command/library/types.js'
import { parseLockScenario } from '../../../simulations/command/lock-file.js'
import { isRingScenario, parseRingScenario } from '../../../simulations/command/ring-file.js'
import { scenarioSchema } from '../../../simulations/command/schema.js'

const nodes = ['n1']
const span = 500

const RELEASED_GOSSIP_FILE: ScenarioDocument = {
  nodes: 3,
  trouble: '9 s',
  calm: 7000,
  steps: [
    { at: 0, fault: { kind: 'blink', nodes, stop: 1, run: 2, span, what: 'sockets' } },
    { at: 0, fault: { kind: 'crowd', nodes, cores: 1, step: 2 } },
    { at: 0, fault: { kind: 'clock', nodes, jump: 3 } },
    { at: 0, fault: { kind: 'wall', nodes, off: 4 } },
    { at: 0, fault: { kind: 'echo', nodes, share: 0.5, late: 5, span } },
    { at: 0, fault: { kind: 'writes', nodes, most: 6, span } },
    { at: 0, fault: { kind: 'flipflop', from: nodes, to: nodes, on: 7, off: 8, span } },
  ],
}

function toSteps(field: 'act' | 'action', actions: readonly object[]): object[] {
  return actions.map((action) => ({ at: 0, [field]: action }))
}

test('a gossip scenario accepts the deprecated fields and fault kinds', () => {
  const parsed = parseGossipScenario(RELEASED_GOSSIP_FILE, 'test')
  const scenario = parsed.kind === 'scenario' ? parsed.buildScenario(1) : undefined
  expect(scenario).toMatchObject({ faultPhase: 9000, recoveryPhase: 7000 })
  expect(scenario?.steps.map(({ fault }) => fault)).toEqual([
    { kind: 'intermittent stall', nodes, stop: 1, run: 2, span, scope: 'sockets' },
    { kind: 'cpu contention', nodes, cores: 1, step: 2 },
    { kind: 'clock jump', nodes, jump: 3 },
    { kind: 'clock offset', nodes, offset: 4 },
    { kind: 'duplicate', nodes, share: 0.5, late: 5, span },
    { kind: 'slow disk', nodes, maxLatency: 6, span },
    { kind: 'flipflop', from: nodes, to: nodes, on: 7, off: 8, span },
  ])
})

test('the JSON Schema for editors accepts the deprecated names', () => {
  const isValid = new Ajv({ strict: false }).compile(scenarioSchema())
  const withoutOffset = { nodes: 3, steps: [{ at: 0, fault: { kind: 'wall', nodes } }] }
  expect([isValid(RELEASED_GOSSIP_FILE), isValid(withoutOffset)]).toEqual([true, false])
})

test('a ring scenario accepts the deprecated fields and action kinds', () => {
  const common = { nodes: [{ name: 'n1' }], tokens: 4 }
  const load = { clients: 1, keys: 2, pause: 3 }
  const released = {
    ...common,
    founders: 1,
    copies: 2,
    disk: 3,
    writes: 4,
    past: { settings: 5 },
    trouble: 6,
    repairs: 7,
    outside: 8,
    absent: { node: 'n1', within: 9 },
    advised: true,
    afterwards: [{ kind: 'recall', node: 'n1' }],
    released: [{ name: 'n1', until: 10 }],
    load: { ...load, guards: true, isServed: true },
    steps: toSteps('act', [
      { kind: 'ask', by: 'n1', request: { kind: 'alter', copies: 3 } },
      { kind: 'ambush', nodes, by: 'n1' },
      { kind: 'return', node: 'n1', late: 1, after: 2, span },
      { kind: 'rot', node: 'n1', oneIn: 2 },
      { kind: 'lose', node: 'n1', oneIn: 2 },
      { kind: 'full', nodes, span },
      { kind: 'hang', nodes, span },
      { kind: 'ahead', nodes, oneIn: 2, by: 3 },
      { kind: 'restart', nodes, disk: 'old' },
    ]),
  }
  const current = {
    ...common,
    initialSize: 1,
    replicationFactor: 2,
    maxRowLatency: 3,
    maxWriteLatency: 4,
    prelude: { settings: 5 },
    faultPhase: 6,
    repairInterval: 7,
    storeFailureInterval: 8,
    deadNode: { node: 'n1', within: 9 },
    followsAdvice: true,
    finalRowFaults: [{ kind: 'restore rows', node: 'n1' }],
    olderBuilds: [{ name: 'n1', until: 10 }],
    load: { ...load, fencing: true, mustSucceed: true },
    steps: toSteps('action', [
      { kind: 'request', by: 'n1', request: { kind: 'alter', replicationFactor: 3 } },
      { kind: 'mid-move crash', nodes, by: 'n1' },
      { kind: 'late return', node: 'n1', late: 1, after: 2, span },
      { kind: 'corrupt rows', node: 'n1', oneIn: 2 },
      { kind: 'lose rows', node: 'n1', oneIn: 2 },
      { kind: 'disk full', nodes, span },
      { kind: 'disk hang', nodes, span },
      { kind: 'future timestamps', nodes, oneIn: 2, by: 3 },
      { kind: 'restart', nodes, disk: 'old' },
    ]),
  }
  expect([released, current].map(isRingScenario)).toEqual([true, true])
  expect(parseRingScenario(released, 'test')).toMatchObject({ kind: 'ring', ring: current })
})

test('a lock scenario accepts the deprecated fields and action kinds', () => {
  const common = { agents: nodes, voters: 1, ttl: 1000 }
  const load = { names: 1, hold: 2, pause: 3 }
  const released = {
    ...common,
    load: { ...load, callers: 4, once: 0.1, hasty: 0.2 },
    texts: { writers: 5 },
    isWild: true,
    writes: 6,
    news: 7,
    mourned: 0.3,
    clocks: [1.01],
    trouble: 8,
    steps: toSteps('act', [
      { kind: 'hand over', nodes, span },
      { kind: 'reborn', nodes },
      { kind: 'seat', nodes },
      { kind: 'give up', nodes },
      { kind: 'end ring', but: 'n1', span },
    ]),
  }
  const current = {
    ...common,
    load: { ...load, clientsPerAgent: 4, uniqueNameShare: 0.1, cancelledShare: 0.2 },
    register: { writers: 5 },
    usesDatagrams: true,
    maxWriteLatency: 6,
    maxConfigurationDelay: 7,
    releaseOnExitShare: 0.3,
    clockRates: [1.01],
    faultPhase: 8,
    steps: toSteps('action', [
      { kind: 'graceful restart', nodes, span },
      { kind: 'new generation', nodes },
      { kind: 'reconfigure', nodes },
      { kind: 'force voters', nodes },
      { kind: 'lose ring', survivor: 'n1', span },
    ]),
  }
  expect(parseLockScenario(released, 'test')).toMatchObject({ kind: 'locks', locks: current })
})

test.each([
  ['an invalid value is reported under the name that the file uses', { calm: -1 }],
  ['a field that is given under both names is rejected', { calm: 1, recoveryPhase: 2 }],
])('%s', (_, fields) => {
  expect(parseGossipScenario({ nodes: 3, ...fields }, 'test')).toMatchObject({
    kind: 'invalid',
    problems: [{ path: 'calm' }],
  })
})
