/**
 * The replay that opens the report of a ring change. All its frames are drawn in advance, and the
 * page's script only shows and hides elements. Without a script, the page shows the last frame.
 */
import { getOrCompute } from '../../../src/base/collections/cache.ts'
import { escapeXml } from '../../../src/features/common/core/markup/svg.ts'
import type { Scenario } from '../../engine/scenario.ts'
import type { RingRecording } from '../../scenarios/measures/ring-recorder.ts'
import { renderFigureCard, renderPlayerControls } from './html.ts'
import { createRingFrames } from './ring-frames.ts'
import {
  CIRCLE_PANEL_HEIGHT_PX,
  describeFrame,
  drawCirclePanel,
  drawListPanel,
  formatFrameTime,
  measureListPanel,
  PANEL_WIDTH_PX,
} from './ring-picture.ts'

const CAPTION =
  'Each dot is a node, in the colour of the epoch that it holds. Each inner band is a ring that ' +
  'some node holds: short marks are ranges that are moving, and long ones have a new owner. Nodes ' +
  'can hold different epochs, but never different rings for one epoch. The clock slows down while ' +
  'news is spreading.'

export function renderRingReplay(recorded: RingRecording, scenario: Scenario): string {
  const frames = createRingFrames(recorded, scenario)
  const picture = [
    renderPanel(
      'The nodes, and the rings that they hold',
      CIRCLE_PANEL_HEIGHT_PX,
      frames.map((frame) => drawCirclePanel(frame, recorded)),
    ),
    renderPanel(
      'The number of nodes that hold each epoch',
      measureListPanel(recorded),
      frames.map((frame) => drawListPanel(frame, recorded)),
    ),
  ]
  const labels = frames.map(
    (frame) => `${formatFrameTime(frame)}: ${describeFrame(frame, recorded)}`,
  )
  const last = frames.length - 1
  const controls = `<div class="film" data-labels="${escapeXml(JSON.stringify(labels))}">${renderPlayerControls(last)}</div>`
  const data = recorded.nodes.flatMap(({ name, role, applied }) =>
    applied.map(({ at, epoch }) => ({ node: name, role, epoch, ms: Math.round(at * 1000) / 1000 })),
  )
  return renderFigureCard(
    { title: 'The ring as the nodes see it', caption: CAPTION, data },
    `<div class="panels">${picture.join('')}</div>`,
    controls,
  )
}

/** @param frames the elements of each frame. One that consecutive frames share is written once. */
function renderPanel(
  label: string,
  height: number,
  frames: readonly (readonly string[])[],
): string {
  /** The frame in which each element of the current frame appeared. */
  const since = new Map<string, number>()
  const groups = new Map<string, string[]>()
  for (const [frame, elements] of [...frames, []].entries()) {
    const current = new Set(elements)
    for (const [element, from] of since) {
      if (current.has(element)) continue
      since.delete(element)
      const hidden = frame < frames.length ? ' display="none"' : ''
      const attributes = `data-from="${from}" data-until="${frame}"${hidden}`
      getOrCompute(groups, attributes, () => []).push(element)
    }
    for (const element of elements) if (!since.has(element)) since.set(element, frame)
  }
  const content = [...groups].map(
    ([attributes, elements]) => `<g ${attributes}>${elements.join('')}</g>`,
  )
  return (
    `<svg xmlns="http://www.w3.org/2000/svg" role="img" aria-label="${label}" ` +
    `viewBox="0 0 ${PANEL_WIDTH_PX} ${height}" fill="currentColor" ` +
    `font-family="Inter, system-ui, sans-serif" font-size="13">${content.join('')}</svg>`
  )
}
