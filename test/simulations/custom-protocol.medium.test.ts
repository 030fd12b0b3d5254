/**
 * Tests user-supplied protocols in the simulator: the heartbeat example behaves as documented, and
 * mistakes in a module get clear errors.
 */
import { describe, expect, test } from '@jest/globals'
import { Random } from '../../src/base/random.ts'
import type {
  SimulatedEffect,
  SimulatedMember,
  SimulatedMachine,
  SimulatedProtocol,
} from '../../src/base/simulated-protocol.ts'
import { withDefaults } from '../../src/base/settings/settings.ts'
import { churnScenario } from '../../simulations/scenarios/built-in/churn.ts'
import { detectionScenario } from '../../simulations/scenarios/built-in/detection.ts'
import type { NamedScenario } from '../../simulations/scenarios/built-in/named.ts'
import { smallClusterScenario } from '../../simulations/scenarios/built-in/small.ts'
import { ProtocolError } from '../../simulations/protocols/custom/custom-node.ts'
import { CustomProtocolRun } from '../../simulations/scenarios/custom-run.ts'
import { simulate } from '../../simulations/command/library/simulate.ts'
import * as heartbeats from '../../examples/protocols/heartbeats.mjs'

function runScenario(
  named: NamedScenario,
  options: Readonly<Record<string, unknown>>,
  protocol: SimulatedProtocol = heartbeats,
  seed = 1,
) {
  const built = named.build(options, Random.from(seed))
  if (built.kind === 'refused') throw new RangeError('the options are valid')
  const settings = withDefaults(heartbeats.settings, { timeout: 3000 })
  const run = new CustomProtocolRun(built.scenario, seed, { protocol, settings })
  while (run.step(1000)) continue
  return run.measured
}

describe('the heartbeat example', () => {
  test('detects a crash one timeout after the last heartbeat, with no false alarms', () => {
    const { summary, complete } = runScenario(detectionScenario, { nodes: 20 })
    expect(complete).toBe(true)
    expect(summary).toMatchObject({ detectionMissed: 0, falseAlarms: 0 })
    expect(summary['detectionFirstMs']).toBeGreaterThan(2000)
    // The timeout, plus up to one check interval.
    expect(summary['detectionLastMs']).toBeLessThan(4001)
  })

  test('detects joins and leaves, and converges under churn', () => {
    const { summary } = runScenario(smallClusterScenario, { nodes: 3 })
    expect(summary).toMatchObject({ arrivalMissed: 0, departureMissed: 0, detectionMissed: 0 })
    expect(summary['departureLastMs']).toBeLessThan(10)
    const { recorded } = runScenario(churnScenario, { nodes: 12, span: 20_000 })
    expect(recorded.tables.some(({ value }) => value > 1)).toBe(true)
    expect(recorded.tables.at(-1)?.value).toBe(1)
  })

  test('spreads an update to all nodes within one interval', async () => {
    const protocol = { use: heartbeats }
    const { measures } = await simulate({
      scenario: 'convergence',
      options: { nodes: 5 },
      protocol,
    })
    expect(measures).toMatchObject({
      factCoverage: 100,
      factRounds: 1,
      factHops: 1,
      arrivalMissed: 0,
    })
  })

  test('is deterministic for a given seed', () => {
    const hash = (seed: number): string =>
      runScenario(detectionScenario, { nodes: 5 }, heartbeats, seed).traceHash
    expect(hash(7)).toBe(hash(7))
    expect(hash(8)).not.toBe(hash(7))
  })
})

describe('a protocol in a scenario with a join', () => {
  /** Passes the update along the nodes in order, one hop per second. It has no joins. */
  const chain: SimulatedProtocol = {
    start: ({ name, members }) => {
      const next =
        members.find((each) => Number(each.name.slice(1)) > Number(name.slice(1))) ?? members[0]
      if (next === undefined) throw new Error('no members')
      const machine: SimulatedMachine = {
        wakeAt: Infinity,
        publish: () => [{ kind: 'send', to: next.address, bytes: new Uint8Array(1) }],
        receive: (_from, _bytes, now) => {
          if (name !== 'n2') machine.wakeAt = now + 1000
          return [{ kind: 'event', event: { kind: 'fact', member: 'n2' } }]
        },
        wake: () => {
          machine.wakeAt = Infinity
          return [{ kind: 'send', to: next.address, bytes: new Uint8Array(1) }]
        },
      }
      return machine
    },
  }
  const measure = async (use: SimulatedProtocol) =>
    (await simulate({ scenario: 'convergence', options: { nodes: 10 }, protocol: { use } }))
      .measures

  test('gets all nodes as members if it has no joins, and the time that it needs', async () => {
    const measures = await measure({ ...chain, roundMs: 1000 })
    expect(measures).toMatchObject({ factMissed: 0, factHops: 9, factRounds: 9 })
    expect(measures.arrivalMissed).toBeUndefined()
  })

  test('has rounds of 200 ms unless it declares their length', async () => {
    expect(await measure(chain)).toMatchObject({ factRounds: 41 })
    await expect(measure({ ...chain, roundMs: () => 0 })).rejects.toThrow('roundMs')
  })
})

describe('a faulty protocol module', () => {
  const machine: SimulatedMachine = { wakeAt: 1000, wake: () => [], receive: () => [] }
  const unknownNodeEvent = { kind: 'event', event: { kind: 'up', member: 'n99' } } as const
  test.each<{ mistake: string; overrides: Partial<SimulatedMachine>; expected: string }>([
    {
      mistake: 'an invalid wake time',
      overrides: { wakeAt: NaN },
      expected: 'wakeAt of n1 must be a time, not NaN',
    },
    {
      mistake: 'an error',
      overrides: {
        wake: () => {
          throw new Error('oops')
        },
      },
      expected: 'wake() of n1 failed: Error: oops at ',
    },
    {
      mistake: 'an event about an unknown node',
      overrides: { wake: () => [unknownNodeEvent] },
      expected: 'unknown node n99',
    },
    { mistake: 'a wake time that stays', overrides: {}, expected: 'left wakeAt at 1000' },
    { mistake: 'a wake time of -1e300', overrides: { wakeAt: -1e300 }, expected: 'wakeAt' },
    {
      mistake: 'a wake time that creeps',
      overrides: {
        wake(this: SimulatedMachine, now) {
          this.wakeAt = now + 1e-9
          return []
        },
      },
      expected: 'wakeAt',
    },
    {
      mistake: 'the receipt of an update that was never published',
      overrides: {
        wake: () => [{ kind: 'event', event: { kind: 'fact', member: 'n2', published: 7 } }],
      },
      expected: '"published":7',
    },
  ])('gets a clear error for $mistake', ({ overrides, expected }) => {
    const protocol = { start: () => ({ ...machine, ...overrides }) }
    expect(() => runScenario(detectionScenario, { nodes: 3 }, protocol)).toThrow(expected)
  })

  /** Each node sends one message at first, and answers each message with `replies` more. */
  function createSender(
    createEffect: (peer: SimulatedMember) => SimulatedEffect,
    replies = 0,
  ): SimulatedProtocol {
    return {
      start: ({ members, random }) => ({
        wakeAt: 1000,
        wake() {
          this.wakeAt = Infinity
          return [createEffect(random.pick(members))]
        },
        receive: () => Array.from({ length: replies }, () => createEffect(random.pick(members))),
      }),
    }
  }

  test('gets an error if its messages multiply', () => {
    const flood = createSender(
      ({ address }) => ({ kind: 'send', to: address, bytes: new Uint8Array(1) }),
      2,
    )
    expect(() => runScenario(detectionScenario, { nodes: 3 }, flood)).toThrow(ProtocolError)
  })

  test.each([
    { kind: 'send', to: 'address', size: 65_507, codes: [] },
    { kind: 'send', to: 'address', size: 65_508, codes: ['datagram.oversized'] },
    { kind: 'stream', to: 'address', size: 200_000, codes: [] },
    { kind: 'send', to: 'name', size: 1, codes: ['address.unknown'] },
    { kind: 'stream', to: 'name', size: 1, codes: ['address.unknown'] },
  ] as const)(
    "gets the warnings $codes for a $kind of $size bytes to a peer's $to",
    ({ kind, to, size, codes }) => {
      const use = createSender((peer) => ({ kind, to: peer[to], bytes: new Uint8Array(size) }))
      const { warnings, complete } = runScenario(detectionScenario, { nodes: 3 }, use)
      expect([complete, warnings?.map(({ code }) => code)]).toEqual([true, codes])
    },
  )

  test('gets no warning for a message to a node that has moved or lost power', async () => {
    const steps = (['readdress', 'outage'] as const).map((kind, i) => ({
      at: 2000,
      fault: { kind, nodes: [`n${i + 1}`] },
    }))
    const scenario = { nodes: 4, settled: true, steps }
    expect(await simulate({ scenario, protocol: { use: heartbeats } })).not.toHaveProperty(
      'warnings',
    )
  })

  test.each([Number.MAX_SAFE_INTEGER, Number.MAX_VALUE])('may use %d for never', (wakeAt) => {
    const protocol = { start: () => ({ ...machine, wakeAt }) }
    expect(runScenario(detectionScenario, { nodes: 3 }, protocol).complete).toBe(true)
  })

  test('gets a clear error if it returns anything but a list of valid effects', () => {
    const returning = (value: unknown): SimulatedProtocol => ({
      start: () => Object.assign({ ...machine }, { wake: () => value }),
    })
    for (const value of [undefined, [{ kind: 'sned' }], [{ kind: 'send', to: 'n2' }]])
      expect(() => runScenario(detectionScenario, { nodes: 3 }, returning(value))).toThrow(
        'wake() of n1 returned',
      )
  })
})
