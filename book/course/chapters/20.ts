/** Coming, going, coming back: seeds, lives, and the memory of those that left. */
import type * as solution from '../solution/members.js'
import { chapterOf, type Check } from '../chapter.js'
import type { Cluster } from '../given/cluster.js'
import type { Told } from '../given/node.js'
import { Facts } from '../solution/facts.js'

const SEEDS = { seeds: 2 }

/** Whom a node lists, by name. */
export function listOf(nodes: Cluster, name: string): string[] {
  const from = nodes.told.length
  nodes.ask(name, 'facts', 'list')
  const answers = nodes.told.slice(from).flatMap(({ by, event }) => {
    return by === name && event.kind === 'answer' ? [event.text.split(',')] : []
  })
  return nodes.names.filter((each) => answers[0]?.includes(nodes.addressOf(each)))
}

const joins: Check = {
  promise: 'twenty start by two seeds, and each lists all twenty within 15 s',
  question: 'A node knows two others. From whom can it hear of the rest, and who hears of it?',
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
  promise: 'then both seeds end, and news still reaches the other eighteen',
  question:
    'To whom does a node tell facts: to those that it was given, or to all of whom it has heard?',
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
    return { ok: heard.size === 18, saw: `${heard.size} hear it`, at: nodes.now, node: 'n20' }
  },
}

const restarts: Check = {
  promise: 'ten restart one after the other, and all believe what each says in its new life',
  question: 'A new process counts its versions from 1 again. How do others know that it is newer?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(10, seed, SEEDS)
    const release = (name: string, value: string): void =>
      nodes.ask(name, 'facts', 'publish', 'release', value)
    for (const name of nodes.names) release(name, 'old')
    nodes.run(15_000)
    for (const name of nodes.names) {
      // The first of two restarts ends before its slow disk has written anything.
      nodes.fault({ kind: 'writes', nodes: [name], most: 4000, span: 500 })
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
      const saw = `${right} of 100 are right; ${by} believes "${wrong[1]}" of ${whose}, which says "new"`
      return { ok: false, saw, at: nodes.now, node: by }
    }
    const listed = Math.min(...nodes.names.map((name) => listOf(nodes, name).length))
    const saw = `${right} of 100 are right, and each lists ${listed} or more`
    return { ok: right === 100 && listed === 10, saw, at: nodes.now }
  },
}

const staysAway: Check = {
  promise: 'one leaves while another is cut off, and 20 s after the cut nobody lists it',
  question: 'One node still says that it is here. What must the others remember to know better?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(10, seed, SEEDS)
    nodes.run(15_000)
    const before = listOf(nodes, 'n10').includes('n9')
    nodes.fault({ kind: 'partition', sides: [['n10']], span: 60_000 })
    // What else it said may be heard after its goodbye.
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
    const saw = wrong.size > 0 ? `${[...wrong].join(', ')} did` : `nobody, and each lists ${left}`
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
  planted: [
    {
      bug: 'others hear of a life before it is on the disk',
      breaks: 'ten restart',
      plant: ({ Members }) => ({
        Members: class extends Members {
          constructor(...[start, factsOf]: ConstructorParameters<typeof Members>) {
            super(start, factsOf)
            this.begin(start.now)
          }
        },
      }),
    },
    {
      bug: 'facts are told to a copy of the list of peers',
      breaks: 'then both seeds end',
      plant: ({ Members }) => ({
        Members: class extends Members {
          constructor(...[start, factsOf]: ConstructorParameters<typeof Members>) {
            super(start, (own) => factsOf({ ...own, peers: [...own.peers] }))
          }
        },
      }),
    },
    {
      bug: 'who has left is forgotten',
      breaks: 'one leaves while another',
      plant: ({ Members }) => ({
        Members: class extends Members {
          protected override learn(told: Told): void {
            super.learn(told)
            this.table = new Map([...this.table].filter(([, { state }]) => state !== 'left'))
          }
        },
      }),
    },
    {
      bug: 'each life is the first',
      breaks: 'ten restart',
      plant: ({ Members }) => ({
        Members: class extends Members {
          constructor(...[start, factsOf]: ConstructorParameters<typeof Members>) {
            super({ ...start, disk: new Map() }, factsOf)
          }
        },
      }),
    },
  ],
})
