/**
 * Checks the conclusions of the experiments in docs/simulations.md and in the book's chapters 3 and
 * 4, with seeds that they do not use.
 */
import { expect, test } from '@jest/globals'
import { sweep } from '../../simulations/command/library/simulate.ts'
import { computeExpectedRounds } from '../../simulations/scenarios/measures/synchronous-gossip.ts'
import { EPIDEMIC_MODES } from '../../simulations/protocols/epidemic.ts'

const listSeeds = (count: number): number[] => Array.from({ length: count }, (_, i) => 1001 + i)

test.each([
  ...EPIDEMIC_MODES.flatMap((mode) => [
    { mode, nodes: 32, loss: 0, fanout: 1, runs: 30 },
    { mode, nodes: 32, loss: 0.3, fanout: 1, runs: 100 },
    { mode, nodes: 32, loss: 0, fanout: 3, runs: 10 },
    { mode, nodes: 1000, loss: 0, fanout: 1, runs: 4 },
  ]),
  { mode: 'push', nodes: 100, loss: 0.5, fanout: 1, runs: 20 } as const,
  { mode: 'push', nodes: 10_000, loss: 0, fanout: 1, runs: 3 } as const,
])(
  '$mode is within a tenth of theory on $nodes nodes, with loss $loss and fan-out $fanout',
  async ({ runs, ...model }) => {
    // Unlike `convergence`, this scenario has no warm-up, which these protocols do not need.
    const [group] = await sweep({
      scenario: {
        nodes: model.nodes,
        settled: true,
        recoveryPhase: 1000,
        links: [{ link: { loss: model.loss } }],
        steps: [{ at: 200, fault: { kind: 'publish', node: 'n1', key: 'k', value: 'v' } }],
      },
      protocols: [{ use: model.mode, settings: { fanout: model.fanout } }],
      seeds: listSeeds(runs),
      measures: ['factRounds', 'factMissed'],
    })
    expect(group?.measures.factMissed?.worst).toBe(0)
    const ratio = (group?.measures.factRounds?.mean ?? 0) / computeExpectedRounds(model)
    expect(Math.abs(ratio - 1)).toBeLessThan(0.1)
  },
)

test('under heavy loss, the detectors trade detection time against false alarms', async () => {
  const measure = async (
    use: string,
    settings: Record<string, number | boolean> = {},
    runs = 3,
    loss = 40,
  ) => {
    const [group] = await sweep({
      scenario: 'loss',
      options: { nodes: 12, loss, span: 30_000 },
      protocols: [{ use, settings }],
      seeds: listSeeds(runs),
    })
    const { detectionLastMs, falseAlarms } = group?.measures ?? {}
    return { time: detectionLastMs?.mean ?? NaN, alarms: falseAlarms?.mean ?? NaN }
  }
  // About one SWIM run in six takes over twice the usual time, which would decide a mean of three.
  const swim = await measure('swim', {}, 10)
  const pairs = [
    [await measure('swim', { suspicionMult: 1 }), swim],
    [await measure('cassandra', { phi_convict_threshold: 1 }), await measure('cassandra')],
    [swim, await measure('lifeguard', {}, 10)],
  ] as const
  for (const [fast, accurate] of pairs) {
    expect(fast.time).toBeLessThan(accurate.time)
    expect(fast.alarms).toBeGreaterThan(accurate.alarms)
  }
  const ours = await measure('no-liveness-connections', { suspicionFactor: 0.2 })
  expect(ours.alarms).toBeLessThan(swim.alarms / 5)
  // At 40 % loss, only one run in six has a false alarm even without TCP.
  const measureAtHalfLoss = (tcpPing: boolean) =>
    measure('no-liveness-connections', { suspicionFactor: 0.2, tcpPing }, 5, 50)
  const withTcp = await measureAtHalfLoss(true)
  const withoutTcp = await measureAtHalfLoss(false)
  expect(withoutTcp.alarms).toBeGreaterThan(withTcp.alarms)
})
