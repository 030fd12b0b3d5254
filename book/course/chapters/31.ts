/** Checks for chapter 31: small and large clusters recover from the loss of a member. */
import type { Millis } from '../../../src/base/machine.ts'
import type * as solution from '../solution/recovery.ts'
import type { Rows } from '../solution/rows.ts'
import { chapterOf, type Check, type Draft, type Verdict } from '../chapter.ts'
import { Clients, requestChange } from '../clients.ts'
import { AlwaysRejoin, RejoinUnlessLeft } from '../drafts/recovery.ts'
import { RemoveAfterTimeout, RemoveAtOnce } from '../drafts/recovery.ts'
import type { Cluster, MakeCluster } from '../given/cluster.ts'
import { namesIn } from '../given/ring.ts'

/** Counts the members that know a ring of exactly these members, and when the last learned it. */
function countNodesWithRing(
  nodes: Cluster,
  members: readonly string[],
): { count: number; at: Millis } {
  const wanted = members.map(nodes.addressOf).sort().join()
  const last = new Map<string, { members: string; at: Millis }>()
  for (const { by, at, event } of nodes.told)
    if (event.kind === 'ring') last.set(by, { members: event.members, at })
  const right = members.flatMap((name) => {
    const ring = last.get(name)
    return ring !== undefined && namesIn(ring.members).sort().join() === wanted ? [ring.at] : []
  })
  return { count: right.length, at: Math.max(...right) }
}

/** The time that a change usually needs, and the most that it may take. */
type Allowance = Readonly<Record<'usual' | 'limit', Millis>>

/** Detection takes up to 11 s, the timeout and two ticks 22 s, and gossip and Paxos 7 s. */
const REMOVAL: Allowance = { usual: 34_000, limit: 40_000 }
/** In a large cluster, the node may learn of its removal after 13 s. Gossip and Paxos add 7 s. */
const REJOIN: Allowance = { usual: 12_000, limit: 20_000 }

/** Runs for the usual time, and on to the limit if a member still lacks the ring. */
function awaitRing(
  nodes: Cluster,
  members: readonly string[],
  { usual, limit }: Allowance,
): { count: number; at: Millis } {
  nodes.run(usual)
  if (countNodesWithRing(nodes, members).count < members.length) nodes.run(limit - usual)
  return countNodesWithRing(nodes, members)
}

/** Measures the bytes per second that an idle node sends. Chapter 11 sets an SLO for it. */
function measureIdleTraffic(nodes: Cluster): number {
  nodes.run(15_000)
  const before = nodes.bytes()
  nodes.run(5000)
  return (nodes.bytes() - before) / nodes.names.length / 5
}

/** Returns the module that sent the most messages in the last five seconds. */
function findBusiestModule(nodes: Cluster): string {
  const counts = new Map<string, number>()
  for (const { at, text } of nodes.messages) {
    const part = text.slice(0, text.indexOf(' '))
    if (at > nodes.now - 5000) counts.set(part, (counts.get(part) ?? 0) + 1)
  }
  return [...counts].reduce((a, b) => (b[1] > a[1] ? b : a), ['nobody', 0])[0]
}

/** Crashes n2, expects its removal without data loss, then restarts it and expects it to rejoin. */
function runRecovery(cluster: MakeCluster, count: number, seed: number): Verdict {
  const nodes = cluster(count, seed)
  const clients = new Clients(nodes, seed)
  nodes.run(5000)
  clients.write(nodes.names, 1000, 20)
  nodes.fault({ kind: 'crash', nodes: ['n2'] })
  const dead = nodes.now
  const others = nodes.names.filter((name) => name !== 'n2')
  const without = awaitRing(nodes, others, REMOVAL)
  const found = clients.verdict(others, 0.8)
  if (!found.ok) return found
  if (without.count < others.length)
    return { ok: false, saw: `${without.count} of ${others.length} have a ring without it` }
  nodes.fault({ kind: 'start', nodes: ['n2'] })
  const back = nodes.now
  const again = awaitRing(nodes, nodes.names, REJOIN)
  const seconds = (from: Millis, to: Millis): string => `${((to - from) / 1000).toFixed(0)} s`
  const bytes = measureIdleTraffic(nodes)
  const saw = `removed after ${seconds(dead, without.at)}, all ${clients.count} rows intact, rejoined after ${seconds(back, again.at)}; idle traffic ${bytes.toFixed(0)} B/s`
  if (bytes > 500)
    return { ok: false, saw: `${saw}, and most messages are from \`${findBusiestModule(nodes)}\`` }
  return again.count === count
    ? { ok: true, saw }
    : { ok: false, saw: `it has restarted, and ${again.count} of ${count} have it in their ring` }
}

function checkRecovery(count: number): Check {
  return {
    promise: `one of ${count} nodes crashes, is removed without data loss, and later rejoins`,
    question: 'Who requests the removal of a dead node, and who requests its return?',
    shipped: false,
    run: ({ cluster }, seed) => runRecovery(cluster, count, seed),
  }
}

/** The largest minority of ten, so that no smaller number of accusers passes for a majority. */
const MINORITY = ['n1', 'n2', 'n3', 'n4']
/** At worst, each of them leaves and rejoins separately. Each move has three epochs. */
const CHANGES = 2 * MINORITY.length
const STAGES = 3

/** The four see all others as down for longer than the timeout, then rediscover them one by one. */
const survivesPartition: Check = {
  promise: 'four of ten nodes return from a one-minute partition without removing a healthy node',
  question:
    'If healthy nodes were removed: did they fail, or was the observer isolated? If one was removed twice: when did its timer last start?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(10, seed)
    nodes.run(5000)
    const from = nodes.now
    nodes.fault({ kind: 'partition', sides: [MINORITY], span: 60_000 })
    nodes.run(90_000)
    const others = nodes.names.slice(MINORITY.length).map(nodes.addressOf)
    // Every node emits each ring, so collect them by epoch.
    const rings = new Map<number, readonly string[]>()
    for (const { at, event } of nodes.told)
      if (at > from && event.kind === 'ring') rings.set(event.epoch, namesIn(event.members))
    const wrong = [...rings.values()].filter((ring) => others.some((each) => !ring.includes(each)))
    const { count } = countNodesWithRing(nodes, nodes.names)
    const saw = `${wrong.length} of ${rings.size} rings lack one of the six; in the end ${count} of 10 have the full ring`
    const inOrder = [...rings].sort(([a], [b]) => a - b).map(([, ring]) => ring)
    const twice = MINORITY.find((name) => {
      const has = inOrder.map((ring) => ring.includes(nodes.addressOf(name)))
      return has.filter((is, place) => !is && has[place - 1] !== false).length > 1
    })
    if (twice !== undefined)
      return { ok: false, saw: `${saw}; ${twice} was removed twice`, at: nodes.now, node: twice }
    const isStable = wrong.length === 0 && rings.size > 0 && rings.size <= CHANGES * STAGES
    return { ok: isStable && count === 10, saw, at: nodes.now, node: 'n1' }
  },
}

/**
 * Phi accrual learns from the short outage, and would take about twice as long to detect the next.
 * Chapter 19 promises detection within 11 s again three minutes later. The removal timeout and two
 * ticks add 22 s, which leaves 7 of the 40 s for gossip and Paxos.
 */
const waitsOutShortOutage: Check = {
  promise: 'a node that is down for 15 s stays in the ring, and one that stays down is removed',
  question: 'The node was only restarting. What does its removal cost, and what does waiting cost?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(4, seed)
    nodes.run(5000)
    nodes.fault({ kind: 'crash', nodes: ['n2'] })
    nodes.run(15_000)
    nodes.fault({ kind: 'start', nodes: ['n2'] })
    nodes.run(180_000)
    const early = nodes.told.find(({ event }) => event.kind === 'ring' && event.epoch > 0)
    if (early !== undefined)
      return { ok: false, saw: 'the short outage changed the ring', at: early.at, node: early.by }
    nodes.fault({ kind: 'crash', nodes: ['n2'] })
    nodes.run(40_000)
    const { count } = countNodesWithRing(nodes, ['n1', 'n3', 'n4'])
    return {
      ok: count === 3,
      saw: `it stayed, and after the long outage ${count} of 3 have a ring without it`,
    }
  },
}

const respectsLeave: Check = {
  promise: 'a node that left on purpose stays out, and one that was removed returns',
  question: 'Both find that they are not in the ring. Who asked for that?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(5, seed)
    nodes.run(2000)
    requestChange(nodes, 'n5', 'leave')
    requestChange(nodes, 'n1', 'leave', nodes.addressOf('n4'))
    nodes.run(40_000)
    const { count } = countNodesWithRing(nodes, ['n1', 'n2', 'n3', 'n4'])
    return { ok: count === 4, saw: `${count} of 4 have a ring with n4 and without n5` }
  },
}

const drafts: readonly Draft<typeof solution>[] = [
  {
    bug: 'a node that is down is removed at once, and for good',
    section: 'The way back',
    breaks: 'one of 3 nodes',
    sees: /it has restarted, and 0 of 3 have it in their ring/,
    plant: () => ({ Recovery: RemoveAtOnce }),
  },
  {
    bug: 'every node outside the ring asks to join',
    section: 'A node that wanted to leave',
    breaks: respectsLeave.promise,
    sees: /0 of 4 have a ring with n4 and without n5/,
    plant: () => ({ Recovery: AlwaysRejoin }),
  },
  {
    bug: 'a removal has no timeout of its own',
    section: 'From failure detection to removal',
    breaks: waitsOutShortOutage.promise,
    sees: /the short outage changed the ring/,
    plant: () => ({ Recovery: RejoinUnlessLeft }),
  },
  {
    bug: 'a node acts on its own timeout alone',
    section: 'Why a majority must agree',
    breaks: survivesPartition.promise,
    sees: /5 of 16 rings lack one of the six/,
    plant: () => ({ Recovery: RemoveAfterTimeout }),
  },
]

export const chapter = chapterOf<typeof solution>({
  number: 31,
  title: 'Automatic recovery from node loss',
  file: 'recovery',
  part: {
    name: 'recovery',
    line: 'recovery: new Recovery(start, rows)',
    make: ({ Recovery }, start, { rows }) => new Recovery(start, rows as Rows),
  },
  checks: [
    checkRecovery(3),
    checkRecovery(8),
    checkRecovery(64),
    waitsOutShortOutage,
    survivesPartition,
    respectsLeave,
  ],
  omission: {
    idea: 'a removal needs more evidence than a failure detector gives',
    section: 'From failure detection to removal',
    bug: 'a member is removed as soon as a majority sees it as down',
    violates: "No removal on one node's word",
    breaks: 'a node that is down for 15 s',
    plant: ({ Recovery }) => ({
      Recovery: class extends Recovery {
        private ticks = 0

        /** Each tick appears to last longer than the removal timeout. */
        override due(now: Millis): void {
          const { pass } = this
          this.pass = (part, words) => pass(part, words, now)
          super.due(++this.ticks * 60_000)
          this.pass = pass
          this.wakeAt = now + 1000
        }
      },
    }),
  },
  drafts,
  planted: [
    {
      bug: 'a node that left on purpose rejoins',
      violates: 'Rejoining',
      breaks: 'a node that left on purpose',
      plant: ({ Recovery }) => ({
        Recovery: class extends Recovery {
          override noticed(...[event]: Parameters<solution.Recovery['noticed']>): void {
            super.noticed(event)
            this.wantsMembership = true
          }
        },
      }),
    },
    {
      bug: 'the reports of four nodes are enough for a removal, even among ten',
      violates: "No removal on one node's word",
      breaks: 'four of ten',
      plant: ({ Recovery }) => ({
        Recovery: class extends Recovery {
          protected override isMajority(count: number, members: number): boolean {
            return count >= MINORITY.length || super.isMajority(count, members)
          }
        },
      }),
    },
    {
      bug: 'a removed node never rejoins',
      violates: 'Rejoining',
      breaks: 'one of 3 nodes',
      plant: ({ Recovery }) => ({
        Recovery: class extends Recovery {
          protected override wantsMembership = false

          override noticed(...[event]: Parameters<solution.Recovery['noticed']>): void {
            super.noticed(event)
            this.wantsMembership = false
          }
        },
      }),
    },
  ],
})
