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
  { members, seeds }: Seen,
  outside?: Pick<Finding, 'what' | 'next'>,
): string {
  const others = members.filter(isPeer).length
  const silent = seeds.find(({ state }) => state === 'trying')
  const [waits, next] =
    outside !== undefined
      ? [outside.what, outside.next]
      : others === 0 && silent !== undefined
        ? [`${silent.address} ${seedTrouble(silent).does}`, seedTrouble(silent).how]
        : expect > 1
          ? [
              `${expect} nodes are expected to found it, and ${others + 1} of them are here`,
              'Start the others, all with the same --expect.',
            ]
          : ['none was founded so far', FIRST]
  return `This agent belongs to no ring yet, so it has no locks, no shared keys and no keyspaces: ${waits}. ${next}`
}

/** The next step where no node was told to found a ring. An agent cannot tell who has installed it. */
const FIRST =
  'With the Helm chart or `fleet.sh --new`, wait: they found it once all agents are there. ' +
  `${BELONGING} Otherwise run \`murmur cluster found\` once, or start the first agent of a cluster with --new, ` +
  'and all others with the code that it shows. For agents on one machine, --expect 1 for each is enough.'
