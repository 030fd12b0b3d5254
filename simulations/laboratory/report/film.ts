/**
 * An animation of how an update propagates: each node is a dot that lights up when it receives the
 * update.
 */
import { svgElement, svgTooltip } from '../../../src/ring/svg.js'
import type { SpreadNews, Spread } from '../../measures/spread.js'
import type { RehearsalPlan } from '../plan.js'
import type { Arm } from '../rehearsal.js'
import { ink, WIDTH, type Datum } from './drawing.js'
import { drawn } from './html.js'

/** With more nodes the dots are too small to tell apart. */
const NODES_MAX = 3000
/** Limits the page size: ten animations of 300 nodes take about 30 kB. */
const TIMES_MAX = 30_000
const FILMS_MAX = 20

const WORDS: Readonly<Record<SpreadNews, string>> = {
  fall: 'the crash of',
  departure: 'the departure of',
  arrival: 'the join of',
  fact: 'the metadata update of',
}

/** The propagation of one update in one run. */
interface Film {
  readonly name: string
  readonly protocol: string
  readonly spread: Spread
}

/** Returns '' if no update propagated, or if there are too many nodes. */
export function filmSection({ scenario }: RehearsalPlan, arms: readonly Arm[]): string {
  const { nodes } = scenario
  const count = Math.min(FILMS_MAX, Math.floor(TIMES_MAX / nodes.length))
  const films = filmsOf(arms).slice(0, count)
  if (films.length === 0 || nodes.length > NODES_MAX) return ''
  const place = new Map(nodes.map(({ name }, i) => [name, i]))
  // For each animation: its name, and each node's index with its arrival time.
  const told = films.map(({ name, spread: { who, took, audience, about } }) => ({
    name,
    audience,
    about: place.get(about) ?? -1,
    known: who.map((node, i) => [place.get(node) ?? -1, took[i] ?? 0]),
  }))
  const options = films.map(({ name }, i) => `<option value="${i}">${name}</option>`).join('')
  const controls =
    `<div class="film" data-film='${JSON.stringify(told)}'>` +
    `<select aria-label="The update">${options}</select>` +
    '<button type="button">Play</button>' +
    '<input type="range" min="0" value="0" aria-label="Step through the animation">' +
    '</div>'
  const data = films.flatMap(({ protocol, spread }) =>
    spread.who.map((node, i): Datum => {
      const { news, about, took } = spread
      return { protocol, news, about, node, ms: took[i] ?? 0 }
    }),
  )
  const caption =
    'One dot per node, grouped by datacenter and rack. It lights up when the node receives ' +
    'the update. Step with the ← and → keys.'
  return drawn({ title: 'Propagation, node by node', caption, svg: dotsOf(nodes), data }, controls)
}

/** Selects the first update of each kind for every protocol. */
function filmsOf(arms: readonly Arm[]): Film[] {
  return arms.flatMap(({ configuration: { name: protocol }, measured }) => {
    const known = measured.recorded.spreads.filter(({ took }) => took.length > 1)
    const firsts = known.filter(
      ({ news }, i) => known.findIndex((other) => other.news === news) === i,
    )
    return firsts.map((spread) => {
      const name = `${protocol}: ${WORDS[spread.news]} ${spread.about}`
      return { name, protocol, spread }
    })
  })
}

/** Lays out all nodes on a grid, grouped by datacenter and rack. */
function dotsOf(nodes: RehearsalPlan['scenario']['nodes']): string {
  const columns = Math.ceil(Math.sqrt(nodes.length * 3))
  const cell = Math.min(40, WIDTH / columns)
  const rows = Math.ceil(nodes.length / columns)
  const height = Math.ceil(rows * cell) + 32
  const left = (WIDTH - columns * cell) / 2
  const inPlace = nodes
    .map((node, index) => ({ ...node, index }))
    .sort((a, b) => compare(`${a.dc} ${a.rack}`, `${b.dc} ${b.rack}`) || a.index - b.index)
  const dots = inPlace.map(({ name, dc, rack, index }, i) => {
    const at = {
      cx: left + ((i % columns) + 0.5) * cell,
      cy: 32 + (Math.floor(i / columns) + 0.5) * cell,
    }
    const look = { r: cell * 0.36, fill: ink.grid, 'data-node': index }
    return svgElement('circle', { ...at, ...look }, [svgTooltip(`${name}, ${dc} ${rack}`)])
  })
  const clock = svgElement('text', { x: left + 4, y: 18, fill: ink.text, 'font-size': 14 }, [' '])
  const frame = { viewBox: `0 0 ${WIDTH} ${height}`, width: WIDTH, height, role: 'img' }
  const look = {
    'aria-label': 'Nodes that have received the update',
    'font-family': 'Inter, system-ui, sans-serif',
  }
  return svgElement('svg', { xmlns: 'http://www.w3.org/2000/svg', ...frame, ...look }, [
    clock,
    ...dots,
  ])
}

function compare(one: string, other: string): number {
  return one < other ? -1 : one > other ? 1 : 0
}
