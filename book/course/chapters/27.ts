/** Checks for chapter 27: a staged move loses no write and causes no stale read. */
import type * as solution from '../solution/moving.ts'
import type { Ring } from '../given/agreed.ts'
import type { Ballot } from '../solution/ballot.ts'
import type { Joining } from '../solution/joining.ts'
import { chapterOf, type Check, type Verdict } from '../chapter.ts'
import { Clients, requestChange } from '../clients.ts'
import type { Cluster } from '../given/cluster.ts'
import { namesIn, stageIn } from '../given/ring.ts'

/** Returns the encoded ring with the highest epoch that any node has adopted. */
function getLatestRing({ told }: Cluster): string {
  const rings = told.flatMap(({ event }) => (event.kind === 'ring' ? [event] : []))
  return rings.sort((a, b) => b.epoch - a.epoch)[0]?.members ?? ''
}

function describeStage(nodes: Cluster): string {
  const stage = stageIn(getLatestRing(nodes))
  return stage === undefined ? 'settled' : `stage ${stage}`
}

/** Runs in small steps until the condition holds, for at most ten seconds. */
function runUntil(nodes: Cluster, condition: () => boolean): void {
  for (let waited = 0; waited < 10_000 && !condition(); waited += 10) nodes.run(10)
}

/** Names an unfinished move in a failing verdict, because it makes rows look lost. */
function explainStuckMove(nodes: Cluster, verdict: Verdict): Verdict {
  const stage = stageIn(getLatestRing(nodes))
  if (verdict.ok || stage === undefined) return verdict
  return { ...verdict, saw: `the move is stuck in stage ${stage}; ${verdict.saw}` }
}

const survivesChanges: Check = {
  promise: 'a join, a removal and a cancelled join all finish without losing a write',
  question:
    'Which replicas must acknowledge a write during a move? May a barrier wait for a dead node?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(7, seed, { link: { loss: 0.01 } })
    const clients = new Clients(nodes, seed)
    const ask = (name: string, what: string): void => requestChange(nodes, name, what)
    const five = ['n1', 'n2', 'n3', 'n4', 'n5']
    ask('n6', 'leave')
    ask('n7', 'leave')
    nodes.run(8000)
    ask('n6', 'join')
    clients.write(five, 5000)
    nodes.fault({ kind: 'crash', nodes: ['n2'] })
    const survivors = ['n1', 'n3', 'n4', 'n5', 'n6']
    requestChange(nodes, 'n3', 'leave', nodes.addressOf('n2'))
    clients.write(survivors, 5000)
    ask('n7', 'join')
    clients.write(survivors, 600)
    nodes.fault({ kind: 'crash', nodes: ['n7'] })
    requestChange(nodes, 'n3', 'leave', nodes.addressOf('n7'))
    clients.write(survivors, 5000)
    // The first request has no effect if it reached n3 before n7's request to join did.
    requestChange(nodes, 'n3', 'leave', nodes.addressOf('n7'))
    nodes.run(6000)
    const verdict = clients.verdict(survivors, 0.8)
    const isSettled = describeStage(nodes) === 'settled'
    return explainStuckMove(nodes, { ...verdict, ok: verdict.ok && isSettled })
  },
}

/** Slow enough for streaming to overlap with many client requests. */
const SLOW_LINK = { delay: { kind: 'uniform', from: 40, to: 80 } } as const
const OLD_MEMBERS = ['n1', 'n2', 'n3']
const NEW_MEMBERS = ['n4', 'n5', 'n6']

const movesUnderLoad: Check = {
  promise: 'all ranges move to other nodes while clients read and write',
  question: 'When does a new replica have every row that was written before the move?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(6, seed, { link: SLOW_LINK })
    const clients = new Clients(nodes, seed)
    clients.change('n1', OLD_MEMBERS)
    nodes.run(8000)
    clients.write(OLD_MEMBERS, 3000, 10)
    clients.change('n1', NEW_MEMBERS)
    clients.write(OLD_MEMBERS, 6000)
    nodes.fault({ kind: 'crash', nodes: OLD_MEMBERS })
    return explainStuckMove(nodes, clients.verdict(NEW_MEMBERS, 0.8))
  },
}

const waitsForSources: Check = {
  promise: 'the move waits while the joining nodes can reach only one source',
  question: 'They cannot have finished streaming. Which nodes have sent `done`?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(5, seed)
    const clients = new Clients(nodes, seed)
    clients.change('n1', OLD_MEMBERS)
    nodes.run(6000)
    nodes.fault({ kind: 'cut', from: ['n2', 'n3'], to: ['n4', 'n5'], span: 8000 })
    clients.change('n1', ['n1', 'n4', 'n5'])
    nodes.run(2000)
    // Left to gossip, they might request the ring from a node whose responses are lost.
    for (const name of ['n4', 'n5']) nodes.ask('n1', 'ballot', 'show', nodes.addressOf(name))
    const saw = [6000, 6000]
      .map((span) => {
        nodes.run(span)
        return describeStage(nodes)
      })
      .join(', then ')
    return { ok: saw === 'stage 1, then settled', saw, node: 'n4' }
  },
}

const waitsForDisk: Check = {
  promise: 'the move waits while the rows of one joining node are not durable',
  question: 'When does `Streaming` report completion? How many new members may be missing?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(4, seed)
    const clients = new Clients(nodes, seed)
    clients.change('n1', OLD_MEMBERS)
    nodes.run(6000)
    clients.write(OLD_MEMBERS, 400)
    // The delay lets n4 save the ring before its disk hangs, but not the first page of rows.
    nodes.fault({ kind: 'lag', from: ['n4'], to: OLD_MEMBERS, by: 100, span: 10_000 })
    const from = nodes.told.length
    clients.change('n1', ['n1', 'n2', 'n4'])
    runUntil(nodes, () =>
      nodes.told.slice(from).some(({ by, event }) => by === 'n4' && event.kind === 'ring'),
    )
    nodes.fault({ kind: 'disk', nodes: ['n4'], storing: 'hangs', span: 5000 })
    nodes.run(4000)
    const saw = describeStage(nodes)
    return { ok: saw === 'stage 1', saw, at: nodes.now, node: 'n4' }
  },
}

const waitsForOldReplicas: Check = {
  promise: 'stage 2 lasts until two old replicas know of it, and no other move interrupts it',
  question: 'Which epoch is each `done` for? In which stage may a move be restarted?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(6, seed)
    const clients = new Clients(nodes, seed)
    clients.change('n1', OLD_MEMBERS)
    nodes.run(6000)
    // Duplicates of the `done` messages of stage 1 keep arriving during stage 2.
    nodes.fault({ kind: 'duplicate', nodes: nodes.names, share: 1, late: 3000, span: 10_000 })
    // n6 joins last, so that the old members have reported stage 1 many times.
    nodes.fault({ kind: 'partition', sides: [['n6']], span: 3000 })
    clients.change('n1', NEW_MEMBERS)
    runUntil(nodes, () => describeStage(nodes) === 'stage 2')
    nodes.fault({ kind: 'cut', from: nodes.names, to: ['n2', 'n3'], span: 5000 })
    nodes.run(200)
    clients.change('n4', ['n4', 'n5', 'n1'])
    nodes.run(4500)
    const whilePartitioned = describeStage(nodes)
    nodes.run(15_000)
    const saw = `${whilePartitioned}, then ${describeStage(nodes)}`
    return { ok: saw === 'stage 2, then settled', saw, node: 'n4' }
  },
}

const restartsMove: Check = {
  promise: 'a move that waits for two crashed nodes can be restarted without them',
  question: 'In which stage may a move be restarted, and which nodes have the rows then?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(5, seed)
    const clients = new Clients(nodes, seed)
    clients.change('n1', OLD_MEMBERS)
    nodes.run(6000)
    clients.write(OLD_MEMBERS, 400)
    nodes.fault({ kind: 'crash', nodes: ['n4', 'n5'] })
    clients.change('n1', nodes.names)
    nodes.run(2000)
    if (stageIn(getLatestRing(nodes)) !== 1) return { ok: false, saw: 'no move is in stage 1' }
    clients.change('n1', OLD_MEMBERS)
    nodes.run(4000)
    const { ok, saw } = clients.verdict(OLD_MEMBERS, 0.8)
    const ring = getLatestRing(nodes)
    const { length } = namesIn(ring)
    const isRolledBack = stageIn(ring) === undefined && length === OLD_MEMBERS.length
    return explainStuckMove(nodes, {
      ok: ok && isRolledBack,
      saw: `${length} members, ${saw}`,
      node: 'n1',
    })
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 27,
  title: 'Rebalancing under live traffic',
  file: 'moving',
  part: {
    name: 'moving',
    above: 'const moving = new Moving(start, ballot)',
    line: 'moving',
    make: ({ Moving }, start, { ballot }) => new Moving(start, ballot as Ballot),
    heldBy: {
      name: 'joining',
      was: 'new Joining(start, ballot)',
      is: 'new Joining(start, moving)',
      make: (file, start, { moving }) =>
        new (file as { Joining: typeof Joining }).Joining(start, moving as solution.Moving),
    },
  },
  checks: [
    survivesChanges,
    movesUnderLoad,
    waitsForSources,
    waitsForDisk,
    waitsForOldReplicas,
    restartsMove,
  ],
  omission: {
    idea: 'a barrier separates each stage of a move from the next',
    section: 'Rebalancing in stages',
    bug: 'the ring changes in one step',
    violates: 'Overlap',
    breaks: 'all ranges move',
    plant: (file) => ({
      ...file,
      Moving: class extends file.Moving {
        override propose(next: Ring, now: number): void {
          this.ballot.propose(next, now)
        }
      },
    }),
  },
  planted: [
    {
      bug: 'a restarted move streams from the targets of the abandoned one',
      breaks: 'a move that waits',
      plant: (file) => ({
        ...file,
        Moving: class extends file.Moving {
          override propose(next: Ring, now: number): void {
            const first = file.beginMove(this.ring, next)
            if (first !== undefined) this.ballot.propose({ ...first, old: this.ring.members }, now)
          }
        },
      }),
    },
    {
      bug: 'a node reports `done` before it has finished streaming',
      violates: 'Barriers',
      breaks: 'the move waits while the joining',
      plant: (file) => ({
        ...file,
        Moving: class extends file.Moving {
          protected override hasCompletedStage(): boolean {
            return true
          }
        },
      }),
    },
    {
      bug: 'a `done` from an earlier epoch counts for the current one',
      violates: 'Barriers',
      breaks: 'stage 2 lasts',
      plant: (file) => ({
        ...file,
        Moving: class extends file.Moving {
          override receive(from: string, words: readonly string[], now: number): void {
            super.receive(from, words, now)
            super.receive(from, ['done', String(this.ring.epoch)], now)
          }
        },
      }),
    },
    {
      bug: 'a move is restarted while the new replicas serve reads',
      breaks: 'stage 2 lasts',
      plant: (file) => ({
        ...file,
        Moving: class extends file.Moving {
          override propose(next: Ring, now: number): void {
            const { stage, members, old } = this.ring
            this.ballot.propose(
              { ...next, old: stage === 'settled' ? members : old, stage: 1 },
              now,
            )
          }
        },
      }),
    },
  ],
})
