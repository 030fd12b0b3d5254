/** Tests `murmuration-cluster/simulate`. From the sources, all runs use the calling thread. */
import { describe, expect, test } from '@jest/globals'
import * as heartbeats from '../../../examples/protocols/heartbeats.mjs'
import { namedScenarios } from '../../../simulations/scenarios/built-in/catalogue.ts'
import { runCli } from '../../../src/cli/run.ts'
import {
  simulate,
  sweep,
  type ScenarioName,
  type SimulatedProtocol,
  type SimulationOptions,
} from '../../../src/entry/simulate.ts'
import { FakeContext } from '../../cli/fake-context.ts'

/** Passes an update from n1 to n2, from n2 to n3, and so on. */
const relay: SimulatedProtocol = {
  start: ({ name, members }) => {
    const next = members.find((member) => member.name === `n${Number(name.slice(1)) + 1}`)
    const forward = () =>
      next === undefined
        ? []
        : [{ kind: 'send', to: next.address, bytes: Uint8Array.of(1) } as const]
    return {
      wakeAt: Infinity,
      wake: () => [],
      publish: forward,
      receive: () => [{ kind: 'event', event: { kind: 'fact', member: 'n1' } }, ...forward()],
    }
  },
}

const PUBLISH = { at: 1000, fault: { kind: 'publish', node: 'n1', key: 'k', value: 'v' } } as const

test('simulate gives the same trace and measures as the command', async () => {
  const context = new FakeContext()
  const commandLine = 'simulate convergence --nodes 8 --seed 4 --fanout 1 --compare none --json'
  await runCli(commandLine.split(' '), context)
  const { traceHash, measures, passed } = await simulate({
    scenario: 'convergence',
    options: { nodes: 8 },
    settings: { gossipFanout: 1 },
    seed: 4,
  })
  expect(JSON.parse(context.out.text)).toMatchObject({ traceHash, measures, passed })
  expect(measures.factRounds).toBe(Math.floor((measures.factLastMs ?? NaN) / 200) + 1)
})

test('a sweep of a relay chain measures one hop per node, and the informed fraction', async () => {
  const groups = await sweep({
    scenario: ({ nodes }) => ({
      nodes: Number(nodes),
      settled: true,
      links: [{ link: { delay: { kind: 'constant', of: 10 } } }],
      steps: [PUBLISH],
      recoveryPhase: 1000,
    }),
    vary: { nodes: [3, 5] },
    protocols: [{ use: relay, name: 'relay' }],
    seeds: [1, 2],
  })
  expect(groups).toMatchObject([
    { parameters: { nodes: 3 }, protocol: 'relay', measures: { factHops: { mean: 2, runs: 2 } } },
    { parameters: { nodes: 5 }, measures: { factHops: { mean: 4 }, factLastMs: { mean: 40 } } },
  ])
  const informed = groups[1]?.informed ?? []
  expect(informed.map(({ fraction }) => fraction)).toEqual([0.25, 0.5, 0.75, 1])
  for (const [hop, { ms }] of informed.entries()) {
    expect(ms).toBeGreaterThanOrEqual(10 * (hop + 1))
    expect(ms).toBeLessThanOrEqual(11 * (hop + 1))
  }
})

test('a sweep varies gossip settings, and passes each protocol its own settings', async () => {
  const groups = await sweep({
    scenario: 'detection',
    options: { nodes: 3 },
    vary: { crashTimeout: [300, 900] },
    protocols: ['murmur', { use: heartbeats, settings: { timeout: 9000 } }],
    seeds: [1],
  })
  const [quick = NaN, custom = NaN, slow = NaN] = groups.map(
    ({ measures }) => measures.detectionLastMs?.mean,
  )
  expect(slow).toBeGreaterThan(quick)
  expect(custom).toBeGreaterThan(7000)
})

test('an aborted simulation rejects with the reason', async () => {
  const stop = new AbortController()
  const running = simulate({ scenario: 'churn', signal: stop.signal })
  stop.abort('enough')
  await expect(running).rejects.toBe('enough')
})

test('ScenarioName lists exactly the built-in scenarios', () => {
  const names: Record<ScenarioName, 0> = {
    convergence: 0,
    bootstrap: 0,
    detection: 0,
    loss: 0,
    stall: 0,
    noise: 0,
    flipflop: 0,
    partition: 0,
    churn: 0,
    rolling: 0,
    wan: 0,
    small: 0,
    rebalance: 0,
  }
  expect(Object.keys(names)).toEqual(namedScenarios.map(({ name }) => name))
})

describe('invalid options are rejected by name', () => {
  test.each<{ options: object; mentions: string }>([
    { options: { scenario: 'convergance' }, mentions: 'convergence' },
    { options: { options: { fanout: 2 } }, mentions: 'gossipFanout' },
    { options: { options: { nodes: 1 } }, mentions: 'nodes' },
    { options: { settings: { gossipFanout: 0 } }, mentions: 'gossipFanout' },
    { options: { settings: { fanout: 2 } }, mentions: 'gossipFanout' },
    { options: { profile: 'wam' }, mentions: 'wan' },
    { options: { protocol: 'swin' }, mentions: 'swim' },
    { options: { protocol: { use: heartbeats, settings: { timeot: 1 } } }, mentions: 'timeout' },
    { options: { measures: ['factLastMS'] }, mentions: 'factLastMs' },
    { options: { measures: [] }, mentions: 'measures' },
    { options: { seed: -1 }, mentions: 'seed' },
    { options: { nodes: 10 }, mentions: 'nodes' },
    { options: { scenario: { nodes: 2, steps: [{ at: 1 }] } }, mentions: 'steps.0.fault' },
    { options: { scenario: { nodes: 2 }, options: { loss: 1 } }, mentions: 'loss' },
    { options: { scenario: 'bootstrap', options: { nodes: 20_000 } }, mentions: 'GB' },
  ])(
    'the error from simulate mentions $mentions',
    async ({ options: invalidOptions, mentions }) => {
      const options: SimulationOptions = { scenario: 'convergence', ...invalidOptions }
      await expect(simulate(options)).rejects.toMatchObject({
        name: 'RangeError',
        message: expect.stringContaining(mentions),
      })
    },
  )

  test('sweep names an empty list', async () => {
    await expect(sweep({ scenario: 'small', vary: { nodes: [] } })).rejects.toThrow('nodes')
  })
})
