/** Sold once: the reader's own API between a till and its buyers. The checks never read a message. */
import type { Millis } from '../../../src/base/machine.js'
import { chapterOf, type Check, type Subject } from '../chapter.js'
import type { Cluster, ClusterOptions } from '../given/cluster.js'
import type { Outcome } from '../given/node.js'
import type * as solution from '../solution/orders.js'

/** n1 is the till, with so many packets, and the others buy. */
function shop(
  { cluster, file }: Subject,
  seed: number,
  count: number,
  stock: number,
  options: ClusterOptions = {},
): Cluster {
  const { Till, Buyer } = file('orders') as typeof solution
  const nodes = cluster(count, seed, {
    ...options,
    seeds: 1,
    parts: (start) => {
      const [till] = start.peers
      return { shop: till === undefined ? new Till(start) : new Buyer(start, till) }
    },
  })
  nodes.ask('n1', 'shop', 'deliver', String(stock))
  nodes.run(100)
  return nodes
}

function stockOf(nodes: Cluster): number {
  nodes.ask('n1', 'shop', 'stock')
  nodes.run(100)
  const event = nodes.told.findLast((told) => told.event.kind === 'answer')?.event
  return event?.kind === 'answer' ? Number(event.text) : NaN
}

function outcomesOf({ told }: Cluster): Outcome[] {
  return told.flatMap(({ event }) => (event.kind === 'order' ? [event.outcome] : []))
}

const once: Check = {
  promise: 'messages are lost and repeated, the till restarts, and each order is sold once',
  question:
    'An order comes that was sold already. By what does the till know it, and for how long?',
  shipped: false,
  run: (subject, seed) => {
    const nodes = shop(subject, seed, 3, 1000, {
      link: { loss: 0.1, repeated: 0.5, lateMax: 1000 },
    })
    for (let n = 0; n < 30; n++) {
      for (const buyer of ['n2', 'n3']) nodes.ask(buyer, 'shop', 'order', `o${n}`, '1')
      nodes.run(100)
      if (n % 10 === 5) nodes.fault({ kind: 'restart', nodes: ['n1'], disk: 'kept' })
    }
    nodes.run(10_000)
    const outcomes = outcomesOf(nodes)
    const sold = outcomes.filter((outcome) => outcome === 'sold').length
    const unknown = outcomes.filter((outcome) => outcome === 'unknown').length
    const gone = 1000 - stockOf(nodes)
    const saw = `${outcomes.length} of 60 orders ended, ${sold} as sold, and ${gone} packets are gone`
    const ok = outcomes.length === 60 && sold >= 55 && gone >= sold && gone <= sold + unknown
    return { ok, saw, at: nodes.now }
  },
}

const refusalStays: Check = {
  promise: 'an order is refused at once, and stays so when a copy of it comes after a delivery',
  question: 'The buyer has heard "sold out" and has gone. What does the till remember of that?',
  shipped: false,
  run: (subject, seed) => {
    const nodes = shop(subject, seed, 2, 0)
    nodes.fault({ kind: 'link', link: { repeated: 1, lateMax: 5000 }, span: 1000 })
    for (let n = 0; n < 5; n++) nodes.ask('n2', 'shop', 'order', `o${n}`, '1')
    nodes.run(1000)
    const refused = outcomesOf(nodes).filter((outcome) => outcome === 'sold out').length
    nodes.ask('n1', 'shop', 'deliver', '10')
    nodes.run(10_000)
    const left = stockOf(nodes)
    const saw = `${refused} of 5 are sold out, and ${left} of 10 new packets are left`
    return { ok: refused === 5 && left === 10, saw, at: nodes.now }
  },
}

/** Eight buyers order in the same moment. The till hears them, and nobody hears the till. */
export function unanswered(subject: Subject, seed: number): Cluster {
  const nodes = shop(subject, seed, 9, 100)
  const buyers = nodes.names.slice(1)
  nodes.fault({ kind: 'cut', from: ['n1'], to: buyers, span: 20_000 })
  for (const buyer of buyers) nodes.ask(buyer, 'shop', 'order', 'o1', '1')
  nodes.run(10_000)
  return nodes
}

const silence: Check = {
  promise:
    'no answer comes: buyers ask at most 8 times, not in step, and say `unknown` within 10 s',
  question: 'The till may be overloaded, and may have sold. What helps it, and what is true?',
  shipped: false,
  run: (subject, seed) => {
    const nodes = unanswered(subject, seed)
    const times = nodes.names
      .slice(1)
      .map((buyer) => nodes.messages.filter(({ from }) => from === buyer).map(({ at }) => at))
    const most = Math.max(...times.map(({ length }) => length))
    const lasts = times.map((each): Millis => each.at(-1) ?? 0)
    const spread = Math.round(Math.max(...lasts) - Math.min(...lasts))
    const unknown = outcomesOf(nodes).filter((outcome) => outcome === 'unknown').length
    const saw = `${most} times, the last ones ${spread} ms apart, and ${unknown} of 8 say so`
    return { ok: most <= 8 && spread >= 50 && unknown === 8, saw, at: nodes.now }
  },
}

const MEETINGS = [
  { buyer: 1, till: 2, limit: [], wanted: 'sold' },
  { buyer: 2, till: 1, limit: [], wanted: 'sold' },
  { buyer: 2, till: 2, limit: ['4'], wanted: 'sold' },
  { buyer: 2, till: 2, limit: ['3'], wanted: 'too dear' },
  { buyer: 2, till: 1, limit: ['3'], wanted: 'unsupported' },
] as const

const versions: Check = {
  promise: 'old and new programs trade with each other, and no limit is overlooked',
  question: 'What does a new buyer send that an old till cannot know? Must it, for this order?',
  shipped: false,
  run: (subject, seed) => {
    for (const { buyer, till, limit, wanted } of MEETINGS) {
      const programOf = (name: string): number => (name === 'n1' ? till : buyer)
      const nodes = shop(subject, seed, 2, 10, { programOf })
      nodes.ask('n2', 'shop', 'order', 'o1', '2', ...limit)
      nodes.run(1000)
      const found = `${outcomesOf(nodes).join() || 'nothing'} with ${stockOf(nodes)} left`
      const right = `${wanted} with ${wanted === 'sold' ? 8 : 10} left`
      const saw = `buyer ${buyer}, till ${till}, limit ${limit[0] ?? 'none'}: ${found}, not ${right}`
      if (found !== right) return { ok: false, saw, at: nodes.now }
    }
    return { ok: true, saw: `${MEETINGS.length} meetings` }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 32.1,
  title: 'The client API: retries and idempotency keys',
  file: 'orders',
  checks: [once, refusalStays, silence, versions],
  planted: [
    {
      bug: 'the till remembers no order',
      breaks: 'messages are lost',
      plant: (file) => ({
        ...file,
        Till: class extends file.Till {
          protected override remember(): void {
            // Each message is a new order.
          }
        },
      }),
    },
    {
      bug: 'orders of two buyers are told apart by their id alone',
      breaks: 'messages are lost',
      plant: (file) => ({
        ...file,
        Till: class extends file.Till {
          protected override keyOf(_buyer: string, id: string): string {
            return id
          }
        },
      }),
    },
    {
      bug: 'only sales are remembered',
      breaks: 'an order is refused',
      plant: (file) => ({
        ...file,
        Till: class extends file.Till {
          protected override remember(key: string, outcome: Outcome): void {
            if (outcome === 'sold') super.remember(key, outcome)
          }
        },
      }),
    },
    {
      bug: 'all buyers wait equally long',
      breaks: 'no answer comes',
      plant: (file) => ({
        ...file,
        Buyer: class extends file.Buyer {
          protected override pauseAfter(tries: number): Millis {
            return 2 ** tries * 100
          }
        },
      }),
    },
    {
      bug: 'an old till overlooks what it does not know',
      breaks: 'old and new programs',
      plant: (file) => ({
        ...file,
        Till: class extends file.Till {
          protected override understands(): boolean {
            return true
          }
        },
      }),
    },
  ],
})
