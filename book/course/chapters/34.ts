/** Three in the morning: sick clusters, of which the reader's doctor sees only what nodes count. */
import type { Millis } from '../../../src/base/machine.js'
import { Random } from '../../../src/base/random.js'
import type { Disturbance } from '../../../simulations/disturbance.js'
import type * as solution from '../solution/doctor.js'
import { chapterOf, type Check } from '../chapter.js'
import type { Cluster } from '../given/cluster.js'
import type { Report } from '../given/counters.js'

type Cause = solution.Cause
/** What befalls the first of these, or the first two, every STEP anew. */
type Illness = (names: readonly string[]) => readonly Disturbance[]

const NODES = 6
const STEP: Millis = 5000
/** Half a minute until the operator asks. */
const STEPS = 6

const illnesses: Readonly<Record<Cause, Illness>> = {
  ended: ([ill = '']) => [{ kind: 'crash', nodes: [ill] }],
  off: ([ill = '']) => [{ kind: 'outage', nodes: [ill] }],
  restarts: ([ill = '']) => [{ kind: 'restart', nodes: [ill], disk: 'kept' }],
  stalls: ([ill = '']) => [{ kind: 'stall', nodes: [ill], span: 3000 }],
  clock: ([ill = '']) => [{ kind: 'drift', nodes: [ill], rate: 1.5, span: STEP }],
  deaf: ([ill = '', ...others]) => [{ kind: 'cut', from: others, to: [ill], span: STEP }],
  mute: ([ill = '', ...others]) => [{ kind: 'cut', from: [ill], to: others, span: STEP }],
  lossy: ([ill = '']) => [{ kind: 'lossy', nodes: [ill], way: 'both', share: 0.5, span: STEP }],
  wire: ([one = '', other = '']) => [
    { kind: 'cut', from: [one], to: [other], span: STEP },
    { kind: 'cut', from: [other], to: [one], span: STEP },
  ],
  parted: ([one = '', other = '']) => [{ kind: 'partition', sides: [[one, other]], span: STEP }],
}

function reportsOf(nodes: Cluster, faults: readonly Disturbance[]): readonly Report[] {
  nodes.run(2 * STEP)
  nodes.reports()
  for (let step = 0; step < STEPS; step++) {
    faults.forEach(nodes.fault)
    nodes.run(STEP)
  }
  return nodes.reports()
}

const said = (found: solution.Diagnosis | undefined): string =>
  found === undefined ? 'nothing' : `${found.cause} ${found.nodes.join(' ')}`

/** Shows the doctor one cluster that is well, and one with each of these. */
function exam(causes: readonly Cause[]): Check['run'] {
  return ({ file, cluster }, seed) => {
    const { diagnose } = file('doctor') as typeof solution
    const random = Random.from(seed)
    const well = said(diagnose(reportsOf(cluster(NODES, seed), [])))
    if (well !== 'nothing') return { ok: false, saw: `a healthy cluster: "${well}"` }
    for (const cause of causes) {
      const nodes = cluster(NODES, seed)
      const names = [...nodes.names]
      random.shuffle(names)
      const ill = names.slice(0, cause === 'wire' || cause === 'parted' ? 2 : 1)
      const wanted = `${cause} ${ill.sort().join(' ')}`
      const found = said(diagnose(reportsOf(nodes, illnesses[cause](names))))
      if (found !== wanted) return { ok: false, saw: `"${found}" was "${wanted}"` }
    }
    return { ok: true, saw: `all ${causes.length}, and nothing in a healthy one` }
  }
}

const namesProcesses: Check = {
  promise: 'it names the node, and what is wrong with its process or its machine',
  question: 'Which of its numbers would be the same if only the network were ill?',
  shipped: false,
  run: exam(['ended', 'off', 'restarts', 'stalls', 'clock']),
}

const namesWires: Check = {
  promise: 'it names who cannot hear, who is not heard, and where nothing passes',
  question: 'Every way has two ends. What has the one sent, and what has the other heard?',
  shipped: false,
  run: exam(['deaf', 'mute', 'lossy', 'wire', 'parted']),
}

export const chapter = chapterOf<typeof solution>({
  number: 34,
  title: 'Diagnosing failures',
  file: 'doctor',
  checks: [namesProcesses, namesWires],
  planted: [
    {
      bug: 'who hears nothing is said to be silent',
      breaks: 'it names who cannot hear',
      plant: ({ diagnose }) => ({
        diagnose: (reports: readonly Report[]) => {
          const found = diagnose(reports)
          return found?.cause === 'deaf' ? { ...found, cause: 'mute' } : found
        },
      }),
    },
    {
      bug: 'something is wrong with every cluster',
      breaks: 'it names the node',
      plant: ({ diagnose }) => ({
        diagnose: (reports: readonly Report[]) =>
          diagnose(reports) ?? { cause: 'lossy', nodes: [reports[0]?.name ?? ''] },
      }),
    },
  ],
})
