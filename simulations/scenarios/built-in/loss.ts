/**
 * Loss: every link temporarily drops a fraction of its datagrams, and a node crashes halfway
 * through.
 */
import type { FaultStep } from '../../engine/fault.ts'
import { nodeName, createNodes, WARM_UP_MS, createScenario } from './cluster.ts'
import { defineScenario, nodesOption, percentOption } from './named.ts'

export const lossScenario = defineScenario({
  name: 'loss',
  question: 'how does packet loss affect false alarms and detection time?',
  figure: 'alarms',
  measures: ['falseAlarms', 'falseAlarmsAtHealthy', 'detectionLastMs', 'deadHostLastMs'],
  compare: ['swim', 'lifeguard'],
  settings: ['phiThreshold', 'indirectProbes', 'tcpPing'],
  options: {
    nodes: nodesOption(50),
    loss: percentOption({
      default: 30,
      min: 0,
      max: 90,
      why: 'Share of datagrams lost on every link, both ways.',
    }),
    span: {
      kind: 'number',
      unit: 'ms',
      default: 60_000,
      min: 1000,
      max: 86_400_000,
      why: 'Duration of the loss. Rare false alarms need long runs to show.',
    },
  },
  make: ({ nodes: count, loss: percent, span }) => {
    const steps: FaultStep[] = [
      { at: WARM_UP_MS, fault: { kind: 'link', link: { loss: percent / 100 }, span } },
      { at: WARM_UP_MS + span / 2, fault: { kind: 'crash', nodes: [nodeName(count - 1)] } },
    ]
    const nodes = createNodes(count)
    return createScenario('loss', {
      nodes,
      steps,
      deadHost: true,
      faultPhase: WARM_UP_MS + span,
      recoveryPhase: 20_000,
    })
  },
})
