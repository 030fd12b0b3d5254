/** Tests the cases in which it is hard to tell which update a receipt is for. */
import { describe, expect, test } from '@jest/globals'
import { simulate } from '../../simulations/command/library/simulate.ts'
import type { SimulatedProtocol } from '../../src/base/simulated-protocol.ts'

const DELAY_MS = 50

function publish(at: number, key: string, value = 'v') {
  return { at, fault: { kind: 'publish', node: 'n1', key, value } } as const
}

function createScenario<Step>(steps: Step[]) {
  const links = [{ link: { delay: { kind: 'constant', of: DELAY_MS } } } as const]
  return { nodes: 3, settled: true, links, steps, recoveryPhase: 5000 }
}

describe("the agent's code", () => {
  const everyUpdateTakesOneHop = { factFirstMs: DELAY_MS, factLastMs: DELAY_MS, factCoverage: 100 }

  test('tells an update from a later one with the same value', async () => {
    const steps = ['on', 'off', 'on'].map((value, i) => publish(3000 + 20 * i, 'k', value))
    const { factMedianMs, factCoverage } = (await simulate({ scenario: createScenario(steps) }))
      .measures
    expect(factCoverage).toBe(100)
    expect(factMedianMs).toBeGreaterThanOrEqual(DELAY_MS)
  })

  test('has no update to spread if a key already has the value', async () => {
    const scenario = createScenario([publish(3000, 'k'), publish(4000, 'k')])
    expect((await simulate({ scenario })).measures).toMatchObject(everyUpdateTakesOneHop)
  })
})

/** Sends each update to all members. */
function createBroadcast(namesUpdates: boolean): SimulatedProtocol {
  return {
    start: ({ members }) => ({
      wakeAt: Infinity,
      wake: () => [],
      publish: (_key, _value, now) =>
        members.map(({ address }) => ({ kind: 'send', to: address, bytes: Buffer.from(`${now}`) })),
      receive: (_from, bytes) => {
        const name = namesUpdates && { published: Number(Buffer.from(bytes).toString()) }
        return [{ kind: 'event', event: { kind: 'fact', member: 'n1', ...name } }]
      },
    }),
  }
}

test("a protocol names an update by its publisher's clock", async () => {
  const jump = { at: 1000, fault: { kind: 'clock jump' as const, nodes: ['n1'], jump: 700 } }
  const scenario = createScenario([jump, publish(3000, 'a'), publish(3010, 'b')])
  const { measures } = await simulate({ scenario, protocol: { use: createBroadcast(true) } })
  expect(measures).toMatchObject({ factFirstMs: DELAY_MS, factLastMs: DELAY_MS })
})

describe('a protocol that does not name its updates', () => {
  const run = (gap: number) =>
    simulate({
      scenario: createScenario([publish(3000, 'a'), publish(3000 + gap, 'b')]),
      protocol: { use: createBroadcast(false) },
    })

  test('is measured if each update arrives before the next is published', async () => {
    const { measures, warnings } = await run(DELAY_MS + 1)
    expect(measures).toMatchObject({ factFirstMs: DELAY_MS, factLastMs: DELAY_MS })
    expect(warnings).toBeUndefined()
  })

  test('gets a warning instead of measures if they overlap', async () => {
    const { measures, warnings } = await run(DELAY_MS - 1)
    expect(Object.keys(measures).filter((name) => /^fact|^agreed/.test(name))).toEqual([])
    expect(warnings).toMatchObject([{ code: 'receipts.ambiguous' }])
  })
})
