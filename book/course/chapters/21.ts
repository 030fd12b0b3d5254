/** Chapter 21: the properties of a placement. Any rule that has them passes, not only Cassandra's. */
import type * as solution from '../solution/ring.ts'
import { chapterOf, type Check, type Subject } from '../chapter.ts'
import { Mistake } from '../given/cluster.ts'
import { Random } from '../../../src/base/random.ts'
import { Placement } from '../../../src/ring/placement.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import { Ring } from '../../../src/ring/ring.ts'
import type { Token } from '../../../src/ring/token.ts'

const KEYS = 10_000
const TOPOLOGIES = 50
const KEYS_PER_TOPOLOGY = 40
/** The number of keys from which a share is estimated. */
const SAMPLE_SIZE = 2000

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

function createMember(
  random: Random,
  index: number,
  rack: number,
  tokens: number,
): solution.Member {
  return {
    name: `n${index + 1}`,
    rack: `r${rack + 1}`,
    tokens: Array.from({ length: tokens }, () => random.bits()),
  }
}

/** Returns nodes with 16 random tokens each, in three racks of equal size. */
function createThreeRacks(random: Random, count: number): solution.Member[] {
  return Array.from({ length: count }, (_, i) => createMember(random, i, i % 3, 16))
}

interface Topology {
  readonly members: readonly solution.Member[]
  readonly replicationFactor: number
  readonly positions: readonly solution.Token[]
}

/** Generates rings of up to twelve nodes in up to five racks. One key in ten is on a token. */
function createTopologies(random: Random): Topology[] {
  return Array.from({ length: TOPOLOGIES }, () => {
    const racks = random.int(5) + 1
    const members = Array.from({ length: random.int(12) + 1 }, (_, i) =>
      createMember(random, i, random.int(racks), random.int(8) + 1),
    )
    random.shuffle(members)
    const positions = Array.from({ length: KEYS_PER_TOPOLOGY }, (_, i) =>
      i % 10 === 9 ? random.pick(random.pick(members).tokens) : random.bits(),
    )
    return { members, replicationFactor: random.int(5) + 1, positions }
  })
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

/** Returns a lookup of the replicas of a position, by the reader's functions. */
function createLookup(
  subject: Subject,
  members: readonly solution.Member[],
  replicationFactor: number,
): (position: solution.Token) => string[] {
  const { ringOf, replicasOf } = written(subject)
  const steps = { left: 0 }
  const ring = counting(ringOf(members), steps)
  return (position) => {
    steps.left = 100_000
    return replicasOf(ring, position, replicationFactor)
  }
}

/** Returns the racks of the replicas of sampled keys, with the replicas, on three equal racks. */
function sampleThreeRacks(
  subject: Subject,
  seed: number,
  nodes: number,
  replicationFactor: number,
): { replicas: string[]; racks: string[] }[] {
  const random = Random.from(seed)
  const members = createThreeRacks(random, nodes)
  const lookUp = createLookup(subject, members, replicationFactor)
  return Array.from({ length: SAMPLE_SIZE }, () => {
    const replicas = lookUp(random.bits())
    if (replicas.length !== replicationFactor)
      throw new Mistake(`a key has ${replicas.length} replicas instead of ${replicationFactor}`)
    return { replicas, racks: listRacks(members, replicas) }
  })
}

function listRacks(members: readonly solution.Member[], names: readonly string[]): string[] {
  return names.flatMap((name) => members.find((member) => member.name === name)?.rack ?? [])
}

const countInRack = (racks: readonly string[], rack: string): number =>
  racks.filter((each) => each === rack).length

const formatShare = (keys: number): string => `${Math.ceil((100 * keys) / SAMPLE_SIZE)} %`

const formatNames = (names: readonly string[]): string => names.join(' ') || 'no node'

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
  run: (subject, seed) => {
    for (const { members, replicationFactor, positions } of createTopologies(Random.from(seed))) {
      const tokens = written(subject)
        .ringOf(members)
        .map(({ token }) => token)
      // Chapter 22 computes ranges from neighbouring entries.
      if (tokens.some((token, i) => token < (tokens[i - 1] ?? 0)))
        return { ok: false, saw: 'the tokens of `ringOf` are not in ascending order' }
      const reference = new Placement(shippedRing(members), networkTopologyStrategy({ dc1: 1 }))
      const lookUp = createLookup(subject, members, replicationFactor)
      for (const position of positions) {
        const owner = formatNames(lookUp(position).slice(0, 1))
        const expected = reference.replicasOf(shippedToken(position))[0]?.id
        if (owner === expected) continue
        const where = tokens.includes(position) ? 'exactly at the token' : 'at'
        return {
          ok: false,
          saw: `a key ${where} ${position} maps to ${owner}, not ${String(expected)}`,
        }
      }
    }
    return { ok: true, saw: `${TOPOLOGIES * KEYS_PER_TOPOLOGY} keys on ${TOPOLOGIES} rings` }
  },
}

const survivesNodeLoss: Check = {
  promise: 'on six nodes, no key has two of its three replicas on one node',
  question: 'Each node has 16 tokens. Whose can the next token be?',
  shipped: false,
  run: (subject, seed) => {
    const keys = sampleThreeRacks(subject, seed, 6, 3)
    const { length } = keys.filter(({ replicas }) => new Set(replicas).size < 3)
    return { ok: length === 0, saw: `${formatShare(length)} of the keys do` }
  },
}

const survivesRackLoss: Check = {
  promise: 'when one of three racks fails, no key loses two of its three replicas',
  question: 'What do the replicas of those keys have in common?',
  shipped: false,
  run: (subject, seed) => {
    const keys = sampleThreeRacks(subject, seed, 6, 3)
    const losses = ['r1', 'r2', 'r3'].map(
      (failed) => keys.filter(({ racks }) => countInRack(racks, failed) > 1).length,
    )
    const worst = Math.max(...losses)
    return { ok: worst === 0, saw: `${formatShare(worst)} of the keys do` }
  },
}

/** Which racks get a second replica is the reader's decision. A pass reports its consequence. */
const fitsAnyCluster: Check = {
  promise: 'in any cluster, a key is on as many nodes and racks as possible',
  question:
    'Does each replica get a new node and a new rack? What should happen if either runs out?',
  shipped: false,
  run: (subject, seed) => {
    const empty: Topology = { members: [], replicationFactor: 3, positions: [0] }
    for (const topology of [...createTopologies(Random.from(seed)), empty]) {
      const { members, replicationFactor, positions } = topology
      const rackCount = new Set(members.map(({ rack }) => rack)).size
      const lookUp = createLookup(subject, members, replicationFactor)
      for (const position of positions) {
        const replicas = lookUp(position)
        const racks = listRacks(members, [...new Set(replicas)])
        const isComplete = [replicas, racks].every(
          ({ length }) => length === Math.min(replicationFactor, members.length),
        )
        const usedRacks = new Set(racks).size
        if (isComplete && usedRacks === Math.min(replicationFactor, rackCount)) continue
        const size = `nodes ${members.length}, racks ${rackCount}, replication factor ${replicationFactor}`
        return {
          ok: false,
          saw: `one is on ${formatNames(replicas)}, in ${usedRacks} of the racks (${size})`,
        }
      }
    }
    const { length } = sampleThreeRacks(subject, seed, 9, 5).filter(({ racks }) =>
      racks.some((rack) => countInRack(racks, rack) > 2),
    )
    return {
      ok: true,
      saw: `with five replicas on three racks, ${formatShare(length)} of the keys have three in one rack`,
    }
  },
}

const movesLittle: Check = {
  promise: 'when a node joins, no other node gains a key',
  question: 'Does your choice among the nodes depend on anything but their order from the key?',
  shipped: false,
  run: (subject, seed) => {
    const topologies = createTopologies(Random.from(seed))
    let moved = 0
    for (const { members, replicationFactor, positions } of topologies) {
      const [joiner, ...others] = members
      if (others.length === 0) continue
      const before = createLookup(subject, others, replicationFactor)
      const after = createLookup(subject, members, replicationFactor)
      for (const position of positions) {
        const had = before(position)
        const has = after(position)
        const gained = has.filter((name) => !had.includes(name))
        if (gained.some((name) => name !== joiner?.name))
          return {
            ok: false,
            saw: `${String(joiner?.name)} joins, and a key moves from ${formatNames(had)} to ${formatNames(has)}`,
          }
        moved += gained.length
      }
    }
    return {
      ok: moved > 0,
      saw: moved > 0 ? 'keys move only to the new node' : 'the new node gains none either',
    }
  },
}

const ignoresMemberOrder: Check = {
  promise: 'the order of the members does not matter, even if two have the same token',
  question: 'Two nodes learned of the members in different orders. What do both know about them?',
  shipped: false,
  run: (subject, seed) => {
    const random = Random.from(seed)
    for (const { members, replicationFactor, positions } of createTopologies(random)) {
      const [first, second, ...others] = members
      if (first === undefined || second === undefined) continue
      const shared = random.pick(first.tokens)
      const listed = [first, { ...second, tokens: [...second.tokens, shared] }, ...others]
      const forwards = createLookup(subject, listed, replicationFactor)
      const backwards = createLookup(subject, listed.toReversed(), replicationFactor)
      const claim = `${first.name} and ${second.name} share a token`
      const owner = formatNames(forwards(shared).slice(0, 1))
      if (owner !== first.name && owner !== second.name)
        return { ok: false, saw: `${claim}, and its key maps to ${owner}` }
      for (const position of [shared, ...positions.slice(0, 10)]) {
        const [one, other] = [forwards, backwards].map((lookUp) => formatNames(lookUp(position)))
        if (one !== other)
          return {
            ok: false,
            saw: `${claim}, and a key maps to ${String(one)} or to ${String(other)}`,
          }
      }
    }
    return { ok: true, saw: 'both orders give the same replicas' }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 21,
  title: 'Consistent hashing with racks',
  file: 'ring',
  checks: [
    even,
    owners,
    survivesNodeLoss,
    survivesRackLoss,
    fitsAnyCluster,
    movesLittle,
    ignoresMemberOrder,
  ],
  // The text has the reader write this version first, and shows its output.
  omission: {
    idea: 'replicas must not fail together',
    section: 'Replicas that fail together',
    bug: 'the replicas are the owners of the next tokens',
    breaks: 'when one of three racks fails',
    plant: (file) => ({
      ...file,
      ringOf: (members: readonly solution.Member[]) =>
        members
          .flatMap(({ name, rack, tokens }) => tokens.map((token) => ({ token, name, rack })))
          .sort((a, b) => a.token - b.token),
      replicasOf: (
        ring: readonly solution.RingEntry[],
        position: number,
        replicationFactor: number,
      ) => {
        const start = Math.max(
          0,
          ring.findIndex(({ token }) => token >= position),
        )
        const clockwise = [...ring.slice(start), ...ring.slice(0, start)]
        return clockwise.slice(0, replicationFactor).map(({ name }) => name)
      },
    }),
  },
  planted: [
    {
      bug: 'racks are ignored',
      violates: 'Independent replicas',
      breaks: 'when one of three racks fails',
      plant: (file) => ({
        ...file,
        ringOf: (members: readonly solution.Member[]) =>
          file.ringOf(members.map((member) => ({ ...member, rack: '' }))),
      }),
    },
    {
      bug: 'a rack never gets a second replica',
      breaks: 'in any cluster',
      plant: (file) => ({
        ...file,
        replicasOf: (
          ring: readonly solution.RingEntry[],
          position: number,
          replicationFactor: number,
        ) => {
          const racks = new Set(ring.map(({ rack }) => rack))
          return file.replicasOf(ring, position, Math.min(replicationFactor, racks.size))
        },
      }),
    },
    {
      bug: 'the replicas depend on the number of tokens',
      violates: 'Least movement',
      breaks: 'when a node joins',
      plant: (file) => ({
        ...file,
        replicasOf: (
          ring: readonly solution.RingEntry[],
          position: number,
          replicationFactor: number,
        ) => file.replicasOf(ring, ring[position % ring.length]?.token ?? 0, replicationFactor),
      }),
    },
    {
      bug: 'a shared token goes to the member that is listed first',
      violates: 'Determinism',
      breaks: 'the order of the members',
      plant: (file) => ({
        ...file,
        ringOf: (members: readonly solution.Member[]) =>
          file.ringOf(members).map(({ token, ...entry }) => {
            const { name, rack } = members.find(({ tokens }) => tokens.includes(token)) ?? entry
            return { token, name, rack }
          }),
      }),
    },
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
      breaks: 'in any cluster',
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
