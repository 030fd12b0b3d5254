/** One next ring: a ballot an epoch, and a voter that must not forget. */
import type * as solution from '../solution/ballot.js'
import { chapterOf, type Check } from '../chapter.js'
import { ringAt } from '../given/agreed.js'
import type { Cluster, MakeCluster } from '../given/cluster.js'
import type { Part, Start } from '../given/node.js'
import { namesIn } from '../given/ring.js'
import { late, race, reborn, story, trouble, twoAccepted } from '../rings.js'
import { judge } from '../solution/judge.js'

type Tale = (cluster: MakeCluster, seed: number) => Cluster
type Received = Parameters<Part['receive']>

/** Holds the ballot to one ring an epoch, in so many runs of each tale. */
function oneRing(
  promise: string,
  question: string,
  tales: readonly [Tale, number][],
  isSlow = false,
): Check {
  return {
    promise,
    question,
    shipped: false,
    isSlow,
    run: ({ cluster }, seed) => {
      let [runs, decided] = [0, 0]
      for (const [tale, count] of tales)
        for (let i = 0; i < count; i++) {
          const { told } = tale(cluster, seed * 1000 + i)
          const { epochs, wrong } = judge(told)
          if (wrong !== undefined)
            return { ok: false, saw: `run ${runs}: ${wrong.saw}`, at: wrong.at, node: wrong.by }
          runs++
          decided += epochs
        }
      // A check that saw nothing has proved nothing.
      return { ok: decided > runs / 2, saw: `${runs} runs, ${decided} rings` }
    },
  }
}

const majority: Check = {
  promise: 'a majority goes on, a minority waits',
  question: 'How many of the last ring must agree before anybody calls the next one chosen?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(5, seed)
    const ask = (by: string, ...names: readonly string[]): void =>
      nodes.ask(by, 'ballot', 'change', names.map((name) => nodes.addressOf(name)).join(','))
    const sides = [
      ['n1', 'n2'],
      ['n3', 'n4', 'n5'],
    ]
    nodes.fault({ kind: 'partition', sides, span: 20_000 })
    ask('n1', 'n1', 'n2')
    nodes.run(9000)
    const known = (): string[] =>
      nodes.told.flatMap(({ by, event }) => (event.kind === 'ring' ? [by] : []))
    const early = known().length
    ask('n3', 'n2', 'n3', 'n4', 'n5')
    nodes.run(9000)
    const by = new Set(known())
    const saw = `the minority ${early === 0 ? 'waits' : 'decided'}, ${by.size} of 3 know the next ring`
    return { ok: early === 0 && by.size === 3, saw, at: 18_000, node: 'n3' }
  },
}

const goesOn: Check = {
  promise: 'a ring is chosen, all restart, and the next one is chosen too',
  question: 'A voter finds a vote on its disk. On which epoch was it?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(4, seed)
    const sizes = [3, 2].map((size) => {
      nodes.ask('n1', 'ballot', 'change', nodes.names.slice(0, size).map(nodes.addressOf).join(','))
      nodes.run(8000)
      nodes.fault({ kind: 'restart', nodes: nodes.names, disk: 'kept' })
      const last = nodes.told.findLast(({ by, event }) => by === 'n1' && event.kind === 'ring')
      return last?.event.kind === 'ring' ? namesIn(last.event.members).length : 4
    })
    const saw = `n1 wants 3 members and then 2, and has ${sizes.join(' and then ')}`
    return { ok: sizes.join() === '3,2', saw, at: nodes.now, node: 'n1' }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 23,
  title: 'Agreeing on the ring with Paxos',
  file: 'ballot',
  part: {
    name: 'ballot',
    above: 'const ballot = new Ballot(start)',
    line: 'ballot',
    make: ({ Ballot }, start) => new Ballot(start),
  },
  checks: [
    oneRing(
      'no epoch has two rings, though voters restart',
      'A voter restarts between two ballots. What must it still know?',
      [
        [trouble, 6],
        [story, 100],
      ],
      true,
    ),
    oneRing(
      'nor if all five ask in the same moment',
      'Can two proposers have the same ballot number? Does a voter accept below what it has promised?',
      [[race, 20]],
    ),
    oneRing(
      'nor if answers come late or twice, and a proposer restarts',
      'To which of your questions is this the answer? Does the next life of a proposer know what it asked?',
      [
        [reborn, 20],
        [late, 100],
      ],
      true,
    ),
    oneRing(
      'nor if the promises name two different rings',
      'Each of the two was accepted by somebody. Which of them may have been chosen?',
      [[twoAccepted, 8]],
    ),
    majority,
    goesOn,
  ],
  planted: [
    {
      bug: 'a voter forgets its vote when it restarts',
      breaks: 'no epoch has two rings',
      plant: ({ Ballot }) => ({
        Ballot: class extends Ballot {
          protected override keep(then: () => void): void {
            then()
          }
        },
      }),
    },
    {
      bug: 'two proposers use the same ballot number',
      breaks: 'nor if all five ask',
      plant: ({ Ballot }) => ({
        Ballot: class extends Ballot {
          protected override get place(): number {
            return Math.min(0, super.place)
          }
        },
      }),
    },
    {
      bug: 'a proposer asks before its own promise is on the disk',
      breaks: 'nor if answers come late',
      plant: ({ Ballot }) => ({
        Ballot: class extends Ballot {
          private isAsking = false

          override due(now: number): void {
            this.isAsking = true
            super.due(now)
            this.isAsking = false
          }

          protected override keep(then: () => void): void {
            if (this.isAsking) then()
            else super.keep(then)
          }
        },
      }),
    },
    {
      bug: 'of two accepted rings the one that is heard of first is taken',
      breaks: 'nor if the promises name',
      plant: ({ Ballot }) => ({
        Ballot: class extends Ballot {
          override receive(...[from, words, now]: Received): void {
            const isLater = words[0] === 'promise' && (this.attempt?.best.ballot ?? 0) > 0
            super.receive(from, isLater ? words.slice(0, 3) : words, now)
          }
        },
      }),
    },
    {
      bug: 'a vote on the disk is taken for one on the next epoch',
      breaks: 'a ring is chosen, all restart',
      plant: ({ Ballot }) => ({
        Ballot: class extends Ballot {
          constructor(start: Start) {
            const vote = JSON.parse(start.disk.get('vote') ?? '{"promised":0}') as object
            const kept = JSON.stringify({ ...vote, epoch: ringAt(start).epoch + 1 })
            super({ ...start, disk: new Map(start.disk).set('vote', kept) })
          }
        },
      }),
    },
    {
      bug: 'an answer counts for whatever ballot is under way',
      breaks: 'nor if answers come late',
      plant: ({ Ballot }) => ({
        Ballot: class extends Ballot {
          override receive(...[from, words, now]: Received): void {
            const [word = '', epoch = '', , ...rest] = words
            const isAnswer = word === 'promise' || word === 'accepted'
            super.receive(
              from,
              isAnswer ? [word, epoch, String(this.attempt?.ballot), ...rest] : words,
              now,
            )
          }
        },
      }),
    },
  ],
})
