/**
 * Flip-flop: some nodes receive nothing for 20 s, then everything for 20 s, and so on, or they lose most of what they
 * send. These are the asymmetric failures in the evaluation of Rapid (Suresh et al., ATC 2018, section 7).
 */
import type { Fault, FaultStep } from '../fault.js'
import { namesOf, nodesOf, SETTLED, scenarioOf } from './cluster.js'
import { named, nodesOption } from './named.js'

const SPAN = 120_000
const HALF = 20_000
const LOST = 0.8

export const flipflop = named({
  name: 'flipflop',
  asks: 'do one-way network faults cause healthy nodes to be marked down?',
  figure: 'alarms',
  options: {
    nodes: nodesOption(100),
    fault: {
      kind: 'choice',
      default: 'ingress',
      choices: ['ingress', 'egress'],
      why:
        'ingress: all incoming traffic is dropped for 20 s of every 40 s. egress: 80 % of ' +
        'outgoing packets are lost.',
    },
    faulty: {
      kind: 'number',
      unit: '%',
      default: 1,
      min: 0,
      max: 50,
      fraction: true,
      why: 'Share of nodes with the fault; at least one node.',
    },
  },
  make: ({ nodes: count, fault, faulty }) => {
    const nodes = nodesOf(count)
    const bad = namesOf(nodes).slice(-Math.max(1, Math.round((count * faulty) / 100)))
    const steps: FaultStep[] = [{ at: SETTLED, fault: faultOf(fault, namesOf(nodes), bad) }]
    return scenarioOf('flipflop', { nodes, steps, trouble: SETTLED + SPAN, calm: 30_000 })
  },
})

function faultOf(
  kind: 'ingress' | 'egress',
  all: readonly string[],
  bad: readonly string[],
): Fault {
  return kind === 'ingress'
    ? { kind: 'flipflop', from: all, to: bad, on: HALF, off: HALF, span: SPAN }
    : { kind: 'lossy', nodes: bad, way: 'out', share: LOST, span: SPAN }
}
