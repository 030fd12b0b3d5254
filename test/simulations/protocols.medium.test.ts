/** Checks that the simulator's models of other protocols behave as their sources describe. */
import { describe, expect, test } from '@jest/globals'
import type { Fault } from '../../simulations/engine/fault.ts'
import { CustomProtocolRun } from '../../simulations/scenarios/custom-run.ts'
import { conflictRate } from '../../simulations/scenarios/papers/rapid-conflicts.ts'
import type { BuiltInProtocol } from '../../simulations/protocols/built-in.ts'
import { cassandra } from '../../simulations/protocols/cassandra.ts'
import { membershipProtocols } from '../../simulations/protocols/catalogue.ts'
import { normalDeviations, phiAccrual } from '../../simulations/protocols/phi-accrual.ts'
import { CutDetector } from '../../simulations/protocols/rapid/cut-detector.ts'
import { FastPaxos } from '../../simulations/protocols/rapid/fast-paxos.ts'
import type { ConsensusMessage } from '../../simulations/protocols/rapid/messages.ts'
import { rapid } from '../../simulations/protocols/rapid/rapid.ts'
import { Rings } from '../../simulations/protocols/rapid/rings.ts'
import type { Scenario } from '../../simulations/engine/scenario.ts'
import { createNodes, createScenario } from '../../simulations/scenarios/built-in/cluster.ts'
import { at } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'

type Steps = readonly (readonly [at: number, fault: Fault])[]

function runProtocol(
  protocol: BuiltInProtocol,
  steps: Steps,
  overrides: Partial<Scenario> = {},
  settings = {},
) {
  const scenario = createScenario('test', {
    nodes: createNodes(6),
    steps: steps.map(([time, fault]) => ({ at: time, fault })),
    faultPhase: steps.at(-1)?.[0] ?? 0,
    recoveryPhase: 30_000,
    ...overrides,
  })
  const running = new CustomProtocolRun(scenario, 1, { protocol, settings })
  while (running.step(Infinity)) continue
  return running.measured.summary
}

const crash = (...nodes: string[]): Fault => ({ kind: 'crash', nodes })
const createProcess = (id: number) => ({ id, name: `n${id}`, address: `${id}`, started: 0 })

describe.each(membershipProtocols)('$name', (protocol) => {
  test('forms a cluster, detects a crash, and readmits the restarted node', () => {
    const steps: Steps = [
      [15_000, crash('n1')],
      [45_000, { kind: 'start', nodes: ['n1'] }],
    ]
    const summary = runProtocol(protocol, steps, { settled: false, recoveryPhase: 10_000 })
    expect(summary).toMatchObject({ detectionMissed: 0, arrivalMissed: 0 })
    expect(summary['detectionLastMs']).toBeGreaterThan(0)
    expect(summary['wholeMs']).toBeGreaterThan(0)
  })

  test.each([[['n1']], [['n1', 'n2', 'n3']], [['n4', 'n3', 'n2', 'n1', 'n6', 'n5']]])(
    'forms one cluster even if %j change address before first contact',
    (nodes) => {
      const steps = nodes.map((name, i) => [i + 1, { kind: 'readdress', nodes: [name] }] as const)
      const cut: Fault = { kind: 'link', link: { loss: 1 }, span: 100 }
      const summary = runProtocol(protocol, [[0, cut], ...steps], {
        settled: false,
        recoveryPhase: 10_000,
      })
      expect(summary['wholeMs']).toBeGreaterThan(0)
    },
  )

  test('converges after a partition heals', () => {
    const sides = [
      ['n1', 'n2'],
      ['n3', 'n4', 'n5', 'n6'],
    ]
    const steps: Steps = [[1000, { kind: 'partition', sides, span: 40_000 }]]
    const summary = runProtocol(protocol, steps, { faultPhase: 41_000, recoveryPhase: 10_000 })
    expect(summary['troubledCalledDown']).toBeGreaterThanOrEqual(8)
    expect(summary['agreedMs']).toBeGreaterThan(0)
  })
})

describe('phi-accrual', () => {
  // scipy.stats.norm.isf(10 ** -phi)
  test.each([
    [0.5, 0.478273532],
    [1, 1.281551566],
    [8, 5.612001244],
    [100, 21.273453561],
  ])('phi %d is reached after %d deviations', (phi, deviations) => {
    expect(normalDeviations(phi)).toBeCloseTo(deviations, 8)
  })

  test('one lost heartbeat marks a node down unless a minimum deviation is set', () => {
    const steps: Steps = [[15_000, { kind: 'link', link: { loss: 1 }, span: 1000 }]]
    const steady = {
      recoveryPhase: 5000,
      links: [{ link: { delay: { kind: 'constant', of: 1 } } }],
    } as const
    expect(runProtocol(phiAccrual, steps, steady)['troubledCalledDown']).toBe(6 * 5)
    expect(runProtocol(phiAccrual, steps, steady, { minStdDeviation: 200 })).toMatchObject({
      troubledCalledDown: 0,
      falseAlarms: 0,
    })
  })
})

describe('cassandra', () => {
  test.each([5, 8])('convicts after %i times ln 10 mean intervals', (phi) => {
    const two = { nodes: createNodes(2) }
    const summary = runProtocol(cassandra, [[100_000, crash('n2')]], two, {
      phi_convict_threshold: phi,
    })
    // The last heartbeat arrives up to a round before the crash, and the check runs up to a round
    // late.
    expect(Math.abs(Number(summary['detectionLastMs']) - phi * 2302.6)).toBeLessThan(1300)
  })

  test('a node with inbound loss convicts its peers, but a paused node does not', () => {
    const stall: Fault = { kind: 'stall', nodes: ['n6'], span: 40_000 }
    const inboundLoss: Fault = { kind: 'lossy', nodes: ['n6'], way: 'in', share: 1, span: 40_000 }
    const alarms = (fault: Fault) =>
      runProtocol(cassandra, [[10_000, fault]], { recoveryPhase: 45_000 })['falseAlarms']
    expect([alarms(inboundLoss), alarms(stall)]).toEqual([5, 0])
  })

  test('disseminates metadata, and announces a shutdown immediately', () => {
    const steps: Steps = [
      [1000, { kind: 'publish', node: 'n1', key: 'load', value: '7' }],
      [9000, { kind: 'leave', nodes: ['n6'] }],
    ]
    const summary = runProtocol(cassandra, steps, { recoveryPhase: 3000 })
    expect(summary).toMatchObject({ factMissed: 0, departureMissed: 0 })
    expect(summary['departureLastMs']).toBeLessThan(10)
  })

  test('drops oversized metadata without failing the run', () => {
    const long: Fault = { kind: 'publish', node: 'n1', key: 'load', value: '7'.repeat(70_000) }
    expect(
      runProtocol(cassandra, [[1000, long]], { recoveryPhase: 3000 })['factMissed'],
    ).toBeGreaterThan(0)
  })
})

describe('rapid', () => {
  test('removes nodes that crash together in one step', () => {
    const more = { nodes: createNodes(20), recoveryPhase: 8000 }
    const summary = runProtocol(rapid, [[1000, crash('n3', 'n9', 'n14', 'n20')]], more)
    expect(summary).toMatchObject({ viewSizes: 1, detectionMissed: 0, falseAlarms: 0 })
  })

  test('removes no node without a majority', () => {
    expect(runProtocol(rapid, [[1000, crash('n4', 'n5', 'n6')]])['detectionMissed']).toBe(3 * 3)
  })

  test("does not count removing a restarted node's old instance as a false alarm", () => {
    const steps: Steps = [
      [1000, crash('n6')],
      [4000, { kind: 'start', nodes: ['n6'] }],
    ]
    expect(runProtocol(rapid, steps, { recoveryPhase: 15_000 })).toMatchObject({
      falseAlarms: 0,
      arrivalMissed: 0,
    })
  })

  test('has the conflict rates of Figure 11 of the paper', () => {
    expect(Math.abs(conflictRate(6, 4) - 36.7)).toBeLessThan(2.5)
    expect(Math.abs(conflictRate(9, 4) - 2)).toBeLessThan(0.7)
  })

  test('delays the cut for an unstable subject until an alert is implied or reinforced', () => {
    const a = createProcess(1)
    const b = createProcess(2)
    const healthy = createProcess(3)
    const alerts = [
      { subject: a, rings: [0, 1, 2] },
      { subject: b, rings: [0, 1] },
    ]
    const observed = (third: typeof a) =>
      new CutDetector({ H: 3, L: 2 }, () => [healthy, healthy, third])
    expect(observed(a).add(alerts, 0)).toEqual([a, b])
    const waiting = observed(healthy)
    expect(waiting.add(alerts, 0)).toBeUndefined()
    expect([9, 10, 11].map((now) => waiting.takeOverdue(10, now))).toEqual([[], [b], []])
  })

  test('never decides two values, despite lost, delayed and duplicated messages', () => {
    let decided = 0
    for (let seed = 1; seed <= 200; seed++) {
      const random = Random.from(seed)
      const rings = new Rings(1, [0, 1, 2, 3, 4].map(createProcess), 3)
      const inFlight: { from: number; to: number; message: ConsensusMessage }[] = []
      const members = rings.members.map(
        ({ id: from }) =>
          new FastPaxos(rings, from, (recipient, message) => {
            for (const to of recipient === undefined ? rings.addresses : [recipient])
              inFlight.push({ from, to: Number(to), message })
          }),
      )
      for (const member of members) member.propose([createProcess(random.int(4) === 0 ? 8 : 9)])
      const decisions = new Set<number>()
      for (let step = 0; step < 250; step++) {
        if (inFlight.length === 0 || random.int(30) === 0) random.pick(members).startClassicRound()
        const next = random.int(inFlight.length)
        const { from, to, message } = at(inFlight, next)
        if (random.int(10) > 0) inFlight.splice(next, 1)
        const cut = random.int(10) > 0 ? at(members, to).receive(`${from}`, message) : undefined
        if (cut !== undefined) decisions.add(at(cut, 0).id)
      }
      expect({ seed, isOne: decisions.size <= 1 }).toEqual({ seed, isOne: true })
      decided += decisions.size
    }
    expect(decided).toBeGreaterThan(150)
  })
})
