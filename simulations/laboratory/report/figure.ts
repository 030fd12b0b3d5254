/** `--figure`: writes a plot to a file, as SVG for light and dark pages, or as PDF for print. */
import { themeVariablesCss } from '../../../src/ring/theme.js'
import { escapeXml } from '../../../src/ring/svg.js'
import type { CommandContext } from '../../../src/cli/command-context.js'
import { CommandFailure } from '../../../src/cli/failure.js'
import { writeReport } from '../options.js'
import type { Drawing } from './drawing.js'

/**
 * Writes the first plot, as PDF if the file name ends in `.pdf`.
 *
 * @throws {CommandFailure} if there is no plot, as after a run that was too short
 */
export async function writeFigure(
  file: string,
  [drawing]: readonly Drawing[],
  command: string,
  context: CommandContext,
): Promise<void> {
  if (drawing === undefined) throw new CommandFailure('there is nothing to draw yet.')
  const svg = svgFile(drawing.svg, drawing.title, command)
  if (!/\.pdf$/i.test(file)) return writeReport(file, svg, context)
  const { pdfOf } = await import('./pdf.js')
  return writeReport(file, await pdfOf(svg, drawing.title, command), context)
}

/**
 * Turns a plot into a standalone SVG with colours and a title. The command that produced it becomes
 * the description.
 */
export function svgFile(svg: string, title: string, made: string): string {
  const style = `<style>${themeVariablesCss('svg')}</style>`
  const words = `<title>${escapeXml(title)}</title><desc>${escapeXml(made)}</desc>`
  const heading = `<text y="-12" text-anchor="start" font-size="16" font-weight="600">${escapeXml(title)}</text>`
  return `${svg.replace(/^<svg[^>]*>/, (tag) => `${withHeading(tag)}${words}${style}${heading}`)}\n`
}

export const HEADING = 32

function withHeading(tag: string): string {
  return tag
    .replace(/ height="(\d+)"/, (_, height) => ` height="${Number(height) + HEADING}"`)
    .replace(
      / viewBox="0 0 (\d+) (\d+)"/,
      (_, width, height) => ` viewBox="0 -${HEADING} ${width} ${Number(height) + HEADING}"`,
    )
}
