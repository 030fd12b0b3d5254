/**
 * Draws the README's animation: the frames of a report's player, timed by SMIL, because a README
 * cannot run scripts.
 */
import { findVariant } from '../simulations/protocols/configurations.ts'
import { resolveScenario } from '../simulations/command/library/resolve.ts'
import { getProtocolStyle } from '../simulations/command/report/protocol-style.ts'
import { layOutSpread } from '../simulations/command/report/spread-layout.ts'
import {
  listFrameTimes,
  renderSpreads,
  type Spread,
} from '../simulations/command/report/spread-player.ts'
import { createRunTask, executeRun, RunControl } from '../simulations/command/runner/task.ts'
import { assertDefined } from '../src/base/assert.ts'
import { themeVariablesCss } from '../src/features/common/core/markup/theme.ts'

const PROTOCOLS = ['murmur', 'swim']
const SEED = 1
const FRAME_SECONDS = 0.07
/** The last frame stays for this many more. */
const FINAL_FRAMES = 40

/** Returns an SVG file. A viewer without SMIL shows the last frame. */
export async function renderSpreadFigure(): Promise<string> {
  const spreads = await Promise.all(PROTOCOLS.map(simulateSpread))
  const times = listFrameTimes(spreads)
  const frames = times.length + FINAL_FRAMES
  const toKeyTime = (time: number): string =>
    time === Infinity ? '1' : (times.findIndex((each) => each >= time) / frames).toFixed(4)
  const svg = renderSpreads(spreads, times, spreads.length, (markup, from, until) => {
    const isFinal = until === Infinity
    const animate =
      `<animate attributeName="visibility" values="hidden;visible${isFinal ? '' : ';hidden'}" ` +
      `keyTimes="0;${toKeyTime(from)}${isFinal ? '' : `;${toKeyTime(until)}`}" calcMode="discrete" ` +
      `dur="${(frames * FRAME_SECONDS).toFixed(2)}s" repeatCount="indefinite"/>`
    return `\n<g${isFinal ? '' : ' visibility="hidden"'}>${animate}${markup}</g>`
  })
  const style = `<style>${themeVariablesCss('svg')}svg{color:var(--ink)}</style>`
  return `${svg.replace('>', `>${style}`)}\n`
}

async function simulateSpread(protocol: string): Promise<Spread> {
  const scenario = resolveScenario({ scenario: 'convergence' }, {}, SEED)
  const variant = assertDefined(findVariant(protocol), protocol)
  const task = createRunTask(scenario, SEED, variant, ['fact'])
  const { recorded } = await executeRun(task, new RunControl())
  const update = recorded.propagations.find(({ kind }) => kind === 'fact')
  const { colour } = getProtocolStyle(protocol)
  return layOutSpread(protocol, colour, assertDefined(update, 'a metadata update'))
}
