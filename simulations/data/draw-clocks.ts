/**
 * Adds realistic clock skew to every scenario. One run in ten has no other faults, to expose bugs
 * that skew alone causes.
 */
import type { Random } from '../../src/base/random.js'
import { inOneRack, type RingScenario, type RingStep } from './ring-scenario.js'

const APART = [20, 20, 5000]
const CALM = { copies: 3, trouble: 8000, disk: 4, writes: 0 }

export function withClocks(drawn: RingScenario, random: Random): RingScenario {
  const most = random.pick(APART)
  const clocks = drawn.nodes.map(({ name }): RingStep => {
    return { at: 0, act: { kind: 'wall', nodes: [name], off: Math.round(random.between(0, most)) } }
  })
  if (random.int(10) > 0) return { ...drawn, steps: [...clocks, ...drawn.steps] }
  const { name, links, tokens, load } = drawn
  return {
    name,
    links,
    tokens,
    load,
    ...CALM,
    ...inOneRack(drawn, random.pick([3, 5])),
    steps: clocks,
  }
}
