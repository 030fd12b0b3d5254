/**
 * Verifies that the conclusions of the text do not depend on a lucky seed. A comment such as
 * `<!-- conclusion: herd: slackMoves < 0.5 * plainMoves -->` must hold with the book's seed and with
 * others. In a "Change it" exercise, the comment begins with `conclusion after the change`.
 */
import { answer } from './answer.ts'
import { breach, chapters, type Breach, type Rule } from './book.ts'
import { holds } from './claims.ts'

type Kind = 'conclusion' | 'conclusion after the change'
type Measures = Readonly<Record<string, number | null>>

/**
 * The flags of each run: the book's seed, then others. Those are far apart, because a lesson that
 * reports means uses consecutive seeds.
 */
export const SEED_FLAGS = [[], ['--seed', '1000'], ['--seed', '2000'], ['--seed', '3000']] as const

export interface Conclusion {
  readonly index: number
  readonly call: readonly string[]
  readonly measure: string
  readonly sign: string
  /** The right side is this number, times the measure `other` if there is one. */
  readonly factor: number
  readonly other: string | undefined
}

const COMPARISON = '(.+?): (\\w+) (=|<=|>=|<|>) (?:([\\d.]+)|(?:([\\d.]+) \\* )?([a-z]\\w*))'

export function conclusionsOf(text: string, kind: Kind = 'conclusion'): Conclusion[] {
  return [...text.matchAll(new RegExp(`<!-- ${kind}: ${COMPARISON} -->`, 'g'))].map((match) => {
    const [, call = '', measure = '', sign = '', constant, factor = '1', other] = match
    return {
      index: match.index,
      call: call.split(' '),
      measure,
      sign,
      factor: Number(constant ?? factor),
      other,
    }
  })
}

export const conclusionRule: Rule = {
  name: 'conclusions hold with other seeds',
  check: (book) =>
    chapters(book).flatMap(([page, text]): Breach[] => {
      const conclusions = conclusionsOf(text)
      const readable =
        conclusions.length + conclusionsOf(text, 'conclusion after the change').length
      if (readable !== text.split('<!-- conclusion').length - 1)
        return [`${page}: a conclusion that cannot be read`]
      return conclusions.flatMap((conclusion) =>
        refuteWithAnySeed(conclusion).map((problem) =>
          breach(page, text, conclusion.index, problem),
        ),
      )
    }),
}

/** Describes each run that contradicts a conclusion about an unmodified lesson. */
function refuteWithAnySeed(conclusion: Conclusion): string[] {
  return SEED_FLAGS.flatMap((flags) =>
    refute(conclusion, flags, answer([...conclusion.call, ...flags]).measures),
  )
}

/** Describes how the measures of a run contradict a conclusion; empty if they do not. */
export function refute(
  { call, measure, sign, factor, other }: Conclusion,
  flags: readonly string[],
  measures: Measures = {},
): string[] {
  const command = [...call, ...flags].join(' ')
  const left = measures[measure] ?? undefined
  const right = other === undefined ? 1 : (measures[other] ?? undefined)
  if (left === undefined) return [`${command} measures no ${measure}`]
  if (right === undefined) return [`${command} measures no ${other}`]
  const bound = factor * right
  return holds(left, sign, bound) ? [] : [`${command}: ${measure} is ${left}, not ${sign} ${bound}`]
}
