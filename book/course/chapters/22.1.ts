/** One log: three nodes keep the same commands in the same order, and stories that try to part them. */
import type { Millis } from '../../../src/base/machine.js'
import { Random } from '../../../src/base/random.js'
import { chapterOf, type Check, type Subject, type Verdict } from '../chapter.js'
import type { Cluster, ClusterOptions } from '../given/cluster.js'
import type * as solution from '../solution/replica.js'

/** Every message takes as long, so that a story can cut a wire between two of them. */
const STEADY = { delay: { kind: 'uniform', from: 10, to: 10 } } as const
const ALL = ['n1', 'n2', 'n3']

/** Three nodes with this one part, of which n1 leads. */
function three({ cluster, file }: Subject, seed: number, link: ClusterOptions['link']): Cluster {
  const { Replica } = file('replica') as typeof solution
  const nodes = cluster(3, seed, {
    link: link ?? {},
    parts: (start) => ({ log: new Replica(start) }),
  })
  nodes.ask('n1', 'log', 'stand')
  nodes.run(300)
  return nodes
}

/** The first place at which two commands were told; else whether all three have told these. */
function verdictOn({ told, now }: Cluster, wanted: readonly string[]): Verdict {
  const places = new Map<number, { by: string; command: string }>()
  const known = new Set<string>()
  for (const { at, by, event } of told) {
    if (event.kind !== 'entry') continue
    const { place, command } = event
    const first = places.get(place) ?? { by, command }
    places.set(place, first)
    known.add(`${by} ${command}`)
    const saw = `place ${place} is "${first.command}" to ${first.by} and "${command}" to ${by}`
    if (first.command !== command) return { ok: false, saw, at, node: by }
  }
  for (const node of ALL)
    for (const command of wanted)
      if (!known.has(`${node} ${command}`))
        return { ok: false, saw: `${node} never told "${command}"`, at: now, node }
  const log = [...places].sort(([a], [b]) => a - b).map(([, { command }]) => command)
  return { ok: true, saw: log.length > 8 ? `${log.length} entries` : log.join(' ') }
}

function alone(nodes: Cluster, name: string, span: Millis): void {
  nodes.fault({ kind: 'partition', sides: [[name]], span })
}

function put(nodes: Cluster, command: string): void {
  // Whoever does not lead ignores it.
  for (const name of ALL) nodes.ask(name, 'log', 'put', command)
}

/** It stands, three times if need be, and the run stops when it leads or has lost. */
function elect(nodes: Cluster, name: string): void {
  const from = nodes.told.length
  const leads = (): boolean => nodes.told.slice(from).some(({ event }) => event.kind === 'leads')
  for (let tries = 0; tries < 3 && !leads(); tries++) {
    nodes.ask(name, 'log', 'stand')
    for (let waited = 0; waited < 50 && !leads(); waited++) nodes.run(1)
  }
}

/** Lets all find each other, and writes once more. */
function ending(nodes: Cluster, ...wanted: readonly string[]): Verdict {
  nodes.run(6000)
  put(nodes, 'last')
  nodes.run(3000)
  return verdictOn(nodes, [...wanted, 'last'])
}

const inOrder: Check = {
  promise: 'three nodes tell the same 20 commands, though messages are lost, late and repeated',
  question: 'An `append` comes a second time, when later entries are there. What becomes of them?',
  shipped: false,
  run: (subject, seed) => {
    const nodes = three(subject, seed, {})
    nodes.fault({ kind: 'link', link: { loss: 0.2, repeated: 0.5, lateMax: 500 }, span: 2000 })
    const commands = Array.from({ length: 20 }, (_, i) => `c${i + 1}`)
    for (const command of commands) {
      put(nodes, command)
      nodes.run(50)
    }
    return ending(nodes, ...commands)
  },
}

/** n1 is cut off and takes two commands that nobody else hears of; n2 leads meanwhile, and then n3. */
export function deposed(subject: Subject, seed: number): Cluster {
  const nodes = three(subject, seed, STEADY)
  put(nodes, 'tea')
  nodes.run(300)
  alone(nodes, 'n1', 900)
  for (const command of ['lost', 'lost-too']) nodes.ask('n1', 'log', 'put', command)
  nodes.run(200)
  elect(nodes, 'n2')
  for (const command of ['milk', 'jam']) nodes.ask('n2', 'log', 'put', command)
  nodes.run(400)
  elect(nodes, 'n3')
  return nodes
}

const overwritten: Check = {
  promise: 'a leader is cut off and writes on; what only it has is replaced when it is back',
  question: 'Its log is as long as the leader expects. Is it the same log?',
  shipped: false,
  run: (subject, seed) => ending(deposed(subject, seed), 'tea', 'milk', 'jam'),
}

const behind: Check = {
  promise: 'a node that has missed a committed entry stands for election, and the entry stays',
  question: 'One node of each majority has the entry. How can it keep such a candidate away?',
  shipped: false,
  run: (subject, seed) => {
    const nodes = three(subject, seed, STEADY)
    alone(nodes, 'n3', 300)
    put(nodes, 'tea')
    nodes.run(300)
    alone(nodes, 'n1', 600)
    elect(nodes, 'n3')
    return ending(nodes, 'tea')
  },
}

/** Figure 8 of Raft's paper, with three nodes. n1 is cut off for the second time after `cut`. */
function twiceElected(subject: Subject, seed: number, cut: Millis): Verdict {
  const nodes = three(subject, seed, STEADY)
  const wire = (from: string, to: string, span: Millis): void => {
    nodes.fault({ kind: 'cut', from: [from], to: [to], span })
  }
  wire('n1', 'n3', 3000)
  wire('n3', 'n1', 3000)
  wire('n1', 'n2', 100)
  nodes.ask('n1', 'log', 'put', 'tea')
  // n3 wins, and nobody hears its first entry.
  nodes.fault({ kind: 'lag', from: ['n2'], to: ['n3'], by: 20, span: 50 })
  nodes.ask('n3', 'log', 'stand')
  nodes.run(25)
  alone(nodes, 'n3', 500)
  nodes.run(75)
  elect(nodes, 'n1')
  nodes.run(cut)
  alone(nodes, 'n1', 3000)
  nodes.run(500)
  elect(nodes, 'n3')
  return ending(nodes)
}

const oldTerm: Check = {
  promise: 'a leader copies an entry of an earlier term to a majority, and is cut off',
  question: 'Two of three have it. Can the third still be elected, and what would it do then?',
  shipped: false,
  run: (subject, seed) => {
    const cuts = Array.from({ length: 12 }, (_, i) => i * 8)
    for (const cut of cuts) {
      const verdict = twiceElected(subject, seed, cut)
      if (!verdict.ok) return verdict
    }
    return { ok: true, saw: `at ${cuts.length} moments, and no place has two commands` }
  },
}

const slowDisk: Check = {
  promise: 'a follower restarts before its disk has an entry, and no place has two commands',
  question: 'A follower says `has`, and restarts. Does it still have it?',
  shipped: false,
  run: (subject, seed) => {
    const nodes = three(subject, seed, STEADY)
    alone(nodes, 'n3', 200)
    nodes.fault({ kind: 'disk', nodes: ['n2'], storing: 'hangs', span: 200 })
    put(nodes, 'tea')
    nodes.run(200)
    alone(nodes, 'n1', 600)
    nodes.fault({ kind: 'restart', nodes: ['n2'], disk: 'kept' })
    elect(nodes, 'n3')
    return ending(nodes)
  },
}

const byChance: Check = {
  promise: 'no place has two commands, though nodes restart and are cut off by chance',
  question: 'Mend the stories above first. If they hold: what does a node know after a restart?',
  shipped: false,
  isSlow: true,
  run: (subject, seed) => {
    const RUNS = 10
    for (let run = 0; run < RUNS; run++) {
      const random = Random.from(seed * 100 + run)
      const nodes = three(subject, seed * 100 + run, {})
      for (let step = 0; step < 40; step++) {
        const [name, what] = [random.pick(ALL), random.int(3)]
        put(nodes, `c${step}`)
        nodes.run(random.between(1, 30))
        if (what === 0) nodes.fault({ kind: 'restart', nodes: [name], disk: 'kept' })
        if (what === 1) alone(nodes, name, 200)
        if (what === 2) elect(nodes, name)
        nodes.run(random.between(1, 100))
      }
      const verdict = ending(nodes)
      if (!verdict.ok) return verdict
    }
    return { ok: true, saw: `${RUNS} runs` }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 22.1,
  title: 'Raft log replication',
  file: 'replica',
  checks: [inOrder, overwritten, behind, oldTerm, slowDisk, byChance],
  planted: [
    {
      bug: 'any candidate gets a vote',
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
      breaks: 'a leader copies an entry',
      plant: ({ Replica }) => ({
        Replica: class extends Replica {
          protected override isOwn(): boolean {
            return true
          }
        },
      }),
    },
    {
      bug: 'a follower looks at the length of its log, and not at the term',
      breaks: 'a leader is cut off and writes on',
      plant: ({ Replica }) => ({
        Replica: class extends Replica {
          protected override fits({ length }: { length: number }): boolean {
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
      breaks: 'no place has two commands',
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
