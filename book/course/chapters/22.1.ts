/** Chapter 22.1: scenarios that try to make the logs of three Raft nodes diverge. */
import type { Millis } from '../../../src/base/machine.ts'
import { Random } from '../../../src/base/random.ts'
import { chapterOf, type Check, type Subject, type Verdict } from '../chapter.ts'
import type { Cluster, ClusterOptions } from '../given/cluster.ts'
import type * as solution from '../solution/replica.ts'

/** A constant delay lets a scenario cut a link between two particular messages. */
const STEADY = { delay: { kind: 'uniform', from: 10, to: 10 } } as const
const ALL = ['n1', 'n2', 'n3']

/** Starts three nodes that run only the log module, with n1 as the leader. */
function startCluster(
  { cluster, file }: Subject,
  seed: number,
  link: ClusterOptions['link'],
): Cluster {
  const { Replica } = file('replica') as typeof solution
  const nodes = cluster(3, seed, {
    link: link ?? {},
    parts: (start) => ({ log: new Replica(start) }),
  })
  nodes.ask('n1', 'log', 'stand')
  nodes.run(300)
  return nodes
}

/** Fails if two commands were committed at one index, or if a node lacks a wanted command. */
function checkHistory({ told, now }: Cluster, wanted: readonly string[]): Verdict {
  const places = new Map<number, { by: string; command: string }>()
  const known = new Set<string>()
  for (const { at, by, event } of told) {
    if (event.kind !== 'entry') continue
    const { place, command } = event
    const first = places.get(place) ?? { by, command }
    places.set(place, first)
    known.add(`${by} ${command}`)
    const saw = `index ${place} is "${first.command}" on ${first.by} and "${command}" on ${by}`
    if (first.command !== command) return { ok: false, saw, at, node: by }
  }
  for (const node of ALL)
    for (const command of wanted)
      if (!known.has(`${node} ${command}`))
        return { ok: false, saw: `${node} never committed "${command}"`, at: now, node }
  const log = [...places].sort(([a], [b]) => a - b).map(([, { command }]) => command)
  return { ok: true, saw: log.length > 8 ? `${log.length} entries` : log.join(' ') }
}

function isolate(nodes: Cluster, name: string, span: Millis): void {
  nodes.fault({ kind: 'partition', sides: [[name]], span })
}

function put(nodes: Cluster, command: string): void {
  // Followers ignore the command.
  for (const name of ALL) nodes.ask(name, 'log', 'put', command)
}

/** Makes a node campaign up to three times, and returns as soon as it leads. */
function elect(nodes: Cluster, name: string): void {
  const from = nodes.told.length
  const leads = (): boolean => nodes.told.slice(from).some(({ event }) => event.kind === 'leads')
  for (let tries = 0; tries < 3 && !leads(); tries++) {
    nodes.ask(name, 'log', 'stand')
    for (let waited = 0; waited < 50 && !leads(); waited++) nodes.run(1)
  }
}

/** Lets the cluster recover, writes once more, and checks the history. */
function finishRun(nodes: Cluster, ...wanted: readonly string[]): Verdict {
  nodes.run(6000)
  put(nodes, 'last')
  nodes.run(3000)
  return checkHistory(nodes, [...wanted, 'last'])
}

const inOrder: Check = {
  promise: 'three nodes commit the same 20 commands despite lost, late and duplicated messages',
  question: 'An `append` arrives again after later entries. What happens to those entries?',
  shipped: false,
  run: (subject, seed) => {
    const nodes = startCluster(subject, seed, {})
    nodes.fault({ kind: 'link', link: { loss: 0.2, repeated: 0.5, lateMax: 500 }, span: 2000 })
    const commands = Array.from({ length: 20 }, (_, i) => `c${i + 1}`)
    for (const command of commands) {
      put(nodes, command)
      nodes.run(50)
    }
    return finishRun(nodes, ...commands)
  },
}

/** n1 is partitioned and appends two commands, while n2 and then n3 become the leader. */
export function deposed(subject: Subject, seed: number): Cluster {
  const nodes = startCluster(subject, seed, STEADY)
  put(nodes, 'tea')
  nodes.run(300)
  isolate(nodes, 'n1', 900)
  for (const command of ['lost', 'lost-too']) nodes.ask('n1', 'log', 'put', command)
  nodes.run(200)
  elect(nodes, 'n2')
  for (const command of ['milk', 'jam']) nodes.ask('n2', 'log', 'put', command)
  nodes.run(400)
  elect(nodes, 'n3')
  return nodes
}

const overwritten: Check = {
  promise: 'a partitioned leader appends entries, which are replaced when it returns',
  question: 'Its log is as long as the leader expects. Is it the same log?',
  shipped: false,
  run: (subject, seed) => finishRun(deposed(subject, seed), 'tea', 'milk', 'jam'),
}

const behind: Check = {
  promise: 'a node that has missed a committed entry campaigns, and the entry survives',
  question: 'Every majority includes a node with the entry. How can it block this candidate?',
  shipped: false,
  run: (subject, seed) => {
    const nodes = startCluster(subject, seed, STEADY)
    isolate(nodes, 'n3', 300)
    put(nodes, 'tea')
    nodes.run(300)
    isolate(nodes, 'n1', 600)
    elect(nodes, 'n3')
    return finishRun(nodes, 'tea')
  },
}

/** Figure 8 of the Raft paper with three nodes. n1 is partitioned again after `cut`. */
function twiceElected(subject: Subject, seed: number, cut: Millis): Verdict {
  const nodes = startCluster(subject, seed, STEADY)
  const cutLink = (from: string, to: string, span: Millis): void => {
    nodes.fault({ kind: 'cut', from: [from], to: [to], span })
  }
  cutLink('n1', 'n3', 3000)
  cutLink('n3', 'n1', 3000)
  cutLink('n1', 'n2', 100)
  nodes.ask('n1', 'log', 'put', 'tea')
  // n3 wins, but its first entry reaches no other node.
  nodes.fault({ kind: 'lag', from: ['n2'], to: ['n3'], by: 20, span: 50 })
  nodes.ask('n3', 'log', 'stand')
  nodes.run(25)
  isolate(nodes, 'n3', 500)
  nodes.run(75)
  elect(nodes, 'n1')
  nodes.run(cut)
  isolate(nodes, 'n1', 3000)
  nodes.run(500)
  elect(nodes, 'n3')
  return finishRun(nodes)
}

const oldTerm: Check = {
  promise: 'a leader replicates an entry of an earlier term to a majority, and is partitioned',
  question: 'Two of three have it. Can the third still be elected, and what would it do then?',
  shipped: false,
  run: (subject, seed) => {
    const cuts = Array.from({ length: 12 }, (_, i) => i * 8)
    for (const cut of cuts) {
      const verdict = twiceElected(subject, seed, cut)
      if (!verdict.ok) return verdict
    }
    return { ok: true, saw: `no conflict in ${cuts.length} timings` }
  },
}

const slowDisk: Check = {
  promise: 'a follower restarts before an entry is durable, and the logs still agree',
  question: 'A follower says `has`, and restarts. Does it still have it?',
  shipped: false,
  run: (subject, seed) => {
    const nodes = startCluster(subject, seed, STEADY)
    isolate(nodes, 'n3', 200)
    nodes.fault({ kind: 'disk', nodes: ['n2'], storing: 'hangs', span: 200 })
    put(nodes, 'tea')
    nodes.run(200)
    isolate(nodes, 'n1', 600)
    nodes.fault({ kind: 'restart', nodes: ['n2'], disk: 'kept' })
    elect(nodes, 'n3')
    return finishRun(nodes)
  },
}

const randomFaults: Check = {
  promise: 'the logs agree under random restarts and partitions',
  question: 'Fix the scenarios above first. If they pass, what does a node know after a restart?',
  shipped: false,
  run: (subject, seed) => {
    const RUNS = 10
    for (let run = 0; run < RUNS; run++) {
      const random = Random.from(seed * 100 + run)
      const nodes = startCluster(subject, seed * 100 + run, {})
      for (let step = 0; step < 40; step++) {
        const name = random.pick(ALL)
        const what = random.int(3)
        put(nodes, `c${step}`)
        nodes.run(random.between(1, 30))
        if (what === 0) nodes.fault({ kind: 'restart', nodes: [name], disk: 'kept' })
        if (what === 1) isolate(nodes, name, 200)
        if (what === 2) elect(nodes, name)
        nodes.run(random.between(1, 100))
      }
      const verdict = finishRun(nodes)
      if (!verdict.ok) return verdict
    }
    return { ok: true, saw: `${RUNS} runs` }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 22.1,
  title: 'Raft log replication',
  file: 'replica',
  checks: [inOrder, overwritten, behind, oldTerm, slowDisk, randomFaults],
  omission: {
    idea: 'a leader must have every committed entry, and followers must match its log',
    section: 'The election restriction',
    bug: 'any node may lead, and followers append whatever it sends',
    breaks: 'a node that has missed',
    plant: ({ Replica }) => ({
      Replica: class extends Replica {
        override isFit(): boolean {
          return true
        }

        protected override matchesLog({ length }: { length: number }): boolean {
          return this.election.entries.length >= length
        }
      },
    }),
  },
  planted: [
    {
      bug: 'any candidate gets a vote',
      violates: 'Leader completeness',
      breaks: 'a node that has missed',
      plant: ({ Replica }) => ({
        Replica: class extends Replica {
          override isFit(): boolean {
            return true
          }
        },
      }),
    },
    {
      bug: 'an entry of an earlier term counts once a majority has it',
      violates: 'State machine safety',
      breaks: 'a leader replicates an entry',
      plant: ({ Replica }) => ({
        Replica: class extends Replica {
          protected override isCurrentTerm(): boolean {
            return true
          }
        },
      }),
    },
    {
      bug: 'a follower looks at the length of its log, and not at the term',
      breaks: 'a partitioned leader',
      plant: ({ Replica }) => ({
        Replica: class extends Replica {
          protected override matchesLog({ length }: { length: number }): boolean {
            return this.election.entries.length >= length
          }
        },
      }),
    },
    {
      bug: 'a follower answers before its disk has the entry',
      breaks: 'a follower restarts',
      plant: ({ Replica }) => ({
        Replica: class extends Replica {
          constructor(...[start]: ConstructorParameters<typeof Replica>) {
            super(start)
            this.election.keep = (then) => then()
          }
        },
      }),
    },
    {
      bug: 'nothing is saved',
      breaks: 'the logs agree under',
      plant: ({ Replica }) => ({
        Replica: class extends Replica {
          constructor(...[start]: ConstructorParameters<typeof Replica>) {
            super({ ...start, disk: new Map() })
          }
        },
      }),
    },
  ],
})
