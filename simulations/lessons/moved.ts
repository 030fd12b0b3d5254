/** Lesson on key placement: how many keys move when a node joins, for four placement schemes. */
import { at } from '../../src/base/assert.ts'
import { scramble } from '../../src/base/random.ts'
import { randomTokens } from '../../src/ring/allocate.ts'
import { Ring } from '../../src/ring/ring.ts'
import { hashKey } from '../../src/ring/token.ts'
import { encodeUtf8 } from '../../src/base/utf8.ts'
import { formatFixed, defineLesson, seed, formatLessonText } from './lesson.ts'
import { renderLessonPlot } from './plot.ts'

const options = {
  nodes: {
    kind: 'number',
    unit: 'nodes',
    default: 10,
    min: 2,
    max: 64,
    why: 'nodes before one more joins',
  },
  keys: {
    kind: 'number',
    unit: 'keys',
    default: 10_000,
    min: 100,
    max: 50_000,
    why: 'keys that are placed before and after',
  },
  tokens: {
    kind: 'number',
    unit: 'tokens',
    default: 16,
    min: 1,
    max: 64,
    why: 'tokens per node',
  },
  seed,
} as const

// ANCHOR: placers
/** Maps a key to a node index, given the number of nodes. */
type Placer = (key: string, nodes: number) => number

/** The key's hash modulo the number of nodes. */
const byRemainder: Placer = (key, nodes) => hash(key) % nodes

/** Each node scores the key independently, and the highest score wins. */
const byRendezvousHash: Placer = (key, nodes) => {
  const scores = Array.from({ length: nodes }, (_, node) => scramble(hash(key), node))
  return scores.indexOf(Math.max(...scores))
}
// ANCHOR_END: placers

// ANCHOR: by-ring
/** The node with the first token clockwise from the key's position. */
function byRing(tokens: number, ringSeed: number): Placer {
  const rings = new Map<number, Ring>()
  return (key, nodes) => {
    const ring = rings.get(nodes) ?? buildRing(nodes, tokens, ringSeed)
    rings.set(nodes, ring)
    return Number(ring.ownerOfKey(key)?.id)
  }
}
// ANCHOR_END: by-ring

/** A larger ring contains all tokens of a smaller one, as after a join. */
function buildRing(nodes: number, tokens: number, ringSeed: number): Ring {
  let ring = Ring.of([])
  for (let node = 0; node < nodes; node++) {
    const drawn = randomTokens(ring, tokens, `seed ${ringSeed} node ${node}`)
    ring = ring.with({ id: String(node), dc: 'dc1', rack: 'r1', tokens: drawn })
  }
  return ring
}

function hash(key: string): number {
  return hashKey(encodeUtf8(key)).lo
}

/** The fraction of keys whose owner changes when one node joins. */
function computeMovedFraction(place: Placer, nodes: number, keys: readonly string[]): number {
  return keys.filter((key) => place(key, nodes) !== place(key, nodes + 1)).length / keys.length
}

const CLUSTER_SIZES = [4, 6, 8, 12, 16, 24, 32]
const PLOTTED_KEY_COUNT = 2_000

export const movedLesson = defineLesson(
  'moved',
  'how many keys change their node when one more joins',
  options,
  ({ nodes, keys, tokens, seed }) => {
    const all = Array.from({ length: keys }, (_, i) => `user:${i}`)
    const placers: [name: string, place: Placer][] = [
      ['remainder', byRemainder],
      ['ring, 1 token', byRing(1, seed)],
      [`ring, ${tokens} tokens`, byRing(tokens, seed)],
      ['highest lot', byRendezvousHash],
    ]
    const shares = placers.map(([, place]) => computeMovedFraction(place, nodes, all))
    const rows = placers.map(([name], i) => [name, `${formatFixed(at(shares, i) * 100)} %`])
    const least = `${formatFixed(100 / (nodes + 1))} %`
    return {
      text: formatLessonText(
        [`${keys} keys on ${nodes} nodes, and one more joins.`],
        [['placed by', 'keys that move'], ...rows, ['least possible', least]],
      ),
      measures: {
        remainder: roundToThousandths(at(shares, 0)),
        oneToken: roundToThousandths(at(shares, 1)),
        tokens: roundToThousandths(at(shares, 2)),
        lot: roundToThousandths(at(shares, 3)),
      },
      figure: plotMovedKeys(placers, all.slice(0, PLOTTED_KEY_COUNT)),
    }
  },
)

function roundToThousandths(share: number): number {
  return Math.round(share * 1000) / 1000
}

function plotMovedKeys(placers: readonly [string, Placer][], keys: readonly string[]): string {
  return renderLessonPlot({
    title: 'Share of keys that move when one node joins, by the number of nodes before',
    x: { label: 'nodes before', from: 4, to: 32, ticks: CLUSTER_SIZES, log: true },
    y: { label: 'keys that move, %', from: 0, to: 100, ticks: [0, 25, 50, 75, 100] },
    series: placers.map(([name, place]) => ({
      name,
      points: CLUSTER_SIZES.map(
        (size) => [size, 100 * computeMovedFraction(place, size, keys)] as const,
      ),
    })),
  })
}
