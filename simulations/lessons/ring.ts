/**
 * Lesson with a picture of a small ring: which node owns a key, and which nodes are its replicas.
 */
import { formatPercent } from '../../src/base/text/format-percent.ts'
import { at } from '../../src/base/assert.ts'
import { randomTokens } from '../../src/ring/allocate.ts'
import { Ring } from '../../src/ring/ring.ts'
import { svgElement, svgText, svgTooltip } from '../../src/features/common/core/markup/svg.ts'
import { MIN_TOKEN, fractionBetween, tokenOf } from '../../src/ring/token.ts'
import { formatFixed, defineLesson, formatLessonText, seed } from './lesson.ts'
import { COLOURS, renderSvgFrame } from './plot.ts'
import { replicasOf, type TokenOwner } from './toys/walk.ts'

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
interface TokenArc extends TokenOwner {
  readonly from: number
  readonly to: number
}

export const ringLesson = defineLesson(
  'ring',
  'the token range and the replicas of a key on a small ring',
  options,
  ({ nodes, racks, tokens, copies, seed }) => {
    const ring = buildRing(nodes, racks, tokens, seed)
    const arcs = Array.from({ length: ring.size }, (_, i): TokenArc => {
      const { left, right } = ring.rangeAt(i)
      const { id, rack } = ring.ownerAt(i)
      return { node: id, rack, from: fractionBetween(MIN_TOKEN, left), to: toCircleFraction(right) }
    })
    const replicas = KEYS.map((key) => replicasOf(arcs, ring.findKey(key), copies))
    const positions = KEYS.map((key) => toCircleFraction(tokenOf(key)))
    const names = ring.members.map(({ id }) => id)
    const ownership = names.map((name) => computeOwnership(arcs, name))
    return {
      text: formatLessonText(
        [
          `${nodes} nodes in ${racks} racks, ${tokens} ${tokens === 1 ? 'token' : 'tokens'} each,`,
          `${copies} replicas. A place is a share of the circle, clockwise from the top.`,
        ],
        [
          ['key', 'its place', 'kept by'],
          ...KEYS.map((key, i) => [
            key,
            formatPercent(at(positions, i), { decimals: 0 }),
            at(replicas, i)
              .map(({ node }) => node)
              .join(' '),
          ]),
        ],
        `Owned by tokens, in %: ${names.map((name, i) => `${name} ${formatFixed(at(ownership, i) * 100, 0)}`).join(', ')}.`,
      ),
      measures: {
        most: Math.round(Math.max(...ownership) * 100),
        least: Math.round(Math.min(...ownership) * 100),
      },
      figure: renderRing(names, arcs, positions),
    }
  },
)

function toCircleFraction(token: ReturnType<typeof tokenOf>): number {
  return fractionBetween(MIN_TOKEN, token)
}

function buildRing(nodes: number, racks: number, tokens: number, ringSeed: number): Ring {
  let ring = Ring.of([])
  for (let node = 0; node < nodes; node++) {
    const id = `n${node + 1}`
    const rack = `r${(node % racks) + 1}`
    const drawn = randomTokens(ring, tokens, `seed ${ringSeed} node ${node}`)
    ring = ring.with({ id, dc: 'dc1', rack, tokens: drawn })
  }
  return ring
}

function getArcLength({ from, to }: TokenArc): number {
  return to > from ? to - from : to - from + 1
}

function computeOwnership(arcs: readonly TokenArc[], name: string): number {
  return arcs.reduce((sum, arc) => sum + (arc.node === name ? getArcLength(arc) : 0), 0)
}

const WIDTH = 460
const HEIGHT = 340
const X = WIDTH / 2
const Y = HEIGHT / 2
const RADIUS = 112
const BAND = 26

/**
 * Draws arcs as dashed circles and positions labels by rotation, because `Math.sin` may differ
 * between machines.
 */
function renderRing(
  names: readonly string[],
  arcs: readonly TokenArc[],
  keys: readonly number[],
): string {
  return renderSvgFrame(
    'A ring: each arc belongs to the node whose token ends it, clockwise',
    WIDTH,
    HEIGHT,
    [
      ...arcs.map((arc) => renderArc(arc, names.indexOf(arc.node))),
      ...arcs.flatMap(({ to, node }) => [renderTick(to), renderLabel(to, RADIUS + 32, node)]),
      ...keys.flatMap((position, i) => [
        renderKeyDot(position),
        renderLabel(position, RADIUS - 54, at(KEYS, i)),
      ]),
      svgText(X, 16, '0 %, clockwise ↻', { 'text-anchor': 'middle' }),
      svgElement('path', { d: `M${X} 24V36`, class: 'axis' }),
    ],
  )
}

function renderArc(arc: TokenArc, colour: number): string {
  const length = getArcLength(arc).toFixed(4)
  const dashes = {
    pathLength: 1,
    'stroke-dasharray': `${length} ${(1 - Number(length)).toFixed(4)}`,
    'stroke-dashoffset': (-arc.from).toFixed(4),
    transform: `rotate(-90 ${X} ${Y})`,
  }
  const position = { cx: X, cy: Y, r: RADIUS, fill: 'none', 'stroke-width': BAND }
  const tooltip = svgTooltip(
    `${formatPercent(arc.from, { decimals: 0 })} to ${formatPercent(arc.to, { decimals: 0 })}: ${arc.node} in ${arc.rack}`,
  )
  return svgElement('circle', { ...position, ...dashes, class: `s${colour % COLOURS.length}` }, [
    tooltip,
  ])
}

function rotationFor(position: number): string {
  return `rotate(${(position * 360).toFixed(2)} ${X} ${Y})`
}

function renderTick(position: number): string {
  const y1 = Y - RADIUS - BAND / 2 - 5
  const y2 = Y - RADIUS + BAND / 2
  const line = { x1: X, x2: X, y1, y2, class: 'axis', 'stroke-width': 2 }
  return svgElement('line', { ...line, transform: rotationFor(position) })
}

function renderKeyDot(position: number): string {
  const arc = { cx: X, cy: Y - RADIUS + BAND / 2 + 7, r: 4, class: 'key' }
  return svgElement('circle', { ...arc, fill: 'var(--fg,#222)', transform: rotationFor(position) })
}

/** The label is counter-rotated so that it stays upright. */
function renderLabel(position: number, radius: number, label: string): string {
  const back = `rotate(${(-position * 360).toFixed(2)} ${X} ${Y - radius})`
  const style = { 'text-anchor': 'middle', transform: `${rotationFor(position)} ${back}` }
  return svgText(X, Y - radius + 5, label, style)
}
