/** The runs behind the book's sequence diagrams. Each applies a few faults to a small cluster. */
import { namesOf, ringFrom, ringIn } from '../given/agreed.ts'
import { Ballot } from '../solution/ballot.ts'
import { Lease } from '../solution/lease.ts'
import { Replica } from '../solution/replica.ts'
import { Rows } from '../solution/rows.ts'
import { Swim } from '../solution/swim.ts'
import { solution } from '../subjects.ts'
import type { Sequence } from './rows.ts'
import { Trace } from './trace.ts'
import { withNames } from './words.ts'

/** A page shows the diagram NAME by including `figures/sequence-NAME.svg`. */
export const SEQUENCES = new Map<string, () => Sequence | Promise<Sequence>>([
  ['probe', traceProbe],
  ['suspicion', traceSuspicion],
  ['election', traceElection],
  ['ballot', traceContestedBallot],
  ['lease', traceLeaseTakeover],
  ['move', traceRangeMovement],
])

const FOREVER_MS = 60_000
/** With this seed, n1 probes n2 first and n3 second. */
const SWIM_SEED = 4
const SWIM_STATES = ['alive', 'suspect', 'dead']

function createSwimTrace(): Trace {
  return new Trace(3, SWIM_SEED, (start) => ({ swim: new Swim(start) }))
}

function traceProbe(): Sequence {
  const trace = createSwimTrace()
  trace.cluster.fault({ kind: 'cut', from: ['n1'], to: ['n3'], span: FOREVER_MS })
  trace.cluster.run(2000)
  return trace.finish({
    title: 'n1 probes n2 directly, and n3 indirectly after its ping is lost',
    since: 0,
    labelMessage: ([, kind, target, requester]) =>
      requester === 'n1' ? `${kind} ${target}` : undefined,
  })
}

function traceSuspicion(): Sequence {
  const trace = createSwimTrace()
  const { cluster } = trace
  cluster.run(1000)
  const since = (cluster.messages.find(({ from }) => from === 'n1')?.at ?? 0) + 999
  cluster.run(since - cluster.now)
  cluster.fault({ kind: 'cut', from: ['n1', 'n2'], to: ['n3'], span: 400 })
  cluster.run(2100)
  return trace.finish({
    title: 'n1 suspects n3 after a failed probe, and n3 refutes with a higher incarnation',
    since,
    labelMessage: ([, kind, target, requester, ...updates]) => {
      const state = Number(updates.find((update) => update.startsWith('n3='))?.slice(3) ?? 0)
      if (state > 0) return `${kind} + n3 ${SWIM_STATES[state % 3]}(${Math.floor(state / 3)})`
      return requester === 'n1' && target === 'n3' ? `${kind} ${target}` : undefined
    },
  })
}

function traceElection(): Sequence {
  const trace = new Trace(3, 1, (start) => ({ replica: new Replica(start) }))
  const { cluster } = trace
  cluster.ask('n1', 'replica', 'stand')
  cluster.run(550)
  cluster.fault({ kind: 'crash', nodes: ['n1'] })
  trace.runUntil(({ event }) => event.kind === 'entry')
  return trace.finish({
    title: 'The Raft leader crashes, and a follower wins the next term',
    since: 500,
    faultLabel: 'crashes',
    labelMessage: ([, kind, term, length, , , entryTerm]) => {
      if (kind === 'has') return `has ${length}, term ${term}`
      if (kind !== 'append') return `${kind} term ${term}`
      return `append ${entryTerm === undefined ? 'nothing' : 'no-op'}, term ${term}`
    },
    labelEvent: ({ event }) => {
      if (event.kind === 'leads') return `leads term ${event.token}`
      return event.kind === 'entry' ? `commits entry ${event.place}` : undefined
    },
  })
}

function traceContestedBallot(): Sequence {
  const trace = new Trace(3, 1, (start) => ({ ballot: new Ballot(start) }))
  const { cluster } = trace
  const nameRing = (encoded: string): string =>
    namesOf(ringFrom(withNames(encoded, cluster)).members).includes('n1') ? 'A' : 'B'
  const propose = (node: string): void =>
    cluster.ask(node, 'ballot', 'change', [node, 'n2'].map(cluster.addressOf).join(','))
  cluster.fault({ kind: 'cut', from: ['n1'], to: ['n3'], span: 55 })
  propose('n1')
  cluster.run(25)
  cluster.fault({ kind: 'cut', from: ['n2'], to: ['n1'], span: 25 })
  cluster.run(15)
  propose('n3')
  trace.runUntil(({ event }) => event.kind === 'ring')
  return trace.finish({
    title: 'n3 wants ring B, but learns that ring A was accepted, and completes that',
    since: 0,
    labelCommand: (node) => `proposes ring ${node === 'n1' ? 'A' : 'B'}`,
    labelMessage: ([, kind, epochOrRing = '', ballot, first, second]) => {
      if (kind === 'ring') return `ring ${nameRing(epochOrRing)}`
      if (second !== undefined) return `${kind} ${ballot}, ${nameRing(second)} in ${first}`
      return first === undefined ? `${kind} ${ballot}` : `${kind} ${ballot}, ${nameRing(first)}`
    },
  })
}

function traceLeaseTakeover(): Sequence {
  const trace = new Trace(3, 1, (start) => ({ lease: new Lease(start, new Rows(start)) }))
  const { cluster } = trace
  const leader = trace.runUntil(({ event }) => event.kind === 'leads')
  cluster.run(1000)
  const since = cluster.now
  cluster.run(700)
  cluster.fault({ kind: 'partition', sides: [[leader]], span: FOREVER_MS })
  trace.runUntil(({ event }) => event.kind === 'leads')
  return trace.finish({
    title: 'A partitioned leader steps down before its voters elect a successor',
    since,
    faultLabel: 'is partitioned',
    labelMessage: ([, kind, , token]) => {
      if (kind === 'free') return `free, highest ${token}`
      return kind === 'free?' || kind === 'yes' ? kind : `${kind} token ${token}`
    },
    labelEvent: ({ event }) => {
      if (event.kind === 'leads') return `leads with token ${event.token}`
      return event.kind === 'stops' ? 'steps down' : undefined
    },
  })
}

async function traceRangeMovement(): Promise<Sequence> {
  const trace = new Trace(4, 1, (await solution(27)).partsOf, 3)
  const { cluster } = trace
  const write = (id: string): void => {
    cluster.ask('n1', 'rows', 'write', id, 'key', id)
    trace.runUntil(({ event }) => event.kind === 'acked')
  }
  cluster.run(5000)
  write('before')
  const since = cluster.now
  const members = ['n1', 'n2', 'n4'].map(cluster.addressOf).join(',')
  cluster.ask('n1', 'joining', 'change', members)
  for (const epoch of [1, 2, 3]) {
    trace.runUntil(({ by, event }) => by === 'n1' && ringIn(event)?.epoch === epoch)
    cluster.run(15)
    write(`w${epoch}`)
  }
  const seen = new Set<string>()
  const isFirst = (key: string): boolean => {
    if (seen.has(key)) return false
    seen.add(key)
    return true
  }
  return trace.finish({
    title: 'n4 replaces n3 in three epochs, while n1 coordinates one write in each',
    since,
    labelMessage: ([, kind = '', epoch], { from, to }) => {
      if (kind === 'read' || kind === 'write') return kind
      if (kind.startsWith('copy') && [from, to].includes('n4')) return kind
      // A node repeats its report to every announcer until the epoch ends.
      if (kind === 'done' && isFirst(`${from} ${to} ${epoch}`)) return `done, epoch ${epoch}`
      return undefined
    },
    labelEvent: ({ event }) => {
      const ring = ringIn(event)
      if (ring === undefined || !isFirst(`epoch ${ring.epoch}`)) return undefined
      const stage = ring.stage === 'settled' ? 'settled' : `stage ${ring.stage}`
      return `decides epoch ${ring.epoch}: ${stage}`
    },
  })
}
