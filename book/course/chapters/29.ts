/** Checks for chapter 29: at most one leader at a time, each with a higher fencing token. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { Random } from '../../../src/base/random.ts'
import type * as solution from '../solution/lease.ts'
import { chapterOf, type Check, type Draft, type Focus, type Verdict } from '../chapter.ts'
import type { Cluster, MakeCluster } from '../given/cluster.ts'
import type { Start } from '../given/node.ts'
import { feedRing, RingFeed } from '../ring-feed.ts'
import type * as rowsModule from '../solution/rows.ts'

type Rows = rowsModule.Rows

export const NODE_COUNT = 5
/** Outlasts any lease that passes the first check, which allows ten seconds for a failover. */
export const OUTAGE_MS = 11_000

/** With this delay, candidates often campaign at the same time. */
const SLOW_LINK = { delay: { kind: 'uniform', from: 40, to: 80 } } as const

/** Returns the node that was elected last. */
export function findLeader({ told }: Cluster): string {
  return told.findLast(({ event }) => event.kind === 'leads')?.by ?? 'n1'
}

/** The period for which one node led with one token, in the simulator's time. */
interface Term {
  readonly leader: string
  readonly token: number
  readonly start: Millis
  end: Millis
}

function getTerms(nodes: Cluster): Term[] {
  const terms: Term[] = []
  for (const { at, by, event } of nodes.told) {
    if (event.kind === 'leads')
      terms.push({ leader: by, token: event.token, start: at, end: Infinity })
    const last = terms.findLast(({ leader }) => leader === by)
    if (event.kind === 'stops' && last !== undefined) last.end = at
  }
  return terms
}

/** Describes how a term and a later one violate an invariant, or returns undefined. */
type Invariant = (earlier: Term, later: Term) => string | undefined

const noOverlap: Invariant = (earlier, later) => {
  if (later.start >= earlier.end || later.leader === earlier.leader) return undefined
  return earlier.end === Infinity
    ? `${later.leader} leads, and ${earlier.leader} never steps down`
    : `${later.leader} leads ${Math.ceil(earlier.end - later.start)} ms before ${earlier.leader} steps down`
}

const tokensRise: Invariant = (earlier, later) =>
  later.token > earlier.token
    ? undefined
    : `${later.leader} has token ${later.token} after ${earlier.leader} had ${earlier.token}`

/** `--show` continues for so long while two nodes lead. */
const SHOWN_OVERLAP_MS = 3000

function findViolation(terms: readonly Term[], invariant: Invariant): Verdict | undefined {
  for (const [i, later] of terms.entries())
    for (const earlier of terms.slice(0, i)) {
      const saw = invariant(earlier, later)
      if (saw === undefined) continue
      const until = Math.max(later.start, Math.min(earlier.end, later.start + SHOWN_OVERLAP_MS))
      return { ok: false, saw, at: later.start, until, node: later.leader, peer: earlier.leader }
    }
  return undefined
}

/**
 * Partitions three successive leaders. The last responses to the first are delayed, all other nodes
 * restart when the second is partitioned, and the third has a slow clock. That is the order in which
 * the chapter treats these faults, because only the first violation is reported.
 */
function runFailovers(cluster: MakeCluster, seed: number): Term[] {
  const random = Random.from(seed)
  const nodes = cluster(NODE_COUNT, seed)
  nodes.run(5000)
  for (const extraFault of ['late responses', 'restarts', 'drift']) {
    const leader = findLeader(nodes)
    const others = nodes.names.filter((name) => name !== leader)
    const before = random.between(1500, 2500)
    const span = OUTAGE_MS
    if (extraFault === 'drift') slowClock(nodes, leader, before + span)
    if (extraFault === 'late responses')
      nodes.fault({ kind: 'lag', from: others, to: [leader], by: 2000, span: before })
    nodes.run(before)
    nodes.fault({ kind: 'partition', sides: [[leader], others], span })
    if (extraFault === 'restarts') nodes.fault({ kind: 'restart', nodes: others, disk: 'kept' })
    nodes.run(span)
  }
  return getTerms(nodes)
}

/** Lets several candidates campaign at once, and pauses one node during the election. */
function runContestedElection(cluster: MakeCluster, seed: number): Term[] {
  const random = Random.from(seed)
  const nodes = cluster(3, seed, { link: SLOW_LINK })
  const pausedAt = random.between(100, 700)
  const paused = random.pick(nodes.names)
  nodes.run(pausedAt)
  nodes.fault({ kind: 'stall', nodes: [paused], span: 5000 })
  nodes.run(7000)
  // A leader cannot step down while it is paused. That is the subject of chapter 29.1.
  return getTerms(nodes).filter(({ leader, start }) => leader !== paused || start > pausedAt)
}

/** Lets the clock of one node run 4 % slower than all others. */
function slowClock(nodes: Cluster, slow: string, span: Millis): void {
  const others = nodes.names.filter((name) => name !== slow)
  nodes.fault({ kind: 'drift', nodes: [slow], rate: 0.98, span })
  nodes.fault({ kind: 'drift', nodes: others, rate: 1.02, span })
}

/** Partitions the first leader as soon as it is elected, before it can renew its lease. */
function runEarlyPartition(cluster: MakeCluster, seed: number): Term[] {
  const nodes = cluster(3, seed)
  while (nodes.now < 5000 && getTerms(nodes).length === 0) nodes.run(10)
  slowClock(nodes, findLeader(nodes), 5000)
  nodes.fault({ kind: 'partition', sides: [[findLeader(nodes)]], span: 5000 })
  nodes.run(5000)
  return getTerms(nodes)
}

const FAILOVER_RUNS = 3

function checkInvariant(invariant: Invariant, shortRuns: number): Check['run'] {
  return ({ cluster }, seed) => {
    const runs = FAILOVER_RUNS + shortRuns
    let leaders = 0
    for (let run = 0; run < runs; run++) {
      const shortScenario = run % 4 === 2 ? runEarlyPartition : runContestedElection
      const scenario = run < FAILOVER_RUNS ? runFailovers : shortScenario
      const terms = scenario(cluster, seed * 100 + run)
      leaders += terms.length
      const violation = findViolation(terms, invariant)
      if (violation !== undefined) return { ...violation, saw: `run ${run}: ${violation.saw}` }
    }
    // Without elections, the invariant would hold vacuously.
    return { ok: leaders > runs + FAILOVER_RUNS, saw: `${runs} runs, ${leaders} leaders` }
  }
}

const failsOver: Check = {
  promise: 'a leader is elected within 5 s, and another within 10 s of its crash',
  question: 'The voters are not told that the leader has crashed. When may they vote again?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(NODE_COUNT, seed)
    nodes.run(5000)
    if (getTerms(nodes).length === 0) return { ok: false, saw: 'no leader', at: nodes.now }
    const crashed = findLeader(nodes)
    nodes.fault({ kind: 'crash', nodes: [crashed] })
    nodes.run(10_000)
    const next = getTerms(nodes).find(({ start }) => start > 5000)
    const saw = next ? `after ${((next.start - 5000) / 1000).toFixed(1)} s` : 'no successor'
    return { ok: next !== undefined, saw, at: nodes.now, node: crashed }
  },
}

/** Keeps a voter down during the first election. A close election has that effect only by luck. */
function electWithout(nodes: Cluster, absent: string): void {
  nodes.fault({ kind: 'crash', nodes: [absent] })
  while (nodes.now < 30_000 && getTerms(nodes).length === 0) nodes.run(500)
  nodes.fault({ kind: 'start', nodes: [absent] })
}

const toleratesOneVoterDown: Check = {
  promise: 'the leader keeps its lease while any one other voter is down',
  question: 'A voter voted for a losing candidate, or was down. When does it support the leader?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const stops: Focus[] = []
    for (let run = 0; run < 5; run++) {
      const nodes = cluster(3, seed * 100 + run, { link: SLOW_LINK })
      if (run === 0) electWithout(nodes, 'n3')
      nodes.run(6000)
      if (getTerms(nodes).length === 0) return { ok: false, saw: 'no leader', at: nodes.now }
      const leader = findLeader(nodes)
      for (const other of nodes.names.filter((name) => name !== leader)) {
        nodes.fault({ kind: 'crash', nodes: [other] })
        nodes.run(5000)
        nodes.fault({ kind: 'start', nodes: [other] })
        nodes.run(5000)
      }
      const stop = nodes.told.find(({ event }) => event.kind === 'stops')
      if (stop !== undefined) stops.push({ run: nodes, since: 0, at: stop.at })
    }
    const saw = `it stepped down in ${stops.length} of 5 runs`
    return { ok: stops.length === 0, saw, ...stops[0] }
  },
}

const hasOneLeader: Check = {
  promise: 'leases never overlap, despite 4 % clock drift, late responses and voter restarts',
  question: 'From which moment does the leader count its lease, and from which does a voter?',
  shipped: false,
  run: checkInvariant(noOverlap, 40),
}

const hasRisingTokens: Check = {
  promise: 'each leader has a higher fencing token than all earlier ones',
  question: 'Which nodes know the last token once its leader is gone, and after they restart?',
  shipped: false,
  run: checkInvariant(tokensRise, 0),
}

const persistsVotes: Check = {
  promise: 'no leader is elected while two of three disks hang, and one is afterwards',
  question: 'A voter could crash right after its `yes`. What must be durable by then?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(3, seed)
    const hangMs = 5000
    nodes.fault({ kind: 'disk', nodes: ['n2', 'n3'], storing: 'hangs', span: hangMs })
    nodes.run(hangMs + 15_000)
    const [first] = getTerms(nodes)
    if (first === undefined) return { ok: false, saw: 'no leader', at: nodes.now }
    const ok = first.start >= hangMs
    const saw = `${first.leader} is elected ${ok ? 'after they recover' : 'while they hang'}`
    return { ok, saw, at: first.start, node: first.leader }
  },
}

const survivesVoterChange: Check = {
  promise: 'both invariants hold when all voters are replaced and the leader misses the new ring',
  question: 'The new voters know no lease and no token. What stops the old leader, and when?',
  shipped: false,
  run: (subject, seed) => {
    const { Rows } = subject.file('rows') as typeof rowsModule
    const { Lease } = subject.file('lease') as typeof solution
    const nodes = subject.cluster(6, seed, {
      parts: (start) => {
        const rows = new Rows(start)
        return { ballot: new RingFeed(), rows, lease: new Lease(start, rows) }
      },
    })
    // The first voters' clocks are ahead, so that a time cannot serve as the token.
    nodes.fault({ kind: 'clock jump', nodes: ['n1', 'n2', 'n3'], jump: 60_000 })
    feedRing(subject, nodes, { epoch: 3, members: ['n1', 'n2', 'n3'], to: nodes.names })
    nodes.run(10_000)
    // A move has three epochs, and can complete without one of the old members.
    const informed = nodes.names.filter((name) => name !== findLeader(nodes))
    feedRing(subject, nodes, { epoch: 6, members: ['n4', 'n5', 'n6'], to: informed })
    nodes.run(10_000)
    const terms = getTerms(nodes)
    const violation = findViolation(terms, noOverlap) ?? findViolation(terms, tokensRise)
    const saw = terms.map(({ leader, token }) => `${leader} with token ${token}`).join(', then ')
    return { since: 10_000, ...(violation ?? { ok: terms.length >= 2, saw: saw || 'no leader' }) }
  },
}

interface VoterStep {
  readonly request: 'vote' | 'renew'
  readonly from: string
  readonly token: number
  readonly at: Millis
  readonly isGranted: boolean
}

/** Steps that are 20 s apart find the voter free again. */
const VOTER_STEPS: readonly VoterStep[] = [
  { request: 'vote', from: 'n1', token: 5, at: 0, isGranted: true },
  { request: 'vote', from: 'n2', token: 6, at: 10, isGranted: false },
  { request: 'renew', from: 'n2', token: 6, at: 20, isGranted: false },
  { request: 'renew', from: 'n1', token: 5, at: 30, isGranted: true },
  { request: 'vote', from: 'n2', token: 5, at: 20_000, isGranted: false },
  { request: 'renew', from: 'n3', token: 2, at: 20_010, isGranted: true },
  { request: 'vote', from: 'n2', token: 4, at: 40_000, isGranted: false },
  { request: 'vote', from: 'n2', token: 6, at: 40_010, isGranted: true },
]

/** In a cluster, `free?` keeps most requests that a voter must reject from being sent at all. */
const followsTable: Check = {
  promise: "the voter grants and rejects requests by the chapter's rules",
  question:
    'Is it bound to another node? Which request needs a token above the highest that it has seen?',
  shipped: false,
  run: ({ file }) => {
    const { Voter } = file('lease') as Partial<typeof solution>
    if (Voter === undefined) return { ok: true, saw: 'not checked: this layout exports no Voter' }
    const voter = new Voter(undefined, 0)
    for (const [i, { request, from, token, at, isGranted }] of VOTER_STEPS.entries()) {
      if (voter[request](from, token, at) === isGranted) continue
      const call = `${request}('${from}', ${token}, ${at})`
      return {
        ok: false,
        saw: `step ${i + 1}, ${call}, must be ${isGranted ? 'granted' : 'rejected'}`,
      }
    }
    return { ok: true, saw: `${VOTER_STEPS.length} requests` }
  },
}

/** Plants a bug in the voter of the book's solution. */
function plantInVoter(addBug: (Voter: typeof solution.Voter) => typeof solution.Voter) {
  return (file: typeof solution): unknown => {
    const Voter = addBug(file.Voter)
    class Lease extends file.Lease {
      constructor(start: Start, rows: Rows) {
        super(start, rows)
        this.voter = new Voter(start.disk.has('voted') ? this.voter.voted : undefined, start.now)
      }
    }
    return { Lease, Voter }
  }
}

/** Plants a bug in the module of the book's solution. */
function plantInLease(addBug: (Lease: typeof solution.Lease) => typeof solution.Lease) {
  return ({ Lease, Voter }: typeof solution): unknown => ({ Lease: addBug(Lease), Voter })
}

const drafts: readonly Draft<typeof solution>[] = [
  {
    bug: 'a leader never steps down',
    violates: 'Mutual exclusion',
    breaks: 'leases never overlap',
    section: 'A leader that is not told',
    sees: /never steps down/,
    plant: plantInLease(
      (Lease) =>
        class extends Lease {
          protected override getLeaseEnd(): Millis {
            return Infinity
          }
        },
    ),
  },
  {
    bug: 'a leader counts its lease from the response',
    violates: 'Mutual exclusion',
    breaks: 'leases never overlap',
    section: 'Leases and clocks',
    sees: /leads \d{4} ms before/,
    plant: plantInLease(
      (Lease) =>
        class extends Lease {
          protected override getLeaseEnd(_sentAt: Millis, now: Millis): Millis {
            return super.getLeaseEnd(now, now)
          }
        },
    ),
  },
  {
    bug: 'a voter saves nothing',
    violates: 'Rising tokens',
    breaks: 'each leader has a higher',
    section: 'A voter that restarts',
    sees: /has token 1 after/,
    plant: plantInLease(
      (Lease) =>
        class extends Lease {
          protected override persistVote(then: () => void): void {
            then()
          }
        },
    ),
  },
  {
    bug: 'a restarted voter is free at once',
    violates: 'Mutual exclusion',
    breaks: 'leases never overlap',
    section: 'A voter that restarts',
    sees: /leads \d{4} ms before/,
    plant: plantInVoter(
      (Voter) =>
        class extends Voter {
          constructor(saved: solution.Voted | undefined, now: Millis) {
            super(saved, now - OUTAGE_MS)
          }
        },
    ),
  },
  {
    bug: 'a voter allows no margin for clock drift',
    violates: 'Mutual exclusion',
    breaks: 'leases never overlap',
    section: 'Clock drift',
    sees: /leads \d{1,3} ms before/,
    plant: plantInVoter(
      (Voter) =>
        class extends Voter {
          override isFree(now: Millis): boolean {
            return super.isFree(now + 150)
          }
        },
    ),
  },
  {
    bug: 'a voter that voted for a losing candidate never supports the leader',
    breaks: 'the leader keeps its lease',
    section: 'The voter that chose the loser',
    sees: /it stepped down in [1-5] of 5/,
    plant: plantInVoter(
      (Voter) =>
        class extends Voter {
          override renew(leader: Address, token: number, now: Millis): boolean {
            return leader === this.voted.for && super.renew(leader, token, now)
          }
        },
    ),
  },
  {
    bug: 'messages from another epoch are handled',
    violates: 'Mutual exclusion',
    breaks: 'both invariants hold',
    section: 'When the voters change',
    sees: /never steps down/,
    plant: plantInLease(
      (Lease) =>
        class extends Lease {
          override receive(from: Address, words: readonly string[], now: Millis): void {
            super.receive(from, words.with(1, String(this.rows.ring.epoch)), now)
          }
        },
    ),
  },
  {
    bug: 'new voters elect a leader without a grace period',
    violates: 'Mutual exclusion',
    breaks: 'both invariants hold',
    section: 'When the voters change',
    sees: /leads \d{4} ms before/,
    plant: plantInLease(
      (Lease) =>
        class extends Lease {
          protected override isInGracePeriod(): boolean {
            return false
          }
        },
    ),
  },
  {
    bug: 'new voters start counting tokens from zero',
    violates: 'Rising tokens',
    breaks: 'both invariants hold',
    section: 'When the voters change',
    sees: /has token 1 after/,
    plant: plantInLease(
      (Lease) =>
        class extends Lease {
          protected override getTokenBase(): number {
            return 0
          }
        },
    ),
  },
]

export const chapter = chapterOf<typeof solution>({
  number: 29,
  title: 'Leader election with leases',
  file: 'lease',
  part: {
    name: 'lease',
    line: 'lease: new Lease(start, rows)',
    make: ({ Lease }, start, { rows }) => new Lease(start, rows as Rows),
  },
  checks: [
    failsOver,
    toleratesOneVoterDown,
    hasOneLeader,
    hasRisingTokens,
    persistsVotes,
    survivesVoterChange,
    followsTable,
  ],
  omission: {
    idea: 'a vote binds the voter until the lease has ended',
    section: 'A leader that is not told',
    bug: 'a majority elects a leader at any time',
    breaks: 'leases never overlap',
    plant: plantInVoter(
      (Voter) =>
        class extends Voter {
          override isFree(): boolean {
            return true
          }
        },
    ),
  },
  drafts,
  planted: [
    {
      bug: "the fencing token comes from the candidate's clock",
      violates: 'Rising tokens',
      breaks: 'both invariants hold',
      plant: plantInLease(
        (Lease) =>
          class extends Lease {
            protected override getTokenBase(): number {
              return Math.floor(this.wakeAt)
            }
          },
      ),
    },
    {
      bug: 'a voter responds before its vote is durable',
      breaks: 'no leader is elected while',
      plant: (file) => ({
        Lease: class extends file.Lease {
          protected override persistVote(then: () => void): void {
            super.persistVote(() => undefined)
            then()
          }
        },
      }),
    },
    {
      bug: 'a voter grants the same token to a second candidate',
      breaks: 'leases never overlap',
      plant: plantInVoter(
        (Voter) =>
          class extends Voter {
            override vote(candidate: Address, token: number, now: Millis): boolean {
              return token === this.voted.highest || super.vote(candidate, token, now)
            }
          },
      ),
    },
    {
      bug: 'votes that arrive after their lease has expired elect a leader',
      breaks: 'leases never overlap',
      plant: (file) => ({
        Lease: class extends file.Lease {
          protected override isExpired(): boolean {
            return false
          }
        },
      }),
    },
  ],
})
