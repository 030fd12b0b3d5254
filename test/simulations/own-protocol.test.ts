/** A protocol from a module in the simulator: the example finds what it promises, and mistakes are told to their author. */
import { describe, expect, test } from '@jest/globals'
import { Random } from '../../src/base/random.js'
import type { SimulatedMachine, SimulatedProtocol } from '../../src/base/simulated-protocol.js'
import { withDefaults } from '../../src/base/settings.js'
import { churn } from '../../simulations/scenarios/churn.js'
import { detection } from '../../simulations/scenarios/detection.js'
import type { NamedScenario } from '../../simulations/scenarios/named.js'
import { small } from '../../simulations/scenarios/small.js'
import { OwnRun } from '../../simulations/own/own-run.js'
import * as heartbeats from '../../examples/protocols/heartbeats.mjs'

function measured(
  named: NamedScenario,
  given: Readonly<Record<string, unknown>>,
  protocol: SimulatedProtocol = heartbeats,
  seed = 1,
) {
  const built = named.build(given, Random.from(seed))
  if (built.kind === 'refused') throw new RangeError('the options are valid')
  const settings = withDefaults(heartbeats.settings, { timeout: 3000 })
  const run = new OwnRun(built.scenario, seed, { protocol, settings })
  while (run.step(1000)) continue
  return run.measured
}

describe('the example', () => {
  test('finds a crash one time-out after the last heartbeat, and never a false one', () => {
    const { summary, complete } = measured(detection, { nodes: 20 })
    expect(complete).toBe(true)
    expect(summary).toMatchObject({ detectionMissed: 0, falseAlarms: 0 })
    expect(summary['detectionFirstMs']).toBeGreaterThan(2000)
    // The time-out, and up to an interval until a node looks again.
    expect(summary['detectionLastMs']).toBeLessThan(4001)
  })

  test('hears of joins and leaves, also of nodes that have to meet first', () => {
    const { summary } = measured(small, { nodes: 3 })
    expect(summary).toMatchObject({ arrivalMissed: 0, departureMissed: 0, detectionMissed: 0 })
    expect(summary['departureLastMs']).toBeLessThan(10)
    const { recorded } = measured(churn, { nodes: 12, span: 20_000 })
    expect(recorded.tables.some(({ value }) => value > 1)).toBe(true)
    expect(recorded.tables.at(-1)?.value).toBe(1)
  })

  test('repeats a run by its seed', () => {
    const hash = (seed: number): string =>
      measured(detection, { nodes: 5 }, heartbeats, seed).traceHash
    expect(hash(7)).toBe(hash(7))
    expect(hash(8)).not.toBe(hash(7))
  })
})

describe('a mistake in the module is told', () => {
  const machine: SimulatedMachine = { wakeAt: 1000, wake: () => [], receive: () => [] }
  const telling = { kind: 'event', event: { kind: 'up', member: 'n99' } } as const
  test.each<[string, Partial<SimulatedMachine>, string]>([
    ['a time that is none', { wakeAt: NaN }, 'wakeAt of n1 must be a time, not NaN'],
    [
      'an error',
      {
        wake: () => {
          throw new Error('oops')
        },
      },
      'wake() of n1 failed: Error: oops at ',
    ],
    ['news of nobody', { wake: () => [telling] }, 'unknown node n99'],
  ])('%s', (_, wrong, says) => {
    const protocol = { start: () => ({ ...machine, ...wrong }) }
    expect(() => measured(detection, { nodes: 3 }, protocol)).toThrow(says)
  })

  test('what is not typed: no list, and no effect', () => {
    const returning = (value: unknown): SimulatedProtocol => ({
      start: () => Object.assign({ ...machine }, { wake: () => value }),
    })
    for (const value of [undefined, [{ kind: 'sned' }], [{ kind: 'send', to: 'n2' }]])
      expect(() => measured(detection, { nodes: 3 }, returning(value))).toThrow(
        'wake() of n1 returned',
      )
  })
})
