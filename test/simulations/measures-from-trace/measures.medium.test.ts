/** Checks every measure of every protocol against the complete trace of drawn scenarios. */
import { describe, expect, test } from '@jest/globals'
import * as heartbeats from '../../../examples/protocols/heartbeats.mjs'
import { ROLES } from '../../../simulations/protocols/built-in.ts'
import { builtInProtocols } from '../../../simulations/protocols/catalogue.ts'
import { applyVariant, protocolVariants } from '../../../simulations/protocols/configurations.ts'
import { createEpidemicProtocol } from '../../../simulations/protocols/epidemic.ts'
import { listMeasures } from '../../../simulations/scenarios/measures/scope.ts'
import { withDefaults } from '../../../src/base/settings/settings.ts'
import { sample } from '../../harness/soak.ts'
import { drawScenario, type DrawnScenario, type Update } from './drawn-scenario.ts'
import { ExpectedMeasures } from './expected.ts'
import { traceAgents, traceProtocol, type TracedProtocol, type TracedRun } from './trace.ts'

const SEEDS = Array.from({ length: sample(30, 3) }, (_, i) => i + 1)
const COSTS = ['factMessages', 'factBytes'] as const
/** Delays are differences of times, and so can be off by a rounding error. */
const ROUNDING_MS = 1e-6

interface Subject {
  readonly name: string
  readonly roundMs: number
  /** Matches the measures that apply to the protocol. */
  readonly applicable: RegExp
  readonly run: (drawn: DrawnScenario, seed: number) => TracedRun
}

/** A message has an update's value, or as a line of a textbook protocol its time and publisher. */
function carries(message: string, { at, node, value }: Update): boolean {
  return message.includes(value) || message.split('\n').includes(`${at} ${node}`)
}

function createSubject(name: string, roundMs: number, traced: TracedProtocol): Subject {
  const applicable = !traced.roles.includes('failures')
    ? /^fact|^total|BytesPerSecond$/i
    : traced.roles.includes('updates')
      ? /./
      : /^(?!fact|agreedMs)/
  return { name, roundMs, applicable, run: (drawn, seed) => traceProtocol(drawn, seed, traced) }
}

const SUBJECTS: readonly Subject[] = [
  ...protocolVariants.map((variant): Subject => ({
    name: variant.name,
    roundMs: 200,
    applicable: /./,
    run: (drawn, seed) =>
      traceAgents({ ...drawn, scenario: applyVariant(drawn.scenario, variant) }, seed),
  })),
  ...builtInProtocols.map((protocol) =>
    createSubject(protocol.name, protocol.name === 'cassandra' ? 1000 : 200, {
      protocol,
      settings: {},
      roles: protocol.roles,
      carries,
    }),
  ),
  createSubject('push for one round', 200, {
    protocol: createEpidemicProtocol('push'),
    settings: { rounds: 1, fanout: 2 },
    roles: ['updates'],
    carries,
  }),
  createSubject('the heartbeat example', 1000, {
    protocol: heartbeats,
    settings: withDefaults(heartbeats.settings, {}),
    roles: ROLES,
    carries: (message, { at, node }) =>
      message.startsWith(`${node} `) && message.split(' ').includes(String(at)),
  }),
]

describe.each(SUBJECTS)('$name', ({ roundMs, applicable, run }) => {
  describe.each(SEEDS)('in the scenario of seed %d', (seed) => {
    const drawn = drawScenario(seed)
    let traced: TracedRun | undefined
    const getRun = (): TracedRun => (traced ??= run(drawn, seed))

    test('every measure equals its value in the trace', () => {
      const { trace, measured } = getRun()
      const { factMessages, factBytes, ...exact } = measured.summary
      const expected = new ExpectedMeasures(drawn, trace)
      const values = Object.entries(expected.compute(roundMs, measured.until))
      expect(exact).toEqual(Object.fromEntries(values.filter(([name]) => applicable.test(name))))
      const costs = { factMessages, factBytes }
      for (const name of COSTS.filter((each) => applicable.test(each))) {
        const bounds = expected.boundCost(name)
        const clamped = Math.min(bounds.high, Math.max(bounds.low, costs[name] ?? NaN))
        expect([name, costs[name]]).toEqual([name, clamped])
      }
    })

    test('nothing arrives sooner than its links allow', () => {
      const tooSoon = getRun().measured.recorded.propagations.flatMap(({ kind, delays, hops }) => {
        // A node decides by itself that others are down.
        if (kind === 'fall' || kind === 'partition') return []
        const [first = Infinity] = delays
        const last = delays.at(-1) ?? Infinity
        const isPossible =
          first + ROUNDING_MS >= drawn.minDelay && last + ROUNDING_MS >= hops * drawn.minDelay
        return isPossible ? [] : { kind, delays, hops }
      })
      expect(tooSoon).toEqual([])
    })

    test('no node has an update that no message told it', () => {
      const { trace, measured } = getRun()
      const updates = measured.recorded.propagations.filter(({ kind }) => kind === 'fact')
      const untold = updates.flatMap(({ about, since, receivers, delays }, i) =>
        receivers.filter(
          (name, k) =>
            !trace.holdings.some(
              ({ at, by, sender, update }) =>
                by === name &&
                sender !== undefined &&
                at - since === delays[k] &&
                update.node === about &&
                update.key === drawn.updates[i]?.key &&
                update.at >= since,
            ),
        ),
      )
      expect([updates.length, untold]).toEqual([drawn.updates.length, []])
    })
  })
})

test('the trace gives every measure that a scenario can have', () => {
  const drawn = drawScenario(2)
  const { trace, measured } = traceAgents(drawn, 2)
  const names = Object.keys(new ExpectedMeasures(drawn, trace).compute(200, measured.until))
  expect(new Set([...names, ...COSTS])).toEqual(new Set(listMeasures(drawn.scenario)))
})
