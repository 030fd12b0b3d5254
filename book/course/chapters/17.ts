/** Chapter 17: rumors spread node metadata, and anti-entropy delivers what they missed. */
import type { Millis } from '../../../src/base/machine.ts'
import type * as solution from '../solution/facts.ts'
import { chapterOf, type Check, type Draft } from '../chapter.ts'
import type { Cluster } from '../given/cluster.ts'
import type { Start } from '../given/node.ts'
import { repeatIfUnlucky } from '../luck.ts'
import { hashOf } from '../solution/facts.ts'

const ROUND = 1000

/** The values of a key that each node emitted, in order, by node name. */
function listUpdates(
  { told, names }: Cluster,
  key: string,
): Map<string, { at: number; value: string }[]> {
  const heard = new Map(names.map((name) => [name, [] as { at: number; value: string }[]]))
  for (const { at, by, event } of told)
    if (event.kind === 'fact' && event.key === key) heard.get(by)?.push({ at, value: event.value })
  return heard
}

/** Contains spaces and a slash, to test escaping. */
const VALUE = '90 % of disk /var'

const spreads: Check = {
  promise: 'an update reaches all 20 nodes within 10 rounds',
  question: 'Does a node forward what it has learned, and for long enough?',
  shipped: false,
  run: repeatIfUnlucky(({ cluster }, seed) => {
    const nodes = cluster(20, seed)
    for (const name of nodes.names) nodes.ask(name, 'facts', 'publish', 'zone', 'east')
    nodes.run(30 * ROUND)
    nodes.ask('n5', 'facts', 'publish', 'load', VALUE)
    nodes.run(20 * ROUND)
    const first = [...listUpdates(nodes, 'load')].map(([name, [one]]) => ({ name, ...one }))
    const missing = first.filter(({ at }) => at === undefined)
    if (missing.length > 0)
      return {
        ok: false,
        saw: `${missing.length} never get it`,
        since: 30 * ROUND,
        node: missing[0]?.name ?? 'n5',
      }
    const odd = first.find(({ value }) => value !== VALUE)
    if (odd !== undefined)
      return { ok: false, saw: `${odd.name} received "${VALUE}" as "${odd.value}"`, node: odd.name }
    const last = Math.max(...first.map(({ at }) => at ?? Infinity)) / ROUND - 30
    // A rumor can miss one node for many rounds.
    return { ok: last <= 10, saw: `the last after ${last.toFixed(1)} rounds`, mayBeLuck: true }
  }),
}

/** Every link works in one direction only, so no reply arrives. */
const forwardsRumors: Check = {
  promise: 'with one-way links, an update still reaches 15 of 20 nodes',
  question: 'A node has learned a new fact. Does it push that fact to others?',
  shipped: false,
  run: repeatIfUnlucky(({ cluster }, seed) => {
    const nodes = cluster(20, seed)
    nodes.run(10 * ROUND)
    for (const [i, name] of nodes.names.entries()) {
      const before = Array.from({ length: 10 }, (_, j) => nodes.names[(i + 10 + j) % 20] ?? name)
      // Between nodes that are ten apart, only the one in the first half can send.
      const to = i < 10 ? before.slice(1) : before
      nodes.fault({ kind: 'cut', from: [name], to, span: 40 * ROUND })
    }
    nodes.ask('n5', 'facts', 'publish', 'load', VALUE)
    nodes.run(30 * ROUND)
    const heard = [...listUpdates(nodes, 'load').values()].filter(({ length }) => length > 0).length
    // The owner, or the first node that it tells, may spend all transmissions on links that are cut.
    const mayBeLuck = heard <= 3
    return { ok: heard >= 15, saw: `it reaches ${heard}`, at: nodes.now, node: 'n5', mayBeLuck }
  }),
}

/** The keys of this check. Other modules publish facts too. */
const KEYS = ['zone', 'load']

const repairs: Check = {
  promise: 'a node that was partitioned for a minute has all 40 facts 20 s later',
  question: 'A node has missed updates that nobody sends again. How can it find what it lacks?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(20, seed)
    nodes.run(5 * ROUND)
    nodes.fault({ kind: 'partition', sides: [['n4']], span: 60 * ROUND })
    for (const name of nodes.names)
      for (const key of KEYS) nodes.ask(name, 'facts', 'publish', key, `${key}-${name}`)
    nodes.run(80 * ROUND)
    const known = new Map(nodes.names.map((name) => [name, new Set<string>()]))
    for (const { at, by, event } of nodes.told) {
      if (event.kind !== 'fact' || !KEYS.includes(event.key)) continue
      const owner = nodes.names.find((name) => nodes.addressOf(name) === event.of) ?? event.of
      if (event.value !== `${event.key}-${owner}`)
        return { ok: false, saw: `${owner} never published "${event.value}"`, at, node: by }
      known.get(by)?.add(`${event.of} ${event.key}`)
    }
    const counts = [...known].map(([name, { size }]) => ({ name, size }))
    const { name, size } = counts.reduce((least, each) => (each.size < least.size ? each : least))
    return { ok: size === 40, saw: `the minimum is ${size}, on ${name}`, at: nodes.now, node: name }
  },
}

const keepsOrder: Check = {
  promise: 'with lost, duplicated and late messages, no value replaces a newer one',
  question: 'If a message is late, what shows that it is old? If it is lost, who sends another?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const link = { loss: 0.1, repeated: 0.5, late: 0.1, lateMax: 8 * ROUND }
    const nodes = cluster(12, seed, { link })
    for (let value = 1; value <= 12; value++) {
      nodes.ask('n1', 'facts', 'publish', 'load', String(value))
      nodes.run(2 * ROUND)
    }
    nodes.run(20 * ROUND)
    let taken = 0
    for (const [name, heard] of listUpdates(nodes, 'load')) {
      const back = heard.findIndex(({ value }, i) => Number(value) < Number(heard[i - 1]?.value))
      const before = heard[back - 1]
      const after = heard[back]
      if (before !== undefined && after !== undefined)
        return {
          ok: false,
          saw: `${name} had ${before.value} and took ${after.value}`,
          since: Math.max(0, after.at - link.lateMax),
          at: after.at,
          node: name,
        }
      if (heard.at(-1)?.value !== '12')
        return {
          ok: false,
          saw: `${name} still has ${heard.at(-1)?.value ?? 'nothing'}`,
          since: 22 * ROUND,
          node: name,
        }
      taken += heard.length
    }
    return { ok: taken > 24, saw: `${taken} updates applied, all in order` }
  },
}

const isCheapAtRest: Check = {
  promise: 'at rest, 40 facts cost at most twice the traffic of one',
  question: 'What do you send to a peer that already has all of your facts?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const cost = (facts: number): number => {
      const nodes = cluster(10, seed)
      for (let i = 0; i < facts; i++)
        nodes.ask(nodes.names[i % 10] ?? 'n1', 'facts', 'publish', `key${i}`, 'some-value')
      nodes.run(60 * ROUND)
      const from = nodes.now
      nodes.run(30 * ROUND)
      const sent = nodes.messages.filter(({ at, text }) => at >= from && text.startsWith('facts '))
      return sent.reduce((sum, { text }) => sum + text.length, 0) / 10 / 30
    }
    const one = cost(1)
    const many = cost(40)
    if (one === 0)
      return { ok: false, saw: 'nothing is sent, so a missed update is never detected' }
    const saw = `${one.toFixed(0)} and ${many.toFixed(0)} bytes per second and node`
    return { ok: many <= 2 * one, saw, since: 60 * ROUND }
  },
}

const ownerSendsToAll: Draft<typeof solution> = {
  bug: 'the owner sends each update to all peers, and nobody forwards it',
  section: 'Rumor spreading',
  breaks: 'with lost, duplicated',
  sees: /still has 11/,
  plant: ({ Facts }) => ({
    Facts: class extends Facts {
      private readonly everyone: readonly string[]

      constructor(start: Start) {
        super(start)
        this.everyone = start.peers
      }

      override command(words: readonly string[]): void {
        super.command(words)
        const updates = [...this.rumors.keys()].map((name) => this.encodeFact(name))
        for (const peer of this.everyone) this.send(peer, 'answer', ...updates)
        this.rumors.clear()
      }

      override receive(from: string, words: readonly string[]): void {
        super.receive(from, words)
        this.rumors.clear()
      }
    },
  }),
}

/** The drafts only push, because the text adds replies and counts duplicates after the last one. */
function pushOnly(Facts: typeof solution.Facts): typeof solution.Facts {
  return class extends Facts {
    override receive(from: string, [word = '', ...items]: readonly string[]): void {
      super.receive(from, [word === 'news' ? 'answer' : word, ...items])
    }

    protected override applyUpdate(name: string, fact: { version: number; value: string }): void {
      if (fact.version !== this.known.get(name)?.version) super.applyUpdate(name, fact)
    }
  }
}

const drafts: readonly Draft<typeof solution>[] = [
  {
    bug: 'facts have no versions',
    section: 'Which value is newer?',
    breaks: 'with lost, duplicated',
    sees: /had \d+ and took \d+/,
    plant: ({ Facts }) => ({
      Facts: class extends Facts {
        protected override applyUpdate(name: string, { value }: { value: string }): void {
          super.applyUpdate(name, { version: (this.known.get(name)?.version ?? 0) + 1, value })
        }
      },
    }),
  },
  ownerSendsToAll,
  {
    bug: 'rumors never expire',
    section: 'When to stop',
    breaks: 'at rest',
    sees: /\d+ and \d+ bytes per second/,
    plant: ({ Facts }) => ({
      Facts: class extends Facts {
        protected override countTransmission(name: string): void {
          this.rumors.set(name, (this.rumors.get(name) ?? 0) - 1)
        }
      },
    }),
  },
  {
    bug: 'the round of anti-entropy never comes',
    section: 'Anti-entropy',
    breaks: 'a node that was partitioned',
    sees: /the minimum is 2, on n4/,
    plant: ({ Facts }) => ({
      Facts: class extends Facts {
        override due(now: Millis): void {
          this.round = 0
          super.due(now)
        }
      },
    }),
  },
  {
    bug: 'anti-entropy always sends the whole list of versions',
    section: 'The cost of finding no difference',
    breaks: 'at rest',
    sees: /\d+ and \d+ bytes per second/,
    plant: ({ Facts }) => ({
      Facts: class extends pushOnly(Facts) {
        protected override digest(): string {
          return this.versions().sort().join(',')
        }
      },
    }),
  },
]

export const chapter = chapterOf<typeof solution>({
  number: 17,
  title: 'Gossip dissemination',
  file: 'facts',
  part: {
    name: 'facts',
    ignores: ['up', 'down'],
    line: 'facts: new Facts(start)',
    make: ({ Facts }, start) => new Facts(start),
  },
  checks: [spreads, forwardsRumors, repairs, keepsOrder, isCheapAtRest],
  omission: {
    ...ownerSendsToAll,
    idea: 'every node forwards what it learns',
    breaks: 'with one-way links',
  },
  drafts,
  planted: [
    {
      bug: 'a fact is attributed to the node that forwarded it',
      violates: 'Single writer',
      breaks: 'a node that was partitioned',
      plant: ({ Facts }) => ({
        Facts: class extends Facts {
          override receive(from: string, words: readonly string[]): void {
            const { tell } = this
            this.tell = (event) => {
              tell(event)
              if (event.kind === 'fact') tell({ ...event, of: from })
            }
            super.receive(from, words)
            this.tell = tell
          }
        },
      }),
    },
    {
      bug: 'the value that arrives last is reported',
      violates: 'Monotonicity',
      breaks: 'with lost, duplicated',
      plant: ({ Facts }) => ({
        Facts: class extends Facts {
          override receive(from: string, words: readonly string[]): void {
            super.receive(from, words)
            for (const item of words[0] === 'news' ? words.slice(1) : []) {
              const [of = '', key = '', , value = ''] = item.split('/').map(decodeURIComponent)
              this.tell({ kind: 'fact', of, key, value })
            }
          }
        },
      }),
    },
    {
      bug: 'rumors are not forwarded',
      breaks: 'with one-way links',
      plant: ({ Facts }) => ({
        Facts: class extends Facts {
          override receive(from: string, words: readonly string[]): void {
            super.receive(from, words)
            const own = encodeURIComponent(this.self)
            for (const name of this.rumors.keys())
              if (!name.startsWith(`${own}/`)) this.rumors.delete(name)
          }
        },
      }),
    },
    {
      bug: 'values are not escaped',
      breaks: 'an update reaches all 20',
      plant: ({ Facts }) => ({
        Facts: class extends Facts {
          protected override encodeFact(name: string): string {
            const [owner, key, version, value = ''] = super.encodeFact(name).split('/')
            return [owner, key, version, decodeURIComponent(value)].join('/')
          }
        },
      }),
    },
    {
      bug: 'tables are never compared',
      violates: 'Convergence',
      breaks: 'a node that was partitioned',
      plant: ({ Facts }) => ({
        Facts: class extends Facts {
          override receive(from: string, words: readonly string[]): void {
            if (words[0] !== 'digest') super.receive(from, words)
          }
        },
      }),
    },
    {
      bug: 'only nodes with rumors run anti-entropy',
      breaks: 'a node that was partitioned',
      plant: ({ Facts }) => ({
        Facts: class extends Facts {
          override receive(from: string, words: readonly string[]): void {
            if (words[0] !== 'digest' || this.rumors.size > 0) super.receive(from, words)
          }
        },
      }),
    },
    {
      bug: 'the digest depends on the order in which facts came',
      breaks: 'at rest',
      plant: ({ Facts }) => ({
        Facts: class extends Facts {
          protected override digest(): string {
            return String(hashOf(this.versions().join(' ')))
          }
        },
      }),
    },
    {
      bug: 'a reply triggers another reply',
      breaks: 'at rest',
      plant: ({ Facts }) => ({
        Facts: class extends Facts {
          override receive(from: string, words: readonly string[]): void {
            super.receive(from, words)
            if (words[0] === 'answer') this.send(from, ...words)
          }
        },
      }),
    },
  ],
})
