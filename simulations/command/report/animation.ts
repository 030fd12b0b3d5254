/** The animation that opens a report: who told whom of an update, for two protocols side by side. */
import { at } from '../../../src/base/assert.ts'
import { escapeXml } from '../../../src/features/common/core/markup/svg.ts'
import { getClusterSize, type Scenario } from '../../engine/scenario.ts'
import { listRunChanges, type RunChange } from '../../scenarios/uptime.ts'
import { UPDATE_NAMES } from '../../scenarios/measures/declarations.ts'
import type { Propagation, UpdateKind } from '../../scenarios/measures/propagation.ts'
import { selectApplicable, type VariantResult } from '../run-plan.ts'
import type { Datum } from './drawing.ts'
import { placeOnGraph, type GraphDrawing } from './graph-layout.ts'
import { renderFigureCard, renderPlayerControls } from './html.ts'
import { getProtocolStyle } from './protocol-style.ts'
import { layOutSpread } from './spread-layout.ts'
import type { Spread } from './spread-player.ts'

/** Limits the page to about 2 MB. */
const MAX_DOTS = 15_000

/**
 * In the order of the menu. A joining node contacts every member itself, so a join shows the least
 * of gossip.
 */
const UPDATES: readonly (readonly [kind: UpdateKind, phrase: string])[] = [
  ['fact', 'the metadata update of'],
  ['fall', 'the crash of'],
  ['departure', 'the departure of'],
  ['arrival', 'the join of'],
]

/** One update, and how it spread under each protocol that has it. */
interface Animation {
  readonly name: string
  readonly runs: readonly { readonly protocol: string; readonly propagation: Propagation }[]
}

/** Returns '' if no update propagated. */
export function renderAnimationSection(
  scenario: Scenario,
  results: readonly VariantResult[],
  graph?: GraphDrawing,
): string {
  const nodes = getClusterSize(scenario)
  const shown = results.slice(0, Math.floor(MAX_DOTS / nodes))
  const count = Math.floor(MAX_DOTS / (nodes * shown.length))
  const animations = selectAnimations(shown).slice(0, count)
  if (animations.length === 0) return ''
  const changes = listRunChanges(scenario)
  const layOut = ({ protocol, propagation }: Animation['runs'][number]): Spread => {
    const tree = layOutSpread(protocol, getProtocolStyle(protocol).colour, propagation)
    return markStops(graph === undefined ? tree : placeOnGraph(tree, graph), propagation, changes)
  }
  const spreads = animations.map(({ runs }) => runs.map(layOut))
  const updates = animations.map(({ name }) => `<option>${escapeXml(name)}</option>`)
  const controls =
    `<div class="film"><select autocomplete="off" aria-label="Update">${updates.join('')}</select>` +
    '<select autocomplete="off" aria-label="First protocol"></select><select autocomplete="off" aria-label="Second protocol"></select>' +
    renderPlayerControls(0) +
    `<script type="application/json">${JSON.stringify(spreads).replaceAll('<', '\\u003c')}</script></div>`
  const layout =
    graph === undefined
      ? 'The update is about the node at the centre, and each ring is one hop further.'
      : 'The grey lines are the edges of the graph.'
  const caption =
    `${layout} A line leads ` +
    'from a node to those that it told first; a node without one decided by its own probe or ' +
    'timer. The protocols share one clock, which slows down while many nodes are being told.'
  const data = animations.flatMap(({ runs }, i) =>
    runs.flatMap(({ propagation }, j) => listReceipts(propagation, at(at(spreads, i), j))),
  )
  const picture = '<noscript>The animation needs JavaScript.</noscript>'
  return renderFigureCard({ title: 'Propagation, node by node', caption, data }, picture, controls)
}

/** Selects the first update of each kind. */
function selectAnimations(results: readonly VariantResult[]): Animation[] {
  return UPDATES.flatMap(([kind, phrase]) => {
    const applicable = selectApplicable(results, `${UPDATE_NAMES[kind].prefix}LastMs`)
    const all = applicable
      .flatMap(({ measured }) => measured.recorded.propagations)
      .filter((each) => each.kind === kind)
    const first =
      all.find(({ delays }) => delays.length > 1) ?? all.find(({ audience }) => audience > 0)
    if (first === undefined) return []
    const runs = applicable.flatMap(({ variant, measured }) => {
      const candidates = measured.recorded.propagations.filter(
        (each) => each.kind === kind && each.about === first.about,
      )
      const propagation = candidates.find(({ since }) => since === first.since) ?? candidates[0]
      return propagation === undefined ? [] : [{ protocol: variant.name, propagation }]
    })
    return [{ name: `${phrase} ${first.about}`, runs }]
  })
}

/** A node is down from its first stop after the update, or at once if it did not run then. */
function markStops(
  spread: Spread,
  propagation: Propagation,
  changes: readonly RunChange[],
): Spread {
  const { about, since, receivers, missed } = propagation
  const involved = new Set([about, ...receivers, ...missed])
  const ran = new Map<string, boolean>()
  const stops = new Map<string, number>()
  for (const { at: time, name, runs } of changes)
    if (time <= since) ran.set(name, runs)
    else if (!runs && !stops.has(name)) stops.set(name, time - since)
  const nodes = spread.nodes.map((node) => {
    const { name } = node
    const downAt = involved.has(name)
      ? stops.get(name)
      : ran.get(name) === true
        ? (stops.get(name) ?? 0)
        : 0
    return downAt === undefined ? node : { downAt, ...node }
  })
  return { ...spread, nodes }
}

/** One row for each node of the picture, but the one that the update is about. */
function listReceipts({ kind, about }: Propagation, { title, nodes }: Spread): Datum[] {
  return nodes.slice(1).map(({ name, time, toldBy, downAt = null }) => ({
    protocol: title,
    news: kind,
    about,
    node: name,
    ms: time,
    sender: toldBy === null ? null : at(nodes, toldBy).name,
    downMs: downAt,
  }))
}
