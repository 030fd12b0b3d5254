/**
 * Convergence: one node joins an idle cluster, and then a node publishes a metadata value. Only the
 * value spreads by gossip, because a joining node contacts every member itself.
 */
import type { Millis } from '../../src/base/machine.js'
import type { FaultStep } from '../fault.js'
import { nodeName, createNodes, WARM_UP_MS, createScenario } from './cluster.js'
import { defineScenario, nodesOption } from './named.js'

/**
 * The loss lasts until even the slowest reference protocol is done. That is pull, whose time grows
 * with the inverse of the probability that a request and its reply both arrive.
 */
function computeLossSpan(loss: number): Millis {
  return 1000 * Math.ceil(8 / ((1 - loss) * (1 - loss)))
}

export const convergenceScenario = defineScenario({
  name: 'convergence',
  question: 'how fast does gossip carry a metadata update to every node?',
  figure: 'infection',
  measures: ['factLastMs', 'factRounds', 'factHops'],
  compare: ['swim', 'push', 'pull', 'push-pull'],
  settings: ['gossipFanout', 'gossipPeriod', 'retransmitFactor', 'syncDelay'],
  options: {
    nodes: nodesOption(100, 3),
    loss: {
      kind: 'number',
      unit: '%',
      default: 0,
      min: 0,
      max: 90,
      fraction: true,
      why: 'Share of datagrams lost on every link while the update spreads.',
    },
  },
  make: ({ nodes: count, loss: percent }) => {
    const publishAt = WARM_UP_MS + 5000
    const loss = percent / 100
    const lossStep: FaultStep = {
      at: publishAt,
      fault: { kind: 'link', link: { loss }, span: computeLossSpan(loss) },
    }
    const steps: FaultStep[] = [
      { at: WARM_UP_MS, fault: { kind: 'start', nodes: [nodeName(count - 1)] } },
      ...(loss > 0 ? [lossStep] : []),
      { at: publishAt, fault: { kind: 'publish', node: 'n2', key: 'answer', value: '42' } },
    ]
    const nodes = createNodes(count, { startAt: (index) => (index === count - 1 ? null : 0) })
    return createScenario('convergence', {
      nodes,
      steps,
      faultPhase: publishAt,
      // Loss causes false alarms, from which the cluster must recover.
      recoveryPhase: loss > 0 ? 20_000 : 5000,
    })
  },
})
