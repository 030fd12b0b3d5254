/** Tell one other: facts that reach all by rumors, and a repair for whoever missed them. */
import type * as solution from '../solution/facts.js'
import { chapterOf, type Check } from '../chapter.js'
import type { Cluster } from '../given/cluster.js'
import { hashOf } from '../solution/facts.js'

const ROUND = 1000

/** What each node was told of a key, in order, by its name. */
function heardOf(
  { told, names }: Cluster,
  key: string,
): Map<string, { at: number; value: string }[]> {
  const heard = new Map(names.map((name) => [name, [] as { at: number; value: string }[]]))
  for (const { at, by, event } of told)
    if (event.kind === 'fact' && event.key === key) heard.get(by)?.push({ at, value: event.value })
  return heard
}

/** With spaces and slashes, as people write. */
const VALUE = '90 % of disk /var'

const spreads: Check = {
  promise: 'one of 20 has news, and all know it within 10 rounds',
  question: 'Who heard it last round: does it tell others too? Does who is told answer with news?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(20, seed)
    for (const name of nodes.names) nodes.ask(name, 'facts', 'publish', 'zone', 'east')
    nodes.run(30 * ROUND)
    nodes.ask('n5', 'facts', 'publish', 'load', VALUE)
    nodes.run(20 * ROUND)
    const first = [...heardOf(nodes, 'load')].map(([name, [one]]) => ({ name, ...one }))
    const missing = first.filter(({ at }) => at === undefined)
    if (missing.length > 0)
      return { ok: false, saw: `${missing.length} never did`, node: missing[0]?.name ?? 'n5' }
    const odd = first.find(({ value }) => value !== VALUE)
    if (odd !== undefined)
      return { ok: false, saw: `${odd.name} took "${VALUE}" for "${odd.value}"`, node: odd.name }
    const last = Math.max(...first.map(({ at }) => at ?? Infinity)) / ROUND - 30
    return { ok: last <= 10, saw: `the last after ${last.toFixed(1)} rounds` }
  },
}

/** Between any two nodes messages pass in one direction only, so no question has an answer. */
const passesOn: Check = {
  promise: 'no answer ever arrives, and still at least 15 of 20 hear the news',
  question: 'A node was told something new. Whom does it tell, without being asked?',
  shipped: false,
  isSlow: true,
  run: ({ cluster }, seed) => {
    const nodes = cluster(20, seed)
    nodes.run(10 * ROUND)
    for (const [i, name] of nodes.names.entries()) {
      const before = Array.from({ length: 10 }, (_, j) => nodes.names[(i + 10 + j) % 20] ?? name)
      // Of two that face each other, the first half speaks.
      const to = i < 10 ? before.slice(1) : before
      nodes.fault({ kind: 'cut', from: [name], to, span: 40 * ROUND })
    }
    nodes.ask('n5', 'facts', 'publish', 'load', VALUE)
    nodes.run(30 * ROUND)
    const heard = [...heardOf(nodes, 'load').values()].filter(({ length }) => length > 0).length
    return { ok: heard >= 15, saw: `${heard} do`, at: nodes.now, node: 'n5' }
  },
}

/** Other parts publish facts too. */
const KEYS = ['zone', 'load']

const repairs: Check = {
  promise: 'who was cut off for a minute knows all 40 facts 20 s later',
  question: 'The rumors died down while it was away. How can two nodes find out what one lacks?',
  shipped: false,
  isSlow: true,
  run: ({ cluster }, seed) => {
    const nodes = cluster(20, seed)
    nodes.run(5 * ROUND)
    nodes.fault({ kind: 'partition', sides: [['n4']], span: 60 * ROUND })
    for (const name of nodes.names)
      for (const key of KEYS) nodes.ask(name, 'facts', 'publish', key, `${key}-${name}`)
    nodes.run(80 * ROUND)
    const known = new Map(nodes.names.map((name) => [name, new Set<string>()]))
    for (const { by, event } of nodes.told)
      if (event.kind === 'fact' && KEYS.includes(event.key))
        known.get(by)?.add(`${event.of} ${event.key}`)
    const counts = [...known].map(([name, { size }]) => ({ name, size }))
    const { name, size } = counts.reduce((least, each) => (each.size < least.size ? each : least))
    return { ok: size === 40, saw: `${name} knows the fewest: ${size}`, at: nodes.now, node: name }
  },
}

const keepsOrder: Check = {
  promise: 'messages are lost, repeated and late, and nobody takes an old value after a newer one',
  question: 'A message that was sent first may come last. What in it says which is newer?',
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
    for (const [name, heard] of heardOf(nodes, 'load')) {
      const back = heard.findIndex(({ value }, i) => Number(value) < Number(heard[i - 1]?.value))
      const [before, after] = [heard[back - 1], heard[back]]
      if (before !== undefined && after !== undefined)
        return {
          ok: false,
          saw: `${name} had ${before.value} and took ${after.value}`,
          at: after.at,
          node: name,
        }
      if (heard.at(-1)?.value !== '12')
        return {
          ok: false,
          saw: `${name} still has ${heard.at(-1)?.value ?? 'nothing'}`,
          node: name,
        }
      taken += heard.length
    }
    return { ok: taken > 24, saw: `${taken} values taken, all in order` }
  },
}

const rests: Check = {
  promise: 'when nothing is new, 40 facts cost at most twice what one costs',
  question: 'What do you send to somebody who knows all that you know?',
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
    const [one, many] = [cost(1), cost(40)]
    if (one === 0) return { ok: false, saw: 'no bytes at all, so nobody finds out what it missed' }
    const saw = `${one.toFixed(0)} and ${many.toFixed(0)} bytes a second and node`
    return { ok: many <= 2 * one, saw }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 17,
  title: 'Gossip dissemination',
  file: 'facts',
  part: {
    name: 'facts',
    line: 'facts: new Facts(start)',
    make: ({ Facts }, start) => new Facts(start),
  },
  checks: [spreads, passesOn, repairs, keepsOrder, rests],
  planted: [
    {
      bug: 'who is told tells nobody',
      breaks: 'no answer ever arrives',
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
      bug: 'a value is sent as it was written',
      breaks: 'one of 20 has news',
      plant: ({ Facts }) => ({
        Facts: class extends Facts {
          protected override itemOf(name: string): string {
            const [owner, key, version, value = ''] = super.itemOf(name).split('/')
            return [owner, key, version, decodeURIComponent(value)].join('/')
          }
        },
      }),
    },
    {
      bug: 'tables are never compared',
      breaks: 'who was cut off',
      plant: ({ Facts }) => ({
        Facts: class extends Facts {
          override receive(from: string, words: readonly string[]): void {
            if (words[0] !== 'digest') super.receive(from, words)
          }
        },
      }),
    },
    {
      bug: 'tables are compared only by those that have news',
      breaks: 'who was cut off',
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
      breaks: 'when nothing is new',
      plant: ({ Facts }) => ({
        Facts: class extends Facts {
          protected override digest(): string {
            return String(hashOf(this.versions().join(' ')))
          }
        },
      }),
    },
    {
      bug: 'an answer is answered',
      breaks: 'when nothing is new',
      isSlow: true,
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
