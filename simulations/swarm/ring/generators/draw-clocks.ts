/**
 * Adds realistic clock skew to every scenario. One run in ten has no other faults, to expose bugs
 * that skew alone causes.
 */
import type { Random } from '../../../../src/base/random.ts'
import { placeInOneRack, type RingScenario, type RingStep } from '../ring-scenario.ts'

const MAX_SKEW_CHOICES_MS = [20, 20, 5000]
const FAULT_FREE_SETTINGS = {
  replicationFactor: 3,
  faultPhase: 8000,
  maxRowLatency: 4,
  maxWriteLatency: 0,
}

export function withClockSkew(scenario: RingScenario, random: Random): RingScenario {
  const maxSkew = random.pick(MAX_SKEW_CHOICES_MS)
  const clocks = scenario.nodes.map(({ name }): RingStep => {
    return {
      at: 0,
      action: {
        kind: 'clock offset',
        nodes: [name],
        offset: Math.round(random.between(0, maxSkew)),
      },
    }
  })
  if (random.int(10) > 0) return { ...scenario, steps: [...clocks, ...scenario.steps] }
  const { name, links, tokens, load } = scenario
  return {
    name,
    links,
    tokens,
    load,
    ...FAULT_FREE_SETTINGS,
    ...placeInOneRack(scenario, random.pick([3, 5])),
    steps: clocks,
  }
}
