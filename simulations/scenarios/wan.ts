/**
 * Wide area: in a cluster across three distant datacenters, a node publishes metadata and another
 * crashes.
 */
import type { FaultStep } from '../fault.js'
import { nodeName, nodesOf, SETTLED, scenarioOf } from './cluster.js'
import { named, nodesOption } from './named.js'

const DCS = ['frankfurt', 'virginia', 'tokyo'] as const

/**
 * The median one-way delay in milliseconds, about half the typical round trip between these
 * locations.
 */
const between = [
  { between: ['frankfurt', 'virginia'], median: 45 },
  { between: ['virginia', 'tokyo'], median: 80 },
  { between: ['frankfurt', 'tokyo'], median: 115 },
] as const

export const wan = named({
  name: 'wan',
  asks: 'does a cluster work across three datacenters on three continents?',
  figure: 'infection',
  options: {
    nodes: nodesOption(60, 3),
    loss: {
      kind: 'number',
      unit: '%',
      default: 1,
      min: 0,
      max: 50,
      fraction: true,
      why: 'Share of datagrams lost between datacenters.',
    },
  },
  make: ({ nodes: count, loss }) => {
    const [publishAt, crashAt] = [SETTLED + 5000, SETTLED + 15_000]
    const publish = { kind: 'publish', node: 'n2', key: 'answer', value: '42' } as const
    const steps: FaultStep[] = [
      { at: publishAt, fault: publish },
      { at: crashAt, fault: { kind: 'crash', nodes: [nodeName(count - 1)] } },
    ]
    const far = between.map(({ between: ends, median }) => ({
      between: ends,
      link: { delay: { kind: 'lognormal', median, sigma: 0.1 }, loss: loss / 100 } as const,
    }))
    return scenarioOf('wan', {
      nodes: nodesOf(count, { dcs: DCS }),
      links: far,
      settings: { profile: 'wan' },
      steps,
      trouble: crashAt,
      calm: 60_000,
    })
  },
})
