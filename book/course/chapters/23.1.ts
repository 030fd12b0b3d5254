/** Checks for chapter 23.1: the planner applies each request once, and is deterministic. */
import { Random } from '../../../src/base/random.js'
import { getImbalance } from '../../../src/ring/imbalance.js'
import { getPlacement } from '../../../src/ring/placement.js'
import { simpleStrategy } from '../../../src/ring/replication.js'
import { chapterOf, type Check } from '../chapter.js'
import {
  firstRing,
  namesOf,
  type Ring,
  type ChangeRequest,
  type ChangeRequests,
} from '../given/agreed.js'
import type * as solution from '../solution/plan.js'
import { shippedRing } from './21.js'

const CASE_COUNT = 100

const appliesRequests: Check = {
  promise: 'one ring applies three requests: n2 leaves, n6 and n7 join',
  question: 'What should each of the five fields of the new ring contain?',
  shipped: false,
  run: ({ file }) => {
    const { nextRing } = file('plan') as typeof solution
    const ring = firstRing(['n1', 'n2', 'n3', 'n4', 'n5'])
    const requests = new Map<string, ChangeRequest>([
      ['n7', { to: 'in', number: 1 }],
      ['n2', { to: 'out', number: 1 }],
      ['n6', { to: 'in', number: 1 }],
    ])
    const next = nextRing(ring, requests)
    if (next === undefined) return { ok: false, saw: 'there is no next ring' }
    const members = namesOf(next.members.filter(({ tokens }) => tokens.length > 0)).sort()
    const granted = Object.keys(next.granted).sort()
    const saw = `epoch ${next.epoch} has ${members.join(' ')}, had ${next.old.length} members, grants ${granted.join(' ')}, and is ${next.stage}`
    const wanted = 'epoch 1 has n1 n3 n4 n5 n6 n7, had 5 members, grants n2 n6 n7, and is settled'
    return { ok: saw === wanted, saw }
  },
}

const rebalances: Check = {
  promise: 'after one of four nodes leaves, no node owns more than 1.1 times the mean',
  question: 'All its ranges fall to the same neighbour. Which function rebalances them?',
  shipped: false,
  run: ({ file }) => {
    const { nextRing } = file('plan') as typeof solution
    const requests = new Map<string, ChangeRequest>([['n2', { to: 'out', number: 1 }]])
    const next = nextRing(firstRing(['n1', 'n2', 'n3', 'n4']), requests)
    if (next === undefined) return { ok: false, saw: 'there is no next ring' }
    const imbalance = getImbalance(getPlacement(shippedRing(next.members), simpleStrategy(1)))
    return { ok: imbalance <= 1.1, saw: imbalance.toFixed(2) }
  },
}

const ignoresOutdated: Check = {
  promise: 'an outdated request to leave does not remove a node that has rejoined',
  question: 'The ring is newer than the request. Which field of the ring shows that?',
  shipped: false,
  run: ({ file }) => {
    const { nextRing } = file('plan') as typeof solution
    const of = (node: string, to: ChangeRequest['to'], number: number): ChangeRequests =>
      new Map([[node, { to, number }]])
    let ring = firstRing(['n1', 'n2', 'n3', 'n4', 'n5', 'n6'])
    for (const requests of [of('n6', 'out', 1), of('n6', 'in', 2), of('n7', 'in', 1)]) {
      const next = nextRing(ring, requests)
      if (next === undefined) return { ok: false, saw: 'a pending request was not applied' }
      ring = next
    }
    if (nextRing(ring, of('n1', 'in', 1)) !== undefined)
      return { ok: false, saw: 'a request to join from a member produced a new ring' }
    const ok = nextRing(ring, of('n6', 'out', 1)) === undefined
    return { ok, saw: ok ? 'no new ring' : 'n6 was removed again' }
  },
}

/** Returns excerpts of two strings from their first difference. */
function showDifference(one = '', other = ''): string {
  const index = Array.from(one).findIndex((letter, i) => letter !== other[i])
  return `${one.slice(index, index + 20)} and ${other.slice(index, index + 20)}`
}

const isDeterministic: Check = {
  promise: 'the same requests give the same bytes, in any order of arrival',
  question: 'Two nodes received the same requests in different orders. Which order can both use?',
  shipped: false,
  run: ({ file }, seed) => {
    const { nextRing } = file('plan') as typeof solution
    const random = Random.from(seed)
    let granted = 0
    for (let draw = 0; draw < CASE_COUNT; draw++) {
      const all = Array.from({ length: 12 }, (_, i) => `10.0.0.${i + 1}:7946`).sort()
      const ring = firstRing(all.filter((_, i) => i === 0 || random.int(2) === 0))
      const requests = random
        .sample(all.slice(1), 6)
        .map((node): [string, ChangeRequest] => [
          node,
          { to: random.pick(['in', 'out'] as const), number: 1 + random.int(4) },
        ])
      const [first, second] = [0, 1].map(() => {
        random.shuffle(requests)
        return JSON.stringify(nextRing(ring, new Map(requests)))
      })
      if (first !== second)
        return {
          ok: false,
          saw: `the same six requests gave two rings: ${showDifference(first, second)}`,
        }
      if (first !== undefined) granted++
    }
    return { ok: granted > CASE_COUNT / 2, saw: `${CASE_COUNT} cases, ${granted} with a next ring` }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 23.1,
  title: 'Planning topology changes',
  file: 'plan',
  checks: [appliesRequests, rebalances, ignoresOutdated, isDeterministic],
  omission: {
    idea: 'the plan depends on the requests alone',
    section: 'Change requests and a deterministic planner',
    bug: 'requests are applied in their order of arrival',
    breaks: 'the same requests',
    plant: (file) => ({
      nextRing: (ring: Ring, requests: ChangeRequests): Ring | undefined => {
        const each = [...requests].map((request) => file.nextRing(ring, new Map([request])))
        return each.find((next) => next !== undefined)
      },
    }),
  },
  planted: [
    {
      bug: 'the remaining nodes are not rebalanced',
      breaks: 'after one of four',
      plant: (file) => ({
        nextRing: (ring: Ring, requests: ChangeRequests): Ring | undefined => {
          const next = file.nextRing(ring, requests)
          return (
            next && { ...next, members: ring.members.filter(({ name }) => !requests.has(name)) }
          )
        },
      }),
    },
    {
      bug: 'a ring drops the `granted` entries of earlier rings',
      breaks: 'an outdated request',
      plant: (file) => ({
        nextRing: (ring: Ring, requests: ChangeRequests): Ring | undefined => {
          const next = file.nextRing(ring, requests)
          return next && { ...next, granted: Object.fromEntries(requests) }
        },
      }),
    },
  ],
})
