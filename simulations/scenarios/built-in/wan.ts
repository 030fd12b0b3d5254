/**
 * Wide area: in a cluster across three distant datacenters, a node publishes metadata and another
 * crashes.
 */
import type { FaultStep } from '../../engine/fault.ts'
import { nodeName, createNodes, WARM_UP_MS, createScenario } from './cluster.ts'
import { defineScenario, nodesOption, percentOption } from './named.ts'

const DATACENTERS = ['frankfurt', 'virginia', 'tokyo'] as const

/**
 * The median one-way delay in milliseconds, about half the typical round trip between these
 * locations.
 */
const DATACENTER_DELAYS = [
  { between: ['frankfurt', 'virginia'], median: 45 },
  { between: ['virginia', 'tokyo'], median: 80 },
  { between: ['frankfurt', 'tokyo'], median: 115 },
] as const

export const wanScenario = defineScenario({
  name: 'wan',
  question: 'does a cluster work across three datacenters on three continents?',
  figure: 'infection',
  measures: ['factLastMs', 'detectionLastMs', 'falseAlarms', 'deadHostLastMs'],
  compare: ['swim'],
  settings: ['gossipFanout', 'gossipPeriod', 'probePeriod', 'phiThreshold'],
  options: {
    nodes: nodesOption(60, 3),
    loss: percentOption({
      default: 1,
      min: 0,
      max: 50,
      why: 'Share of datagrams lost between datacenters.',
    }),
  },
  make: ({ nodes: count, loss }) => {
    const publishAt = WARM_UP_MS + 5000
    const crashAt = WARM_UP_MS + 15_000
    const publish = { kind: 'publish', node: 'n2', key: 'answer', value: '42' } as const
    const steps: FaultStep[] = [
      { at: publishAt, fault: publish },
      { at: crashAt, fault: { kind: 'crash', nodes: [nodeName(count - 1)] } },
    ]
    const interDatacenterLinks = DATACENTER_DELAYS.map(({ between: ends, median }) => ({
      between: ends,
      link: { delay: { kind: 'lognormal', median, sigma: 0.1 }, loss: loss / 100 } as const,
    }))
    return createScenario('wan', {
      nodes: createNodes(count, { dcs: DATACENTERS }),
      links: interDatacenterLinks,
      settings: { profile: 'wan' },
      steps,
      deadHost: true,
      faultPhase: crashAt,
      recoveryPhase: 60_000,
    })
  },
})
