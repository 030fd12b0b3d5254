/** Chapter 14: updates arrive late, twice and in any order, and all tables must converge. */
import type * as solution from '../solution/precedence.ts'
import { chapterOf, type Check, type Subject, type Verdict } from '../chapter.ts'
import { Random } from '../../../src/base/random.ts'
import { supersedes as referenceSupersedes } from '../../../src/gossip/precedence.ts'

type Rumor = solution.Rumor
type Table = solution.Table

const STATES = ['alive', 'suspect', 'down', 'left'] as const
const LONG_SEQUENCES = 300

const written = ({ file }: Subject): typeof solution => file('precedence') as typeof solution

function rumor(state: solution.State, incarnation: number, generation = 1, member = 'n7'): Rumor {
  return { member, generation, incarnation, state }
}

/** Every update about n7 in two generations with two incarnations each. */
const everything = [1, 2].flatMap((generation) =>
  [0, 1].flatMap((incarnation) => STATES.map((state) => rumor(state, incarnation, generation))),
)

/** Formats an update as `suspect(0)`, adding the generation if it is not the first. */
function formatUpdate({ state, incarnation, generation }: Rumor): string {
  return `${state}(${incarnation})${generation === 1 ? '' : ` of generation ${generation}`}`
}

/** Formats a table. The incarnation of a member that has left is irrelevant, and omitted. */
function textOf(table: Table): string {
  const rows = [...table.values()].map((each) => {
    const { member, generation, state } = each
    return `${member}: ${state === 'left' ? `left, generation ${generation}` : formatUpdate(each)}`
  })
  return rows.sort().join(', ')
}

function tableOf({ merge }: typeof solution, rumors: readonly Rumor[]): string {
  return textOf(rumors.reduce<Table>((table, incoming) => merge(table, incoming), new Map()))
}

/** Returns a failure if two orders of the same updates produce different tables. */
function findDivergence(
  file: typeof solution,
  one: readonly Rumor[],
  other: readonly Rumor[],
): Verdict | undefined {
  const first = tableOf(file, one)
  const second = tableOf(file, other)
  if (first === '')
    return { ok: false, saw: `after ${formatUpdate(one[0] ?? rumor('alive', 0))} n7 is unknown` }
  if (first === second) return undefined
  const story = (rumors: readonly Rumor[]): string => rumors.map(formatUpdate).join(', ')
  const saw =
    one.length > 4
      ? `${one.length} updates end as "${first}" or as "${second}"`
      : `${story(one)} ends as "${first}"; ${story(other)} as "${second}"`
  return { ok: false, saw }
}

const converges: Check = {
  promise: 'every order and repetition of the same updates gives the same table',
  question: 'Two nodes receive the same two updates in opposite orders. What does each store?',
  shipped: false,
  run: (subject, seed) => {
    const file = written(subject)
    let sequences = 0
    // Any ordering bug shows with two or three updates, so try all pairs and triples.
    for (const a of everything)
      for (const b of everything) {
        const found =
          findDivergence(file, [a, b], [b, a]) ?? findDivergence(file, [a, b], [a, b, a])
        if (found !== undefined) return found
        for (const c of everything) {
          const wrong =
            findDivergence(file, [a, b, c], [b, c, a]) ?? findDivergence(file, [a, b, c], [c, b, a])
          if (wrong !== undefined) return wrong
          sequences++
        }
      }
    const random = Random.from(seed)
    for (let i = 0; i < LONG_SEQUENCES; i++, sequences++) {
      const rumors = Array.from({ length: 12 }, () => ({
        ...random.pick(everything),
        member: random.pick(['n1', 'n2', 'n3']),
      }))
      const shuffled = [...rumors, ...random.sample(rumors, 6)]
      random.shuffle(shuffled)
      const wrong = findDivergence(file, rumors, shuffled)
      if (wrong !== undefined) return wrong
    }
    return { ok: true, saw: `${sequences} sets of updates` }
  },
}

/** Each case: its name, the current update, the incoming update, and whether that one wins. */
const CASES: readonly (readonly [string, Rumor, Rumor, boolean])[] = [
  ['a suspicion', rumor('alive', 0), rumor('suspect', 0), true],
  ['a stale "alive" after a suspicion', rumor('suspect', 0), rumor('alive', 0), false],
  ['a refutation', rumor('suspect', 0), rumor('alive', 1), true],
  ['a refuted suspicion', rumor('alive', 1), rumor('suspect', 0), false],
  ['a declared failure', rumor('suspect', 1), rumor('down', 1), true],
  ['the refutation of a false "down"', rumor('down', 0), rumor('alive', 1), true],
  ['a leave', rumor('alive', 1), rumor('left', 1), true],
  ['a stale "alive" after a leave', rumor('left', 1), rumor('alive', 1), false],
  ['a refutation by a leaving member', rumor('left', 0), rumor('alive', 1), false],
  ['a leave that a refutation overtook', rumor('alive', 1), rumor('left', 0), true],
  ['a restart', rumor('left', 1), rumor('alive', 0, 2), true],
  ['an update about an earlier generation', rumor('alive', 0, 2), rumor('down', 1), false],
]

const appliesUpdates: Check = {
  promise: 'suspicions, refutations, leaves and restarts take effect',
  question: 'Only n7 can refute a suspicion of n7. How do others see that its update is newer?',
  shipped: false,
  run: (subject) => {
    const { merge } = written(subject)
    const wrong = CASES.flatMap(([what, current, incoming, wins]) => {
      const now = merge(merge(new Map(), current), incoming).get('n7')
      const wanted = wins ? incoming : current
      if (now !== undefined && formatUpdate(now) === formatUpdate(wanted)) return []
      const found = now === undefined ? 'nothing' : formatUpdate(now)
      return [`${what}: ${formatUpdate(incoming)} after ${formatUpdate(current)} leaves ${found}`]
    })
    const [first] = wrong
    return first === undefined
      ? { ok: true, saw: `${CASES.length} cases` }
      : { ok: false, saw: `${wrong.length} cases are wrong, first ${first}` }
  },
}

/** Builds the module around a different precedence rule. */
function ruledBy(supersedes: typeof solution.supersedes): typeof solution {
  return {
    supersedes,
    merge: (table, incoming) => {
      const current = table.get(incoming.member)
      const wins = current === undefined || supersedes(incoming, current)
      return wins ? new Map(table).set(incoming.member, incoming) : table
    },
  }
}

/** Lists the pairs within one generation that the reference ranks differently. */
function differences({ supersedes }: typeof solution): string[] {
  const oneLife = everything.filter(({ generation }) => generation === 1)
  return oneLife.flatMap((incoming) =>
    oneLife.flatMap((current) => {
      const theirs = referenceSupersedes(
        { state: incoming.state, incarnation: incoming.incarnation },
        { state: current.state, incarnation: current.incarnation },
      )
      if (supersedes(incoming, current) === theirs) return []
      return [
        `${formatUpdate(incoming)} ${theirs ? 'does not replace' : 'replaces'} ${formatUpdate(current)}`,
      ]
    }),
  )
}

const isTotalOrder: Check = {
  promise: 'of two different updates, exactly one supersedes the other',
  question: 'If neither supersedes the other, which one do two nodes end up with?',
  shipped: false,
  run: (subject) => {
    const file = written(subject)
    let pairs = 0
    const reflexive = everything.find((each) => file.supersedes(each, each))
    if (reflexive !== undefined)
      return { ok: false, saw: `${formatUpdate(reflexive)} supersedes itself` }
    for (const [i, a] of everything.entries())
      for (const b of everything.slice(i + 1)) {
        if (textOf(new Map([['', a]])) === textOf(new Map([['', b]]))) continue
        const there = file.supersedes(a, b)
        const back = file.supersedes(b, a)
        if (there === back)
          return {
            ok: false,
            saw: `${formatUpdate(a)} and ${formatUpdate(b)}: ${there ? 'each supersedes the other' : 'neither does'}`,
          }
        pairs++
      }
    const others = differences(file)
    const listed = others.length === 0 ? 'none' : others.slice(0, 4).join(', ')
    const more = others.length > 4 ? ` and ${others.length - 4} more` : ''
    return { ok: true, saw: `${pairs} pairs; differences from the reference: ${listed}${more}` }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 14,
  title: 'Membership state and incarnation numbers',
  file: 'precedence',
  checks: [converges, appliesUpdates, isTotalOrder],
  omission: {
    idea: 'version numbers decide which update wins, not the order of arrival',
    section: 'Incarnations and generations',
    bug: 'the last update to arrive wins',
    violates: 'Convergence',
    breaks: 'every order and repetition',
    plant: (file) => ({
      ...file,
      merge: (table: Table, incoming: Rumor) => new Map(table).set(incoming.member, incoming),
    }),
  },
  planted: [
    {
      bug: 'the worst state wins, even after a refutation',
      violates: 'Refutation',
      breaks: 'suspicions, refutations',
      plant: (file) => ({
        ...file,
        merge: (table: Table, incoming: Rumor) =>
          file.merge(table, { ...incoming, incarnation: 0 }),
      }),
    },
    {
      bug: 'an update supersedes itself',
      breaks: 'of two different updates',
      plant: (file) => ({
        ...file,
        supersedes: (incoming: Rumor, current: Rumor) => !file.supersedes(current, incoming),
      }),
    },
    {
      bug: 'states are compared alphabetically',
      breaks: 'suspicions, refutations',
      plant: (file) =>
        ruledBy((incoming, current) =>
          incoming.generation === current.generation && incoming.incarnation === current.incarnation
            ? incoming.state > current.state
            : file.supersedes(incoming, current),
        ),
    },
    {
      bug: 'a higher incarnation revives a member that left',
      violates: 'No resurrection',
      breaks: 'suspicions, refutations',
      plant: (file) =>
        ruledBy((incoming, current) =>
          incoming.generation === current.generation && incoming.incarnation !== current.incarnation
            ? incoming.incarnation > current.incarnation
            : file.supersedes(incoming, current),
        ),
    },
    {
      bug: 'equal incarnations are not told apart',
      breaks: 'of two different updates',
      plant: (file) => ({
        ...file,
        supersedes: (incoming: Rumor, current: Rumor) => incoming.incarnation > current.incarnation,
      }),
    },
  ],
})
