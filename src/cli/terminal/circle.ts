/**
 * Draws concentric bands as text. With colours, each character shows two pixels, one above the
 * other, so that pixels are square. Without colours, it shows the symbol of the pixel at its centre.
 */
import { at } from '../../base/assert.ts'
import type { CommandContext } from '../command-context.ts'
import { createColours } from '../command-context.ts'
import { visibleLength } from './clip.ts'

/** How many colours the terminal has. */
export type ColourDepth = 'none' | '256' | 'rgb'

export interface Paint {
  /** As `#rrggbb`. */
  readonly colour: string
  /** One character, which stands for the colour in a terminal without colours. */
  readonly symbol: string
}

export interface Band {
  /** The inner and the outer radius, as fractions of the circle's. */
  readonly radii: readonly [inner: number, outer: number]
  /** @param turn a fraction of a turn, clockwise from the top */
  paintAt(turn: number): Paint | undefined
}

const RESET = '\u001b[0m'
const FOREGROUND = 38
const BACKGROUND = 48
/** The intensities of each channel in the colour cube of 256-colour terminals, which starts at 16. */
const CUBE_LEVELS = [0, 95, 135, 175, 215, 255]
const CUBE_START = 16

export function detectColourDepth(context: CommandContext): ColourDepth {
  if (!createColours(context).isColorSupported) return 'none'
  return ['truecolor', '24bit'].includes(context.env['COLORTERM'] ?? '') ? 'rgb' : '256'
}

/**
 * Returns `rows` lines that are twice as many columns wide.
 * @param centre short lines for the hole in the middle
 */
export function drawCircle(
  rows: number,
  bands: readonly Band[],
  centre: readonly string[],
  depth: ColourDepth,
): string[] {
  const paintPixel = (x: number, y: number): Paint | undefined => {
    const radius = Math.sqrt(x * x + y * y) / rows
    const band = bands.find(({ radii: [inner, outer] }) => radius > inner && radius <= outer)
    // oxlint-disable-next-line murmur/same-everywhere -- a rounding error moves at most a pixel
    return band?.paintAt((Math.atan2(x, -y) / (2 * Math.PI) + 1) % 1)
  }
  const firstTextRow = Math.ceil((rows - centre.length) / 2)
  return Array.from({ length: rows }, (_, row) => {
    const y = 2 * row + 1 - rows
    const cells = Array.from({ length: 2 * rows }, (__, column) => {
      const x = column + 0.5 - rows
      if (depth === 'none') return paintPixel(x, y)?.symbol ?? ' '
      return drawPixelPair(paintPixel(x, y - 0.5), paintPixel(x, y + 0.5), depth)
    })
    const text = centre[row - firstTextRow] ?? ''
    const width = visibleLength(text)
    return cells.toSpliced(rows - Math.ceil(width / 2), width, text).join('')
  })
}

/** Returns three columns of a paint, for a legend. */
export function drawSwatch(paint: Paint, depth: ColourDepth): string {
  return depth === 'none' ? `[${paint.symbol}]` : drawPixelPair(paint, paint, depth).repeat(3)
}

function drawPixelPair(
  upper: Paint | undefined,
  lower: Paint | undefined,
  depth: ColourDepth,
): string {
  if (upper === undefined)
    return lower === undefined ? ' ' : `${selectColour(FOREGROUND, lower, depth)}▄${RESET}`
  const background = lower === undefined ? '' : selectColour(BACKGROUND, lower, depth)
  return `${selectColour(FOREGROUND, upper, depth)}${background}▀${RESET}`
}

function selectColour(layer: number, { colour }: Paint, depth: ColourDepth): string {
  const channels = [1, 3, 5].map((start) => parseInt(colour.slice(start, start + 2), 16))
  if (depth === 'rgb') return `\u001b[${layer};2;${channels.join(';')}m`
  const index = channels.reduce((sum, value) => sum * CUBE_LEVELS.length + findLevel(value), 0)
  return `\u001b[${layer};5;${CUBE_START + index}m`
}

/** Returns the index of the nearest of `CUBE_LEVELS`. */
function findLevel(intensity: number): number {
  return CUBE_LEVELS.filter((level, i) => i > 0 && 2 * intensity > level + at(CUBE_LEVELS, i - 1))
    .length
}
