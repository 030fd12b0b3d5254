/**
 * Renders a chart as SVG, with Observable Plot and without a browser. The legend and the caption go
 * below the axes and wrap, so that no width cuts them off. The output is deterministic.
 */
import * as Plot from '@observablehq/plot'
import { parseHTML } from 'linkedom'
import { escapeText } from '../../../src/base/text/escape-text.ts'
import { escapeXml } from '../../../src/features/common/core/markup/svg.ts'
import { wrapWithUnits } from '../text-layout.ts'
import { drawMarkers } from './curve-styles.ts'
import { palette, type Axis, type Chart, type LegendEntry } from './drawing.ts'

export const WIDE_PLOT_PX = 760
/** What a card of the report leaves of a screen of 390 pixels. */
export const NARROW_PLOT_PX = 324

/** A generous mean width of a letter, because the reader's font is unknown. */
const LETTER_WIDTH_PX = 7.2
const LINE_HEIGHT_PX = 18
const ROW_HEIGHT_PX = 30
const EDGE_PX = 4
const MARGIN_TOP_PX = 30
const MARGIN_RIGHT_PX = 24
/** For the numbers of a y axis. */
const MARGIN_LEFT_PX = 48
/** From the x axis to the bottom of its numbers. */
const TICKS_HEIGHT_PX = 22
const MARKER_WIDTH_PX = 16
const LEGEND_GAP_PX = 16

/** The last digits of a coordinate are invisible, and may differ between versions of Node.js. */
const LONG_DECIMAL = /\d+\.\d{7,}(?:e-\d+)?/g
/** An attribute that holds no text of the user. */
const GEOMETRY = / (?!aria-label)[\w-]+="[^"<>]*"(?=[^<>]*>)/g

/**
 * @param conditions the fixed settings of the experiment, for the caption
 * @returns an SVG element
 */
export function renderChart(chart: Chart, width: number, conditions?: string): string {
  const { label, x, marks = [], legend = [], note, warning, marginRight = MARGIN_RIGHT_PX } = chart
  const area = layOutArea(chart, width)
  const footer = new Footer(width, area.marginLeft)
  const xAxis = chart.drawXAxis?.(width)
  footer.height += Math.max(0, (xAxis?.labelHeight ?? 0) - LINE_HEIGHT_PX / 2)
  footer.addText(labelAxis(x), palette.text, 'middle')
  footer.addLegend(legend)
  footer.addText(warning, palette.fault)
  footer.addText(note, palette.muted)
  footer.addText(conditions && `With ${conditions}.`, palette.muted)
  const yLabel = wrapText(labelAxis(area.y), width - EDGE_PX)
  const marginTop = MARGIN_TOP_PX + LINE_HEIGHT_PX * Math.max(0, yLabel.length - 1)
  const marginBottom = footer.height + 2 * EDGE_PX
  const drawn: unknown = Plot.plot({
    document: createDocument(),
    ...(chart.isClipped === true && { clip: true }),
    width,
    height: marginTop + area.height + marginBottom,
    marginTop,
    marginRight,
    marginBottom,
    marginLeft: area.marginLeft,
    // The serializer leaves `<` and `&` in an attribute as they are.
    ariaLabel: escapeXml(label),
    style: {
      background: 'transparent',
      color: palette.text,
      fontFamily: 'Inter, system-ui, sans-serif',
      fontSize: '13px',
    },
    x: { ...x, label: null },
    y: { labelArrow: 'none', ...area.y, ...(yLabel.length > 0 && { label: yLabel.join('\n') }) },
    marks: [xAxis?.mark, ...marks, ...area.marks, ...footer.marks],
  })
  // A standalone SVG file needs the namespace, unlike inline SVG.
  return String(Reflect.get(Object(drawn), 'outerHTML'))
    .replace('<svg ', '<svg xmlns="http://www.w3.org/2000/svg" role="img" ')
    .replaceAll(GEOMETRY, (attribute) =>
      attribute.replaceAll(LONG_DECIMAL, (number) => String(Number(Number(number).toFixed(2)))),
    )
    .replaceAll('&nbsp;', '\u00a0')
    .replaceAll(/[^\n]+/g, escapeText)
}

/** Says in the label, whoever wrote it, if equal distances on the axis are not equal differences. */
function labelAxis(axis: Axis | undefined): string {
  const label = axis?.label ?? ''
  const byType =
    axis?.type === 'symlog'
      ? 'logarithmic above 1'
      : axis?.type === 'log'
        ? 'logarithmic'
        : 'linear'
  const scale = axis?.spacing ?? byType
  if (scale === 'linear') return label
  return / \([^()]*\)$/.test(label)
    ? `${label.slice(0, -1)}, ${scale})`
    : `${label} (${scale})`.trim()
}

export function createDocument(): unknown {
  // The Node.js sources are compiled without DOM types, hence `unknown` and `Reflect`.
  const window: unknown = parseHTML('<!doctype html><html><body></body></html>')
  return Reflect.get(Object(window), 'document')
}

interface AreaLayout {
  readonly height: number
  readonly marginLeft: number
  readonly y: Chart['y']
  readonly marks: readonly Plot.Markish[]
}

/** The name of a row goes to its left, or above it if the names would take a third of the width. */
function layOutArea({ area, y }: Chart, width: number): AreaLayout {
  if (typeof area === 'number') return { height: area, marginLeft: MARGIN_LEFT_PX, y, marks: [] }
  const rows = { ...y, type: 'band', domain: area, label: null, tickSize: 0 } as const
  const marginLeft = MARKER_WIDTH_PX + Math.max(...area.map(measureText))
  if (marginLeft <= width / 3)
    return { height: ROW_HEIGHT_PX * area.length, marginLeft, y: rows, marks: [] }
  const names = area.map((name) => wrapText(name, width - MARKER_WIDTH_PX))
  const nameHeight = LINE_HEIGHT_PX * Math.max(...names.map(({ length }) => length))
  const step = ROW_HEIGHT_PX + nameHeight
  const text = Plot.text(area, {
    y: (name: string) => name,
    text: names.map((lines) => lines.join('\n')),
    frameAnchor: 'left',
    lineAnchor: 'bottom',
    dy: -ROW_HEIGHT_PX / 2,
    clip: false,
  })
  return {
    height: step * area.length,
    marginLeft: 3 * EDGE_PX,
    y: {
      ...rows,
      axis: null,
      paddingInner: nameHeight / step,
      paddingOuter: nameHeight / step / 2,
      align: 1,
    },
    marks: [text],
  }
}

/** The lines below the x axis, from top to bottom. */
class Footer {
  readonly marks: Plot.Markish[] = []
  /** From the x axis to the bottom of the last line. */
  height = TICKS_HEIGHT_PX
  private readonly width: number
  /** The left edge of the picture, relative to that of the axes. */
  private readonly left: number

  constructor(width: number, marginLeft: number) {
    this.width = width - 2 * EDGE_PX
    this.left = EDGE_PX - marginLeft
  }

  addText(
    text: string | null | undefined,
    fill: string,
    textAnchor: 'start' | 'middle' = 'start',
  ): void {
    for (const line of wrapText(text ?? '', this.width)) {
      this.height += LINE_HEIGHT_PX
      const x = textAnchor === 'middle' ? this.width / 2 : 0
      this.marks.push(
        Plot.text([line], { ...this.locate(x), fill, textAnchor, lineAnchor: 'middle' }),
      )
    }
  }

  /** Fills lines with the entries. */
  addLegend(entries: readonly LegendEntry[]): void {
    this.height += EDGE_PX
    let x = Infinity
    for (const entry of entries) {
      const entryWidth = MARKER_WIDTH_PX + measureText(entry.label)
      if (x + entryWidth > this.width) {
        this.height += LINE_HEIGHT_PX
        x = 0
      }
      this.marks.push(drawMarkers([0], this.locate(x + MARKER_WIDTH_PX / 3), entry))
      for (const [index, line] of wrapText(entry.label, this.width - MARKER_WIDTH_PX).entries()) {
        if (index > 0) this.height += LINE_HEIGHT_PX
        const position = this.locate(x + MARKER_WIDTH_PX)
        this.marks.push(
          Plot.text([line], { ...position, fill: entry.colour, lineAnchor: 'middle' }),
        )
      }
      x += entryWidth + LEGEND_GAP_PX
    }
    this.height += EDGE_PX
  }

  /** Positions a mark in the middle of the current line. */
  private locate(x: number) {
    const dy = this.height - LINE_HEIGHT_PX / 2
    return { clip: false, frameAnchor: 'bottom-left', dx: Math.round(this.left + x), dy } as const
  }
}

export function measureText({ length }: string): number {
  return Math.ceil(LETTER_WIDTH_PX * length)
}

/** Also breaks a word that is longer than a line, such as a protocol with many settings. */
export function wrapText(text: string, width: number): string[] {
  const letters = Math.floor(width / LETTER_WIDTH_PX)
  return wrapWithUnits(text, letters).flatMap(
    (line) => line.match(new RegExp(`.{1,${letters}}`, 'gu')) ?? [],
  )
}
