/** Checks for chapter 25: quorum reads and writes, timestamps, and the epoch check. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import type * as solution from '../solution/rows.ts'
import type * as stagesModule from '../solution/stages.ts'
import { chapterOf, type Check, type Draft, type Focus, type Subject } from '../chapter.ts'
import { Clients } from '../clients.ts'
import type { Cluster } from '../given/cluster.ts'
import { isNewer, type Row } from '../given/row.ts'
import { feedRing, RingFeed } from '../ring-feed.ts'

/** Submits a request and runs until it ends. Returns the value read, `acked` or `failed`. */
function perform(nodes: Cluster, by: string, operation: string, ...words: string[]): string {
  const id = `${operation}-${nodes.told.length}-${nodes.now}`
  const from = nodes.told.length
  nodes.ask(by, 'rows', operation, id, ...words)
  for (let waited = 0; waited < 4000; waited += 20) {
    nodes.run(20)
    for (const { event } of nodes.told.slice(from))
      if ('id' in event && event.id === id) return event.kind === 'read' ? event.value : event.kind
  }
  return 'no response'
}

const survivesCrash: Check = {
  promise: 'acknowledged writes survive message loss and the crash of one node',
  question: 'How many of the three replicas have a row when its write is acknowledged?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(5, seed, { link: { loss: 0.2 } })
    const clients = new Clients(nodes, seed)
    clients.write(nodes.names, 2000, 10)
    nodes.fault({ kind: 'crash', nodes: ['n2'] })
    nodes.run(1000)
    const survivors = nodes.names.filter((name) => name !== 'n2')
    return clients.verdict(survivors, 0.8)
  },
}

const readsLatest: Check = {
  promise: 'a read returns the last acknowledged write, although one replica missed it',
  question: 'Two replicas respond with different versions. Which one does the client get?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(3, seed)
    const rounds = 15
    let correct = 0
    for (let round = 0; round < rounds; round++) {
      const [stale = '', writer = ''] = [0, 1].map((i) => nodes.names[(round + i) % 3])
      // Later values sort lower, so the tie-break cannot hide a timestamp that did not rise.
      const value = `${99 - round} cups`
      nodes.fault({ kind: 'partition', sides: [[stale]], span: 100 })
      perform(nodes, writer, 'write', 'tea', value)
      nodes.run(100)
      if (perform(nodes, stale, 'read', 'tea') === value) correct++
    }
    return { ok: correct === rounds, saw: `${correct} of ${rounds} reads` }
  },
}

const ignoresClocks: Check = {
  promise: 'a later write wins, even if the clock of its coordinator is a minute behind',
  question:
    'Each node has its own `now`. Where else can a coordinator get a high enough timestamp?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(5, seed)
    nodes.fault({ kind: 'clock jump', nodes: ['n1'], jump: 60_000 })
    // Each later coordinator restarts first, so that it remembers no timestamp.
    const writes = { n1: 'tea', n2: 'milk', n3: 'juice', n4: 'coffee', n5: 'cocoa' }
    const starts: Millis[] = []
    for (const [by, value] of Object.entries(writes)) {
      starts.push(nodes.now)
      const outcome = perform(nodes, by, 'write', 'breakfast', value)
      nodes.fault({ kind: 'restart', nodes: nodes.names, disk: 'kept' })
      const read = perform(nodes, 'n4', 'read', 'breakfast')
      if (outcome === 'acked' && read === value) continue
      const saw = `${by} wrote ${value} (${outcome}), and the next read returned ${read}`
      return { ok: false, saw, since: starts.at(-2) ?? 0 }
    }
    return { ok: true, saw: '5 of 5 writes' }
  },
}

const ordersConcurrentWrites: Check = {
  promise: 'two concurrent writes both succeed, and all coordinators read the same value',
  question: 'A replica already has a newer version. Does it acknowledge? Are late ones recorded?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(3, seed)
    const keys = Array.from({ length: 10 }, (_, i) => `k${i}`)
    for (const key of keys)
      for (const by of ['n1', 'n2']) nodes.ask(by, 'rows', 'write', `${by}-${key}`, key, by)
    nodes.run(4000)
    const count = (kind: string): number =>
      nodes.told.filter(({ event }) => event.kind === kind).length
    const acked = count('acked')
    const missed = count('missed')
    const agreed = keys.filter((key) => {
      const values = new Set(nodes.names.map((by) => perform(nodes, by, 'read', key)))
      return values.size === 1 && (values.has('n1') || values.has('n2'))
    }).length
    const saw = `${acked} of 20 acknowledged, ${missed} \`missed\` events, ${agreed} of 10 keys agree`
    const ok = acked === 20 && missed === 0 && agreed === keys.length
    const first = nodes.told.find(({ event }) => event.kind === 'missed')
    const key = first?.event.kind === 'missed' ? first.event.key : 'k0'
    return { ok, saw, since: 0, at: first?.at, until: 4000 - 1, about: [key] }
  },
}

const waitsForDisks: Check = {
  promise: 'with every message duplicated, a write succeeds once on two disks and fails on one',
  question: 'Which responses count toward the write quorum, and how often does each count?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(3, seed, { link: { repeated: 1, lateMax: 50 } })
    const outcomes = ['n3', 'n2'].map((name) => {
      const from = nodes.told.length
      nodes.fault({ kind: 'disk', nodes: [name], storing: 'hangs', span: 8000 })
      nodes.ask('n1', 'rows', 'write', `w-${name}`, `k-${name}`, 'tea')
      nodes.run(4000)
      const events = nodes.told.slice(from).flatMap(({ event }) => {
        if (event.kind === 'acked' || event.kind === 'failed') return [event.kind]
        if (event.kind !== 'missed') return []
        return [`missed by ${nodes.names.find((each) => nodes.addressOf(each) === event.copy)}`]
      })
      // A failed write may have reached a replica, so `missed` events are allowed after it.
      return (events[0] === 'failed' ? events[0] : events.join(' and ')) || 'nothing'
    })
    const saw = outcomes.join(', then ')
    const isFirstRight = outcomes[0] === 'acked and missed by n3'
    const ok = isFirstRight && outcomes[1] === 'failed'
    const name = isFirstRight ? 'n2' : 'n3'
    const since = isFirstRight ? 4000 : 0
    return { ok, saw, since, at: since + 3999, about: [`w-${name}`, `k-${name}`] }
  },
}

const checksEpoch: Check = {
  promise: 'a coordinator that missed a ring change catches up within 700 ms, and loses no write',
  question: 'The request reaches the old replicas. How do they know that its ring is outdated?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(7, seed)
    const clients = new Clients(nodes, seed)
    const newMembers = ['n4', 'n5', 'n6']
    clients.change('n1', ['n1', 'n2', 'n3'])
    nodes.run(8000)
    nodes.fault({ kind: 'partition', sides: [['n7']], span: 8000 })
    clients.change('n1', newMembers)
    nodes.run(4000)
    // Paxos informs only the previous members, and the reader may have skipped chapter 24.
    for (const name of newMembers) nodes.ask('n1', 'ballot', 'show', nodes.addressOf(name))
    nodes.run(4001)
    // These writes start before gossip can tell n7 of the new ring.
    clients.write(['n7'], 10, 1)
    nodes.run(700)
    return clients.verdict(newMembers, 1)
  },
}

/** Starts a cluster in which only the check spreads rings. */
function startWithRingFeed(subject: Subject, count: number, seed: number): Cluster {
  const { Rows } = subject.file('rows') as typeof solution
  return subject.cluster(count, seed, {
    parts: (start) => ({ ballot: new RingFeed(), rows: new Rows(start) }),
  })
}

/** n4 coordinates reads, and n1 to n3 are the replicas in every epoch. */
const countsOneEpoch: Check = {
  promise: 'responses from two epochs do not add up to a quorum',
  question: 'One replica has responded, and then the ring changes. What is that response worth?',
  shipped: false,
  run: (subject, seed) => {
    const nodes = startWithRingFeed(subject, 4, seed)
    const feed = (epoch: number, ...to: string[]): void =>
      feedRing(subject, nodes, { epoch, members: ['n1', 'n2', 'n3'], to })
    feed(3, ...nodes.names)
    if (perform(nodes, 'n4', 'write', 'breakfast', 'tea') !== 'acked')
      return { ok: false, saw: 'a write within one epoch fails' }
    feed(6, 'n1', 'n4')
    if (perform(nodes, 'n4', 'read', 'breakfast') !== 'failed')
      return { ok: false, saw: 'a replica that is behind was counted', node: 'n4' }
    // One replica responds in the current epoch, and another in the next.
    const findReadAcross = (epoch: number, next: string): Focus | undefined => {
      const id = `across-${epoch}`
      const since = nodes.now
      nodes.ask('n4', 'rows', 'read', id, 'breakfast')
      nodes.run(500)
      feed(epoch, next, 'n4')
      nodes.run(4000)
      const read = nodes.told.find(({ event }) => event.kind === 'read' && event.id === id)
      return read && { since, at: read.at }
    }
    const early = findReadAcross(9, 'n2')
    if (early) return { ok: false, saw: 'a response from before the change was counted', ...early }
    nodes.fault({ kind: 'lag', from: ['n2'], to: ['n4'], by: 1000, span: 500 })
    const late = findReadAcross(12, 'n3')
    if (late)
      return { ok: false, saw: 'a late response from the previous epoch was counted', ...late }
    return { ok: true, saw: 'each quorum has one epoch' }
  },
}

/** The replicas that are cut off while a key moves from n1, n2 and n3, and the outcome of a write. */
const CUTS = [
  [['n3', 'n6'], 'acked'],
  [['n2', 'n3'], 'failed'],
  [['n5', 'n6'], 'failed'],
] as const

const writesToBothSets: Check = {
  promise: 'while a key moves, a write needs a quorum of its old replicas and one of its new ones',
  question: 'A reader may ask either set. Does `isEnough` apply your rule to each of them?',
  shipped: false,
  run: (subject, seed) => {
    const nodes = startWithRingFeed(subject, 6, seed)
    const { stages } = subject.file('stages') as typeof stagesModule
    for (const [stage, { writes }] of stages.entries()) {
      if (writes.length < 2) continue
      const move = { from: ['n1', 'n2', 'n3'], stage }
      const members = ['n4', 'n5', 'n6']
      feedRing(subject, nodes, { epoch: stage + 1, members, to: nodes.names, move })
      for (const [cut, expected] of CUTS) {
        const end = nodes.now + 4000
        nodes.fault({ kind: 'partition', sides: [cut], span: 4000 })
        const outcome = perform(nodes, 'n1', 'write', 'breakfast', 'tea')
        if (outcome !== expected) {
          const saw = `from n1 n2 n3 to n4 n5 n6, without ${cut.join(' and ')}: ${outcome}`
          return { ok: false, saw, node: 'n1' }
        }
        nodes.run(end - nodes.now + 1)
      }
    }
    return { ok: true, saw: 'two of each are enough, and one is not' }
  },
}

const firstResponseWins: Draft<typeof solution> = {
  bug: 'one response is a quorum',
  violates: 'Freshness',
  breaks: 'acknowledged writes survive',
  section: 'Quorums',
  sees: /stale reads/,
  plant: ({ Rows }) => ({
    Rows: class extends Rows {
      override isEnough(): boolean {
        return true
      }
    },
  }),
}

const drafts: readonly Draft<typeof solution>[] = [
  firstResponseWins,
  {
    bug: "the timestamp is the coordinator's clock",
    violates: 'Freshness',
    breaks: 'a later write wins',
    section: 'Timestamps without clocks',
    sees: /n2 wrote milk \(acked\), and the next read returned tea/,
    plant: ({ Rows }) => ({
      Rows: class extends Rows {
        protected override begin(id: string, request: solution.Request, now: Millis): void {
          const row = { ...request.row, time: now }
          super.begin(id, request.isWrite ? { ...request, phase: 'write', row } : request, now)
        }
      },
    }),
  },
  {
    bug: 'a replica that missed a write is not reported',
    breaks: 'with every message duplicated',
    section: 'The third replica',
    sees: /acked, then failed/,
    plant: ({ Rows }) => ({
      Rows: class extends Rows {
        protected override expire(id: string, request: solution.Request): void {
          super.expire(id, { ...request, isWrite: false })
        }
      },
    }),
  },
  {
    bug: 'the third replica is reported as soon as two have acknowledged',
    breaks: 'two concurrent writes',
    section: 'The third replica',
    sees: /20 `missed` events/,
    plant: ({ Rows }) => ({
      Rows: class extends Rows {
        override receive(from: Address, words: readonly string[], now: Millis): void {
          super.receive(from, words, now)
          const [, , id = ''] = words
          const request = this.requests.get(id)
          if (request?.isCompleted) this.expire(id, request)
        }
      },
    }),
  },
  {
    bug: 'a replica serves requests from another epoch',
    violates: 'One ring per quorum',
    breaks: 'a coordinator that missed',
    section: 'The epoch check',
    sees: /10 of 10 writes acknowledged, 10 lost/,
    plant: ({ Rows }) => ({
      Rows: class extends Rows {
        protected override isOtherEpoch(): boolean {
          return false
        }
      },
    }),
  },
  {
    bug: 'responses are kept when the ring changes',
    violates: 'One ring per quorum',
    breaks: 'responses from two epochs',
    section: 'A ring change during a request',
    sees: /a response from before the change was counted/,
    plant: ({ Rows }) => ({
      Rows: class extends Rows {
        protected override onNewRing(): void {
          // The responses stay.
        }
      },
    }),
  },
]

export const chapter = chapterOf<typeof solution>({
  number: 25,
  title: 'Quorum reads and writes',
  file: 'rows',
  part: {
    name: 'rows',
    above: 'const rows = new Rows(start)',
    line: 'rows',
    make: ({ Rows }, start) => new Rows(start),
  },
  checks: [
    survivesCrash,
    readsLatest,
    ignoresClocks,
    ordersConcurrentWrites,
    waitsForDisks,
    checksEpoch,
    countsOneEpoch,
    writesToBothSets,
  ],
  omission: { ...firstResponseWins, idea: 'every read quorum overlaps every write quorum' },
  drafts,
  planted: [
    {
      bug: 'any two responses are a quorum',
      violates: 'Durability',
      breaks: 'while a key moves',
      plant: ({ Rows }) => ({
        Rows: class extends Rows {
          override isEnough(...[, , responded]: Parameters<solution.Rows['isEnough']>): boolean {
            return responded.size >= 2
          }
        },
      }),
    },
    {
      bug: 'the epoch check applies only to requests',
      violates: 'One ring per quorum',
      breaks: 'responses from two epochs',
      plant: ({ Rows }) => ({
        Rows: class extends Rows {
          override receive(from: Address, words: readonly string[], now: Millis): void {
            const isResponse = words[0] === 'version' || words[0] === 'ack'
            super.receive(from, isResponse ? words.with(1, String(this.ring.epoch)) : words, now)
          }
        },
      }),
    },
    {
      bug: 'a replica does not acknowledge a write that is older than its own version',
      breaks: 'two concurrent writes',
      plant: ({ Rows }) => ({
        Rows: class extends Rows {
          override keep(row: Row, then?: () => void): void {
            if (isNewer(row, this.rows.get(row.key))) super.keep(row, then)
          }
        },
      }),
    },
    {
      bug: 'a replica serves requests from a later epoch',
      violates: 'One ring per quorum',
      breaks: 'responses from two epochs',
      plant: ({ Rows }) => ({
        Rows: class extends Rows {
          protected override isOtherEpoch(epoch: number): boolean {
            return epoch < this.ring.epoch
          }
        },
      }),
    },
    {
      bug: 'a replica acknowledges a write before it is durable',
      violates: 'Durability',
      breaks: 'with every message duplicated',
      plant: ({ Rows }) => ({
        Rows: class extends Rows {
          override keep(row: Row, then?: () => void): void {
            super.keep(row)
            then?.()
          }
        },
      }),
    },
    {
      bug: 'a late response to the read phase counts as an acknowledgement',
      breaks: 'with every message duplicated',
      plant: ({ Rows }) => ({
        Rows: class extends Rows {
          override receive(from: Address, words: readonly string[], now: Millis): void {
            if (words[0] === 'version') super.receive(from, ['ack', ...words.slice(1)], now)
            super.receive(from, words, now)
          }
        },
      }),
    },
    {
      bug: 'a read returns the first response instead of the newest',
      breaks: 'a read returns',
      plant: ({ Rows }) => ({
        Rows: class extends Rows {
          protected override pickNewest(versions: readonly Row[]): Row {
            return versions[0] ?? super.pickNewest(versions)
          }
        },
      }),
    },
  ],
})
