/**
 * An animation of how an update propagates: each node is a dot that lights up when it receives the
 * update.
 */
import { svgElement, svgTooltip } from '../../../src/features/common/core/markup/svg.js'
import type { UpdateKind, Propagation } from '../../measures/propagation.js'
import type { SimulationPlan } from '../plan.js'
import type { VariantResult } from '../run-plan.js'
import { palette, PLOT_WIDTH_PX, type Datum } from './drawing.js'
import { renderPlotCard } from './html.js'

/** With more nodes the dots are too small to tell apart. */
const MAX_NODES = 3000
/** Limits the page size: ten animations of 300 nodes take about 30 kB. */
const MAX_TIMESTAMPS = 30_000
const MAX_ANIMATIONS = 20

const UPDATE_PHRASES: Readonly<Record<UpdateKind, string>> = {
  fall: 'the crash of',
  departure: 'the departure of',
  arrival: 'the join of',
  fact: 'the metadata update of',
}

/** The propagation of one update in one run. */
interface Animation {
  readonly name: string
  readonly protocol: string
  readonly propagation: Propagation
}

/** Returns '' if no update propagated, or if there are too many nodes. */
export function renderAnimationSection(
  { scenario }: SimulationPlan,
  results: readonly VariantResult[],
): string {
  const { nodes } = scenario
  const count = Math.min(MAX_ANIMATIONS, Math.floor(MAX_TIMESTAMPS / nodes.length))
  const animations = selectAnimations(results).slice(0, count)
  if (animations.length === 0 || nodes.length > MAX_NODES) return ''
  const indexByName = new Map(nodes.map(({ name }, i) => [name, i]))
  // For each animation: its name, and each node's index with its arrival time.
  const payload = animations.map(
    ({ name, propagation: { receivers, delays, audience, about } }) => ({
      name,
      audience,
      about: indexByName.get(about) ?? -1,
      known: receivers.map((node, i) => [indexByName.get(node) ?? -1, delays[i] ?? 0]),
    }),
  )
  const options = animations.map(({ name }, i) => `<option value="${i}">${name}</option>`).join('')
  const controls =
    `<div class="film" data-film='${JSON.stringify(payload)}'>` +
    `<select aria-label="The update">${options}</select>` +
    '<button type="button">Play</button>' +
    '<input type="range" min="0" value="0" aria-label="Step through the animation">' +
    '</div>'
  const data = animations.flatMap(({ protocol, propagation }) =>
    propagation.receivers.map((node, i): Datum => {
      const { kind, about, delays } = propagation
      return { protocol, news: kind, about, node, ms: delays[i] ?? 0 }
    }),
  )
  const caption =
    'One dot per node, grouped by datacenter and rack. It lights up when the node receives ' +
    'the update. Step with the ← and → keys.'
  return renderPlotCard(
    { title: 'Propagation, node by node', caption, svg: renderNodeGrid(nodes), data },
    controls,
  )
}

/** Selects the first update of each kind for every protocol. */
function selectAnimations(results: readonly VariantResult[]): Animation[] {
  return results.flatMap(({ variant: { name: protocol }, measured }) => {
    const propagations = measured.recorded.propagations.filter(({ delays }) => delays.length > 1)
    const firsts = propagations.filter(
      ({ kind }, i) => propagations.findIndex((other) => other.kind === kind) === i,
    )
    return firsts.map((spread) => {
      const name = `${protocol}: ${UPDATE_PHRASES[spread.kind]} ${spread.about}`
      return { name, protocol, propagation: spread }
    })
  })
}

/** Lays out all nodes on a grid, grouped by datacenter and rack. */
function renderNodeGrid(nodes: SimulationPlan['scenario']['nodes']): string {
  const columns = Math.ceil(Math.sqrt(nodes.length * 3))
  const cell = Math.min(40, PLOT_WIDTH_PX / columns)
  const rows = Math.ceil(nodes.length / columns)
  const height = Math.ceil(rows * cell) + 32
  const left = (PLOT_WIDTH_PX - columns * cell) / 2
  const sorted = nodes
    .map((node, index) => ({ ...node, index }))
    .sort((a, b) => compare(`${a.dc} ${a.rack}`, `${b.dc} ${b.rack}`) || a.index - b.index)
  const dots = sorted.map(({ name, dc, rack, index }, i) => {
    const at = {
      cx: left + ((i % columns) + 0.5) * cell,
      cy: 32 + (Math.floor(i / columns) + 0.5) * cell,
    }
    const style = { r: cell * 0.36, fill: palette.grid, 'data-node': index }
    return svgElement('circle', { ...at, ...style }, [svgTooltip(`${name}, ${dc} ${rack}`)])
  })
  const clock = svgElement('text', { x: left + 4, y: 18, fill: palette.text, 'font-size': 14 }, [
    ' ',
  ])
  const frame = {
    viewBox: `0 0 ${PLOT_WIDTH_PX} ${height}`,
    width: PLOT_WIDTH_PX,
    height,
    role: 'img',
  }
  const style = {
    'aria-label': 'Nodes that have received the update',
    'font-family': 'Inter, system-ui, sans-serif',
  }
  return svgElement('svg', { xmlns: 'http://www.w3.org/2000/svg', ...frame, ...style }, [
    clock,
    ...dots,
  ])
}

function compare(one: string, other: string): number {
  return one < other ? -1 : one > other ? 1 : 0
}
