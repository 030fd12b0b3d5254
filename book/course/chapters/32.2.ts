/** Checks for chapter 32.2: conditional puts, watches, and a client that routes by the ring. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { chapterOf, type Check, type Subject, type Verdict } from '../chapter.ts'
import { firstRing, type Ring } from '../given/agreed.ts'
import type { Cluster, ClusterOptions } from '../given/cluster.ts'
import type { Change, Put } from '../given/config.ts'
import { Gateway } from '../given/gateway.ts'
import type { Parts } from '../given/node.ts'
import { feedRing, RingFeed } from '../ring-feed.ts'
import type * as solution from '../solution/config.ts'
import type * as replicaModule from '../solution/replica.ts'
import type * as ringModule from '../solution/ring.ts'
import type * as rowsModule from '../solution/rows.ts'

const CONFIG_SERVERS = ['n1', 'n2', 'n3']
export const CONFIG_CLIENTS = ['n4', 'n5', 'n6']
const FAULTY_LINK = { loss: 0.1, repeated: 0.3, lateMax: 1000 }

/** Starts three servers, of which n1 leads the log, and three clients. */
export function startConfigService(
  { cluster, file }: Subject,
  seed: number,
  link: ClusterOptions['link'] = {},
): Cluster {
  const { Replica } = file('replica') as typeof replicaModule
  const { ConfigServer, ConfigClient } = file('config') as typeof solution
  const nodes = cluster(6, seed, {
    link,
    seeds: CONFIG_SERVERS.length,
    parts: (start): Parts =>
      start.founders.includes(start.self)
        ? { log: new Replica(start), config: new ConfigServer() }
        : { config: new ConfigClient(start, start.founders) },
  })
  nodes.ask('n1', 'log', 'stand')
  nodes.run(500)
  return nodes
}

/** Returns the changes that a client's watch has delivered, in order. */
export function getChanges({ told }: Cluster, client: string): (Change & { at: Millis })[] {
  return told.flatMap(({ at, by, event }) =>
    by === client && event.kind === 'config' ? [{ ...event, at }] : [],
  )
}

function getOutcomes({ told }: Cluster, client: string, id: string): string[] {
  return told.flatMap(({ by, event }) =>
    by === client && 'id' in event && event.id === id ? [event.kind] : [],
  )
}

const comparesAndSets: Check = {
  promise: 'of three concurrent puts that expect the same revision, exactly one succeeds',
  question: 'Where is `expected` compared, and what happens when a put is in the log twice?',
  shipped: false,
  run: (subject, seed) => {
    const nodes = startConfigService(subject, seed, FAULTY_LINK)
    const rounds = 6
    for (let round = 0; round < rounds; round++) {
      // Two keys alternate, so the revision of a key is not the latest revision.
      const id = `p${round}`
      const key = `key${round % 2}`
      const expected = Math.max(0, round - 1)
      // The first responses are lost, so every client retries a put that is already applied.
      nodes.fault({ kind: 'cut', from: CONFIG_SERVERS, to: CONFIG_CLIENTS, span: 1200 })
      for (const client of CONFIG_CLIENTS)
        nodes.ask(client, 'config', 'put', id, key, client, String(expected))
      nodes.run(10_000)
      const outcomes = CONFIG_CLIENTS.map(
        (name) => getOutcomes(nodes, name, id).join('+') || 'none',
      )
      const winner = CONFIG_CLIENTS[outcomes.indexOf('acked')]
      const stored = getChanges(nodes, 'n4')[round]?.value ?? 'nothing'
      if (outcomes.toSorted().join() === 'acked,failed,failed' && stored === winner) continue
      const saw = `round ${round + 1}: ${outcomes.join(', ')}; the watch delivered ${stored}`
      return { ok: false, saw, at: nodes.now, node: 'n4' }
    }
    return { ok: true, saw: `${rounds} rounds` }
  },
}

const pushesChanges: Check = {
  promise: 'a watch delivers a change within 100 ms, with at most 2 messages a second when idle',
  question: 'A watch arrives when there is nothing new. What does the server do with it?',
  shipped: false,
  run: (subject, seed) => {
    const nodes = startConfigService(subject, seed)
    let slowest = 0
    for (let i = 0; i < 10; i++) {
      const sentAt = nodes.now
      nodes.ask('n4', 'config', 'put', `p${i}`, `key${i}`, 'on', '0')
      nodes.run(370)
      slowest = Math.max(slowest, (getChanges(nodes, 'n5')[i]?.at ?? Infinity) - sentAt)
    }
    const idleFrom = nodes.now
    nodes.run(10_000)
    const sent = nodes.messages.filter(({ at, from }) => at >= idleFrom && from === 'n5').length
    const delay =
      slowest === Infinity ? 'not delivered in time' : `${slowest.toFixed(0)} ms at most`
    return {
      ok: slowest <= 100 && sent <= 20,
      saw: `${delay}, ${sent} messages in 10 idle seconds`,
    }
  },
}

const resumesWatch: Check = {
  promise: 'watches deliver every revision once and in order, despite crashes and partitions',
  question: 'Which revision does a client ask for after a gap, and which server does it ask?',
  shipped: false,
  run: (subject, seed) => {
    const nodes = startConfigService(subject, seed, FAULTY_LINK)
    const puts = 30
    // n6 misses more changes than fit in one message.
    nodes.fault({ kind: 'partition', sides: [['n6']], span: 14_000 })
    for (let i = 0; i < puts; i++) {
      if (i === 10) nodes.fault({ kind: 'restart', nodes: CONFIG_SERVERS, disk: 'kept' })
      // The clients can still reach n1, but it learns nothing more.
      if (i === 20) nodes.fault({ kind: 'cut', from: ['n2', 'n3'], to: ['n1'], span: 60_000 })
      if (i === 20) nodes.fault({ kind: 'cut', from: ['n1'], to: ['n2', 'n3'], span: 60_000 })
      nodes.ask('n4', 'config', 'put', `p${i}`, `key${i}`, `value${i}`, '0')
      nodes.run(300)
    }
    nodes.run(25_000)
    const format = ({ key, value }: Change): string => `${key}=${value}`
    const reference = getChanges(nodes, 'n4').map(format)
    for (const node of CONFIG_CLIENTS) {
      const changes = getChanges(nodes, node)
      const index = changes.findIndex(
        (change, i) => change.revision !== i + 1 || format(change) !== reference[i],
      )
      if (index < 0 && changes.length === puts) continue
      const saw =
        index < 0
          ? `${node} got ${changes.length} of ${puts} revisions`
          : `event ${index + 1} of ${node} is revision ${changes[index]?.revision}, or differs from that of n4`
      return { ok: false, saw, at: nodes.now, node }
    }
    return { ok: true, saw: `${puts} revisions at each of 3 clients` }
  },
}

const OLD_MEMBERS = ['n1', 'n2', 'n3']
const NEW_MEMBERS = ['n4', 'n5', 'n6']
const DATA_SERVERS = [...OLD_MEMBERS, ...NEW_MEMBERS]
const ROUTING_CLIENT = 'n7'
const KEYS = Array.from({ length: 20 }, (_, i) => `k${i}`)

/** Six servers with the module `rows` and a gateway, and one routing client. */
class RoutingScenario {
  readonly nodes: Cluster
  private readonly subject: Subject
  private epoch = 0
  private members: readonly string[] = []
  private requestCount = 0

  constructor(subject: Subject, seed: number) {
    const { Rows } = subject.file('rows') as typeof rowsModule
    const { Router } = subject.file('config') as typeof solution
    this.subject = subject
    this.nodes = subject.cluster(7, seed, {
      seeds: DATA_SERVERS.length,
      parts: (start): Parts =>
        start.founders.includes(start.self)
          ? { ballot: new RingFeed(), rows: new Rows(start), route: new Gateway(start) }
          : { route: new Router(start, start.founders) },
    })
  }

  /** Gives some servers a new ring, and writes all keys to its members. */
  changeRing(members: readonly string[], to = DATA_SERVERS): void {
    this.members = members
    feedRing(this.subject, this.nodes, { epoch: ++this.epoch, members, to })
    for (const key of KEYS)
      this.nodes.ask(
        to[0] ?? '',
        'rows',
        'write',
        `w${this.requestCount++}`,
        key,
        this.valueOf(key),
      )
    this.nodes.run(100)
  }

  /** Reads every key through the client. Each must be returned once, within `timeout`. */
  readAll(timeout: Millis): Verdict {
    const { nodes } = this
    const from = nodes.told.length
    const batch = this.requestCount++
    for (const key of KEYS) nodes.ask(ROUTING_CLIENT, 'route', 'read', `${batch}-${key}`, key)
    nodes.run(timeout)
    const results = nodes.told
      .slice(from)
      .flatMap(({ by, event }) => (by === ROUTING_CLIENT && event.kind === 'read' ? [event] : []))
    const correct = KEYS.filter((key) => {
      const own = results.filter(({ id }) => id === `${batch}-${key}`)
      return own.length === 1 && own[0]?.value === this.valueOf(key)
    }).length
    const saw = `${correct} of ${KEYS.length} reads returned their value once`
    return { ok: correct === KEYS.length, saw, at: nodes.now, node: ROUTING_CLIENT }
  }

  /** Like `readAll`, but every message of the client must be a read that goes to a replica. */
  readAllDirectly(): Verdict {
    const { nodes } = this
    const { replicasOf, ringOf, tokenOf } = this.subject.file('ring') as typeof ringModule
    const ring = ringOf(firstRing(this.members.map(nodes.addressOf)).members)
    const from = nodes.messages.length
    const verdict = this.readAll(200)
    if (!verdict.ok) return verdict
    const sent = nodes.messages.slice(from).filter((message) => message.from === ROUTING_CLIENT)
    const direct = sent.filter(({ to, text }) => {
      const [, kind, , , key = ''] = text.split(' ')
      return kind === 'read' && replicasOf(ring, tokenOf(key), 3).includes(nodes.addressOf(to))
    }).length
    const saw = `${KEYS.length} reads took ${sent.length} messages, ${direct} of them to a replica`
    return { ...verdict, ok: sent.length === KEYS.length && direct === KEYS.length, saw }
  }

  private valueOf(key: string): string {
    return `${key} in epoch ${this.epoch}`
  }
}

const routesToReplicas: Check = {
  promise: 'the client sends each read straight to a replica, also after a ring change',
  question: 'When does the client fetch the ring, and what does it do with a newer one?',
  shipped: false,
  run: (subject, seed) => {
    const scenario = new RoutingScenario(subject, seed)
    scenario.changeRing(['n1', 'n2', 'n3', 'n4', 'n5'])
    scenario.readAll(1000)
    const before = scenario.readAllDirectly()
    if (!before.ok) return before
    scenario.changeRing(['n3', 'n4', 'n5', 'n6'])
    const during = scenario.readAll(1000)
    return during.ok ? scenario.readAllDirectly() : during
  },
}

const failsOver: Check = {
  promise: 'reads succeed within 1 s if a replica has crashed, and within 3 s if all were replaced',
  question: 'The cached ring names only nodes that no longer respond. Who else can be asked?',
  shipped: false,
  run: (subject, seed) => {
    const scenario = new RoutingScenario(subject, seed)
    scenario.changeRing(OLD_MEMBERS)
    scenario.readAll(1000)
    scenario.nodes.fault({ kind: 'crash', nodes: ['n1'] })
    const oneDown = scenario.readAll(1000)
    if (!oneDown.ok) return { ...oneDown, saw: `with one replica down, ${oneDown.saw}` }
    scenario.nodes.fault({ kind: 'crash', nodes: OLD_MEMBERS })
    scenario.changeRing(NEW_MEMBERS, NEW_MEMBERS)
    const replaced = scenario.readAll(3000)
    return { ...replaced, saw: `with all replicas replaced, ${replaced.saw}` }
  },
}

const keepsNewestRing: Check = {
  promise: 'a server with an outdated ring does not take the client back to it',
  question: 'A `ring` response can be older than the cache. What do you compare?',
  shipped: false,
  run: (subject, seed) => {
    const scenario = new RoutingScenario(subject, seed)
    const { nodes } = scenario
    scenario.changeRing(OLD_MEMBERS)
    scenario.readAll(1000)
    // n3 stays a replica, but never learns of epoch 2.
    scenario.changeRing(['n2', 'n3', 'n4'], ['n1', 'n2', 'n4', 'n5', 'n6'])
    const verdict = scenario.readAll(2000)
    if (!verdict.ok) return verdict
    const epochs = nodes.messages.flatMap(({ from, text }) =>
      from === ROUTING_CLIENT && text.startsWith('route read ') ? [Number(text.split(' ')[2])] : [],
    )
    const falls = epochs.filter((epoch, i) => epoch < (epochs[i - 1] ?? 0)).length
    return { ...verdict, ok: falls === 0, saw: `its epoch fell ${falls} times` }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 32.2,
  title: 'Cluster configuration, watches and client routing',
  file: 'config',
  checks: [
    comparesAndSets,
    pushesChanges,
    resumesWatch,
    routesToReplicas,
    failsOver,
    keepsNewestRing,
  ],
  omission: {
    idea: 'a watch resumes from the last revision that the client has',
    section: 'Watches',
    bug: 'a watch delivers only the changes that happen while it is open',
    violates: 'Gapless watches',
    breaks: 'watches deliver every',
    plant: (file) => ({
      ...file,
      ConfigServer: class extends file.ConfigServer {
        private latest = 0

        protected override apply(put: Put): 'applied' | 'conflict' {
          const outcome = super.apply(put)
          if (outcome === 'applied') this.latest++
          return outcome
        }

        protected override handleWatch(client: Address): void {
          super.handleWatch(client, this.latest)
        }
      },
      ConfigClient: class extends file.ConfigClient {
        protected override handleChanges(server: Address, changes: readonly Change[]): void {
          this.revision = Math.max(this.revision, (changes[0]?.revision ?? 0) - 1)
          super.handleChanges(server, changes)
        }
      },
    }),
  },
  planted: [
    {
      bug: 'the precondition is not checked when a put is applied',
      breaks: 'of three concurrent puts',
      plant: (file) => ({
        ...file,
        ConfigServer: class extends file.ConfigServer {
          protected override apply(put: Put): 'applied' | 'conflict' {
            return super.apply({ ...put, expected: this.getRevision(put.key) })
          }
        },
      }),
    },
    {
      bug: 'a retried put is applied again, and conflicts with itself',
      violates: 'One order',
      breaks: 'of three concurrent puts',
      plant: (file) => ({
        ...file,
        ConfigServer: class extends file.ConfigServer {
          override receive(from: Address, words: readonly string[], now: Millis): void {
            this.outcomes.clear()
            super.receive(from, words, now)
          }
        },
      }),
    },
    {
      bug: 'the server does not hold a watch, so the client only polls',
      breaks: 'a watch delivers',
      plant: (file) => ({
        ...file,
        ConfigServer: class extends file.ConfigServer {
          protected override handleWatch(client: Address, after: number): void {
            super.handleWatch(client, after)
            this.watchers.clear()
          }
        },
      }),
    },
    {
      bug: 'the client delivers duplicated changes',
      violates: 'Gapless watches',
      breaks: 'watches deliver every',
      plant: (file) => ({
        ...file,
        ConfigClient: class extends file.ConfigClient {
          protected override handleChanges(_server: Address, changes: readonly Change[]): void {
            for (const change of changes) this.tell({ kind: 'config', ...change })
            this.revision = changes.at(-1)?.revision ?? this.revision
          }
        },
      }),
    },
    {
      bug: 'the client always watches the same server',
      breaks: 'watches deliver every',
      plant: (file) => ({
        ...file,
        ConfigClient: class extends file.ConfigClient {
          override due(now: Millis): void {
            this.pollCount = 0
            super.due(now)
          }
        },
      }),
    },
    {
      bug: 'the router sends every read to the first member',
      breaks: 'the client sends each read',
      plant: (file) => ({
        ...file,
        Router: class extends file.Router {
          protected override pickReplica(): Address {
            return this.ring?.members[0]?.name ?? ''
          }
        },
      }),
    },
    {
      bug: 'the router does not refresh its ring after a timeout',
      breaks: 'reads succeed within',
      plant: (file) => ({
        ...file,
        Router: class extends file.Router {
          protected override refreshRing(): void {
            if (this.ring === undefined) super.refreshRing()
          }
        },
      }),
    },
    {
      bug: 'the router caches any ring that differs from its own',
      violates: 'Monotonic routing',
      breaks: 'a server with an outdated ring',
      plant: (file) => ({
        ...file,
        Router: class extends file.Router {
          protected override handleRing(ring: Ring, now: Millis): void {
            if (ring.epoch < (this.ring?.epoch ?? 0)) this.ring = ring
            else super.handleRing(ring, now)
          }
        },
      }),
    },
  ],
})
