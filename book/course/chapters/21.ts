/** Chapter 21: compares the reader's ring with the reference on random topologies. */
import type * as solution from '../solution/ring.js'
import { chapterOf, type Check, type Subject, type Verdict } from '../chapter.js'
import { Mistake } from '../given/cluster.js'
import { Random } from '../../../src/base/random.js'
import { Placement } from '../../../src/ring/placement.js'
import { networkTopologyStrategy } from '../../../src/ring/replication.js'
import { Ring } from '../../../src/ring/ring.js'
import type { Token } from '../../../src/ring/token.js'

const KEYS = 10_000
const TOPOLOGIES = 50
const PER_TOPOLOGY = KEYS / TOPOLOGIES

const written = ({ file }: Subject): typeof solution => file('ring') as typeof solution

/** Converts a position to the reference's signed 64-bit tokens. */
const shippedToken = (token: number): Token => ({ hi: token - 0x80000000, lo: 0 })

/** Builds the reference's ring from the reader's members. */
export function shippedRing(members: readonly solution.Member[]): Ring {
  const claims = members.map(({ name, rack, tokens }) => ({
    id: name,
    dc: 'dc1',
    rack,
    tokens: tokens.map(shippedToken),
  }))
  return Ring.of(claims)
}

const keyOf = (i: number): string => `user-${i}`

/** Generates a random topology, in which two nodes often have the same token. */
function membersOf(random: Random, racks: number): solution.Member[] {
  const count = random.int(12) + 1
  const members = Array.from({ length: count }, (_, i) => ({
    name: `n${i + 1}`,
    rack: `r${random.int(racks) + 1}`,
    tokens: Array.from({ length: random.int(8) + 1 }, () => random.bits()),
  }))
  const from = random.pick(members)
  const to = random.pick(members)
  if (from !== to) to.tokens.push(...from.tokens.slice(0, 1))
  random.shuffle(members)
  return members
}

/** Wraps the ring to detect an endless walk, which nothing else could interrupt. */
function counting(ring: solution.RingEntry[], steps: { left: number }): solution.RingEntry[] {
  return new Proxy(ring, {
    get: (posts, key) => {
      if (steps.left-- === 0)
        throw new Mistake('`replicasOf` never ends: there may be fewer nodes than replicas.')
      return Reflect.get(posts, key) as unknown
    },
  })
}

/** Fails at the first key whose replicas differ from the reference's. */
function compared(
  subject: Subject,
  seed: number,
  racks: number,
  maxReplicationFactor: number,
): Verdict {
  const { tokenOf, ringOf, replicasOf } = written(subject)
  const random = Random.from(seed)
  for (let topology = 0; topology < TOPOLOGIES; topology++) {
    const members = membersOf(random, racks)
    const replicationFactor = random.int(maxReplicationFactor) + 1
    const theirs = new Placement(
      shippedRing(members),
      networkTopologyStrategy({ dc1: replicationFactor }),
    )
    const ring = ringOf(members)
    const steps = { left: 0 }
    const watched = counting(ring, steps)
    for (let i = 0; i < PER_TOPOLOGY; i++) {
      // Some keys hash exactly to a token.
      const isOnToken = i % 10 === 9
      const key = keyOf(topology * PER_TOPOLOGY + i)
      const place = isOnToken ? random.pick(random.pick(members).tokens) : tokenOf(key)
      steps.left = 10_000
      const mine = replicasOf(watched, place, replicationFactor).join(' ')
      const wanted = theirs
        .replicasOf(shippedToken(place))
        .map(({ id }) => id)
        .join(' ')
      if (mine === wanted) continue
      const where = isOnToken ? `a key exactly at the token ${place}` : key
      const size = `nodes ${members.length}, replication factor ${replicationFactor}`
      return {
        ok: false,
        saw: `${where} maps to ${mine === '' ? 'no node' : mine}, but in the reference to ${wanted} (${size})`,
      }
    }
  }
  return { ok: true, saw: `${KEYS} keys on ${TOPOLOGIES} rings` }
}

const even: Check = {
  promise: 'no tenth of the ring has more than 12 % of the keys',
  question: 'Two keys differ only in their last character. How far apart are their tokens?',
  shipped: false,
  run: (subject) => {
    const { tokenOf } = written(subject)
    const tenths = new Array<number>(10).fill(0)
    for (let i = 0; i < KEYS; i++) {
      const token = tokenOf(keyOf(i))
      const tenth = Math.floor((token / 2 ** 32) * 10)
      if (!Number.isInteger(token) || tenths[tenth] === undefined)
        return { ok: false, saw: `${token} is not an integer from 0 to 2^32 - 1` }
      tenths[tenth]++
    }
    const most = (100 * Math.max(...tenths)) / KEYS
    return { ok: most <= 12, saw: `${most.toFixed(1)} % at most, of ${KEYS} keys` }
  },
}

const owners: Check = {
  promise: 'each key has the same owner as in the reference',
  question: 'Which token comes first, clockwise, from the position of the key?',
  shipped: false,
  run: (subject, seed) => compared(subject, seed, 1, 1),
}

const replicas: Check = {
  promise: 'each key has the same replicas across racks as in the reference',
  question: 'A whole rack loses power. Which replicas of the key remain?',
  shipped: false,
  run: (subject, seed) => compared(subject, seed, 5, 5),
}

export const chapter = chapterOf<typeof solution>({
  number: 21,
  title: 'Consistent hashing with racks',
  file: 'ring',
  checks: [even, owners, replicas],
  omission: {
    idea: 'replicas are spread over racks',
    section: 'Rack-aware replica placement',
    bug: 'racks are ignored',
    breaks: 'each key has the same replicas',
    plant: (file) => ({
      ...file,
      replicasOf: (ring: readonly solution.RingEntry[], place: number, replicationFactor: number) =>
        file.replicasOf(
          ring.map((post) => ({ ...post, rack: '' })),
          place,
          replicationFactor,
        ),
    }),
  },
  planted: [
    {
      bug: 'tokens are sorted as strings',
      breaks: 'each key has the same owner',
      plant: (file) => ({
        ...file,
        ringOf: (members: readonly solution.Member[]) =>
          file.ringOf(members).sort((a, b) => (String(a.token) < String(b.token) ? -1 : 1)),
      }),
    },
    {
      bug: 'the walk waits for more nodes than there are',
      breaks: 'each key has the same replicas',
      plant: (file) => ({
        ...file,
        replicasOf: (
          ring: readonly solution.RingEntry[],
          place: number,
          replicationFactor: number,
        ) => {
          const found = new Set(file.replicasOf(ring, place, replicationFactor))
          for (let i = 0; found.size < replicationFactor; i++)
            found.add(ring[i % ring.length]?.name ?? '')
          return [...found]
        },
      }),
    },
    {
      bug: 'the token of a key is the sum of its letters',
      breaks: 'no tenth of the ring',
      plant: (file) => ({
        ...file,
        tokenOf: (key: string) =>
          Array.from(key, (letter) => letter.charCodeAt(0)).reduce((a, b) => a + b),
      }),
    },
    {
      bug: 'a key that lies on a token goes to the next one',
      breaks: 'each key has the same owner',
      plant: (file) => ({
        ...file,
        replicasOf: (
          ring: readonly solution.RingEntry[],
          place: number,
          replicationFactor: number,
        ) => file.replicasOf(ring, place + 1, replicationFactor),
      }),
    },
  ],
})
