/** A ring from wishes: one function, which gives the same next ring on every node. */
import { Random } from '../../../src/base/random.js'
import { getImbalance } from '../../../src/ring/ownership.js'
import { getPlacement } from '../../../src/ring/placement.js'
import { simpleStrategy } from '../../../src/ring/replication.js'
import { chapterOf, type Check } from '../chapter.js'
import { firstRing, namesOf, type Ring, type Wish, type Wishes } from '../given/agreed.js'
import type * as solution from '../solution/plan.js'
import { shippedRing } from './21.js'

const DRAWS = 100

const grants: Check = {
  promise: 'n2 wants out, n6 and n7 want in, and one ring grants all three',
  question: 'Which of the five fields of a ring have you filled in, and from what?',
  shipped: false,
  run: ({ file }) => {
    const { nextRing } = file('plan') as typeof solution
    const ring = firstRing(['n1', 'n2', 'n3', 'n4', 'n5'])
    const wishes = new Map<string, Wish>([
      ['n7', { to: 'in', number: 1 }],
      ['n2', { to: 'out', number: 1 }],
      ['n6', { to: 'in', number: 1 }],
    ])
    const next = nextRing(ring, wishes)
    if (next === undefined) return { ok: false, saw: 'there is no next ring' }
    const seated = namesOf(next.members.filter(({ tokens }) => tokens.length > 0)).sort()
    const granted = Object.keys(next.granted).sort()
    const saw = `epoch ${next.epoch} has ${seated.join(' ')}, had ${next.old.length}, grants ${granted.join(' ')}, and is ${next.stage}`
    const wanted = 'epoch 1 has n1 n3 n4 n5 n6 n7, had 5, grants n2 n6 n7, and is settled'
    return { ok: saw === wanted, saw }
  },
}

const levelled: Check = {
  promise: 'one of four leaves, and the fullest of the others has at most 1.1 times the mean',
  question: 'All its ranges fall to the same neighbour. Who passes them on?',
  shipped: false,
  run: ({ file }) => {
    const { nextRing } = file('plan') as typeof solution
    const wishes = new Map<string, Wish>([['n2', { to: 'out', number: 1 }]])
    const next = nextRing(firstRing(['n1', 'n2', 'n3', 'n4']), wishes)
    if (next === undefined) return { ok: false, saw: 'there is no next ring' }
    const fullest = getImbalance(getPlacement(shippedRing(next.members), simpleStrategy(1)))
    return { ok: fullest <= 1.1, saw: fullest.toFixed(2) }
  },
}

const stale: Check = {
  promise: 'n6 has left and is in again, and whoever knows only its first wish leaves it in',
  question: 'The ring is newer than the wish. Which field of the ring says so?',
  shipped: false,
  run: ({ file }) => {
    const { nextRing } = file('plan') as typeof solution
    const of = (who: string, to: Wish['to'], number: number): Wishes =>
      new Map([[who, { to, number }]])
    let ring = firstRing(['n1', 'n2', 'n3', 'n4', 'n5', 'n6'])
    for (const wishes of [of('n6', 'out', 1), of('n6', 'in', 2), of('n7', 'in', 1)]) {
      const next = nextRing(ring, wishes)
      if (next === undefined) return { ok: false, saw: 'an open wish is not granted' }
      ring = next
    }
    if (nextRing(ring, of('n1', 'in', 1)) !== undefined)
      return { ok: false, saw: 'n1 is in and wants in, and that makes a new ring' }
    const ok = nextRing(ring, of('n6', 'out', 1)) === undefined
    return { ok, saw: ok ? 'no new ring' : 'it is put out again' }
  },
}

/** Where two texts begin to differ. */
function differing(one = '', other = ''): string {
  const place = Array.from(one).findIndex((letter, i) => letter !== other[i])
  return `${one.slice(place, place + 20)} and ${other.slice(place, place + 20)}`
}

const sameBytes: Check = {
  promise: 'equal wishes give equal bytes, in whatever order they came',
  question: 'Which order do two nodes share that have heard the same in different orders?',
  shipped: false,
  run: ({ file }, seed) => {
    const { nextRing } = file('plan') as typeof solution
    const random = Random.from(seed)
    let granted = 0
    for (let draw = 0; draw < DRAWS; draw++) {
      const all = Array.from({ length: 12 }, (_, i) => `10.0.0.${i + 1}:7946`).sort()
      const ring = firstRing(all.filter((_, i) => i === 0 || random.int(2) === 0))
      const wishes = random
        .sample(all.slice(1), 6)
        .map((who): [string, Wish] => [
          who,
          { to: random.pick(['in', 'out'] as const), number: 1 + random.int(4) },
        ])
      const [first, second] = [0, 1].map(() => {
        random.shuffle(wishes)
        return JSON.stringify(nextRing(ring, new Map(wishes)))
      })
      if (first !== second)
        return { ok: false, saw: `the same six wishes give two rings: ${differing(first, second)}` }
      if (first !== undefined) granted++
    }
    return { ok: granted > DRAWS / 2, saw: `${DRAWS} times, ${granted} with a next ring` }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 23.1,
  title: 'Planning topology changes',
  file: 'plan',
  checks: [grants, levelled, stale, sameBytes],
  planted: [
    {
      bug: 'wishes are granted in the order in which they were heard',
      breaks: 'equal wishes',
      plant: (file) => ({
        nextRing: (ring: Ring, wishes: Wishes): Ring | undefined => {
          const each = [...wishes].map((wish) => file.nextRing(ring, new Map([wish])))
          return each.find((next) => next !== undefined)
        },
      }),
    },
    {
      bug: 'those that stay are not levelled',
      breaks: 'one of four leaves',
      plant: (file) => ({
        nextRing: (ring: Ring, wishes: Wishes): Ring | undefined => {
          const next = file.nextRing(ring, wishes)
          return next && { ...next, members: ring.members.filter(({ name }) => !wishes.has(name)) }
        },
      }),
    },
    {
      bug: 'a ring forgets what the rings before it have granted',
      breaks: 'n6 has left',
      plant: (file) => ({
        nextRing: (ring: Ring, wishes: Wishes): Ring | undefined => {
          const next = file.nextRing(ring, wishes)
          return next && { ...next, granted: Object.fromEntries(wishes) }
        },
      }),
    },
  ],
})
