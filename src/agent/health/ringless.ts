/**
 * An agent without a ring has no locks, no keyspaces and no shared keys, and only a ring of several hosts
 * tells that it is missing. So what it waits for is said once, as soon as somebody wants what it lacks.
 */
import type { Millis } from '../../base/machine.js'
import type { Finding } from '../../cluster/reports/finding.js'
import { BELONGING, seedTrouble } from '../../cluster/reports/no-ring.js'
import type { GossipView } from '../../gossip/view.js'
import { isPeer } from './readiness.js'

/** From the first wish for a ring to the advice: longer than nodes take to found one once all are there. */
const PATIENCE: Millis = 5000

type Seen = Pick<GossipView, 'members' | 'seeds'>

interface Surroundings {
  readonly hasRing: () => boolean
  readonly view: () => Seen
  /** Why this agent is not in a ring that others have; undefined: no agent that is up has one. */
  readonly outside: () => Pick<Finding, 'what' | 'next'> | undefined
  /** How many nodes are to found the ring; 0 where none does. */
  readonly expect: number
  readonly say: (text: string) => void
}

/** `wanted` is called when somebody wants what only a ring has. */
export function ringlessAdvice({ hasRing, view, outside, expect, say }: Surroundings) {
  let timer: NodeJS.Timeout | undefined
  return {
    wanted: (): void => {
      if (timer !== undefined || hasRing()) return
      timer = setTimeout(() => {
        if (!hasRing()) say(ringlessText(expect, view(), outside()))
      }, PATIENCE).unref()
    },
    close: () => clearTimeout(timer),
  }
}

export function ringlessText(
  expect: number,
  seen: Seen,
  outside?: Pick<Finding, 'what' | 'next'>,
): string {
  const { what, next } = outside ?? awaited(expect, seen)
  return `This agent belongs to no ring yet, so it has no locks, no shared keys and no keyspaces: ${what}. ${next}`
}

/** Like the doctor, it advises no founding before the seeds are right: the ring that is meant may be behind them. */
function awaited(expect: number, { members, seeds }: Seen): Pick<Finding, 'what' | 'next'> {
  const foreign = seeds.find(({ state }) => state === 'foreign')
  if (foreign !== undefined)
    return {
      what: `the seed ${foreign.address} belongs to another cluster`,
      next: 'Give this agent seeds of its own cluster, or start it with the --cluster of the seed and an empty --data-dir.',
    }
  const others = members.filter(isPeer).length
  const silent = seeds.find(({ state }) => state === 'trying')
  if (silent !== undefined && (others === 0 || expect <= 1)) {
    const { does, how } = seedTrouble(silent)
    return { what: `${silent.address} ${does}`, next: how }
  }
  if (expect <= 1) return { what: 'none was founded so far', next: FIRST }
  return {
    what: `${expect} nodes are expected to found it, and ${others + 1} of them are here`,
    next: 'Start the others, all with the same --expect.',
  }
}

/** The next step where no node was told to found a ring. An agent cannot tell who has installed it. */
const FIRST =
  'With the Helm chart or `fleet.sh --new`, wait: they found it once all agents are there. ' +
  `${BELONGING} Otherwise run \`murmur cluster found\` once, or start the first agent of a cluster with --new, ` +
  'and all others with the code that it shows. For agents on one machine, --expect 1 for each is enough.'
