/**
 * Reproduces Table 1 of the Rapid paper: how many distinct cluster sizes applications see during
 * bootstrap.
 */
import { Random } from '../../../src/base/random.ts'
import { bootstrapScenario } from '../built-in/bootstrap.ts'
import { requireProtocol, createPaperRun, type Paper } from './paper.ts'

const NODE_COUNT = 50

/** The published values are for 1,000 processes. */
const ROWS = [
  ['swim', requireProtocol('swim'), '901 (Memberlist)'],
  ['murmur', requireProtocol('murmur'), '-'],
  ['rapid', requireProtocol('rapid'), '4 (Rapid)'],
] as const

export const rapidPaper: Paper = {
  name: 'rapid',
  source:
    'Suresh, Malkhi, Gopalan, Porto Carreiro and Lokhandwala, "Stable and Consistent Membership at ' +
    'Scale with Rapid", USENIX ATC 2018, Table 1',
  claim:
    'While a cluster forms, Rapid reports a few cluster sizes to applications; others ' +
    'report nearly all.',
  setup: `${NODE_COUNT} nodes that start at once; the paper has 1,000.`,
  runs: ROWS.map(([, variant]) => {
    const built = bootstrapScenario.build({ nodes: NODE_COUNT }, Random.from(1))
    if (built.kind === 'refused') throw new RangeError('the size is valid')
    return createPaperRun(built.scenario, variant, 1)
  }),
  table: (summaries) => ({
    head: ['', `sizes seen, ${NODE_COUNT} nodes`, 'paper, 1,000 processes'],
    rows: ROWS.map(([name, , published], i) => [
      name,
      String(summaries[i]?.['viewSizes'] ?? '-'),
      published,
    ]),
  }),
  plot: {
    title: `Rapid: sizes seen while a cluster forms (${NODE_COUNT} nodes here, 1,000 in the paper)`,
    unit: 'sizes',
    measuredColumn: 1,
    publishedColumn: 2,
  },
  differences:
    'In the simulator, all join requests fall into one batch of alerts, so Rapid admits ' +
    'them in one step. In the paper, a thousand processes took half a minute or more, and ' +
    'the seed on its own counts as a size. murmur runs no consensus on views: it publishes ' +
    'its own once that has been stable for 1.5 s.',
}
