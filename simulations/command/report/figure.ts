/** `--figure`: writes a plot to a file, as SVG for light and dark pages, or as PDF for print. */
import { themeVariablesCss } from '../../../src/features/common/core/markup/theme.ts'
import { escapeXml } from '../../../src/features/common/core/markup/svg.ts'
import { escapeText } from '../../../src/base/text/escape-text.ts'
import type { CommandContext } from '../../../src/cli/command-context.ts'
import { CommandFailure } from '../../../src/cli/failure.ts'
import { flagName } from '../../../src/base/settings/settings.ts'
import { shellQuote } from '../../../src/base/text/shell-quote.ts'
import { FIGURE_OPTIONS, type FigureOptions } from '../options.ts'
import { warn } from '../ignored-input.ts'
import { toFigureFile, writeOutputFile } from '../output-files.ts'
import { renderChart, WIDE_PLOT_PX, wrapText } from './chart.ts'
import type { Drawing } from './drawing.ts'
import { applyFigureOptions } from './figure-options.ts'

interface FigureSource {
  readonly command: string
  /** The fixed settings of the experiment, for the caption. */
  readonly conditions?: string
  readonly options?: FigureOptions
}

/**
 * Writes the first plot, as PDF if the file name ends in `.pdf`.
 * @throws {CommandFailure} if there is no plot, as after a run that was too short
 */
export async function writeFigure(
  file: string,
  [drawing]: readonly Drawing[],
  { command: runCommand, conditions, options = {} }: FigureSource,
  context: CommandContext,
): Promise<void> {
  if (drawing === undefined) throw new CommandFailure('there is nothing to draw yet.')
  const command = [runCommand, ...listFigureFlags(options)].join(' ')
  const { chart, warnings } = applyFigureOptions(drawing.chart, options)
  warn(warnings, context)
  const title = escapeText(options.title ?? drawing.title)
  const svg = createSvgFile(renderChart(chart, WIDE_PLOT_PX, conditions), title, command)
  if (toFigureFile(file) !== file)
    warn([`--figure writes only SVG and PDF, so the plot is in ${escapeText(file)}.svg.`], context)
  if (!/\.pdf$/i.test(file)) return writeOutputFile(toFigureFile(file), svg, context)
  const { findUnprintable, renderPdf } = await import('./pdf.ts')
  const letter = findUnprintable(svg)
  if (letter !== undefined) {
    await writeOutputFile(`${file}.svg`, svg, context)
    throw new CommandFailure(
      `the font of a PDF lacks ${letter}, so the plot is in ${escapeText(file)}.svg.`,
    )
  }
  return writeOutputFile(file, await renderPdf(svg, title, command), context)
}

function listFigureFlags(options: FigureOptions): string[] {
  return FIGURE_OPTIONS.flatMap((name) => {
    const values =
      name === 'curveLabel' ? (options[name] ?? []) : [options[name]?.toString() ?? []].flat()
    return values.map((value) => `${flagName(name)} ${shellQuote(value)}`)
  })
}

/**
 * Turns a plot into a standalone SVG with colours and a title. The command that produced it becomes
 * the description.
 */
function createSvgFile(svg: string, title: string, command: string): string {
  const style = `<style>${themeVariablesCss('svg')}</style>`
  const metadata = `<title>${escapeXml(title)}</title><desc>${escapeXml(command)}</desc>`
  const lines = wrapText(title, HEADING_WIDTH_PX)
  const heading = lines.map((line, i) => {
    const y = -12 - HEADING_LINE_PX * (lines.length - 1 - i)
    return `<text x="4" y="${y}" text-anchor="start" font-size="16" font-weight="600">${escapeXml(line)}</text>`
  })
  const space = title === '' ? 0 : HEADING_HEIGHT_PX + HEADING_LINE_PX * (lines.length - 1)
  return `${svg.replace(/^<svg[^>]*>/, (tag) => `${addHeadingSpace(tag, space)}${metadata}${style}${heading.join('')}`)}\n`
}

export const HEADING_HEIGHT_PX = 32
const HEADING_LINE_PX = 20
/** The letters of a heading are larger than those that `wrapText` measures, and bold. */
const HEADING_WIDTH_PX = 0.72 * WIDE_PLOT_PX

function addHeadingSpace(tag: string, space: number): string {
  return tag
    .replace(/ height="(\d+)"/, (_, height) => ` height="${Number(height) + space}"`)
    .replace(
      / viewBox="0 0 (\d+) (\d+)"/,
      (_, width, height) => ` viewBox="0 ${-space} ${width} ${Number(height) + space}"`,
    )
}
