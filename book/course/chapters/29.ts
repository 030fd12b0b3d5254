/** Who leads this shard? One at a time, each by a higher token. */
import type { Millis } from '../../../src/base/machine.js'
import { Random } from '../../../src/base/random.js'
import type * as solution from '../solution/lease.js'
import { chapterOf, type Check, type Verdict } from '../chapter.js'
import type { Cluster, MakeCluster } from '../given/cluster.js'
import type { Start } from '../given/node.js'
import type { Rows } from '../solution/rows.js'

export const NODES = 5
/** Longer than any lease: the first check wants another leader within ten seconds. */
export const LONG = 11_000

const seconds = (ms: Millis): string => `${(ms / 1000).toFixed(1)} s`

/** Who was the last to tell that it leads. */
export function leaderOf({ told }: Cluster): string {
  return told.findLast(({ event }) => event.kind === 'leads')?.by ?? 'n1'
}

const another: Check = {
  promise: 'somebody leads within 5 s, and another within 10 s after its death',
  question: 'Nobody tells the voters that a leader has died. When may they vote for another?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(NODES, seed)
    nodes.run(5000)
    const isLed = nodes.told.some(({ event }) => event.kind === 'leads')
    const dead = leaderOf(nodes)
    nodes.fault({ kind: 'crash', nodes: [dead] })
    nodes.run(10_000)
    const next = nodes.told.find(({ at, event }) => at > 5000 && event.kind === 'leads')
    const follower = next === undefined ? 'nobody follows' : `after ${seconds(next.at - 5000)}`
    const saw = isLed ? follower : 'nobody leads'
    return { ok: isLed && next !== undefined, saw, at: nodes.now, node: dead }
  },
}

interface Reign {
  readonly by: string
  readonly at: Millis
  readonly token: number
  /** When it told that it is over. */
  until: Millis
}

const TROUBLES = ['none', 'late answers', 'restarts']

/**
 * Three leaders are cut off, one after the other. Their clocks run 2 % slower than those of the others.
 * The last answers to the second come late, and when the third is cut off all others restart.
 */
function reignsOf(cluster: MakeCluster, seed: number): Reign[] {
  const random = Random.from(seed)
  const nodes = cluster(NODES, seed)
  nodes.run(5000)
  for (const trouble of TROUBLES) {
    const leader = leaderOf(nodes)
    const others = nodes.names.filter((name) => name !== leader)
    const [before, span] = [random.between(1500, 2500), LONG]
    nodes.fault({ kind: 'drift', nodes: [leader], rate: 0.99, span: before + span })
    nodes.fault({ kind: 'drift', nodes: others, rate: 1.01, span: before + span })
    if (trouble === 'late answers')
      nodes.fault({ kind: 'lag', from: others, to: [leader], by: 2000, span: before })
    nodes.run(before)
    nodes.fault({ kind: 'partition', sides: [[leader], others], span })
    if (trouble === 'restarts') nodes.fault({ kind: 'restart', nodes: others, disk: 'kept' })
    nodes.run(span)
  }
  return reignsIn(nodes)
}

function reignsIn(nodes: Cluster): Reign[] {
  const reigns: Reign[] = []
  for (const { at, by, event } of nodes.told) {
    if (event.kind === 'leads') reigns.push({ by, at, token: event.token, until: Infinity })
    const last = reigns.findLast((reign) => reign.by === by)
    if (event.kind === 'stops' && last !== undefined) last.until = at
  }
  return reigns
}

/** Candidates ask at the same time more often than in a near network. */
const SLOW = { delay: { kind: 'uniform', from: 40, to: 80 } } as const

/** Messages are slow, so candidates ask at the same time; and one stands still while it asks, or soon after. */
function racesOf(cluster: MakeCluster, seed: number): Reign[] {
  const random = Random.from(seed)
  const nodes = cluster(3, seed, { link: SLOW })
  const [from, still] = [random.between(100, 700), random.pick(nodes.names)]
  nodes.run(from)
  nodes.fault({ kind: 'stall', nodes: [still], span: 5000 })
  nodes.run(7000)
  // One that led before cannot say that its lease is over: chapter 29.1 is about that.
  return reignsIn(nodes).filter(({ by, at }) => by !== still || at > from)
}

const [RUNS, RACES] = [3, 30]

/**
 * @param problem what is wrong between a reign and a later one, or undefined
 * @param races so many short runs besides
 */
function judged(
  cluster: MakeCluster,
  seed: number,
  problem: (one: Reign, next: Reign) => string | undefined,
  races = 0,
): Verdict {
  let leaders = 0
  for (let run = 0; run < RUNS + races; run++) {
    const reigns = (run < RUNS ? reignsOf : racesOf)(cluster, seed * 100 + run)
    leaders += reigns.length
    for (const [i, next] of reigns.entries())
      for (const one of reigns.slice(0, i)) {
        const wrong = problem(one, next)
        if (wrong !== undefined)
          return { ok: false, saw: `run ${run}: ${wrong}`, at: next.at, node: next.by }
      }
  }
  // A check that saw nothing has proved nothing.
  return { ok: leaders > 2 * RUNS + races, saw: `${RUNS + races} runs, ${leaders} leaders` }
}

const oneAtATime: Check = {
  promise: 'no two lead at once, though clocks differ by 2 %, answers are late and voters restart',
  question: 'From which moment does the leader count its lease, and from which a voter its word?',
  shipped: false,
  run: ({ cluster }, seed) =>
    judged(
      cluster,
      seed,
      (one, next) =>
        next.at < one.until && next.by !== one.by
          ? `${next.by} leads ${Math.ceil(one.until - next.at)} ms before ${one.by} stops`
          : undefined,
      RACES,
    ),
}

const higherTokens: Check = {
  promise: 'each leader has a higher token than all before',
  question: 'Who knows the last token when its leader is gone? Does it still know after a restart?',
  shipped: false,
  run: ({ cluster }, seed) =>
    judged(cluster, seed, (one, next) =>
      next.token <= one.token
        ? `${next.by} leads by ${next.token}, after ${one.by} by ${one.token}`
        : undefined,
    ),
}

const stays: Check = {
  promise: 'a leader goes on leading while any one of the others is away',
  question: 'A voter had voted for a loser, or was away. When does it vote for the one that leads?',
  shipped: false,
  run: ({ cluster }, seed) => {
    let lost = 0
    for (let run = 0; run < 5; run++) {
      const nodes = cluster(3, seed * 100 + run, { link: SLOW })
      nodes.run(6000)
      if (!nodes.told.some(({ event }) => event.kind === 'leads'))
        return { ok: false, saw: 'nobody leads', at: nodes.now }
      const leader = leaderOf(nodes)
      for (const other of nodes.names.filter((name) => name !== leader)) {
        nodes.fault({ kind: 'crash', nodes: [other] })
        nodes.run(5000)
        nodes.fault({ kind: 'start', nodes: [other] })
        nodes.run(5000)
      }
      if (nodes.told.some(({ event }) => event.kind === 'stops')) lost++
    }
    return { ok: lost === 0, saw: `in ${lost} of 5 runs it lost its place` }
  },
}

/** The book's lease, holding a voter with a mistake. */
function withVoter(spoil: (Voter: typeof solution.Voter) => typeof solution.Voter) {
  return (file: typeof solution): unknown => ({
    Lease: class extends file.Lease {
      constructor(start: Start, rows: Rows) {
        super(start, rows)
        const kept = start.disk.has('voted') ? this.voter.voted : undefined
        this.voter = new (spoil(file.Voter))(kept, start.now)
      }
    },
  })
}

export const chapter = chapterOf<typeof solution>({
  number: 29,
  title: 'Leader election with leases',
  file: 'lease',
  part: {
    name: 'lease',
    line: 'lease: new Lease(start, rows)',
    make: ({ Lease }, start, { rows }) => new Lease(start, rows as Rows),
  },
  checks: [another, stays, oneAtATime, higherTokens],
  planted: [
    {
      bug: 'a leader counts its lease from the answer',
      breaks: 'no two lead at once',
      plant: (file) => ({
        Lease: class extends file.Lease {
          protected override endOf(_asked: Millis, now: Millis): Millis {
            return super.endOf(now, now)
          }
        },
      }),
    },
    {
      bug: 'a voter keeps its word too short a time',
      breaks: 'no two lead at once',
      plant: withVoter(
        (Voter) =>
          class extends Voter {
            override isFree(now: Millis): boolean {
              return super.isFree(now + 150)
            }
          },
      ),
    },
    {
      bug: 'a voter that restarts votes at once',
      breaks: 'no two lead at once',
      plant: (file) => ({
        Lease: class extends file.Lease {
          constructor(start: Start, rows: Rows) {
            super({ ...start, now: start.now - LONG }, rows)
          }
        },
      }),
    },
    {
      bug: 'a voter says yes to a second candidate with the same token',
      breaks: 'no two lead at once',
      plant: withVoter(
        (Voter) =>
          class extends Voter {
            override vote(who: string, token: number, now: Millis): boolean {
              return token === this.voted.highest || super.vote(who, token, now)
            }
          },
      ),
    },
    {
      bug: 'an answer that comes when the lease is over makes a leader',
      breaks: 'no two lead at once',
      plant: (file) => ({
        Lease: class extends file.Lease {
          protected override isOver(): boolean {
            return false
          }
        },
      }),
    },
    {
      bug: 'a voter that lost with another never joins the leader',
      breaks: 'a leader goes on',
      plant: withVoter(
        (Voter) =>
          class extends Voter {
            override renew(who: string, token: number, now: Millis): boolean {
              return who === this.voted.for && super.renew(who, token, now)
            }
          },
      ),
    },
    {
      bug: 'a voter forgets its vote when it restarts',
      breaks: 'each leader has a higher token',
      plant: (file) => ({
        Lease: class extends file.Lease {
          constructor(start: Start, rows: Rows) {
            super({ ...start, disk: new Map() }, rows)
          }
        },
      }),
    },
  ],
})
