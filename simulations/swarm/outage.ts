/**
 * An outage and the way back from it, as five independent choices. The gossip and ring swarms turn
 * these choices into their own steps.
 */
import { at } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'

const OUTAGE_CHOICES = {
  /** What fails. A network outage of everything isolates every node. */
  scope: ['node', 'rack', 'datacenter', 'everything'],
  /** `cpu` is starvation of CPU time. */
  cause: ['power', 'network', 'cpu'],
  /** The longest limit that the outage outlasts. Tombstones last longer than `autoReplaceAfter`. */
  outlasts: ['nothing', 'autoReplaceAfter', 'tombstones'],
  /** Who returns. The others are lost for good. */
  returning: ['all at once', 'one by one', 'some', 'none'],
  /** Where they return. A process must restart to use a new address, whatever the cause. */
  addresses: ['old', 'new'],
} as const

type Aspect = keyof typeof OUTAGE_CHOICES
export type OutageChoices = { readonly [A in Aspect]: (typeof OUTAGE_CHOICES)[A][number] }

const ASPECTS: readonly Aspect[] = ['scope', 'cause', 'outlasts', 'returning', 'addresses']

/** The pairs of choices that cannot occur, by reason. */
const IMPOSSIBLE_OUTAGE_PAIRS: Readonly<Record<string, readonly string[]>> = {
  'A single node either returns or does not': [
    'scope: node, returning: one by one',
    'scope: node, returning: some',
  ],
  'No cluster would be left': ['scope: everything, returning: none'],
  'A node that does not return has no new address': ['returning: none, addresses: new'],
}

/** The outages of one round together have every possible pair of choices. */
export const OUTAGES_PER_ROUND = 20

/**
 * Returns one of an endless sequence of outages. Each round of the sequence is a covering array in
 * a random order: independent draws would need five times as many runs to reach every pair.
 *
 * @param index the position in the sequence, from 0
 */
export function drawOutage(index: number): OutageChoices {
  const random = Random.from(Math.floor(index / OUTAGES_PER_ROUND)).fork('outages')
  return at(drawRound(random), index % OUTAGES_PER_ROUND)
}

/** Returns the possible pairs of choices that none of these outages has. */
export function findMissingOutagePairs(outages: readonly OutageChoices[]): string[] {
  const reached = new Set(outages.flatMap(listPairs))
  const all = new Set(listCombinations().flatMap(listPairs))
  return [...all].filter((pair) => !reached.has(pair) && !isImpossible(pair))
}

/** Repeatedly takes the outage that adds the most new pairs. */
function drawRound(random: Random): OutageChoices[] {
  const candidates = listCombinations()
    .map((outage) => ({ outage, pairs: listPairs(outage) }))
    .filter(({ pairs }) => !pairs.some(isImpossible))
  random.shuffle(candidates)
  const reached = new Set<string>()
  const round: OutageChoices[] = []
  while (round.length < OUTAGES_PER_ROUND) {
    const gains = candidates.map(({ pairs }) => pairs.filter((pair) => !reached.has(pair)).length)
    const best = at(candidates.splice(gains.indexOf(Math.max(...gains)), 1), 0)
    for (const pair of best.pairs) reached.add(pair)
    round.push(best.outage)
  }
  random.shuffle(round)
  return round
}

function listCombinations(): OutageChoices[] {
  const choices = OUTAGE_CHOICES
  return choices.scope.flatMap((scope) =>
    choices.cause.flatMap((cause) =>
      choices.outlasts.flatMap((outlasts) =>
        choices.returning.flatMap((returning) =>
          choices.addresses.map((addresses) => ({ scope, cause, outlasts, returning, addresses })),
        ),
      ),
    ),
  )
}

function listPairs(outage: OutageChoices): string[] {
  const choices = ASPECTS.map((aspect) => `${aspect}: ${outage[aspect]}`)
  return choices.flatMap((one, i) => choices.slice(i + 1).map((other) => `${one}, ${other}`))
}

function isImpossible(pair: string): boolean {
  return Object.values(IMPOSSIBLE_OUTAGE_PAIRS).some((pairs) => pairs.includes(pair))
}
