/** Draws a scenario in which every kind of event happens, with several overlapping updates. */
import type { FaultStep } from '../../../simulations/engine/fault.ts'
import type { Scenario } from '../../../simulations/engine/scenario.ts'
import { createNodes, createScenario } from '../../../simulations/scenarios/built-in/cluster.ts'
import { Random } from '../../../src/base/random.ts'

export interface Update {
  readonly at: number
  readonly node: string
  readonly key: string
  /** No other update has this value. */
  readonly value: string
}

export interface DrawnScenario {
  readonly scenario: Scenario
  readonly names: readonly string[]
  readonly updates: readonly Update[]
  /** n6 crashes and restarts, n5 and n6 are cut off until `heal`, and n4 leaves. */
  readonly times: Readonly<Record<'crash' | 'restart' | 'split' | 'heal' | 'leave', number>>
  /** The least delay of any link. */
  readonly minDelay: number
  readonly loss: number
}

/** The seed's remainders decide the start and the loss, so that few seeds cover all cases. */
export function drawScenario(seed: number): DrawnScenario {
  const random = Random.from(seed)
  // The times lie between those of the samples.
  const near = (seconds: number): number => 1000 * seconds + 1 + random.int(240)
  const crash = near(8)
  const restart = near(20)
  const split = near(25)
  const leave = near(60)
  const span = 20_000
  let at = near(5)
  const updates = Array.from({ length: 6 + random.int(4) }, (_, i) => {
    at += 1 + random.int(random.pick([5, 50, 400]))
    const node = random.pick(['n1', 'n2', 'n2'])
    return { at, node, key: random.pick(['a', 'b', 'c']), value: `<value ${i}>` }
  })
  const steps: FaultStep[] = [
    ...updates.map(({ at, ...update }) => ({ at, fault: { kind: 'publish' as const, ...update } })),
    { at: crash, fault: { kind: 'crash', nodes: ['n6'] } },
    { at: restart, fault: { kind: 'restart', nodes: ['n6'], disk: 'kept' } },
    { at: split, fault: { kind: 'partition', sides: [['n5', 'n6']], span } },
    { at: leave, fault: { kind: 'leave', nodes: ['n4'] } },
  ]
  const minDelay = random.pick([1, 10, 30])
  const delay = { kind: 'uniform', from: minDelay, to: minDelay + random.pick([2, 40]) } as const
  const settled = seed % 2 === 1
  const loss = seed % 3 === 0 ? 0.05 : 0
  const nodes = createNodes(6 + random.int(3), { startAt: () => (settled ? 0 : random.int(300)) })
  const scenario = createScenario('trace', {
    nodes,
    settled,
    links: [{ link: { delay, loss } }],
    steps,
    faultPhase: 0,
    recoveryPhase: 5000,
  })
  const times = { crash, restart, split, heal: split + span, leave }
  return { scenario, names: nodes.map(({ name }) => name), updates, times, minDelay, loss }
}
