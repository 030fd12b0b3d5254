/** Checks for chapter 35: the reader's own fault and property, run with several seeds. */
import { Random } from '../../../src/base/random.js'
import type * as solution from '../solution/faults.js'
import { chapterOf, type Check, type Verdict } from '../chapter.js'
import type { Cluster, MakeCluster } from '../given/cluster.js'
import { shipped } from '../given/shipped.js'

const RUNS = 3
const NODES = 8

/** Runs the fault and the property with several seeds. */
function runSeeds(
  { injectFault, findViolation }: typeof solution,
  cluster: MakeCluster,
  seed: number,
): Verdict {
  let affectedRuns = 0
  for (let run = 0; run < RUNS; run++) {
    const nodes = cluster(NODES, seed * 100 + run)
    nodes.run(10_000)
    const before = nodes.told.length
    injectFault(nodes, Random.from(seed * 100 + run))
    nodes.run(60_000)
    const wrong = findViolation(nodes)
    if (wrong !== undefined)
      return {
        ok: false,
        saw: `run ${run + 1}: ${wrong}`,
        at: nodes.now,
        node: nodes.names[0] ?? '',
      }
    const noticed = nodes.told.slice(before).some(({ event }) => event.kind === 'down')
    if (noticed) affectedRuns++
  }
  // A fault without any effect would test nothing.
  return { ok: affectedRuns > 0, saw: `${RUNS} runs, ${affectedRuns} with a \`down\` event` }
}

const holdsForReader: Check = {
  promise: 'your property holds for your node under your fault',
  question: 'Which module should recover from this? Draw the run with --show.',
  shipped: false,
  run: ({ file, cluster }, seed) => runSeeds(file('faults') as typeof solution, cluster, seed),
}

const holdsForReference: Check = {
  promise: 'it holds for the reference implementation under the same fault',
  question: 'Have you found a bug in Murmuration, or is the property too strict?',
  shipped: false,
  run: ({ file }, seed) => runSeeds(file('faults') as typeof solution, shipped, seed),
}

/** Plants a bug in the events that the property sees. */
function withEvents(nodes: Cluster, change: (nodes: Cluster) => Cluster['told']): Cluster {
  const get = (): Cluster['told'] => change(nodes)
  return Object.defineProperty(Object.create(nodes) as Cluster, 'told', { get })
}

function dropUpEvents({ told }: Cluster): Cluster['told'] {
  return told.filter(({ event }) => event.kind !== 'up')
}

/** Ten seconds before the end, n1 marks n2 down for a second. */
function addFalseAlarm({ told, now, addressOf }: Cluster): Cluster['told'] {
  const peer = addressOf('n2')
  const alarm = [
    { at: now - 10_000, by: 'n1', event: { kind: 'down', peer } },
    { at: now - 9000, by: 'n1', event: { kind: 'up', peer } },
  ] as const
  return [...told, ...alarm].sort((a, b) => a.at - b.at)
}

/** Passes if the property reports a violation once the events are changed in this way. */
function checkDetection(change: (nodes: Cluster) => Cluster['told']): Check['run'] {
  return ({ file, cluster }, seed) => {
    const faulty: MakeCluster = (...how) => withEvents(cluster(...how), change)
    const { ok, saw } = runSeeds(file('faults') as typeof solution, faulty, seed)
    const isDetected = !ok && saw.startsWith('run ')
    return { ok: isDetected, saw: isDetected ? 'detected' : 'not detected' }
  }
}

const detectsEndlessWait: Check = {
  promise: 'it detects a node that never marks a peer as up again',
  question: 'A property that cannot fail tests nothing. Does yours examine the events?',
  shipped: false,
  run: checkDetection(dropUpEvents),
}

const detectsFalseAlarm: Check = {
  promise: 'it detects a false alarm that comes and goes long after the fault',
  question: 'The final state is correct. Was every `down` on the way there true?',
  shipped: false,
  run: checkDetection(addFalseAlarm),
}

export const chapter = chapterOf<typeof solution>({
  number: 35,
  title: 'Fault injection',
  file: 'faults',
  checks: [holdsForReader, holdsForReference, detectsEndlessWait, detectsFalseAlarm],
  omission: {
    idea: 'a test must be able to fail',
    section: 'Fault injection in a deterministic simulator',
    bug: 'the property cannot fail',
    violates: 'Sensitivity',
    breaks: 'it detects a node',
    plant: (file) => ({ ...file, findViolation: () => undefined }),
  },
  planted: [
    {
      bug: 'the property forbids every `down`, even during the fault',
      violates: 'Soundness',
      breaks: 'your property holds',
      plant: (file) => ({
        ...file,
        findViolation: ({ told }: Cluster) => told.find(({ event }) => event.kind === 'down')?.by,
      }),
    },
    {
      bug: 'the property examines only the final state',
      breaks: 'it detects a false alarm',
      plant: (file) => ({
        ...file,
        findViolation: (nodes: Cluster) =>
          file.findViolation(Object.create(nodes, { now: { value: Infinity } }) as Cluster),
      }),
    },
    {
      bug: 'the fault has no effect',
      violates: 'Sensitivity',
      breaks: 'your property holds',
      plant: (file) => ({ ...file, injectFault: () => undefined }),
    },
  ],
})
