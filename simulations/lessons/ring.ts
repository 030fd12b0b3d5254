/**
 * Lesson with a picture of a small ring: which node owns a key, and which nodes are its replicas.
 */
import { at } from '../../src/base/assert.js'
import { randomTokens } from '../../src/ring/allocate.js'
import { Ring } from '../../src/ring/ring.js'
import { svgElement, svgText, svgTooltip } from '../../src/ring/svg.js'
import { MIN_TOKEN, fractionBetween, tokenOf } from '../../src/ring/token.js'
import { fixed, lesson, page, seed } from './lesson.js'
import { COLOURS, sheet } from './plot.js'
import { replicasOf, type Place } from './toys/walk.js'

const options = {
  nodes: {
    kind: 'number',
    unit: 'nodes',
    default: 6,
    min: 3,
    max: 6,
    why: 'nodes on the ring',
  },
  racks: {
    kind: 'number',
    unit: 'racks',
    default: 3,
    min: 1,
    max: 3,
    why: 'number of racks; nodes are assigned round-robin',
  },
  tokens: {
    kind: 'number',
    unit: 'tokens',
    default: 1,
    min: 1,
    max: 16,
    why: 'tokens per node',
  },
  copies: {
    kind: 'number',
    unit: 'copies',
    default: 3,
    min: 1,
    max: 3,
    why: 'replication factor',
  },
  seed,
} as const

const KEYS = ['user:17', 'user:18', 'user:19']

/** A token's range, as fractions of the circle clockwise from the top. */
interface Spot extends Place {
  readonly from: number
  readonly to: number
}

export const ring = lesson(
  'ring',
  'the token range and the replicas of a key on a small ring',
  options,
  ({ nodes, racks, tokens, copies, seed }) => {
    const drawn = grown(nodes, racks, tokens, seed)
    const spots = Array.from({ length: drawn.size }, (_, i): Spot => {
      const { left, right } = drawn.rangeAt(i)
      const { id, rack } = drawn.ownerAt(i)
      return { node: id, rack, from: fractionBetween(MIN_TOKEN, left), to: placeOf(right) }
    })
    const kept = KEYS.map((key) => replicasOf(spots, drawn.findKey(key), copies))
    const places = KEYS.map((key) => placeOf(tokenOf(key)))
    const names = drawn.members.map(({ id }) => id)
    const owns = names.map((name) => ownedBy(spots, name))
    return {
      text: page(
        [
          `${nodes} nodes in ${racks} racks, ${tokens} ${tokens === 1 ? 'token' : 'tokens'} each,`,
          `${copies} replicas. A place is a share of the circle, clockwise from the top.`,
        ],
        [
          ['key', 'its place', 'kept by'],
          ...KEYS.map((key, i) => [
            key,
            percent(at(places, i)),
            at(kept, i)
              .map(({ node }) => node)
              .join(' '),
          ]),
        ],
        `Owned by tokens, in %: ${names.map((name, i) => `${name} ${fixed(at(owns, i) * 100, 0)}`).join(', ')}.`,
      ),
      measures: {
        most: Math.round(Math.max(...owns) * 100),
        least: Math.round(Math.min(...owns) * 100),
      },
      figure: picture(names, spots, places),
    }
  },
)

function placeOf(token: ReturnType<typeof tokenOf>): number {
  return fractionBetween(MIN_TOKEN, token)
}

function percent(share: number): string {
  return `${fixed(share * 100, 0)} %`
}

function grown(nodes: number, racks: number, tokens: number, chance: number): Ring {
  let ring = Ring.of([])
  for (let node = 0; node < nodes; node++) {
    const [id, rack] = [`n${node + 1}`, `r${(node % racks) + 1}`]
    const drawn = randomTokens(ring, tokens, `seed ${chance} node ${node}`)
    ring = ring.with({ id, dc: 'dc1', rack, tokens: drawn })
  }
  return ring
}

function lengthOf({ from, to }: Spot): number {
  return to > from ? to - from : to - from + 1
}

function ownedBy(spots: readonly Spot[], name: string): number {
  return spots.reduce((sum, spot) => sum + (spot.node === name ? lengthOf(spot) : 0), 0)
}

const WIDTH = 460
const HEIGHT = 340
const [X, Y, RADIUS, BAND] = [WIDTH / 2, HEIGHT / 2, 112, 26]

/**
 * Draws arcs as dashed circles and positions labels by rotation, because `Math.sin` may differ
 * between machines.
 */
function picture(
  names: readonly string[],
  spots: readonly Spot[],
  keys: readonly number[],
): string {
  return sheet(
    'A ring: each arc belongs to the node whose token ends it, clockwise',
    WIDTH,
    HEIGHT,
    [
      ...spots.map((spot) => arc(spot, names.indexOf(spot.node))),
      ...spots.flatMap(({ to, node }) => [tick(to), turned(to, RADIUS + 32, node)]),
      ...keys.flatMap((place, i) => [dot(place), turned(place, RADIUS - 54, at(KEYS, i))]),
      svgText(X, 16, '0 %, clockwise ↻', { 'text-anchor': 'middle' }),
      svgElement('path', { d: `M${X} 24V36`, class: 'axis' }),
    ],
  )
}

function arc(spot: Spot, colour: number): string {
  const length = lengthOf(spot).toFixed(4)
  const dashes = {
    pathLength: 1,
    'stroke-dasharray': `${length} ${(1 - Number(length)).toFixed(4)}`,
    'stroke-dashoffset': (-spot.from).toFixed(4),
    transform: `rotate(-90 ${X} ${Y})`,
  }
  const place = { cx: X, cy: Y, r: RADIUS, fill: 'none', 'stroke-width': BAND }
  const says = svgTooltip(
    `${percent(spot.from)} to ${percent(spot.to)}: ${spot.node} in ${spot.rack}`,
  )
  return svgElement('circle', { ...place, ...dashes, class: `s${colour % COLOURS.length}` }, [says])
}

function turn(place: number): string {
  return `rotate(${(place * 360).toFixed(2)} ${X} ${Y})`
}

function tick(place: number): string {
  const [y1, y2] = [Y - RADIUS - BAND / 2 - 5, Y - RADIUS + BAND / 2]
  const line = { x1: X, x2: X, y1, y2, class: 'axis', 'stroke-width': 2 }
  return svgElement('line', { ...line, transform: turn(place) })
}

function dot(place: number): string {
  const spot = { cx: X, cy: Y - RADIUS + BAND / 2 + 7, r: 4, class: 'key' }
  return svgElement('circle', { ...spot, fill: 'var(--fg,#222)', transform: turn(place) })
}

/** The label is counter-rotated so that it stays upright. */
function turned(place: number, radius: number, words: string): string {
  const back = `rotate(${(-place * 360).toFixed(2)} ${X} ${Y - radius})`
  const style = { 'text-anchor': 'middle', transform: `${turn(place)} ${back}` }
  return svgText(X, Y - radius + 5, words, style)
}
