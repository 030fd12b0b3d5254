/** Chapter 20: seeds, generations, and tombstones for members that left. */
import type * as solution from '../solution/members.ts'
import { chapterOf, type Check } from '../chapter.ts'
import type { Cluster } from '../given/cluster.ts'
import type { NodeEvent } from '../given/node.ts'
import { Facts } from '../solution/facts.ts'

const SEEDS = { seeds: 2 }

/** Returns the names of the members that a node lists. */
export function listOf(nodes: Cluster, name: string): string[] {
  const from = nodes.told.length
  nodes.ask(name, 'facts', 'list')
  const answers = nodes.told.slice(from).flatMap(({ by, event }) => {
    return by === name && event.kind === 'answer' ? [event.text.split(',')] : []
  })
  return nodes.names.filter((each) => answers[0]?.includes(nodes.addressOf(each)))
}

const joins: Check = {
  promise: 'twenty nodes start with two seeds, and each lists all twenty within 15 s',
  question: 'A node knows only the seeds. How does it discover the rest, and they it?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(20, seed, SEEDS)
    let least = 0
    while (least < 20 && nodes.now < 30_000) {
      nodes.run(1000)
      least = Math.min(...nodes.names.map((name) => listOf(nodes, name).length))
    }
    const seconds = (nodes.now / 1000).toFixed(0)
    const saw = least === 20 ? `after ${seconds} s` : `one lists ${least} after ${seconds} s`
    return { ok: least === 20 && nodes.now <= 15_000, saw, at: nodes.now, node: 'n20' }
  },
}

const withoutSeeds: Check = {
  promise: 'after both seeds crash, an update still reaches the other eighteen',
  question: 'Does a node gossip only with its seeds, or with every member that it has discovered?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(20, seed, SEEDS)
    nodes.run(15_000)
    nodes.fault({ kind: 'crash', nodes: ['n1', 'n2'] })
    nodes.ask('n20', 'facts', 'publish', 'load', 'high')
    nodes.run(20_000)
    const heard = new Set(
      nodes.told.flatMap(({ by, event }) =>
        event.kind === 'fact' && event.key === 'load' ? [by] : [],
      ),
    )
    return { ok: heard.size === 18, saw: `it reaches ${heard.size}`, at: nodes.now, node: 'n20' }
  },
}

const restarts: Check = {
  promise: 'after a rolling restart of ten nodes, all have the newest facts',
  question:
    'A restarted node counts versions from 1 again. How do others know that they are newer?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(10, seed, SEEDS)
    const release = (name: string, value: string): void =>
      nodes.ask(name, 'facts', 'publish', 'release', value)
    for (const name of nodes.names) release(name, 'old')
    nodes.run(15_000)
    for (const name of nodes.names) {
      // The first restart is cut short before the slow disk has written anything.
      nodes.fault({ kind: 'slow disk', nodes: [name], maxLatency: 4000, span: 500 })
      nodes.fault({ kind: 'restart', nodes: [name], disk: 'kept' })
      release(name, 'never kept')
      nodes.run(500)
      nodes.fault({ kind: 'restart', nodes: [name], disk: 'kept' })
      nodes.run(1000)
      release(name, 'new')
      nodes.run(4000)
    }
    nodes.run(15_000)
    const last = new Map<string, string>()
    for (const { by, event } of nodes.told)
      if (event.kind === 'fact' && event.key === 'release')
        last.set(`${by} ${event.of}`, event.value)
    const right = [...last.values()].filter((value) => value === 'new').length
    const [wrong] = [...last].filter(([, value]) => value !== 'new')
    if (wrong !== undefined) {
      const [by = '', of = ''] = wrong[0].split(' ')
      const whose = nodes.names.find((name) => nodes.addressOf(name) === of) ?? of
      const saw = `${right} of 100 are right; ${by} has "${wrong[1]}" for ${whose} instead of "new"`
      return { ok: false, saw, at: nodes.now, node: by }
    }
    const listed = Math.min(...nodes.names.map((name) => listOf(nodes, name).length))
    const saw = `${right} of 100 are right, and each lists ${listed} or more`
    return { ok: right === 100 && listed === 10, saw, at: nodes.now }
  },
}

const staysAway: Check = {
  promise: 'a node leaves while another is partitioned, and does not reappear afterwards',
  question:
    'One node still gossips that it is alive. What must the others remember to reject that?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(10, seed, SEEDS)
    nodes.run(15_000)
    const before = listOf(nodes, 'n10').includes('n9')
    nodes.fault({ kind: 'partition', sides: [['n10']], span: 60_000 })
    // This update may arrive after the leave.
    nodes.ask('n9', 'facts', 'publish', 'load', 'low')
    nodes.ask('n9', 'facts', 'leave')
    nodes.run(10_000)
    nodes.fault({ kind: 'crash', nodes: ['n9'] })
    nodes.run(50_000)
    const others = nodes.names.filter((name) => name !== 'n9')
    const wrong = new Set<string>()
    for (let second = 1; second <= 40; second++) {
      nodes.run(1000)
      for (const name of others)
        if ((name !== 'n10' || second > 20) && listOf(nodes, name).includes('n9')) wrong.add(name)
    }
    const left = Math.min(...others.map((name) => listOf(nodes, name).length))
    const saw = wrong.size > 0 ? `${[...wrong].join(', ')} listed it` : `each lists ${left} members`
    return { ok: before && wrong.size === 0 && left === 9, saw, at: nodes.now, node: 'n10' }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 20,
  title: 'Join, leave and restart',
  file: 'members',
  part: {
    name: 'facts',
    line: 'facts: new Members(start, (own) => new Facts(own))',
    make: ({ Members }, start) => new Members(start, (own) => new Facts(own)),
  },
  checks: [joins, withoutSeeds, restarts, staysAway],
  omission: {
    idea: 'each restart begins a new generation',
    section: 'Restarting with a new generation',
    bug: 'every start uses the same generation',
    violates: 'The newest generation wins',
    breaks: 'after a rolling restart',
    plant: ({ Members }) => ({
      Members: class extends Members {
        constructor(...[start, createGossip]: ConstructorParameters<typeof Members>) {
          super({ ...start, disk: new Map() }, createGossip)
        }
      },
    }),
  },
  planted: [
    {
      bug: 'a generation is announced before it is durable',
      violates: 'Unique generations',
      breaks: 'after a rolling restart',
      plant: ({ Members }) => ({
        Members: class extends Members {
          constructor(...[start, createGossip]: ConstructorParameters<typeof Members>) {
            super(start, createGossip)
            this.begin(start.now)
          }
        },
      }),
    },
    {
      bug: 'the gossip module gets a copy of the peer list',
      breaks: 'after both seeds crash',
      plant: ({ Members }) => ({
        Members: class extends Members {
          constructor(...[start, createGossip]: ConstructorParameters<typeof Members>) {
            super(start, (own) => createGossip({ ...own, peers: [...own.peers] }))
          }
        },
      }),
    },
    {
      bug: 'no tombstone is kept',
      violates: 'No resurrection',
      breaks: 'a node leaves while',
      plant: ({ Members }) => ({
        Members: class extends Members {
          protected override learn(told: NodeEvent): void {
            super.learn(told)
            this.table = new Map([...this.table].filter(([, { state }]) => state !== 'left'))
          }
        },
      }),
    },
  ],
})
