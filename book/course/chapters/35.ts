/** Break it: the reader's own fault and promise, in a small swarm of whole nodes. */
import { Random } from '../../../src/base/random.js'
import type * as solution from '../solution/trouble.js'
import { chapterOf, type Check, type Verdict } from '../chapter.js'
import type { Cluster, MakeCluster } from '../given/cluster.js'
import { shipped } from '../given/shipped.js'

const RUNS = 3
const NODES = 8

/** In each run another node is struck, at another moment of its work. */
function swarm({ strike, broken }: typeof solution, cluster: MakeCluster, seed: number): Verdict {
  let traces = 0
  for (let run = 0; run < RUNS; run++) {
    const nodes = cluster(NODES, seed * 100 + run)
    nodes.run(10_000)
    const before = nodes.told.length
    strike(nodes, Random.from(seed * 100 + run))
    nodes.run(60_000)
    const wrong = broken(nodes)
    if (wrong !== undefined)
      return {
        ok: false,
        saw: `run ${run + 1}: ${wrong}`,
        at: nodes.now,
        node: nodes.names[0] ?? '',
      }
    const noticed = nodes.told.slice(before).some(({ event }) => event.kind === 'down')
    if (noticed) traces++
  }
  // A fault that nobody notices proves nothing.
  return { ok: traces > 0, saw: `${RUNS} runs, and in ${traces} of them the fault was noticed` }
}

const mine: Check = {
  promise: 'your promise holds for your whole node, whoever is struck',
  question: 'Which part of the node is to mend this? Draw the run with --show.',
  shipped: false,
  run: ({ file, cluster }, seed) => swarm(file('trouble') as typeof solution, cluster, seed),
}

const theirs: Check = {
  promise: 'it holds for the shipped node under the same faults',
  question: 'Have you found a fault of Murmuration, or does the promise ask for too much?',
  shipped: false,
  isSlow: true,
  run: ({ file }, seed) => swarm(file('trouble') as typeof solution, shipped, seed),
}

/** Never takes back that somebody is dead. */
function stubborn(cluster: MakeCluster): MakeCluster {
  return (...how) => {
    const nodes = cluster(...how)
    const without = (): Cluster['told'] => nodes.told.filter(({ event }) => event.kind !== 'up')
    return Object.defineProperty(Object.create(nodes) as Cluster, 'told', { get: without })
  }
}

const bites: Check = {
  promise: 'it convicts a node that never takes back a death',
  question: 'A promise that nothing can break is none. Does yours look at what the nodes told?',
  shipped: false,
  run: ({ file, cluster }, seed) => {
    const { ok, saw } = swarm(file('trouble') as typeof solution, stubborn(cluster), seed)
    const isConvicted = !ok && saw.startsWith('run ')
    return { ok: isConvicted, saw: isConvicted ? 'convicted' : 'acquitted' }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 35,
  title: 'Fault injection',
  file: 'trouble',
  checks: [mine, theirs, bites],
  planted: [
    {
      bug: 'a promise that nothing can break',
      breaks: 'it convicts',
      plant: (file) => ({ ...file, broken: () => undefined }),
    },
    {
      bug: 'a fault that nobody notices',
      breaks: 'your promise holds',
      plant: (file) => ({ ...file, strike: () => undefined }),
    },
  ],
})
