/** Who outranks whom: rumors come late, twice and in any order, and all tables must end the same. */
import type * as solution from '../solution/precedence.js'
import { chapterOf, type Check, type Subject, type Verdict } from '../chapter.js'
import { Random } from '../../../src/base/random.js'
import { supersedes } from '../../../src/gossip/precedence.js'

type Rumor = solution.Rumor
type Table = solution.Table

const STATES = ['alive', 'suspect', 'down', 'left'] as const
const LONG_STORIES = 300

const written = ({ file }: Subject): typeof solution => file('precedence') as typeof solution

function rumor(state: solution.State, incarnation: number, generation = 1, member = 'n7'): Rumor {
  return { member, generation, incarnation, state }
}

/** All that may be said of n7 in two lives with two incarnations each. */
const everything = [1, 2].flatMap((generation) =>
  [0, 1].flatMap((incarnation) => STATES.map((state) => rumor(state, incarnation, generation))),
)

/** `suspect(0)`, and in another life than the first `suspect(0) of life 2`. */
function named({ state, incarnation, generation }: Rumor): string {
  return `${state}(${incarnation})${generation === 1 ? '' : ` of life ${generation}`}`
}

/** What a table says; nobody asks for the incarnation of one who has left. */
function textOf(table: Table): string {
  const rows = [...table.values()].map((each) => {
    const { member, generation, state } = each
    return `${member}: ${state === 'left' ? `left, life ${generation}` : named(each)}`
  })
  return rows.sort().join(', ')
}

function tableOf({ merge }: typeof solution, rumors: readonly Rumor[]): string {
  return textOf(rumors.reduce<Table>((table, heard) => merge(table, heard), new Map()))
}

/** Whether two orders of the same rumors end in one table; else what they are. */
function parted(
  file: typeof solution,
  one: readonly Rumor[],
  other: readonly Rumor[],
): Verdict | undefined {
  const [first, second] = [tableOf(file, one), tableOf(file, other)]
  if (first === '')
    return { ok: false, saw: `after ${named(one[0] ?? rumor('alive', 0))} n7 is unknown` }
  if (first === second) return undefined
  const story = (rumors: readonly Rumor[]): string => rumors.map(named).join(', ')
  const saw =
    one.length > 4
      ? `${one.length} rumors end as "${first}" or as "${second}"`
      : `${story(one)} ends as "${first}"; ${story(other)} as "${second}"`
  return { ok: false, saw }
}

const sameEnd: Check = {
  promise: 'every order and repetition of the same rumors ends the same',
  question: 'Two nodes hear the same two rumors, each in its own order. What does each believe?',
  shipped: false,
  run: (subject, seed) => {
    const file = written(subject)
    let stories = 0
    // What goes wrong with many rumors goes wrong with two or three: these are all there are.
    for (const a of everything)
      for (const b of everything) {
        const found = parted(file, [a, b], [b, a]) ?? parted(file, [a, b], [a, b, a])
        if (found !== undefined) return found
        for (const c of everything) {
          const wrong = parted(file, [a, b, c], [b, c, a]) ?? parted(file, [a, b, c], [c, b, a])
          if (wrong !== undefined) return wrong
          stories++
        }
      }
    const random = Random.from(seed)
    for (let i = 0; i < LONG_STORIES; i++, stories++) {
      const rumors = Array.from({ length: 12 }, () => ({
        ...random.pick(everything),
        member: random.pick(['n1', 'n2', 'n3']),
      }))
      const shuffled = [...rumors, ...random.sample(rumors, 6)]
      random.shuffle(shuffled)
      const wrong = parted(file, rumors, shuffled)
      if (wrong !== undefined) return wrong
    }
    return { ok: true, saw: `${stories} sets of rumors` }
  },
}

/** What is held, what is heard, and whether it is to be believed. */
const LESSONS: readonly (readonly [string, Rumor, Rumor, boolean])[] = [
  ['an accusation', rumor('alive', 0), rumor('suspect', 0), true],
  ['an old "alive" against an accusation', rumor('suspect', 0), rumor('alive', 0), false],
  ['a refutation', rumor('suspect', 0), rumor('alive', 1), true],
  ['an accusation that was refuted', rumor('alive', 1), rumor('suspect', 0), false],
  ['a verdict', rumor('suspect', 1), rumor('down', 1), true],
  ['the word of one who was called down by mistake', rumor('down', 0), rumor('alive', 1), true],
  ['a goodbye', rumor('alive', 1), rumor('left', 1), true],
  ['an old "alive" of one who left', rumor('left', 1), rumor('alive', 1), false],
  ['the objection of one who was leaving', rumor('left', 0), rumor('alive', 1), false],
  ['a goodbye that its own objection overtook', rumor('alive', 1), rumor('left', 0), true],
  ['a new life', rumor('left', 1), rumor('alive', 0, 2), true],
  ['news of an earlier life', rumor('alive', 0, 2), rumor('down', 1), false],
]

const believed: Check = {
  promise: 'who is accused, refutes, leaves or starts again is believed',
  question: 'Who can know best that n7 lives, and how do the others see that it is news?',
  shipped: false,
  run: (subject) => {
    const { merge } = written(subject)
    const wrong = LESSONS.flatMap(([what, held, heard, isNews]) => {
      const now = merge(merge(new Map(), held), heard).get('n7')
      const wanted = isNews ? heard : held
      if (now !== undefined && named(now) === named(wanted)) return []
      const found = now === undefined ? 'nothing' : named(now)
      return [`${what}: ${named(heard)} after ${named(held)} leaves ${found}`]
    })
    const [first] = wrong
    return first === undefined
      ? { ok: true, saw: `${LESSONS.length} cases` }
      : { ok: false, saw: `${wrong.length} cases are wrong, first ${first}` }
  },
}

/** The same table by another rule. */
function ruledBy(outranks: typeof solution.outranks): typeof solution {
  return {
    outranks,
    merge: (table, heard) => {
      const held = table.get(heard.member)
      const isNews = held === undefined || outranks(heard, held)
      return isNews ? new Map(table).set(heard.member, heard) : table
    },
  }
}

/** Pairs of one life that the shipped table ranks in another way. */
function differences({ outranks }: typeof solution): string[] {
  const oneLife = everything.filter(({ generation }) => generation === 1)
  return oneLife.flatMap((heard) =>
    oneLife.flatMap((held) => {
      const theirs = supersedes(
        { state: heard.state, incarnation: heard.incarnation },
        { state: held.state, incarnation: held.incarnation },
      )
      if (outranks(heard, held) === theirs) return []
      return [`${named(heard)} ${theirs ? 'does not replace' : 'replaces'} ${named(held)}`]
    }),
  )
}

const oneWay: Check = {
  promise: 'of two different rumors one outranks the other, never both',
  question: 'If neither outranks the other, which of them do two nodes believe?',
  shipped: false,
  run: (subject) => {
    const file = written(subject)
    let pairs = 0
    const vain = everything.find((each) => file.outranks(each, each))
    if (vain !== undefined) return { ok: false, saw: `${named(vain)} outranks itself` }
    for (const [i, a] of everything.entries())
      for (const b of everything.slice(i + 1)) {
        if (textOf(new Map([['', a]])) === textOf(new Map([['', b]]))) continue
        const [there, back] = [file.outranks(a, b), file.outranks(b, a)]
        if (there === back)
          return {
            ok: false,
            saw: `${named(a)} and ${named(b)}: ${there ? 'each outranks the other' : 'neither does'}`,
          }
        pairs++
      }
    const others = differences(file)
    const listed = others.length === 0 ? 'none' : others.slice(0, 4).join(', ')
    const more = others.length > 4 ? ` and ${others.length - 4} more` : ''
    return { ok: true, saw: `${pairs} pairs; other than in the shipped table: ${listed}${more}` }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 14,
  title: 'Membership state and incarnation numbers',
  file: 'precedence',
  checks: [sameEnd, believed, oneWay],
  planted: [
    {
      bug: 'the last rumor is believed',
      breaks: 'every order and repetition',
      plant: (file) => ({
        ...file,
        merge: (table: Table, heard: Rumor) => new Map(table).set(heard.member, heard),
      }),
    },
    {
      bug: 'the worst news wins, whatever was refuted',
      breaks: 'who is accused, refutes',
      plant: (file) => ({
        ...file,
        merge: (table: Table, heard: Rumor) => file.merge(table, { ...heard, incarnation: 0 }),
      }),
    },
    {
      bug: 'a rumor outranks itself',
      breaks: 'of two different rumors',
      plant: (file) => ({
        ...file,
        outranks: (heard: Rumor, held: Rumor) => !file.outranks(held, heard),
      }),
    },
    {
      bug: 'states are compared by their letters',
      breaks: 'who is accused, refutes',
      plant: (file) =>
        ruledBy((heard, held) =>
          heard.generation === held.generation && heard.incarnation === held.incarnation
            ? heard.state > held.state
            : file.outranks(heard, held),
        ),
    },
    {
      bug: 'a higher incarnation brings back who has left',
      breaks: 'who is accused, refutes',
      plant: (file) =>
        ruledBy((heard, held) =>
          heard.generation === held.generation && heard.incarnation !== held.incarnation
            ? heard.incarnation > held.incarnation
            : file.outranks(heard, held),
        ),
    },
    {
      bug: 'equal incarnations are not told apart',
      breaks: 'of two different rumors',
      plant: (file) => ({
        ...file,
        outranks: (heard: Rumor, held: Rumor) => heard.incarnation > held.incarnation,
      }),
    },
  ],
})
