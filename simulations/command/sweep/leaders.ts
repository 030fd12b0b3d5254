/** Says which protocol leads for which values of a sweep, as far as the confidence intervals allow. */
import { formatList } from '../../../src/base/text/format-list.ts'
import { capitalize } from '../conclusion.ts'
import { formatParameter } from '../parameters.ts'
import { describeResult, getGroupMeasure, hasMissedNodes, type RunGroup } from './tally.ts'

/** A heading counts further combinations, and the text below it lists them. */
const MAX_HEADING_COMBINATIONS = 3

/** How the protocols compare for one combination of values. */
export interface Ranking {
  readonly varied: RunGroup['varied']
  /** The protocols that no other beats: its whole confidence interval would be better than theirs. */
  readonly unbeaten: readonly string[]
  /** Those that have a mean. A protocol with an unfinished run has none. */
  readonly compared: number
  readonly hasUnfinished: boolean
}

/** Returns one ranking for each combination in which several protocols have the measure. */
export function rankProtocols(name: string, groups: readonly RunGroup[]): Ranking[] {
  const { better } = getGroupMeasure(name, groups)
  if (better === undefined) return []
  const sign = better === 'less' ? 1 : -1
  const applicable = groups.filter(
    ({ spreads, unfinished }) => name in spreads || name in unfinished,
  )
  const combinations = Map.groupBy(applicable, ({ varied }) => JSON.stringify(varied))
  return [...combinations.values()].flatMap((rivals) => {
    const [first, second] = rivals
    if (first === undefined || second === undefined) return []
    const finished = rivals.filter((group) => !hasMissedNodes(group, name))
    const intervals = finished.flatMap(({ protocol, spreads: { [name]: distribution } }) => {
      if (distribution === undefined) return []
      const { meanLow, meanHigh } = distribution
      const ends = [sign * (meanLow ?? -Infinity), sign * (meanHigh ?? Infinity)]
      return { protocol, best: Math.min(...ends), worst: Math.max(...ends) }
    })
    const unbeaten = intervals.filter(({ best }) => intervals.every(({ worst }) => worst >= best))
    return {
      varied: first.varied,
      unbeaten: unbeaten.map(({ protocol }) => protocol),
      compared: intervals.length,
      hasUnfinished: intervals.length < rivals.length,
    }
  })
}

/** Returns a heading, with the most frequent result first, and its details; nothing if the sweep compares no protocols. */
export function describeLeaders(name: string, groups: readonly RunGroup[]): string[] {
  const rankings = rankProtocols(name, groups)
  if (rankings.length === 0) return []
  const verdicts = [...Map.groupBy(rankings, describeRanking)].sort(
    ([, one], [, other]) => other.length - one.length,
  )
  const clauses = verdicts.map(([verdict, where]) =>
    verdicts.length === 1
      ? verdict + (where.length > 1 ? ` in all ${where.length} cases` : '')
      : where.length > MAX_HEADING_COMBINATIONS
        ? `${verdict} in ${where.length} of ${rankings.length} cases`
        : `${verdict} with ${listCombinations(where)}`,
  )
  const details = verdicts
    .filter(([, where]) => verdicts.length > 1 && where.length > MAX_HEADING_COMBINATIONS)
    .map(([verdict, where]) => `With ${listCombinations(where)}: ${verdict}.`)
  const hasIntervals = groups.some(({ runs }) => runs > 1)
  return [
    `${capitalize(describeResult(name, groups))}: ${clauses.join('; ')}.`,
    ...details,
    hasIntervals
      ? "A protocol leads if the 95 % confidence interval of its mean is better than every other's, without overlap."
      : 'One seed gives no confidence interval. Run several with --seeds.',
  ]
}

function describeRanking({ unbeaten, compared, hasUnfinished }: Ranking): string {
  if (compared === 0) return 'no protocol finishes every run'
  const names = formatList(unbeaten, 'or')
  if (compared === 1) return `only ${names} finishes every run`
  const among = hasUnfinished ? ' among those that finish every run' : ''
  if (unbeaten.length === 1) return `${names} leads${among}`
  const best = unbeaten.length === compared ? '' : `, but none beats ${names}`
  return `no protocol clearly leads${among}${best}`
}

/** For example `10 nodes, 30 nodes and 100 nodes`. */
function listCombinations(rankings: readonly Ranking[]): string {
  const texts = rankings.map(({ varied }) => {
    const values = Object.entries(varied).map(([key, value]) => formatParameter(key, value))
    return values.length > 1 ? `(${values.join(', ')})` : values.join()
  })
  const last = texts.pop() ?? ''
  return texts.length === 0 ? last : `${texts.join(', ')} and ${last}`
}
