/**
 * Reproduces Figure 11 of the Rapid paper: how often the cut detector proposes too early. Uses the
 * detector of `--compare rapid`.
 */
import { Random } from '../../../src/base/random.ts'
import { CutDetector } from '../../protocols/rapid/cut-detector.ts'
import type { Paper } from './paper.ts'

/** By H, then by L from 1 to 4: the heights of the bars for two failures, in percent. */
const PUBLISHED = [
  [6, ['1.0', '5.8', '16.5', '36.7']],
  [7, ['0.30', '2.05', '6.8', '18.3']],
  [8, ['0.04', '0.59', '2.23', '6.8']],
  [9, ['0.01', '0.12', '0.53', '1.99']],
] as const

const K = 10
const FAILURES = 2
/** 1,000 processes, twenty times. */
const ALERT_ORDERINGS = 20_000

export const rapidConflictsPaper: Paper = {
  name: 'rapid-conflicts',
  source:
    'Suresh, Malkhi, Gopalan, Porto Carreiro and Lokhandwala, "Stable and Consistent Membership at ' +
    'Scale with Rapid", USENIX ATC 2018, Figure 11',
  claim: "The further apart Rapid's watermarks are, the fewer processes propose an incomplete cut.",
  setup:
    'K = 10, and the alerts about two failures reach 1,000 processes in random order, twenty ' +
    'times: as in the paper, which also has 4, 8 and 16 failures.',
  runs: [],
  table: () => ({
    head: ['', 'conflicts, %', 'paper'],
    rows: PUBLISHED.flatMap(([H, bars]) =>
      bars.map((bar, i) => [`H ${H}, L ${i + 1}`, conflictRate(H, i + 1).toFixed(2), bar]),
    ),
  }),
  plot: {
    title: 'Rapid: conflicting proposals',
    unit: '% of processes',
    measuredColumn: 1,
    publishedColumn: 2,
  },
  differences:
    "The paper's values are read from its bars. Here neither of the failed processes observes the " +
    'other, as one of them does in about 2 % of the draws from a thousand.',
}

/** The percentage of alert orderings that lead to an incomplete cut. */
export function conflictRate(H: number, L: number, orders = ALERT_ORDERINGS): number {
  const random = Random.from(1)
  const alerts = Array.from({ length: FAILURES * K }, (_, i) => ({
    subject: { id: Math.floor(i / K), name: '', address: '', started: 0 },
    rings: [i % K],
  }))
  let conflicts = 0
  for (let order = 0; order < orders; order++) {
    random.shuffle(alerts)
    const detector = new CutDetector({ H, L }, () => [])
    for (const alert of alerts) {
      const cut = detector.add([alert], 0)
      if (cut === undefined) continue
      if (cut.length < FAILURES) conflicts++
      break
    }
  }
  return (100 * conflicts) / orders
}
