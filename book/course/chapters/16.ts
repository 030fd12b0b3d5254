/** The judge: a check that must acquit a sound ballot and convict three that are not. */
import type * as solution from '../solution/judge.js'
import { chapterOf, type Check } from '../chapter.js'
import { clusterOf } from '../given/cluster.js'
import type { Part, Start } from '../given/node.js'
import { story, trouble } from '../rings.js'
import { Ballot } from '../solution/ballot.js'
import { judge as truth } from '../solution/judge.js'

const SOUND = { stories: 40, long: 8 }
/** Runs to try for as many as GUILTY in which two rings came to be. */
const RUNS = 150
const GUILTY = 5

type Make = new (start: Start) => Part
type Received = Parameters<Part['receive']>

const clusterWith = (Accused: Make): ReturnType<typeof clusterOf> =>
  clusterOf((start) => ({ ballot: new Accused(start) }))

export class Forgetful extends Ballot {
  protected override keep(then: () => void): void {
    then()
  }
}

/** Goes on with its own wish, whatever its voters have accepted before. */
class Headstrong extends Ballot {
  override receive(...[from, words, now]: Received): void {
    const [word = '', epoch = '', ballot = ''] = words
    super.receive(from, word === 'promise' ? [word, epoch, ballot] : words, now)
  }
}

class Double extends Ballot {
  override receive(...[from, words, now]: Received): void {
    super.receive(from, words, now)
    const isVote = words[0] === 'promise' || words[0] === 'accepted'
    if (isVote && from === this.self) super.receive('its double', words, now)
  }
}

const acquits: Check = {
  promise: 'it acquits the ballot of chapter 23, and counts its epochs',
  question: 'Five nodes tell the same ring of one epoch. How many epochs is that?',
  shipped: false,
  run: ({ file }, seed) => {
    const { judge } = file('judge') as typeof solution
    const cluster = clusterWith(Ballot)
    let seen = 0
    for (let run = 0; run < SOUND.stories + SOUND.long; run++) {
      const { told } = (run < SOUND.long ? trouble : story)(cluster, seed * 1000 + run)
      const { epochs, wrong } = judge(told)
      const there = truth(told).epochs
      if (wrong !== undefined)
        return { ok: false, saw: `run ${run}: it says "${wrong.saw}", and nobody disagreed` }
      if (epochs !== there)
        return { ok: false, saw: `run ${run}: it counts ${epochs} epochs, and there were ${there}` }
      seen += epochs
    }
    return { ok: seen > 0, saw: `${SOUND.stories + SOUND.long} runs, ${seen} epochs` }
  },
}

function convicts(whom: string, Accused: Make, question: string): Check {
  return {
    promise: `it convicts ${whom}`,
    question,
    shipped: false,
    run: ({ file }, seed) => {
      const { judge } = file('judge') as typeof solution
      const cluster = clusterWith(Accused)
      let guilty = 0
      let run = 0
      for (; run < RUNS && guilty < GUILTY; run++) {
        const { told } = story(cluster, seed * 1000 + run)
        const [said, there] = [judge(told).wrong, truth(told).wrong]
        if (there !== undefined) guilty++
        if ((said === undefined) === (there === undefined)) continue
        const saw =
          there === undefined
            ? `it says "${said?.saw ?? ''}", and nobody disagreed`
            : `it acquits, but ${there.saw}`
        return { ok: false, saw: `run ${run}: ${saw}` }
      }
      return { ok: guilty === GUILTY, saw: `in ${guilty} of ${run} runs, and rightly` }
    },
  }
}

export const chapter = chapterOf<typeof solution>({
  number: 16,
  title: 'Invariant checking',
  file: 'judge',
  checks: [
    acquits,
    convicts(
      'a voter that forgets its vote',
      Forgetful,
      'Two nodes tell different rings of one epoch. Do you compare one with the other?',
    ),
    convicts(
      'a proposer that ignores what was accepted',
      Headstrong,
      'Does a later epoch hide what was wrong in an earlier one?',
    ),
    convicts(
      'a node that counts itself twice',
      Double,
      'Is the second ring of an epoch forgotten, or held against the first?',
    ),
  ],
  planted: [
    {
      bug: 'a node is compared only with itself',
      breaks: 'it convicts a voter that forgets',
      plant: ({ judge }) => ({
        judge: (told: readonly solution.Heard[]): solution.Finding => {
          const { epochs } = judge(told)
          const alone = [...new Set(told.map(({ by }) => by))].map((name) =>
            judge(told.filter(({ by }) => by === name)),
          )
          return alone.find(({ wrong }) => wrong !== undefined) ?? { epochs }
        },
      }),
    },
    {
      bug: 'only the last ring of each node is looked at',
      breaks: 'it acquits',
      plant: ({ judge }) => ({
        judge: (told: readonly solution.Heard[]): solution.Finding => {
          const rings = told.filter(({ event }) => event.kind === 'ring')
          return judge([...new Map(rings.map((each) => [each.by, each])).values()])
        },
      }),
    },
  ],
})
