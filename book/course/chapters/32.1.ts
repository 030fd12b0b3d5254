/** Checks for chapter 32.1. The reader designs the messages, so no check parses one. */
import type { Millis } from '../../../src/base/machine.ts'
import { chapterOf, type Check, type Subject } from '../chapter.ts'
import type { Cluster, ClusterOptions } from '../given/cluster.ts'
import type { Outcome } from '../given/node.ts'
import type * as solution from '../solution/orders.ts'

/** Starts n1 as the server with the given stock, and the other nodes as clients. */
function startShop(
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

function readStock(nodes: Cluster): number {
  nodes.ask('n1', 'shop', 'stock')
  nodes.run(100)
  const event = nodes.told.findLast((told) => told.event.kind === 'answer')?.event
  return event?.kind === 'answer' ? Number(event.text) : NaN
}

function getOutcomes({ told }: Cluster): Outcome[] {
  return told.flatMap(({ event }) => (event.kind === 'order' ? [event.outcome] : []))
}

const appliesOnce: Check = {
  promise: 'each order takes effect once, despite loss, duplicates and server restarts',
  question:
    'A completed order arrives again. How does the server recognize it, even after a restart?',
  shipped: false,
  run: (subject, seed) => {
    const nodes = startShop(subject, seed, 3, 1000, {
      link: { loss: 0.1, repeated: 0.5, lateMax: 1000 },
    })
    for (let n = 0; n < 30; n++) {
      for (const buyer of ['n2', 'n3']) nodes.ask(buyer, 'shop', 'order', `o${n}`, '1')
      nodes.run(100)
      if (n % 10 === 5) nodes.fault({ kind: 'restart', nodes: ['n1'], disk: 'kept' })
    }
    nodes.run(10_000)
    const outcomes = getOutcomes(nodes)
    const sold = outcomes.filter((outcome) => outcome === 'sold').length
    const unknown = outcomes.filter((outcome) => outcome === 'unknown').length
    const gone = 1000 - readStock(nodes)
    const saw = `${outcomes.length} of 60 orders completed, ${sold} as sold, and the stock fell by ${gone}`
    const ok = outcomes.length === 60 && sold >= 55 && gone >= sold && gone <= sold + unknown
    return { ok, saw, at: nodes.now }
  },
}

const recordsRejections: Check = {
  promise: 'a rejected order stays rejected when a duplicate arrives after new stock',
  question: 'The client was told "sold out". What does the server record of that?',
  shipped: false,
  run: (subject, seed) => {
    const nodes = startShop(subject, seed, 2, 0)
    nodes.fault({ kind: 'link', link: { repeated: 1, lateMax: 5000 }, span: 1000 })
    for (let n = 0; n < 5; n++) nodes.ask('n2', 'shop', 'order', `o${n}`, '1')
    nodes.run(1000)
    const refused = getOutcomes(nodes).filter((outcome) => outcome === 'sold out').length
    nodes.ask('n1', 'shop', 'deliver', '10')
    nodes.run(10_000)
    const left = readStock(nodes)
    const saw = `${refused} of 5 are sold out, and ${left} of 10 new packets are left`
    return { ok: refused === 5 && left === 10, saw, at: nodes.now }
  },
}

/** Eight clients order at the same moment, and all responses are lost. */
export function runWithoutResponses(subject: Subject, seed: number): Cluster {
  const nodes = startShop(subject, seed, 9, 100)
  const buyers = nodes.names.slice(1)
  nodes.fault({ kind: 'cut', from: ['n1'], to: buyers, span: 20_000 })
  for (const buyer of buyers) nodes.ask(buyer, 'shop', 'order', 'o1', '1')
  nodes.run(10_000)
  return nodes
}

const backsOff: Check = {
  promise:
    'without responses, clients try at most 8 times, with jitter, and report `unknown` in 10 s',
  question: 'The server may be overloaded, and may have made the sale. What should a client do?',
  shipped: false,
  run: (subject, seed) => {
    const nodes = runWithoutResponses(subject, seed)
    const times = nodes.names
      .slice(1)
      .map((buyer) => nodes.messages.filter(({ from }) => from === buyer).map(({ at }) => at))
    const most = Math.max(...times.map(({ length }) => length))
    const lasts = times.map((each): Millis => each.at(-1) ?? 0)
    const spread = Math.round(Math.max(...lasts) - Math.min(...lasts))
    const unknown = getOutcomes(nodes).filter((outcome) => outcome === 'unknown').length
    const saw = `${most} attempts, the last ones ${spread} ms apart, and ${unknown} of 8 report it`
    return { ok: most <= 8 && spread >= 50 && unknown === 8, saw, at: nodes.now }
  },
}

const VERSION_CASES = [
  { buyer: 1, till: 2, limit: [], wanted: 'sold' },
  { buyer: 2, till: 1, limit: [], wanted: 'sold' },
  { buyer: 2, till: 2, limit: ['4'], wanted: 'sold' },
  { buyer: 2, till: 2, limit: ['3'], wanted: 'too dear' },
  { buyer: 2, till: 1, limit: ['3'], wanted: 'unsupported' },
] as const

const interoperates: Check = {
  promise: 'old and new versions interoperate, and no price limit is ignored',
  question: 'What does a new client send that an old server cannot know? Does this order need it?',
  shipped: false,
  run: (subject, seed) => {
    for (const { buyer, till, limit, wanted } of VERSION_CASES) {
      const programOf = (name: string): number => (name === 'n1' ? till : buyer)
      const nodes = startShop(subject, seed, 2, 10, { programOf })
      nodes.ask('n2', 'shop', 'order', 'o1', '2', ...limit)
      nodes.run(1000)
      const found = `${getOutcomes(nodes).join() || 'nothing'} with ${readStock(nodes)} left`
      const right = `${wanted} with ${wanted === 'sold' ? 8 : 10} left`
      const saw = `client v${buyer}, server v${till}, limit ${limit[0] ?? 'none'}: ${found}, not ${right}`
      if (found !== right) return { ok: false, saw, at: nodes.now }
    }
    return { ok: true, saw: `${VERSION_CASES.length} combinations` }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 32.1,
  title: 'The client API: retries and idempotency keys',
  file: 'orders',
  checks: [appliesOnce, recordsRejections, backsOff, interoperates],
  omission: {
    idea: 'an idempotency key makes a retry safe',
    section: 'Idempotency keys',
    bug: 'the server records no outcome',
    violates: 'At most once',
    breaks: 'each order takes',
    plant: (file) => ({
      ...file,
      Till: class extends file.Till {
        protected override recordOutcome(): void {
          // Each message is a new order.
        }
      },
    }),
  },
  planted: [
    {
      bug: 'an order without a response is reported as rejected',
      violates: 'Honest outcomes',
      breaks: 'without responses',
      plant: (file) => ({
        ...file,
        Buyer: class extends file.Buyer {
          protected override complete({ id, outcome }: { id: string; outcome: Outcome }): void {
            super.complete({ id, outcome: outcome === 'unknown' ? 'sold out' : outcome })
          }
        },
      }),
    },
    {
      bug: 'the idempotency key does not include the client',
      breaks: 'each order takes',
      plant: (file) => ({
        ...file,
        Till: class extends file.Till {
          protected override getIdempotencyKey(_buyer: string, id: string): string {
            return id
          }
        },
      }),
    },
    {
      bug: 'rejections are not recorded',
      violates: 'Honest outcomes',
      breaks: 'a rejected order',
      plant: (file) => ({
        ...file,
        Till: class extends file.Till {
          protected override recordOutcome(key: string, outcome: Outcome): void {
            if (outcome === 'sold') super.recordOutcome(key, outcome)
          }
        },
      }),
    },
    {
      bug: 'the backoff has no jitter',
      breaks: 'without responses',
      plant: (file) => ({
        ...file,
        Buyer: class extends file.Buyer {
          protected override getBackoff(attempts: number): Millis {
            return 2 ** attempts * 100
          }
        },
      }),
    },
    {
      bug: 'an old server ignores unknown fields',
      violates: 'Compatibility',
      breaks: 'old and new versions',
      plant: (file) => ({
        ...file,
        Till: class extends file.Till {
          protected override hasOnlyKnownFields(): boolean {
            return true
          }
        },
      }),
    },
  ],
})
