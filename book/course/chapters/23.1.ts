/** Checks for chapter 23.1: the planner applies each request once, and is deterministic. */
import { Random } from '../../../src/base/random.ts'
import { getImbalance } from '../../../src/ring/imbalance.ts'
import { getPlacement, type Placement } from '../../../src/ring/placement.ts'
import { simpleStrategy } from '../../../src/ring/replication.ts'
import { computeTransfers, totalTransferFraction } from '../../../src/ring/transfer.ts'
import { chapterOf, type Check, type Subject } from '../chapter.ts'
import {
  assignTokens,
  firstRing,
  namesOf,
  type Ring,
  type ChangeRequest,
  type ChangeRequests,
} from '../given/agreed.ts'
import { Mistake } from '../given/cluster.ts'
import * as balance from '../solution/balance.ts'
import type * as solution from '../solution/plan.ts'
import { shippedRing } from './21.ts'

const CASE_COUNT = 30

type Request = readonly [node: string, to: ChangeRequest['to'], number: number]

function plan({ file }: Subject, ring: Ring, ...requests: readonly Request[]): Ring | undefined {
  const { nextRing } = file('plan') as typeof solution
  return nextRing(ring, new Map(requests.map(([node, to, number]) => [node, { to, number }])))
}

/** Plans requests of which at least one is pending. */
function planChange(subject: Subject, ring: Ring, ...requests: readonly Request[]): Ring {
  const next = plan(subject, ring, ...requests)
  if (next === undefined) throw new Mistake('there is no next ring')
  return next
}

const FOUR_NODES = firstRing(['n1', 'n2', 'n3', 'n4'])

const placementOf = ({ members }: Ring): Placement =>
  getPlacement(shippedRing(members), simpleStrategy(1))

/** Returns the imbalance of the second ring, and the share of the keys that change their owner. */
export function measureChange(before: Ring, after: Ring): { imbalance: number; moved: number } {
  const placement = placementOf(after)
  const moved = totalTransferFraction(computeTransfers(placementOf(before), placement))
  return { imbalance: getImbalance(placement), moved }
}

const appliesRequests: Check = {
  promise: 'one ring applies three requests: n2 leaves, n6 and n7 join',
  question: 'What should the fields `epoch`, `members`, `old` and `stage` contain?',
  shipped: false,
  run: (subject) => {
    const ring = firstRing(['n1', 'n2', 'n3', 'n4', 'n5'])
    const next = planChange(subject, ring, ['n7', 'in', 1], ['n2', 'out', 1], ['n6', 'in', 1])
    const members = namesOf(next.members.filter(({ tokens }) => tokens.length > 0)).sort()
    const saw = `epoch ${next.epoch} has ${members.join(' ')}, had ${next.old.length} members, and is ${next.stage}`
    if (saw !== 'epoch 1 has n1 n3 n4 n5 n6 n7, had 5 members, and is settled')
      return { ok: false, saw }
    if (plan(subject, ring, ['n1', 'in', 1], ['n6', 'out', 1]) !== undefined)
      return { ok: false, saw: 'requests that change nothing produced a new ring' }
    if (plan(subject, firstRing(['n1']), ['n1', 'out', 1])?.members.length === 0)
      return { ok: false, saw: 'the last member was removed' }
    return { ok: true, saw }
  },
}

const rebalances: Check = {
  promise: 'after one of four nodes leaves, no node owns more than 1.1 times the mean',
  question: 'Which nodes inherit its ranges?',
  shipped: false,
  run: (subject) => {
    const imbalance = getImbalance(placementOf(planChange(subject, FOUR_NODES, ['n2', 'out', 1])))
    return { ok: imbalance <= 1.1, saw: imbalance.toFixed(2) }
  },
}

/** How to combine the two is the reader's decision. The check reports the data that it moves. */
const replacesNode: Check = {
  promise: 'after n2 leaves and n5 joins in one plan, no node owns more than 1.2 times the mean',
  question: 'Is the ring balanced after the last thing that your planner does to it?',
  shipped: false,
  run: (subject) => {
    const after = planChange(subject, FOUR_NODES, ['n2', 'out', 1], ['n5', 'in', 1])
    const { imbalance, moved } = measureChange(FOUR_NODES, after)
    const saw = `${imbalance.toFixed(2)}, and ${(100 * moved).toFixed(0)} % of the keys move`
    return { ok: imbalance <= 1.2, saw }
  },
}

/**
 * Changes of a ring of eight, with the percentage of the keys that each may move. The limits leave
 * room for any solution of chapter 22, and for an exchange that is planned as a leave and a join.
 */
const CHANGES: readonly (readonly [name: string, limit: number, ...requests: Request[]])[] = [
  ['a join', 20, ['n9', 'in', 1]],
  ['two joins', 30, ['n9', 'in', 1], ['n10', 'in', 1]],
  ['a leave', 30, ['n2', 'out', 1]],
  ['an exchange', 40, ['n2', 'out', 1], ['n9', 'in', 1]],
]

const movesLittle: Check = {
  promise: 'in a ring of eight, joins are balanced, and each change moves few keys',
  question: 'Which keys have to move? What happens to the tokens of the nodes that stay?',
  shipped: false,
  run: (subject) => {
    const { tokensFor } = subject.file('balance') as typeof balance
    let ring = firstRing(['n1'])
    for (let i = 2; i <= 8; i++) {
      const member = { name: `n${i}`, rack: '', tokens: tokensFor(ring.members) }
      ring = { ...ring, members: [...ring.members, member] }
    }
    const results: string[] = []
    for (const [name, limit, ...requests] of CHANGES) {
      const next = planChange(subject, ring, ...requests)
      const tokens = next.members.flatMap((member) => member.tokens)
      if (new Set(tokens).size < tokens.length)
        return { ok: false, saw: `after ${name}, two members have the same token` }
      const { imbalance, moved } = measureChange(ring, next)
      const saw = `${(100 * moved).toFixed(0)} % for ${name}`
      if (100 * moved > limit) return { ok: false, saw: `${saw}, and the limit is ${limit} %` }
      // Other checks judge the balance after a leave.
      if (imbalance > 1.1 && requests.every(([, to]) => to === 'in'))
        return { ok: false, saw: `the imbalance after ${name} is ${imbalance.toFixed(2)}` }
      results.push(saw)
    }
    return { ok: true, saw: results.join(', ') }
  },
}

const ignoresOutdated: Check = {
  promise: 'an outdated request does not undo a later one',
  question: 'The ring is newer than the request. What could it record to show that?',
  shipped: false,
  run: (subject) => {
    const staleLeave: Request = ['n6', 'out', 1]
    const staleJoin: Request = ['n7', 'in', 1]
    const history: Request[] = [staleLeave, ['n6', 'in', 2], staleJoin, ['n7', 'out', 2]]
    let ring = firstRing(['n1', 'n2', 'n3', 'n4', 'n5', 'n6'])
    for (const request of history) ring = planChange(subject, ring, request)
    // An outdated request must also have no effect when it is planned together with a pending one.
    const later = planChange(subject, ring, staleLeave, staleJoin, ['n8', 'in', 1])
    for (const each of [ring, later]) {
      const members = namesOf((plan(subject, each, staleLeave, staleJoin) ?? each).members)
      if (!members.includes('n6'))
        return { ok: false, saw: 'n6 left and rejoined, and was removed again' }
      if (members.includes('n7'))
        return { ok: false, saw: 'n7 joined and left, and was added again' }
    }
    if (plan(subject, later, staleLeave, staleJoin) !== undefined)
      return { ok: false, saw: 'outdated requests produced a new ring' }
    // Later chapters read these entries.
    const granted = ['n6', 'n7', 'n8']
      .map((node) => {
        const last = later.granted[node]
        return last === undefined ? `nothing for ${node}` : `${node} ${last.to} ${last.number}`
      })
      .join(', ')
    return { ok: granted === 'n6 in 2, n7 out 2, n8 in 1', saw: `\`granted\` has ${granted}` }
  },
}

/** Names the first field whose encoding differs between two rings, if any does. */
function findDifferentField(one: Ring | undefined, other: Ring | undefined): string | undefined {
  if (JSON.stringify(one) === JSON.stringify(other)) return undefined
  const field = (['members', 'granted'] as const).find(
    (name) => JSON.stringify(one?.[name]) !== JSON.stringify(other?.[name]),
  )
  return field === undefined ? 'rings' : `\`${field}\``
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
        return nextRing(ring, new Map(requests))
      })
      const field = findDifferentField(first, second)
      if (field !== undefined)
        return { ok: false, saw: `two orders of arrival gave different ${field}` }
      if (first !== undefined) granted++
    }
    return { ok: granted > CASE_COUNT / 2, saw: `${CASE_COUNT} cases, ${granted} with a next ring` }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 23.1,
  title: 'Planning topology changes',
  file: 'plan',
  checks: [
    appliesRequests,
    rebalances,
    replacesNode,
    movesLittle,
    ignoresOutdated,
    isDeterministic,
  ],
  // The text has the reader write this version first, and shows its output.
  omission: {
    idea: 'the plan depends on the requests, not on when and in which order they arrived',
    section: 'The same plan on every node',
    bug: 'each request is compared with the member list, in the order of arrival',
    violates: 'Determinism',
    breaks: 'the same requests',
    plant: () => ({
      nextRing: (ring: Ring, requests: ChangeRequests): Ring | undefined => {
        let { members } = ring
        for (const [name, { to }] of requests) {
          const isMember = namesOf(members).includes(name)
          if (to === 'out' && isMember && members.length > 1)
            members = members.filter((member) => member.name !== name)
          if (to === 'in' && !isMember)
            members = [...members, { name, rack: '', tokens: balance.tokensFor(members) }]
        }
        if (members === ring.members) return undefined
        return { ...ring, epoch: ring.epoch + 1, members, old: ring.members, stage: 'settled' }
      },
    }),
  },
  planted: [
    {
      bug: 'each change deals all tokens anew',
      violates: 'Little movement',
      breaks: 'in a ring of eight',
      plant: (file) => ({
        nextRing: (ring: Ring, requests: ChangeRequests): Ring | undefined => {
          const next = file.nextRing(ring, requests)
          return next && { ...next, members: assignTokens(namesOf(next.members)) }
        },
      }),
    },
    {
      bug: 'nodes that join together get the same tokens',
      violates: 'Balance',
      breaks: 'in a ring of eight',
      plant: (file) => ({
        nextRing: (ring: Ring, requests: ChangeRequests): Ring | undefined => {
          const next = file.nextRing(ring, requests)
          const tokens = balance.tokensFor(ring.members)
          const members = next?.members.map((member) =>
            requests.has(member.name) ? { ...member, tokens } : member,
          )
          return next && members && { ...next, members }
        },
      }),
    },
    {
      bug: 'a ring applies only one request',
      breaks: 'one ring applies',
      plant: (file) => ({
        nextRing: (ring: Ring, requests: ChangeRequests): Ring | undefined =>
          file.nextRing(ring, new Map([...requests].slice(0, 1))),
      }),
    },
    {
      bug: 'requests are applied in their order of arrival',
      breaks: 'the same requests',
      plant: (file) => ({
        nextRing: (ring: Ring, requests: ChangeRequests): Ring | undefined => {
          const each = [...requests].map((request) => file.nextRing(ring, new Map([request])))
          return each.find((next) => next !== undefined)
        },
      }),
    },
    {
      bug: 'an outdated request overwrites its entry in `granted`',
      breaks: 'an outdated request',
      plant: (file) => ({
        nextRing: (ring: Ring, requests: ChangeRequests): Ring | undefined => {
          const next = file.nextRing(ring, requests)
          return next && { ...next, granted: { ...next.granted, ...Object.fromEntries(requests) } }
        },
      }),
    },
    {
      bug: 'the remaining nodes are not rebalanced',
      violates: 'Balance',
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
      violates: 'At most once',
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
