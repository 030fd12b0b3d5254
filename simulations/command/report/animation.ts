/** The animation that opens a report: who told whom of an update, for two protocols side by side. */
import { at } from '../../../src/base/assert.ts'
import { formatList } from '../../../src/base/text/format-list.ts'
import { escapeXml } from '../../../src/features/common/core/markup/svg.ts'
import { getClusterSize, type Scenario } from '../../engine/scenario.ts'
import { UPDATE_NAMES } from '../../scenarios/measures/declarations.ts'
import type { Uptime } from '../../scenarios/measures/node-states.ts'
import type { Propagation, UpdateKind } from '../../scenarios/measures/propagation.ts'
import { selectApplicable, type VariantResult } from '../run-plan.ts'
import type { Datum } from './drawing.ts'
import {
  MAX_DRAWN_EDGES,
  MAX_DRAWN_NODES,
  placeOnGraph,
  type GraphDrawing,
} from './graph-layout.ts'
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
  readonly runs: readonly {
    readonly protocol: string
    readonly propagation: Propagation
    readonly uptime: Uptime
  }[]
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
  const available = selectAnimations(shown)
  const animations = available.slice(0, count)
  if (animations.length === 0) return ''
  const spreads = animations.map((animation) => layOutPanels(animation, scenario, graph))
  const updates = animations.map(({ name }) => `<option>${escapeXml(name)}</option>`)
  const controls =
    `<div class="film"><select autocomplete="off" aria-label="Update">${updates.join('')}</select>` +
    '<select autocomplete="off" aria-label="First protocol"></select><select autocomplete="off" aria-label="Second protocol"></select>' +
    renderPlayerControls(0) +
    `<script type="application/json">${JSON.stringify(spreads).replaceAll('<', '\\u003c')}</script></div>`
  const omitted = [
    ...results.slice(shown.length).map(({ variant }) => variant.name),
    ...available.slice(count).map(({ name }) => name),
  ]
  const caption = [
    'A replay shows one update.',
    describeLayout(scenario, graph),
    'A line leads from a node to those that it told first.',
    ...describeMarks(spreads.flat()),
    'The protocols share one clock, which slows down while many nodes are being told.',
    ...(omitted.length > 0 ? [`To keep the page small, it omits ${formatList(omitted)}.`] : []),
  ].join(' ')
  const data = animations.flatMap(({ runs }, i) =>
    runs.flatMap(({ propagation }, j) => listRows(propagation, at(at(spreads, i), j))),
  )
  const picture = '<noscript>The animation needs JavaScript.</noscript>'
  return renderFigureCard({ title: 'Propagation, node by node', caption, data }, picture, controls)
}

function describeLayout(scenario: Scenario, graph: GraphDrawing | undefined): string {
  if (graph !== undefined) return 'The grey lines are the edges of the graph.'
  const tree = 'It is about the node at the centre, and each ring is one hop further.'
  return scenario.graph === undefined
    ? tree
    : `${tree} A graph is drawn only up to ${MAX_DRAWN_NODES} nodes and ${MAX_DRAWN_EDGES} edges.`
}

/** Explains what only some replays have. */
function describeMarks(spreads: readonly Spread[]): string[] {
  const states = spreads.flatMap(({ nodes }) => nodes.slice(1).flatMap((node) => node.states))
  return [
    states.some(({ state, sender }) => state === 'knows' && sender === undefined) &&
      'A node that knows without a line was told by none that knew: it may have used its own probe or timer.',
    states.some(({ state }) => state === 'unconcerned') &&
      'The news does not concern a node that started later, or did not consider that member up.',
    spreads.some(({ coverage }) => coverage) &&
      'A receipt is due from each other node that ran at first, unless it stopped before it knew.',
  ].filter((text) => text !== false)
}

/**
 * A metadata update stays true, so its replay lasts until the last stop or start. Other news
 * becomes outdated, so its replay ends with the last receipt, or the last stop of a node that lacked it.
 */
function layOutPanels(
  { runs }: Animation,
  scenario: Scenario,
  graph: GraphDrawing | undefined,
): Spread[] {
  const extras = new Set(scenario.nodes.flatMap(({ name, isExtra }) => (isExtra ? name : [])))
  const panels = runs.map(({ protocol, propagation, uptime }) => {
    // A node that exists only so that its join is measured is no part of the cluster before that.
    const nodes = uptime.nodes.filter((name) => !extras.has(name) || propagation.kind === 'arrival')
    const { colour } = getProtocolStyle(protocol)
    const otherReceipts = propagation.otherReceipts.filter(({ receiver }) => !extras.has(receiver))
    const tree = layOutSpread(
      protocol,
      colour,
      { ...propagation, otherReceipts },
      { nodes, downtimes: uptime.downtimes },
    )
    return graph === undefined ? tree : placeOnGraph(tree, graph)
  })
  if (at(runs, 0).propagation.kind === 'fact') return panels
  const ends = panels.flatMap(({ nodes }) =>
    nodes.flatMap(({ states }) => (states[0]?.state === 'lacks' ? (states[1]?.ms ?? []) : [])),
  )
  const end = Math.max(0, ...ends, ...panels.map(({ coverage }) => coverage?.delays.at(-1) ?? 0))
  return panels.map((panel) => ({
    ...panel,
    nodes: panel.nodes.map((node) => ({
      ...node,
      states: node.states.filter(({ ms }) => ms <= end),
    })),
  }))
}

/** Selects one update of each kind: the first, or for news of nodes the first that has spread. */
function selectAnimations(results: readonly VariantResult[]): Animation[] {
  return UPDATES.flatMap(([kind, phrase]) => {
    const applicable = selectApplicable(results, `${UPDATE_NAMES[kind].prefix}LastMs`)
    const all = applicable
      .flatMap(({ measured }) => measured.recorded.propagations)
      .filter((each) => each.kind === kind)
    const spreading = kind === 'fact' ? undefined : all.find(({ delays }) => delays.length > 1)
    const first = spreading ?? all.find(({ audience }) => audience > 0)
    if (first === undefined) return []
    const runs = applicable.flatMap(({ variant, measured }) => {
      const candidates = measured.recorded.propagations.filter(
        (each) => each.kind === kind && each.about === first.about,
      )
      const propagation = candidates.find(({ since }) => since === first.since) ?? candidates[0]
      return propagation ? [{ protocol: variant.name, propagation, uptime: measured.recorded }] : []
    })
    const alike =
      applicable
        .map(({ measured }) => measured.recorded.propagations.filter((each) => each.kind === kind))
        .find((each) => each.includes(first)) ?? []
    const which = alike.length > 1 ? ` (${alike.indexOf(first) + 1} of ${alike.length})` : ''
    return [{ name: `${phrase} ${first.about}${which}`, runs }]
  })
}

/**
 * One row for each receipt, with the next stop of that node. A node without any has one row, unless
 * the update is about it.
 */
function listRows({ kind, about }: Propagation, { title, nodes }: Spread): Datum[] {
  return nodes.flatMap(({ name, states }) => {
    const receipts = states.filter(
      ({ ms, state }) => state === 'knows' && (name !== about || ms > 0),
    )
    return (receipts.length > 0 || name === about ? receipts : [undefined]).map((receipt) => ({
      protocol: title,
      news: kind,
      about,
      node: name,
      ms: receipt?.ms ?? null,
      sender: receipt?.sender ?? null,
      downMs:
        states.find(({ ms, state }) => state === 'down' && ms >= (receipt?.ms ?? 0))?.ms ?? null,
    }))
  })
}
