/**
 * Draws and plays the spread of an update, for reports, the book and the README.
 *
 * A report contains the source text of these functions, because the CLI has no bundler. So they may
 * use only each other and what browsers provide, and each must be listed in `createPlayerScript`.
 */

import type { StateChange } from '../../scenarios/measures/node-states.ts'

export interface SpreadNode {
  readonly name: string
  /** The position within the unit circle. */
  readonly x: number
  readonly y: number
  /** In order, from the time of the update on. */
  readonly states: readonly StateChange[]
}

/** The spread of one update under one protocol. */
export interface Spread {
  readonly title: string
  readonly colour: string
  /** The update is about the first node. */
  readonly nodes: readonly SpreadNode[]
  /** The receipts that the measures count. Absent if counting the nodes that know gives the same. */
  readonly coverage?: { readonly due: number; readonly delays: readonly number[] }
  /** The radius of each hop. */
  readonly rings: readonly number[]
  /** The ends of each edge, if the nodes lie on their graph. */
  readonly edges?: readonly (readonly [x1: number, y1: number, x2: number, y2: number])[]
}

/** Returns the markup of something that is visible from one time until just before another. */
export type TimedRenderer = (markup: string, from: number, until: number) => string

/** The parts of the DOM that the player uses, since these sources are compiled without its types. */
export interface PlayerElements {
  readonly picture: { innerHTML: string; readonly clientWidth: number }
  readonly button: Listenable & { textContent: string | null }
  readonly slider: Listenable & {
    value: string
    max: string
    setAttribute(name: string, value: string): void
  }
}

interface Listenable {
  addEventListener(type: string, listener: () => void): void
}

export interface SpreadPlayer {
  /** Shows the end of these spreads, side by side. */
  load(spreads: readonly Spread[]): void
  /** Plays from the current frame, or from the start if that is the last one. */
  play(): void
}

/** Returns a script that declares `createSpreadPlayer` under that name. */
export function createPlayerScript(): string {
  const helpers = [
    listFrameTimes,
    renderSpreads,
    renderTree,
    describeSpread,
    describeCoverage,
    formatClock,
    toXmlText,
  ]
  return `const createSpreadPlayer = (() => {${helpers.join('\n')}\nreturn ${String(createSpreadPlayer)}})()\n`
}

export function createSpreadPlayer({ picture, button, slider }: PlayerElements): SpreadPlayer {
  let spreads: readonly Spread[] = []
  let times = [0]
  let timer: ReturnType<typeof setInterval> | undefined
  const player = {
    load(loaded: readonly Spread[]): void {
      spreads = loaded
      times = listFrameTimes(spreads)
      slider.max = String(times.length - 1)
      player.pause()
      player.show(times.length - 1)
    },
    play(): void {
      player.pause()
      if (slider.value === slider.max) player.show(0)
      button.textContent = 'Pause'
      timer = setInterval(() => {
        player.show(Number(slider.value) + 1)
        if (Number(slider.value) >= times.length - 1) player.pause()
      }, 7000 / times.length)
    },
    pause(): void {
      clearInterval(timer)
      timer = undefined
      button.textContent = 'Play'
    },
    show(frame: number): void {
      const now = times[frame] ?? times.at(-1) ?? 0
      const columns = picture.clientWidth < 480 ? 1 : spreads.length
      picture.innerHTML = renderSpreads(spreads, [now], columns, (markup, from, until) =>
        from <= now && now < until ? markup : '',
      )
      slider.value = String(frame)
      const states = spreads.map((spread) =>
        `${spread.title}: ${describeSpread(spread, now)} ${describeCoverage(spread, now)}`.trim(),
      )
      slider.setAttribute('aria-valuetext', [formatClock(now), ...states].join('; '))
    },
  }
  button.addEventListener('click', () => (timer === undefined ? player.play() : player.pause()))
  slider.addEventListener('input', () => {
    player.pause()
    player.show(Number(slider.value))
  })
  return player
}

/**
 * Returns the times of the frames, which all spreads share. An update may reach most nodes in a
 * hundredth of its time, so there are frames both at even intervals and after every few receipts.
 * Further ones show the stops and starts.
 */
export function listFrameTimes(spreads: readonly Spread[]): number[] {
  const steps = 30
  const pickTimes = ({ nodes }: Spread, ofReceipts: boolean): number[] => {
    const latestFirst = nodes
      .flatMap(({ states }) =>
        states.filter(({ ms, state }) =>
          ofReceipts ? state === 'knows' : state !== 'knows' && ms > 0,
        ),
      )
      .map(({ ms }) => ms)
      .sort((a, b) => b - a)
    const times = ofReceipts ? latestFirst : [...new Set(latestFirst)]
    return times.filter((_, i) => i % Math.ceil(times.length / steps) === 0)
  }
  const times = spreads.flatMap((spread) => pickTimes(spread, true))
  const lastReceipt = Math.max(0, ...times)
  times.push(...spreads.flatMap((spread) => pickTimes(spread, false)))
  for (let step = 0; step < steps; step++) times.push((lastReceipt * step) / steps)
  return [...new Set(times)].sort((a, b) => a - b)
}

/**
 * Returns an SVG element with a panel for each spread, a clock and a legend.
 * @param times the times for which to write the clock and the counts, ascending
 */
export function renderSpreads(
  spreads: readonly Spread[],
  times: readonly number[],
  columns: number,
  timed: TimedRenderer,
): string {
  const panelWidth = 340
  const panelHeight = spreads.some(({ coverage }) => coverage) ? 396 : 372
  const clockHeight = 30
  const width = panelWidth * columns
  const [hasCrosses, hasUnconcerned] = ['down', 'unconcerned'].map((shown) =>
    spreads.some(({ nodes }) =>
      nodes.some(({ states }) => states.some(({ state }) => state === shown)),
    ),
  )
  const legendTop = clockHeight + panelHeight * Math.ceil(spreads.length / columns)
  const height = legendTop + (hasCrosses || hasUnconcerned ? 44 : 24)
  const panels = spreads.map((spread, i) => {
    const x = panelWidth * ((i % columns) + 0.5)
    const y = clockHeight + panelHeight * Math.floor(i / columns)
    const counts = times.map((now, frame) =>
      timed(
        `<text y="34">${describeSpread(spread, now)}</text>` +
          (spread.coverage
            ? `<text y="386" font-size="13">${describeCoverage(spread, now)}</text>`
            : ''),
        now,
        times[frame + 1] ?? Infinity,
      ),
    )
    return (
      `<g transform="translate(${x} ${y})"><text y="16" font-weight="600">${toXmlText(spread.title)}</text>` +
      `${counts.join('')}<g transform="translate(0 206)">${renderTree(spread, timed)}</g></g>`
    )
  })
  const clock = times.map((now, frame) =>
    timed(
      `<text x="${width / 2}" y="18" font-size="16">After ${formatClock(now)}</text>`,
      now,
      times[frame + 1] ?? Infinity,
    ),
  )
  const legend =
    `<g transform="translate(${width / 2 - 150} ${legendTop + 12})" text-anchor="start" font-size="13">` +
    '<circle cx="4" r="4"/><text x="14" y="4">knows</text>' +
    '<circle cx="78" r="4" fill="none" stroke="currentColor"/><text x="88" y="4">does not</text>' +
    '<path d="M162 0h18" stroke="currentColor"/><text x="186" y="4">who told whom</text>' +
    (hasCrosses
      ? '<path d="M0 16l8 8m-8 0l8-8" stroke="currentColor"/><text x="14" y="24">does not run</text>'
      : '') +
    (hasUnconcerned
      ? '<circle cx="166" cy="20" r="4" opacity=".25"/><text x="186" y="24">is not concerned</text>'
      : '') +
    '</g>'
  return (
    `<svg xmlns="http://www.w3.org/2000/svg" role="img" aria-label="Who told whom, as a tree for each protocol" ` +
    `width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" fill="currentColor" ` +
    `font-family="Inter, system-ui, sans-serif" font-size="14" text-anchor="middle">` +
    `${clock.join('')}${panels.join('')}${legend}</svg>`
  )
}

function renderTree({ colour, nodes, rings, edges = [] }: Spread, timed: TimedRenderer): string {
  const radius = 156
  const size = Math.max(1, Math.min(7, 40 / Math.sqrt(nodes.length))).toFixed(1)
  const points = nodes.map(({ x, y }) => [(x * radius).toFixed(1), (y * radius).toFixed(1)])
  const hops = rings.map((ring) => `<circle r="${(ring * radius).toFixed(1)}"/>`)
  const waiting = edges.map(
    (ends) =>
      `<path d="M${ends.map((end) => (end * radius).toFixed(1)).join(' ')}" stroke-opacity=".25"/>`,
  )
  const informed: string[] = []
  const pointsByName = new Map(nodes.map(({ name }, i) => [name, points[i]?.join(' ')]))
  for (const [i, { name, states }] of nodes.entries()) {
    const [x, y] = points[i] ?? []
    const dot = `<circle cx="${x}" cy="${y}" r="${size}"`
    const arm = i === 0 ? 6 : Number(size)
    for (const [j, { ms, state, sender }] of states.entries()) {
      const until = states[j + 1]?.ms ?? Infinity
      const tooltip = `<title>${toXmlText(name)}${state === 'knows' ? `, ${formatClock(ms)}` : ''}</title>`
      const marks = {
        knows: `${dot} class="knows">${tooltip}</circle>`,
        lacks: `${dot} pointer-events="all">${tooltip}</circle>`,
        unconcerned: `${dot} fill="currentColor" stroke="none" opacity=".25">${tooltip}</circle>`,
        down: `<path d="M${x} ${y}m-${arm}-${arm}l${2 * arm} ${2 * arm}m-${2 * arm} 0l${2 * arm}-${2 * arm}" stroke-width="${arm / 2}" class="down">${tooltip}</path>`,
      }
      const line = sender === undefined ? '' : `<path d="M${pointsByName.get(sender)} ${x} ${y}"/>`
      if (state === 'knows') informed.push(timed(line + marks.knows, ms, until))
      // The line still shows how the update reached those that this node told.
      if (state === 'knows' && until < Infinity) informed.push(timed(line, until, Infinity))
      // A dot covers its ring, which then needs no timing.
      const isCovered = state === 'lacks' && states.length === 2 && states[1]?.state === 'knows'
      if (isCovered) waiting.push(`${dot}/>`)
      else if (state !== 'knows') waiting.push(timed(marks[state], ms, until))
    }
  }
  return (
    `<g fill="none" stroke="currentColor"><g stroke-opacity=".1">${hops.join('')}</g>` +
    `<g stroke-opacity=".5">${waiting.join('')}</g></g>` +
    `<g fill="${colour}" stroke="${colour}">${informed.join('')}</g>`
  )
}

function describeSpread({ nodes, coverage }: Spread, now: number): string {
  const present = nodes.flatMap(({ states }) => states.findLast(({ ms }) => ms <= now) ?? [])
  const times = present.flatMap(({ ms, state }) => (state === 'knows' ? ms : []))
  const count = times.length + present.filter(({ state }) => state === 'lacks').length
  if (coverage) return `${times.length} of ${count} that run know`
  const completion =
    count > 0 && times.length === count ? ` after ${formatClock(Math.max(...times))}` : ''
  return `${times.length} of ${count} know${completion}`
}

function describeCoverage({ coverage }: Spread, now: number): string {
  if (coverage === undefined) return ''
  const { due, delays } = coverage
  const count = delays.filter((delay) => delay <= now).length
  const completion = count > 0 && count === due ? ` after ${formatClock(delays.at(-1) ?? 0)}` : ''
  return `coverage: ${count} of ${due} due receipts${completion}`
}

function formatClock(ms: number): string {
  return ms < 1000 ? `${ms.toFixed(ms < 10 ? 1 : 0)} ms` : `${(ms / 1000).toFixed(2)} s`
}

function toXmlText(text: string): string {
  return text.replaceAll(/[&<>]/g, (character) => `&#${character.charCodeAt(0)};`)
}
