/** Checks for chapter 23: Paxos chooses at most one ring per epoch, and needs only a majority. */
import type * as solution from '../solution/ballot.ts'
import { chapterOf, type Check, type Planted } from '../chapter.ts'
import { ringAt } from '../given/agreed.ts'
import type { Cluster, MakeCluster } from '../given/cluster.ts'
import type { Part, Start } from '../given/node.ts'
import { namesIn } from '../given/ring.ts'
import {
  late,
  race,
  proposerRestart,
  acceptorRestart,
  randomFaults,
  twoAccepted,
} from '../rings.ts'
import { checkRings } from '../solution/checker.ts'

type Scenario = (cluster: MakeCluster, seed: number) => Cluster
type Received = Parameters<Part['receive']>

/** A module that has chosen nothing in this many runs does not work at all. */
const MAX_UNDECIDED_RUNS = 20

/** Runs only the module `ballot`. The others would take most of the time of these many runs. */
function withOnlyBallot(cluster: MakeCluster): MakeCluster {
  return (count, seed, options) =>
    cluster(count, seed, { ...options, adapt: ({ ballot }) => (ballot ? { ballot } : {}) })
}

/** Builds a check of agreement, which runs each scenario the given number of times. */
function checkAgreement(
  promise: string,
  question: string,
  scenarios: readonly [Scenario, number][],
): Check {
  return {
    promise,
    question,
    shipped: false,
    run: ({ cluster }, seed) => {
      let runs = 0
      let decided = 0
      for (const [scenario, count] of scenarios)
        for (let i = 0; i < count; i++) {
          const { told } = scenario(withOnlyBallot(cluster), seed * 1000 + i)
          const { epochs, wrong } = checkRings(told)
          if (wrong !== undefined)
            return { ok: false, saw: `run ${runs}: ${wrong.saw}`, at: wrong.at, node: wrong.by }
          runs++
          decided += epochs
          if (decided === 0 && runs === MAX_UNDECIDED_RUNS)
            return { ok: false, saw: `${runs} runs, 0 rings chosen` }
        }
      // Without decisions, agreement would hold vacuously.
      return { ok: decided > runs / 2, saw: `${runs} runs, ${decided} rings chosen` }
    },
  }
}

const needsMajority: Check = {
  promise: 'in a partition, the majority chooses a ring and the minority does not',
  question: 'How many members of the current ring must accept, and which nodes learn the result?',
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
    const saw = `the minority ${early === 0 ? 'waited' : 'decided'}, ${by.size} of 3 learned the ring`
    return { ok: early === 0 && by.size === 3, saw, at: 18_000, node: 'n3' }
  },
}

const needsMoreThanHalf: Check = {
  promise: 'two of four members choose nothing until the others are back',
  question: 'The other two could do the same. How many of four are a majority?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = withOnlyBallot(cluster)(4, seed)
    nodes.fault({ kind: 'partition', sides: [['n1', 'n2']], span: 3000 })
    nodes.ask('n1', 'ballot', 'change', nodes.addressOf('n1'))
    nodes.run(6000)
    const first = nodes.told.find(({ event }) => event.kind === 'ring')
    if (first === undefined) return { ok: false, saw: 'no ring was chosen', node: 'n1' }
    const ok = first.at >= 3000
    return { ok, saw: ok ? 'they waited' : 'two decided', at: first.at, node: 'n1' }
  },
}

const savesFirst: Check = {
  promise: 'an acceptor whose disk hangs sends no promise and no acceptance',
  question: 'It could crash before the write is durable. When may it respond?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = withOnlyBallot(cluster)(3, seed)
    nodes.fault({ kind: 'disk', nodes: ['n2'], storing: 'hangs', span: 3000 })
    // The acceptances of n3 come late, so that the epoch is still open when n2 is asked to accept.
    nodes.fault({ kind: 'lag', from: ['n3'], to: ['n1'], by: 50, span: 3000 })
    nodes.ask('n1', 'ballot', 'change', nodes.addressOf('n1'))
    nodes.run(2900)
    const early = nodes.messages.find(
      ({ from, text }) => from === 'n2' && /^ballot (promise|accepted) /.test(text),
    )
    if (early !== undefined)
      return { ok: false, saw: `n2 sent \`${early.text.split(' ')[1]}\``, at: early.at, node: 'n2' }
    const ok = checkRings(nodes.told).epochs > 0
    return { ok, saw: ok ? 'the other two chose the ring' : 'no ring was chosen', node: 'n1' }
  },
}

const decidesAfterRestart: Check = {
  promise: 'after all nodes restart, the next epoch can be decided',
  question: 'An acceptor finds saved state on its disk. Which epoch does that state belong to?',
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
    const saw = `n1 proposed 3 members and then 2, and got ${sizes.join(' and then ')}`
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
    checkAgreement(
      'one ring per epoch when acceptors restart',
      'An acceptor restarts between two ballots. What must it remember?',
      [
        [randomFaults, 6],
        [acceptorRestart, 100],
      ],
    ),
    checkAgreement(
      'one ring per epoch when five nodes propose at once',
      'Can two proposers use the same ballot? Does an acceptor accept one below its promise?',
      [[race, 20]],
    ),
    checkAgreement(
      'one ring per epoch when responses are late or duplicated and a proposer restarts',
      'Which ballot is each response for? Can a restarted proposer reuse a ballot?',
      [
        [proposerRestart, 20],
        [late, 100],
      ],
    ),
    checkAgreement(
      'one ring per epoch when the promises report two different rings',
      'Each ring was accepted by some acceptor. Which of the two may have been chosen?',
      [[twoAccepted, 8]],
    ),
    needsMajority,
    needsMoreThanHalf,
    savesFirst,
    decidesAfterRestart,
  ],
  omission: {
    idea: 'a proposer adopts the ring that may already have been chosen',
    section: 'Paxos, once per epoch',
    bug: 'each proposer asks a majority to accept its own ring',
    violates: 'Agreement',
    breaks: 'one ring per epoch when the promises',
    plant: ({ Ballot }) => ({
      Ballot: class extends Ballot {
        override receive(...[from, words, now]: Received): void {
          super.receive(from, words[0] === 'promise' ? words.slice(0, 3) : words, now)
        }
      },
    }),
  },
  planted: [
    ...[
      { bug: 'two of five count as a majority', breaks: 'in a partition' },
      { bug: 'half of the members count as a majority', breaks: 'two of four' },
    ].map((each): Planted<typeof solution> => ({
      ...each,
      violates: 'Majority',
      plant: ({ Ballot }) => ({
        Ballot: class extends Ballot {
          override receive(...[from, words, now]: Received): void {
            super.receive(from, words, now)
            if (words[0] === 'promise' || words[0] === 'accepted') super.receive('', words, now)
          }
        },
      }),
    })),
    ...['promise?', 'accept?'].map((kind): Planted<typeof solution> => ({
      bug: `an acceptor responds to \`${kind}\` before its state is durable`,
      violates: 'Durability',
      breaks: 'an acceptor whose disk hangs',
      plant: ({ Ballot }) => ({
        Ballot: class extends Ballot {
          private isEarly = false

          override receive(...[from, words, now]: Received): void {
            this.isEarly = words[0] === kind
            super.receive(from, words, now)
            this.isEarly = false
          }

          protected override persist(then: () => void): void {
            super.persist(this.isEarly ? () => undefined : then)
            if (this.isEarly) then()
          }
        },
      }),
    })),
    {
      bug: 'an acceptor does not save its state',
      violates: 'Durability',
      breaks: 'one ring per epoch when acceptors',
      plant: ({ Ballot }) => ({
        Ballot: class extends Ballot {
          protected override persist(then: () => void): void {
            then()
          }
        },
      }),
    },
    {
      bug: 'two proposers use the same ballot number',
      breaks: 'one ring per epoch when five',
      plant: ({ Ballot }) => ({
        Ballot: class extends Ballot {
          protected override get memberIndex(): number {
            return Math.min(0, super.memberIndex)
          }
        },
      }),
    },
    {
      bug: 'a proposer sends Prepare before its own promise is durable',
      breaks: 'one ring per epoch when responses',
      plant: ({ Ballot }) => ({
        Ballot: class extends Ballot {
          private isPreparing = false

          override due(now: number): void {
            this.isPreparing = true
            super.due(now)
            this.isPreparing = false
          }

          protected override persist(then: () => void): void {
            if (this.isPreparing) then()
            else super.persist(then)
          }
        },
      }),
    },
    {
      bug: 'a proposer takes the first accepted ring reported, not that of the highest ballot',
      breaks: 'one ring per epoch when the promises',
      plant: ({ Ballot }) => ({
        Ballot: class extends Ballot {
          override receive(...[from, words, now]: Received): void {
            const isLater = words[0] === 'promise' && (this.attempt?.highest.ballot ?? 0) > 0
            super.receive(from, isLater ? words.slice(0, 3) : words, now)
          }
        },
      }),
    },
    {
      bug: 'the saved state of a decided epoch is applied to the next one',
      breaks: 'after all nodes restart',
      plant: ({ Ballot }) => ({
        Ballot: class extends Ballot {
          constructor(start: Start) {
            const vote = JSON.parse(start.disk.get('vote') ?? '{"promised":0}') as object
            const saved = JSON.stringify({ ...vote, epoch: ringAt(start).epoch + 1 })
            super({ ...start, disk: new Map(start.disk).set('vote', saved) })
          }
        },
      }),
    },
    {
      bug: 'a response counts for the current ballot, whichever ballot it was for',
      breaks: 'one ring per epoch when responses',
      plant: ({ Ballot }) => ({
        Ballot: class extends Ballot {
          override receive(...[from, words, now]: Received): void {
            const [kind = '', epoch = '', , ...rest] = words
            const isResponse = kind === 'promise' || kind === 'accepted'
            super.receive(
              from,
              isResponse ? [kind, epoch, String(this.attempt?.ballot), ...rest] : words,
              now,
            )
          }
        },
      }),
    },
  ],
})
