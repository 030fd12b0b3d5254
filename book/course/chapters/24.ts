/** Checks for chapter 24: members apply each request once, and plan when gossip has converged. */
import { NEVER, type Millis } from '../../../src/base/machine.ts'
import { Random } from '../../../src/base/random.ts'
import { chapterOf, type Check, type Planted, type Verdict } from '../chapter.ts'
import { requestChange } from '../clients.ts'
import { assignTokens, chosen, firstRing, namesOf, type Proposer } from '../given/agreed.ts'
import type { MakeCluster } from '../given/cluster.ts'
import type { NodeEvent, Start } from '../given/node.ts'
import { awaitRing, burst, FIVE, getLatestRing, joinWithoutFirst } from '../joins.ts'
import { countProposals, findProposer, startWithFiveMembers } from '../joins.ts'
import type { Ballot } from '../solution/ballot.ts'
import { checkRings } from '../solution/checker.ts'
import type * as solution from '../solution/joining.ts'
import { measureChange } from './23.1.ts'

const seconds = (span: Millis): string => `${(span / 1000).toFixed(0)} s`
const percent = (share: number): string => `${(100 * share).toFixed(0)} %`

/** With `stableRounds` 2 and five members, a window is 6 s, and the deadline is after 30 s. */
const BEFORE_DEADLINE_MS = 24_000
const AFTER_DEADLINE_MS = 42_000

const rebalancesOnJoin: Check = {
  promise: 'n1 is dead, and within 24 s the others give a new node its share of the keys',
  question: 'Which members plan and propose? Does any of them wait for n1?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const { nodes, mismatch, took } = joinWithoutFirst(cluster, seed, BEFORE_DEADLINE_MS)
    if (mismatch !== undefined) return { ok: false, saw: mismatch, at: nodes.now, node: 'n2' }
    const before = firstRing(FIVE.map(nodes.addressOf).sort())
    const { imbalance, moved } = measureChange(before, getLatestRing(nodes, 'n6'))
    const saw = `after ${seconds(took)}; ${percent(moved)} of the keys move, and the imbalance is ${imbalance.toFixed(2)}`
    return { ok: moved <= 0.25 && imbalance <= 1.15, saw }
  },
}

const appliesConcurrentRequests: Check = {
  promise: 'five nodes leave at once, rejoin at once, and all know the ring',
  question: 'Which nodes learn of the five requests, and which of the resulting ring?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(10, seed, { stableRounds: 1 })
    for (const name of nodes.names.slice(5)) requestChange(nodes, name, 'leave')
    const before = awaitRing(nodes, 50_000, FIVE, nodes.names)
    const at = nodes.now
    if (before !== undefined)
      return { ok: false, saw: `five should have left, but ${before}`, at, node: 'n6' }
    for (const name of nodes.names.slice(5)) requestChange(nodes, name, 'join')
    const mismatch = awaitRing(nodes, 50_000, nodes.names)
    const saw = mismatch ?? `the last after ${seconds(nodes.now - at)}`
    return { ok: mismatch === undefined, saw, at: nodes.now, node: 'n6' }
  },
}

const survivesRestart: Check = {
  promise: 'a request survives the restart of the only node that knows of it',
  question: 'Where does the new process find its request, and does it publish it again?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const { nodes } = startWithFiveMembers(cluster, 6, seed, { stableRounds: 0 })
    nodes.fault({ kind: 'partition', sides: [['n6']], span: 1500 })
    requestChange(nodes, 'n6', 'join')
    nodes.run(1000)
    nodes.fault({ kind: 'restart', nodes: ['n6'], disk: 'kept' })
    const mismatch = awaitRing(nodes, 30_000, nodes.names)
    return { ok: mismatch === undefined, saw: mismatch ?? 'n6 is a member', node: 'n6' }
  },
}

const appliesMemberList: Check = {
  promise: 'an explicit member list is chosen, although no request is pending',
  question: 'An operator sent `change`. Does that ring reach the proposer?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(5, seed, { stableRounds: 1 })
    const members = ['n1', 'n2', 'n3']
    requestChange(nodes, 'n1', 'change', members.map(nodes.addressOf).join(','))
    const mismatch = awaitRing(nodes, 10_000, members)
    const saw = mismatch ?? 'all nodes know it'
    return { ok: mismatch === undefined, saw, at: nodes.now, node: 'n1' }
  },
}

const removesCrashedNode: Check = {
  promise: 'a crashed node is removed at the request of another node',
  question: '`leave` names a node. Which node is the request for, and which nodes know of it?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(4, seed, { stableRounds: 1 })
    nodes.fault({ kind: 'crash', nodes: ['n4'] })
    requestChange(nodes, 'n1', 'leave', nodes.addressOf('n4'))
    const mismatch = awaitRing(nodes, 20_000, ['n1', 'n2', 'n3'])
    const saw =
      mismatch === undefined
        ? `the three others know it after ${seconds(nodes.now)}`
        : `only n4 should be removed, but ${mismatch}`
    return { ok: mismatch === undefined, saw, node: 'n1' }
  },
}

/** Neither request is published, so n1 never learns of the later one by gossip. */
const appliesOnce: Check = {
  promise: 'after n1 removes n4 and n2 adds it again, the ring stays unchanged',
  question: 'n1 still has its request to remove n4. How does it know that this was applied?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(4, seed)
    requestChange(nodes, 'n1', 'leave', nodes.addressOf('n4'))
    nodes.run(6000)
    requestChange(nodes, 'n2', 'join', nodes.addressOf('n4'))
    nodes.run(10_000)
    const { epochs } = checkRings(nodes.told)
    nodes.run(4000)
    const more = checkRings(nodes.told).epochs - epochs
    const saw = more > 0 ? `${more} more rings` : awaitRing(nodes, 0, nodes.names)
    return { ok: saw === undefined, saw: saw ?? 'all four are members', node: 'n1' }
  },
}

const convergesUnderFaults: Check = {
  promise: 'requests converge, with one ring per epoch, despite restarts and 20 % message loss',
  question: 'What does a restarted node remember of its acceptor state and of its own request?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const random = Random.from(seed)
    // A short wait, so that many rings are chosen during the faults.
    const nodes = cluster(8, seed, { link: { loss: 0.2 }, stableRounds: 0.1 })
    for (let step = 0; step < 50; step++) {
      const name = random.pick(nodes.names.slice(1))
      const what = random.pick(['join', 'leave', 'restart'])
      if (what === 'restart') nodes.fault({ kind: 'restart', nodes: [name], disk: 'kept' })
      else requestChange(nodes, name, what)
      nodes.run(random.between(100, 1000))
    }
    for (const name of nodes.names) requestChange(nodes, name, 'join')
    nodes.run(10_000)
    const mismatch = awaitRing(nodes, 40_000, nodes.names)
    const { epochs, wrong } = checkRings(nodes.told)
    if (wrong !== undefined) return { ok: false, saw: wrong.saw, at: wrong.at, node: wrong.by }
    const saw = `${epochs} epochs, and in the end ${mismatch ?? 'all are members'}`
    return { ok: epochs > 2 && mismatch === undefined, saw }
  },
}

/** Only n1 knows of its request, and the epoch for which it first proposes is decided without it. */
const retriesLostProposal: Check = {
  promise: 'a request whose proposal loses to another ring is applied in a later epoch',
  question: 'Paxos has chosen a ring without this request. What makes its node plan again?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(5, seed)
    nodes.fault({ kind: 'crash', nodes: ['n4'] })
    nodes.fault({ kind: 'partition', sides: [['n1']], span: 4000 })
    requestChange(nodes, 'n1', 'leave', nodes.addressOf('n4'))
    requestChange(nodes, 'n5', 'leave')
    const mismatch = awaitRing(nodes, 19_000, ['n1', 'n2', 'n3'])
    const saw =
      mismatch === undefined ? 'both are applied' : `two of five should be removed, but ${mismatch}`
    return { ok: mismatch === undefined, saw, at: nodes.now, node: 'n1' }
  },
}

/** Each side converges on its own request, so no wait can keep their proposals from competing. */
const survivesPartition: Check = {
  promise: 'a node joins on each side of a partition, and the minority waits until it heals',
  question: 'Two of five members agree on a request. May they apply it? Do they retry?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const { nodes, proposals } = startWithFiveMembers(cluster, 7, seed, { stableRounds: 1 })
    const minority = ['n1', 'n2', 'n6']
    nodes.fault({ kind: 'partition', sides: [minority, ['n3', 'n4', 'n5', 'n7']], span: 21_000 })
    for (const name of ['n6', 'n7']) requestChange(nodes, name, 'join')
    nodes.run(20_000)
    if (nodes.told.some(({ by, event }) => event.kind === 'ring' && minority.includes(by)))
      return { ok: false, saw: 'the minority adopted a ring', at: nodes.now, node: 'n1' }
    const { rings } = countProposals(proposals.filter(({ ring }) => ring.epoch === 1))
    const mismatch = awaitRing(nodes, 50_000, nodes.names)
    const saw = mismatch ?? `${rings} rings proposed for epoch 1; in the end all seven are members`
    return { ok: mismatch === undefined, saw, at: nodes.now, node: 'n6' }
  },
}

const proposesOneRing: Check = {
  promise: 'five requests in the same second lead to one proposed ring',
  question: 'A member knows some requests. How could it tell whether the others know the same?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const { nodes, mismatch, took, rings, competing } = burst(cluster, seed, 1)
    const saw =
      mismatch ??
      `${rings} proposed, ${competing} competing for an epoch; all know the last after ${seconds(took)}`
    return { ok: mismatch === undefined && rings === 1, saw, at: nodes.now, node: 'n1' }
  },
}

/** n3 misses the request of n7. It has published either a view with n6, or none at all. */
function runWithLaggard(cluster: MakeCluster, seed: number, hasView: boolean): Verdict {
  let isDeaf = !hasView
  const { nodes, proposals } = startWithFiveMembers(cluster, 7, seed, {
    stableRounds: 2,
    adapt: (parts, name) => {
      const { joining } = parts
      if (name !== 'n3' || joining === undefined) return parts
      const noticed = joining.noticed.bind(joining)
      const receive = joining.receive.bind(joining)
      joining.noticed = (event) => {
        if (!isDeaf || event.kind !== 'fact') noticed(event)
        isDeaf ||= event.kind === 'fact' && event.key === 'wish'
      }
      joining.receive = (...message) => (isDeaf ? undefined : receive(...message))
      // n3 may rightly believe that all agree. A ring from it would restart the others' wait.
      Object.assign(findProposer(parts) ?? {}, { propose: () => undefined })
      return parts
    },
  })
  if (!hasView) {
    // A member that was down must be waited for again once it is up.
    nodes.fault({ kind: 'stall', nodes: ['n3'], span: 12_000 })
    nodes.run(25_000)
  }
  const from = nodes.now
  const runUntil = (isDone: () => boolean): void => {
    while (!isDone() && nodes.now < from + AFTER_DEADLINE_MS) nodes.run(200)
  }
  if (hasView) requestChange(nodes, 'n6', 'join')
  runUntil(() => isDeaf)
  requestChange(nodes, 'n7', 'join')
  runUntil(() => proposals.length > 0)
  const [first] = proposals
  if (first === undefined)
    return { ok: false, saw: `no proposal after ${seconds(AFTER_DEADLINE_MS)}` }
  const saw = `${first.by} proposes after ${seconds(first.at - from)}`
  return { ok: first.at - from > BEFORE_DEADLINE_MS, saw }
}

const waitsForLaggard: Check = {
  promise: 'a live member that misses a request delays the change until the deadline, at 30 s',
  question: 'n3 is up, and has not heard of n7. How do the others tell? When do they go on?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const withView = runWithLaggard(cluster, seed, true)
    if (!withView.ok) return withView
    const { ok, saw } = runWithLaggard(cluster, seed, false)
    return ok ? withView : { ok, saw: `n3 is back from a pause and knows no request, and ${saw}` }
  },
}

const waitsForQuiet: Check = {
  promise: 'with a window of 15 s, three requests that are 10 s apart lead to one proposed ring',
  question: 'All members agree now. Is that enough? What should a further request do to the wait?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const { nodes, proposals } = startWithFiveMembers(cluster, 8, seed, { stableRounds: 5 })
    for (const name of ['n6', 'n7', 'n8']) {
      requestChange(nodes, name, 'join')
      nodes.run(10_000)
    }
    const mismatch = awaitRing(nodes, 30_000, nodes.names)
    const { rings } = countProposals(proposals)
    return { ok: mismatch === undefined && rings === 1, saw: mismatch ?? `${rings} proposed` }
  },
}

const endsDespiteStream: Check = {
  promise: 'a node that changes its mind every 3 s delays another join only until the deadline',
  question: 'The views never stay the same for a window. From when does your deadline count?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const { nodes } = startWithFiveMembers(cluster, 7, seed, { stableRounds: 2 })
    const from = nodes.now
    requestChange(nodes, 'n6', 'join')
    for (let turn = 0; nodes.now < from + AFTER_DEADLINE_MS; turn++) {
      requestChange(nodes, 'n7', turn % 2 === 0 ? 'join' : 'leave')
      nodes.run(3000)
      const joined = nodes.told.find(
        ({ event }) => event.kind === 'ring' && event.members.includes(nodes.addressOf('n6')),
      )
      if (joined !== undefined)
        return { ok: true, saw: `n6 is a member after ${seconds(joined.at - from)}` }
    }
    return { ok: false, saw: `n6 is no member after ${seconds(AFTER_DEADLINE_MS)}` }
  },
}

/** The checks that a module without the wait fails. */
export const WAIT_CHECKS: readonly Check[] = [proposesOneRing, waitsForLaggard, waitsForQuiet]

type Plant = Planted<typeof solution>['plant']

/** Plants a bug between the module and Paxos. `wrap` is called once for each process. */
function withProposer(wrap: (ballot: Proposer, start: Start) => Proposer['propose']): Plant {
  return ({ Joining }) => ({
    Joining: class extends Joining {
      constructor(start: Start, ballot: Proposer) {
        super(start, { propose: wrap(ballot, start) })
      }
    },
  })
}

/** Plants a module that overlooks some events. */
function overlooking(isOverlooked: (event: NodeEvent) => boolean): Plant {
  return ({ Joining }) => ({
    Joining: class extends Joining {
      override noticed(event: NodeEvent): void {
        if (!isOverlooked(event)) super.noticed(event)
      }
    },
  })
}

export const chapter = chapterOf<typeof solution>({
  number: 24,
  title: 'Rebalancing from converged gossip',
  file: 'joining',
  part: {
    name: 'joining',
    line: 'joining: new Joining(start, ballot)',
    make: ({ Joining }, start, { ballot }) => new Joining(start, ballot as Ballot),
  },
  checks: [
    rebalancesOnJoin,
    appliesConcurrentRequests,
    survivesRestart,
    appliesMemberList,
    removesCrashedNode,
    appliesOnce,
    retriesLostProposal,
    convergesUnderFaults,
    survivesPartition,
    ...WAIT_CHECKS,
    endsDespiteStream,
  ],
  // The text has the reader write this version first, and shows its output.
  omission: {
    idea: 'a member plans only when gossip shows that the others know the same requests',
    section: 'Has gossip converged?',
    bug: 'each member proposes as soon as it knows of a request',
    violates: 'Shared inputs',
    breaks: 'five requests in the same second',
    plant: ({ Joining }) => ({
      Joining: class extends Joining {
        protected override hasConverged(): boolean {
          return true
        }
      },
    }),
  },
  planted: [
    {
      bug: 'only the first member proposes',
      violates: 'No leader',
      breaks: 'n1 is dead',
      plant: withProposer((ballot, { self }) => (next, now) => {
        if (next.old[0]?.name === self) ballot.propose(next, now)
      }),
    },
    {
      bug: 'each change deals all tokens anew',
      violates: 'Little movement',
      breaks: 'n1 is dead',
      plant: withProposer((ballot) => (next, now) => {
        ballot.propose({ ...next, members: assignTokens(namesOf(next.members)) }, now)
      }),
    },
    {
      bug: 'a joining node gets only one of its tokens',
      breaks: 'n1 is dead',
      plant: withProposer((ballot) => (next, now) => {
        const members = next.members.map((member) =>
          namesOf(next.old).includes(member.name) ? member : { ...member, tokens: [1] },
        )
        ballot.propose({ ...next, members }, now)
      }),
    },
    {
      bug: 'members wait for a dead member',
      breaks: 'n1 is dead',
      plant: overlooking(({ kind }) => kind === 'down'),
    },
    {
      bug: 'gossiped requests are ignored',
      breaks: 'n1 is dead',
      plant: overlooking((event) => event.kind === 'fact' && event.key === 'wish'),
    },
    {
      bug: 'a node that is behind does not request the ring',
      violates: 'One history',
      breaks: 'n1 is dead',
      plant: overlooking((event) => event.kind === 'fact' && event.key === 'ring'),
    },
    {
      bug: 'a request is not restored from the disk',
      violates: 'No lost request',
      breaks: 'a request survives',
      plant: ({ Joining }) => ({
        Joining: class extends Joining {
          constructor(start: Start, ballot: Proposer) {
            const disk = new Map([...start.disk].filter(([key]) => key !== 'wish'))
            super({ ...start, disk }, ballot)
          }
        },
      }),
    },
    {
      bug: 'the address after `leave` is ignored',
      breaks: 'a crashed node',
      plant: ({ Joining }) => ({
        Joining: class extends Joining {
          override command(words: readonly string[], now: Millis): void {
            super.command(words.slice(0, 1), now)
          }
        },
      }),
    },
    {
      bug: 'the `granted` field of the ring is ignored',
      violates: 'Stability',
      breaks: 'after n1 removes',
      plant: ({ Joining }) => ({
        Joining: class extends Joining {
          override noticed(event: NodeEvent): void {
            super.noticed(event)
            this.ring = { ...this.ring, granted: {} }
          }
        },
      }),
    },
    {
      bug: 'a member proposes in only one epoch',
      violates: 'No lost request',
      breaks: 'a request whose proposal loses',
      plant: withProposer((ballot) => {
        let only: number | undefined
        return (next, now) => {
          only ??= next.epoch
          if (next.epoch === only) ballot.propose(next, now)
        }
      }),
    },
    {
      bug: 'a member adopts its own plan without a vote',
      violates: 'One history',
      breaks: 'a node joins on each side',
      plant: ({ Joining }) => ({
        Joining: class extends Joining {
          constructor(start: Start) {
            super(start, {
              propose: (next) => {
                this.ring = next
                this.tell(chosen(next))
              },
            })
          }
        },
      }),
    },
    {
      bug: 'a timer of three windows replaces the comparison of views',
      violates: 'Shared inputs',
      breaks: 'a live member that misses',
      plant: ({ Joining }) => ({
        Joining: class extends Joining {
          protected override hasConverged(now: Millis): boolean {
            return now >= this.neededSince + 3 * this.window
          }
        },
      }),
    },
    {
      bug: 'a member waits only until its own view has lasted for two windows',
      violates: 'Shared inputs',
      breaks: 'a live member that misses',
      plant: ({ Joining }) => ({
        Joining: class extends Joining {
          private last = { view: '', since: 0 }

          protected override hasConverged(now: Millis): boolean {
            if (this.last.view !== this.view) this.last = { view: this.view, since: now }
            return now >= this.last.since + 2 * this.window
          }
        },
      }),
    },
    {
      bug: 'a member without a view counts as agreeing',
      violates: 'Shared inputs',
      breaks: 'a live member that misses',
      plant: ({ Joining }) => ({
        Joining: class extends Joining {
          private readonly withView = new Set<string>()

          override noticed(event: NodeEvent): void {
            if (event.kind === 'fact' && event.key === 'view') this.withView.add(event.of)
            super.noticed(event)
          }

          protected override allHave(view: string): boolean {
            for (const of of namesOf(this.ring.members))
              if (!this.withView.has(of))
                super.noticed({ kind: 'fact', of, key: 'view', value: view })
            return super.allHave(view)
          }
        },
      }),
    },
    {
      bug: 'a member that was down is never waited for again',
      breaks: 'a live member that misses',
      plant: overlooking(({ kind }) => kind === 'up'),
    },
    {
      bug: 'a view has only the epoch',
      breaks: 'a live member that misses',
      plant: ({ Joining }) => ({
        Joining: class extends Joining {
          protected override get view(): string {
            return String(this.ring.epoch)
          }
        },
      }),
    },
    {
      bug: 'the wait has no deadline',
      violates: 'Bounded wait',
      breaks: 'a live member that misses',
      plant: ({ Joining }) => ({
        Joining: class extends Joining {
          protected override get deadline(): Millis {
            return NEVER
          }
        },
      }),
    },
    {
      bug: 'the window does not restart when the views change',
      breaks: 'with a window of 15 s',
      plant: ({ Joining }) => ({
        Joining: class extends Joining {
          protected override hasConverged(now: Millis): boolean {
            super.hasConverged(now)
            return this.allHave(this.view) && now >= this.neededSince + this.window
          }
        },
      }),
    },
    {
      bug: 'each new request restarts the deadline',
      violates: 'Bounded wait',
      breaks: 'a node that changes its mind',
      plant: ({ Joining }) => ({
        Joining: class extends Joining {
          override noticed(event: NodeEvent): void {
            super.noticed(event)
            if (event.kind === 'fact' && event.key === 'wish') this.neededSince = NEVER
          }
        },
      }),
    },
  ],
})
