/**
 * Records `murmur ring --draw --watch` while a node joins the tutorial's cluster, and draws the
 * screens as the animation docs/session.svg. Remake it with `npm run build && node docs/picture.mjs`.
 * It takes about twenty seconds, and needs `script` from util-linux as a terminal.
 */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

/** @typedef {{ time: number, lines: readonly string[] }} Frame */

const COLUMNS = 80
const ROWS = 24
/** How long the ring is recorded before and after the join. */
const REST_MS = 2500
const FONT_SIZE = 15
/** A cell is two square pixels of the drawing. */
const CELL = 9
const MARGIN = 18
const TITLE_HEIGHT = 36

const root = fileURLToPath(new URL('..', import.meta.url))
const program = join(root, 'dist/murmur.js')
const folder = mkdtempSync(join(tmpdir(), 'murmur-picture-'))
const terminal = { TERM: 'xterm-256color', COLORTERM: 'truecolor', NO_COLOR: '' }
const options = { cwd: folder, env: { ...process.env, ...terminal, MURMUR_API: '' } }

/** @param {string} line what is typed after `murmur` */
function murmur(line) {
  return promisify(execFile)(process.execPath, [program, ...line.split(' ')], options)
}

/** Returns each screen with the time at which it appeared. The last one only marks the end. */
async function recordJoin() {
  const command = `stty cols ${COLUMNS} rows ${ROWS}; "${process.execPath}" "${program}" ring --draw --watch`
  const watch = spawn('script', ['-qc', command, '/dev/null'], options)
  /** @type {Frame[]} */
  const frames = []
  let output = ''
  watch.stdout.setEncoding('utf8').on('data', (chunk) => {
    output += String(chunk)
    const frame = { time: performance.now(), lines: replayScreen(output) }
    // One redraw may arrive in several chunks.
    if (frame.time - (frames.at(-1)?.time ?? -Infinity) < 100) frames.pop()
    if (frame.lines.some((line) => line.includes('epoch'))) frames.push(frame)
  })
  try {
    await sleep(REST_MS)
    await murmur('local add')
    await sleep(REST_MS)
    return [...frames, { time: performance.now(), lines: [] }]
  } finally {
    watch.stdin.write('\u0003')
    await once(watch, 'close')
  }
}

/** A live view writes whole lines, each after a cursor position. @param {string} output */
function replayScreen(output) {
  const lines = Array.from({ length: ROWS }, () => '')
  for (const write of output.split(/(?=\u001b\[\d+;1H)/)) {
    const [, row, text = ''] = /^\u001b\[(\d+);1H(.*)/s.exec(write) ?? []
    if (row !== undefined) lines[Number(row) - 1] = text.replace('\u001b[K', '')
  }
  return lines
}

/** Draws half blocks as squares, because fonts leave gaps between them. @param {Frame} frame */
function drawScreen({ lines }) {
  /** @type {Map<string, string>} */
  const pathByColour = new Map()
  const texts = lines.flatMap((line, row) => {
    const top = 2 * row * CELL
    let text = ''
    for (const [, codes = '', character] of line.matchAll(/((?:\u001b\[[\d;]*m)*)([^\u001b]?)/gu)) {
      const isBlock = character === '▀' || character === '▄'
      for (const [, layer, rgb = ''] of isBlock ? codes.matchAll(/([34])8;2;([\d;]+)/g) : []) {
        const y = character === '▀' && layer === '3' ? top : top + CELL
        const square = `M${text.length * CELL} ${y}h${CELL}v${CELL}h-${CELL}z`
        pathByColour.set(rgb, (pathByColour.get(rgb) ?? '') + square)
      }
      text += isBlock ? ' ' : character
    }
    return [...text.matchAll(/\S+(?: \S+)*/g)].map(({ 0: words, index }) => {
      const escaped = words.replaceAll('&', '&amp;').replaceAll('<', '&lt;')
      return `<text x="${index * CELL}" y="${top + FONT_SIZE - 1}">${escaped}</text>`
    })
  })
  const paths = [...pathByColour].map(
    ([rgb, path]) => `<path fill="rgb(${rgb.replaceAll(';', ',')})" d="${path}"/>`,
  )
  return [...paths, ...texts].join('')
}

/** A viewer without animation shows a screen from the middle of streaming. @param {Frame[]} frames */
function drawAnimation(frames) {
  const screens = frames.slice(0, -1)
  const start = frames[0]?.time ?? 0
  const duration = (frames.at(-1)?.time ?? 0) - start
  /** @param {number} i */
  const percentAt = (i) => ((100 * ((frames[i]?.time ?? 0) - start)) / duration).toFixed(1)
  const streaming = screens.filter(({ lines }) => lines.some((line) => line.includes('streamed')))
  const still = streaming[Math.floor(streaming.length / 2)]
  if (still === undefined) throw new Error('No screen shows the join in progress.')
  const animations = screens.map(
    (_, i) =>
      `#f${i} { animation: f${i} ${Math.round(duration)}ms step-end infinite } @keyframes f${i} ` +
      `{ 0% { opacity: 0 } ${percentAt(i)}% { opacity: 1 } ${percentAt(i + 1)}%, 100% { opacity: 0 } }`,
  )
  const groups = screens.map(
    (frame, i) => `<g id="f${i}" opacity="${frame === still ? 1 : 0}">${drawScreen(frame)}</g>`,
  )
  const usedRows = Math.max(...screens.map(({ lines }) => lines.findLastIndex(Boolean) + 1))
  const width = COLUMNS * CELL + 2 * MARGIN
  const height = TITLE_HEIGHT + 2 * usedRows * CELL + 2 * MARGIN
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" height="${height}" role="img">
<title>A terminal shows the ring while a sixth node joins and takes ranges from the other five</title>
<style>
text { font: ${FONT_SIZE}px ui-monospace, 'DejaVu Sans Mono', Menlo, Consolas, monospace; fill: #d5dae3 }
path { shape-rendering: crispEdges }
@media (prefers-reduced-motion: no-preference) {
${animations.join('\n')}
}
</style>
<rect width="${width}" height="${height}" rx="10" fill="#171b24"/>
<text x="${MARGIN}" y="${MARGIN + FONT_SIZE}" style="fill: #8fb7ff">$ murmur ring --draw --watch</text>
<g transform="translate(${MARGIN} ${TITLE_HEIGHT + MARGIN})">
${groups.join('\n')}
</g>
</svg>
`
}

try {
  await murmur('local up --sample --detach --base-port 17946')
  writeFileSync(join(root, 'docs/session.svg'), drawAnimation(await recordJoin()))
} finally {
  await murmur('local down')
  rmSync(folder, { recursive: true })
}
