/** Detection: in an idle cluster, one node, every tenth node or a whole rack crashes at once. */
import type { Scenario } from '../../engine/scenario.ts'
import { listNodeNames, createNodes, WARM_UP_MS, createScenario } from './cluster.ts'
import { defineScenario, nodesOption } from './named.ts'

const RACK_COUNT = 5

export const detectionScenario = defineScenario({
  name: 'detection',
  question: 'how fast does every survivor detect a crash?',
  figure: 'detection',
  measures: ['detectionLastMs', 'detectionMedianMs', 'falseAlarms', 'deadHostLastMs'],
  compare: ['swim', 'lifeguard', 'no-liveness-connections'],
  settings: ['crashTimeout', 'probePeriod', 'monitoredPeers', 'phiThreshold', 'confirmations'],
  options: {
    nodes: nodesOption(100),
    crash: {
      kind: 'choice',
      default: 'one',
      choices: ['one', 'tenth', 'rack'],
      why: `What crashes: one node, every tenth node, or one of ${RACK_COUNT} racks.`,
    },
  },
  make: ({ nodes: count, crash }) => {
    const nodes = createNodes(count, { racks: RACK_COUNT })
    const steps = [
      { at: WARM_UP_MS, fault: { kind: 'crash', nodes: selectVictims(nodes, crash) } },
    ] as const
    return createScenario('detection', {
      nodes,
      steps,
      deadHost: true,
      faultPhase: WARM_UP_MS,
      recoveryPhase: 30_000,
    })
  },
})

function selectVictims(nodes: Scenario['nodes'], crash: 'one' | 'tenth' | 'rack'): string[] {
  switch (crash) {
    case 'one':
      return listNodeNames(nodes).slice(-1)
    case 'tenth':
      return listNodeNames(nodes).filter(
        (_, index) => index % 10 === 9 || index === nodes.length - 1,
      )
    case 'rack':
      return listNodeNames(
        nodes.filter(({ rack }) => rack === `rack${Math.min(RACK_COUNT, nodes.length)}`),
      )
  }
}
