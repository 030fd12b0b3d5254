/** Checks for chapter 34: the reader's function diagnoses injected faults from counters alone. */
import type { Millis } from '../../../src/base/machine.ts'
import { Random } from '../../../src/base/random.ts'
import type { Disturbance } from '../../../simulations/engine/disturbance.ts'
import type * as solution from '../solution/doctor.ts'
import { chapterOf, type Check, type Draft } from '../chapter.ts'
import {
  blameFirstDeadLink,
  blameFirstLossyLink,
  blameUnheardNode,
  withLinksOnly,
} from '../drafts/doctor.ts'
import type { Cluster, MakeCluster } from '../given/cluster.ts'
import type { Report } from '../given/counters.ts'

type Cause = solution.Cause
/** The faults for the first one or two of these nodes. They are injected again at every step. */
type FaultPlan = (names: readonly string[]) => readonly Disturbance[]

const NODE_COUNT = 6
const STEP_MS: Millis = 5000
/** The reports cover half a minute. */
const STEP_COUNT = 6

const FAULT_PLANS: Readonly<Record<Cause, FaultPlan>> = {
  exited: ([target = '']) => [{ kind: 'crash', nodes: [target] }],
  'host-down': ([target = '']) => [{ kind: 'outage', nodes: [target] }],
  'crash-loop': ([target = '']) => [{ kind: 'restart', nodes: [target], disk: 'kept' }],
  pauses: ([target = '']) => [{ kind: 'stall', nodes: [target], span: 3000 }],
  'clock-drift': ([target = '']) => [{ kind: 'drift', nodes: [target], rate: 1.5, span: STEP_MS }],
  'inbound-blocked': ([target = '', ...others]) => [
    { kind: 'cut', from: others, to: [target], span: STEP_MS },
  ],
  'outbound-blocked': ([target = '', ...others]) => [
    { kind: 'cut', from: [target], to: others, span: STEP_MS },
  ],
  'packet-loss': ([target = '']) => [
    { kind: 'lossy', nodes: [target], way: 'both', share: 0.5, span: STEP_MS },
  ],
  'link-down': ([one = '', other = '']) => [
    { kind: 'cut', from: [one], to: [other], span: STEP_MS },
    { kind: 'cut', from: [other], to: [one], span: STEP_MS },
  ],
  partition: ([one = '', other = '']) => [
    { kind: 'partition', sides: [[one, other]], span: STEP_MS },
  ],
}

function collectReports(nodes: Cluster, faults: readonly Disturbance[]): readonly Report[] {
  nodes.run(2 * STEP_MS)
  nodes.reports()
  for (let step = 0; step < STEP_COUNT; step++) {
    faults.forEach(nodes.fault)
    nodes.run(STEP_MS)
  }
  return nodes.reports()
}

/** Returns the reports of a cluster in which n3 has this fault, with n5 if the fault needs two nodes. */
export function observeFault(cluster: MakeCluster, seed: number, cause: Cause): readonly Report[] {
  const faults = FAULT_PLANS[cause](['n3', 'n5', 'n1', 'n2', 'n4', 'n6'])
  return collectReports(cluster(NODE_COUNT, seed), faults)
}

const formatDiagnosis = (found: solution.Diagnosis | undefined): string =>
  found === undefined ? 'nothing' : `${found.cause} ${found.nodes.join(' ')}`

/** Tests the diagnosis on a healthy cluster, and on one cluster for each cause. */
function checkCauses(causes: readonly Cause[]): Check['run'] {
  return ({ file, cluster }, seed) => {
    const { diagnose } = file('doctor') as typeof solution
    const random = Random.from(seed)
    const baseline = formatDiagnosis(diagnose(collectReports(cluster(NODE_COUNT, seed), [])))
    if (baseline !== 'nothing') return { ok: false, saw: `a healthy cluster: "${baseline}"` }
    const mistakes = causes.flatMap((cause) => {
      const nodes = cluster(NODE_COUNT, seed)
      const names = [...nodes.names]
      random.shuffle(names)
      const target = names.slice(0, cause === 'link-down' || cause === 'partition' ? 2 : 1)
      const wanted = `${cause} ${target.sort().join(' ')}`
      const found = formatDiagnosis(diagnose(collectReports(nodes, FAULT_PLANS[cause](names))))
      const saw = `got "${found}", expected "${wanted}"`
      return found === wanted ? [] : [{ saw, run: nodes, node: target[0], since: 2 * STEP_MS }]
    })
    const [first] = mistakes
    if (first !== undefined)
      return { ...first, ok: false, saw: mistakes.map(({ saw }) => saw).join('; ') }
    return { ok: true, saw: `all ${causes.length} causes, and no false alarm` }
  }
}

const diagnosesProcesses: Check = {
  promise: 'faults of a process, a host or a clock are diagnosed',
  question: 'Which fields of a report would be normal if only the network had failed?',
  shipped: false,
  run: checkCauses(['exited', 'host-down', 'crash-loop', 'pauses', 'clock-drift']),
}

const diagnosesNetwork: Check = {
  promise: 'network faults are diagnosed',
  question: 'For each link, what did one end send, and what did the other receive?',
  shipped: false,
  run: checkCauses([
    'inbound-blocked',
    'outbound-blocked',
    'packet-loss',
    'link-down',
    'partition',
  ]),
}

const drafts: readonly Draft<typeof solution>[] = [
  {
    bug: 'a node that nobody hears is down',
    section: 'Observability from both ends of a link',
    breaks: diagnosesNetwork.promise,
    sees: /got "nothing", expected "inbound-blocked n6"/,
    plant: () => ({ diagnose: blameUnheardNode }),
  },
  {
    bug: 'the first dead link is the fault',
    section: 'Many symptoms, one cause',
    breaks: diagnosesNetwork.promise,
    sees: /got "link-down n1 n6", expected "inbound-blocked n6"/,
    plant: () => ({ diagnose: blameFirstDeadLink }),
  },
  {
    bug: 'the sender of the first lossy link is at fault',
    section: 'A link that half works',
    breaks: diagnosesNetwork.promise,
    sees: /got "packet-loss n1", expected "packet-loss n4"/,
    plant: ({ diagnose }) => ({ diagnose: blameFirstLossyLink(diagnose) }),
  },
  {
    bug: 'only the links are examined',
    section: 'When the network is not to blame',
    breaks: diagnosesProcesses.promise,
    sees: /got "inbound-blocked n6", expected "exited n6"/,
    plant: ({ diagnose }) => ({ diagnose: withLinksOnly(diagnose) }),
  },
]

export const chapter = chapterOf<typeof solution>({
  number: 34,
  title: 'Diagnosing failures',
  file: 'doctor',
  checks: [diagnosesProcesses, diagnosesNetwork],
  omission: {
    idea: 'the counters at both ends of a link locate a network fault',
    section: 'Observability from both ends of a link',
    bug: 'each report is read on its own',
    breaks: 'network faults',
    plant: ({ diagnose }) => ({
      diagnose: (reports: readonly Report[]) =>
        reports.map((report) => diagnose([report])).find((found) => found !== undefined),
    }),
  },
  drafts,
  planted: [
    {
      bug: 'blocked inbound traffic is diagnosed as blocked outbound traffic',
      violates: 'One root cause',
      breaks: 'network faults',
      plant: ({ diagnose }) => ({
        diagnose: (reports: readonly Report[]) => {
          const found = diagnose(reports)
          return found?.cause === 'inbound-blocked'
            ? { ...found, cause: 'outbound-blocked' }
            : found
        },
      }),
    },
    {
      bug: 'a healthy cluster gets a diagnosis',
      violates: 'No false alarms',
      breaks: 'faults of a process',
      plant: ({ diagnose }) => ({
        diagnose: (reports: readonly Report[]) =>
          diagnose(reports) ?? { cause: 'packet-loss', nodes: [reports[0]?.name ?? ''] },
      }),
    },
  ],
})
