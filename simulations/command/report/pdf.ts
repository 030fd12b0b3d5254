/**
 * Renders a plot as a single-page PDF of the same size, with vector graphics and an embedded font,
 * as publishers require. The output is deterministic.
 */
import pdfmake from 'pdfmake'
import fonts from 'pdfmake/build/vfs_fonts.js'
import { assertDefined } from '../../../src/base/assert.ts'
import { lightThemeCss } from '../../../src/features/common/core/markup/theme.ts'

const POINTS_PER_PIXEL = 0.75
const MARGIN_POINTS = 4

/**
 * @param svg the output of `createSvgFile`
 * @param command the command that produced the plot
 */
export function renderPdf(svg: string, title: string, command: string): Promise<Uint8Array> {
  const font = (file: string): Buffer => Buffer.from(assertDefined(fonts[file], file), 'base64')
  pdfmake.setFonts({
    Roboto: { normal: font('Roboto-Regular.ttf'), bold: font('Roboto-Medium.ttf') },
  })
  pdfmake.setUrlAccessPolicy(() => false)
  pdfmake.setLocalAccessPolicy(() => false)
  const side = (name: string): number =>
    POINTS_PER_PIXEL * Number(new RegExp(` ${name}="(\\d+)"`).exec(svg)?.[1])
  const size = { width: side('width'), height: side('height') }
  return pdfmake
    .createPdf({
      pageSize: { width: size.width + 2 * MARGIN_POINTS, height: size.height + 2 * MARGIN_POINTS },
      pageMargins: 0,
      info: { title, subject: command, creator: 'murmur', creationDate: new Date(0) },
      content: [
        {
          svg: inlineLightTheme(svg),
          ...size,
          absolutePosition: { x: MARGIN_POINTS, y: MARGIN_POINTS },
        },
      ],
    })
    .getBuffer()
}

/** Replaces CSS variables, which only browsers support, with the light theme's colours. */
function inlineLightTheme(svg: string): string {
  const theme = lightThemeCss('svg')
  const colourOf = (_: string, name: string): string =>
    assertDefined(new RegExp(`--${name}:([^;}]+)`).exec(theme)?.[1], `the colour ${name}`)
  return svg
    .replaceAll(/<style>.*?<\/style>/gs, '')
    .replaceAll(/ (?:fill|stroke|style)="[^"]*"(?=[^<>]*>)/g, (paint) =>
      paint.replaceAll(/var\(--([\w-]+)\)/g, colourOf),
    )
}
