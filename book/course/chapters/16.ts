/** Chapter 16: the reader's checker must pass a correct Paxos, and detect three planted bugs. */
import type * as solution from '../solution/checker.ts'
import { chapterOf, type Check } from '../chapter.ts'
import { clusterOf, type Cluster, type MakeCluster } from '../given/cluster.ts'
import type { Part, Start } from '../given/node.ts'
import { acceptorRestart, randomFaults } from '../rings.ts'
import { Ballot } from '../solution/ballot.ts'
import { checkRings as truth } from '../solution/checker.ts'

const CORRECT_RUNS = { stories: 40, long: 8 }
/** The most runs to try in order to find VIOLATIONS runs that violate the invariant. */
const RUNS = 150
const VIOLATIONS = 5

type Make = new (start: Start) => Part
type Received = Parameters<Part['receive']>

const clusterWith = (Module: Make): ReturnType<typeof clusterOf> =>
  clusterOf((start) => ({ ballot: new Module(start) }))

export class Forgetful extends Ballot {
  protected override persist(then: () => void): void {
    then()
  }
}

/** Proposes its own value, ignoring what the acceptors have already accepted. */
class IgnoresAccepted extends Ballot {
  override receive(...[from, words, now]: Received): void {
    const [word = '', epoch = '', ballot = ''] = words
    super.receive(from, word === 'promise' ? [word, epoch, ballot] : words, now)
  }
}

class CountsItselfTwice extends Ballot {
  override receive(...[from, words, now]: Received): void {
    super.receive(from, words, now)
    const isVote = words[0] === 'promise' || words[0] === 'accepted'
    if (isVote && from === this.self) super.receive('its double', words, now)
  }
}

const passesCorrectRuns: Check = {
  promise: 'it passes correct runs, and counts their epochs',
  question: 'Five nodes report the same ring for one epoch. How many epochs is that?',
  shipped: false,
  run: ({ file }, seed) => {
    const { checkRings } = file('checker') as typeof solution
    const cluster = clusterWith(Ballot)
    let seen = 0
    for (let run = 0; run < CORRECT_RUNS.stories + CORRECT_RUNS.long; run++) {
      const { told } = (run < CORRECT_RUNS.long ? randomFaults : acceptorRestart)(
        cluster,
        seed * 1000 + run,
      )
      const { epochs, wrong } = checkRings(told)
      const there = truth(told).epochs
      if (wrong !== undefined)
        return { ok: false, saw: `run ${run}: it reports "${wrong.saw}", but all nodes agreed` }
      if (epochs !== there)
        return { ok: false, saw: `run ${run}: it counts ${epochs} epochs instead of ${there}` }
      seen += epochs
    }
    return { ok: seen > 0, saw: `${CORRECT_RUNS.stories + CORRECT_RUNS.long} runs, ${seen} epochs` }
  },
}

/** After the partition, all nodes adopt one more ring, so their final states agree. */
function withLaterEpoch(cluster: MakeCluster, seed: number): Cluster {
  const nodes = acceptorRestart(cluster, seed)
  nodes.run(3000)
  nodes.ask('n3', 'ballot', 'change', nodes.names.map(nodes.addressOf).join(','))
  nodes.run(2000)
  return nodes
}

function createDetectionCheck(
  bug: string,
  Module: Make,
  question: string,
  scenario = acceptorRestart,
): Check {
  return {
    promise: `it detects ${bug}`,
    question,
    shipped: false,
    run: ({ file }, seed) => {
      const { checkRings } = file('checker') as typeof solution
      const cluster = clusterWith(Module)
      let violations = 0
      let run = 0
      for (; run < RUNS && violations < VIOLATIONS; run++) {
        const { told } = scenario(cluster, seed * 1000 + run)
        const said = checkRings(told).wrong
        const there = truth(told).wrong
        if (there !== undefined) violations++
        if ((said === undefined) === (there === undefined)) continue
        const saw =
          there === undefined
            ? `it reports "${said?.saw ?? ''}", but all nodes agreed`
            : `it reports nothing, but ${there.saw}`
        return { ok: false, saw: `run ${run}: ${saw}` }
      }
      return {
        ok: violations === VIOLATIONS,
        saw: `in ${violations} of ${run} runs, with no false reports`,
      }
    },
  }
}

export const chapter = chapterOf<typeof solution>({
  number: 16,
  title: 'Invariant checking',
  file: 'checker',
  checks: [
    passesCorrectRuns,
    createDetectionCheck(
      'an acceptor that forgets its vote',
      Forgetful,
      'Two nodes report different rings for one epoch. Do you compare across nodes?',
    ),
    createDetectionCheck(
      'a proposer that ignores what was accepted',
      IgnoresAccepted,
      'Does a later epoch hide what was wrong in an earlier one?',
      withLaterEpoch,
    ),
    createDetectionCheck(
      'a node that counts itself twice',
      CountsItselfTwice,
      'Is the second ring of an epoch compared with the first, or does it replace it?',
    ),
  ],
  omission: {
    idea: 'an invariant must hold throughout the history, not only at its end',
    section: 'Checking a history',
    bug: 'only the final rings of the nodes are compared',
    breaks: 'it detects a proposer',
    plant: ({ checkRings }) => ({
      checkRings: (told: readonly solution.HistoryEntry[]): solution.Finding => {
        const rings = told.filter(({ event }) => event.kind === 'ring')
        const finalRings = new Map(rings.map((each) => [each.by, each]))
        return { ...checkRings([...finalRings.values()]), epochs: checkRings(told).epochs }
      },
    }),
  },
  planted: [
    {
      bug: 'the rings of different epochs are compared',
      violates: 'No false reports',
      breaks: 'it passes correct runs',
      plant: ({ checkRings }) => ({
        checkRings: (told: readonly solution.HistoryEntry[]): solution.Finding => {
          const merged = told.map((each) => ({ ...each, event: { ...each.event, epoch: 0 } }))
          return { ...checkRings(merged), epochs: checkRings(told).epochs }
        },
      }),
    },
    {
      bug: 'a node is compared only with itself',
      violates: 'No missed violations',
      breaks: 'it detects an acceptor that forgets',
      plant: ({ checkRings }) => ({
        checkRings: (told: readonly solution.HistoryEntry[]): solution.Finding => {
          const { epochs } = checkRings(told)
          const alone = [...new Set(told.map(({ by }) => by))].map((name) =>
            checkRings(told.filter(({ by }) => by === name)),
          )
          return alone.find(({ wrong }) => wrong !== undefined) ?? { epochs }
        },
      }),
    },
    {
      bug: 'only the last ring of each node is looked at',
      violates: 'No vacuous success',
      breaks: 'it passes correct runs',
      plant: ({ checkRings }) => ({
        checkRings: (told: readonly solution.HistoryEntry[]): solution.Finding => {
          const rings = told.filter(({ event }) => event.kind === 'ring')
          return checkRings([...new Map(rings.map((each) => [each.by, each])).values()])
        },
      }),
    },
  ],
})
