/**
 * Renders a plot as a single-page PDF of the same size, with vector graphics and an embedded font,
 * as publishers require. The output is deterministic.
 */
import { create } from 'fontkit'
import pdfmake from 'pdfmake'
import fonts from 'pdfmake/build/vfs_fonts.js'
import { assertDefined } from '../../../src/base/assert.ts'
import { lightThemeCss } from '../../../src/features/common/core/markup/theme.ts'

const POINTS_PER_PIXEL = 0.75
const MARGIN_POINTS = 4

const FONT_FILES = { normal: 'Roboto-Regular.ttf', bold: 'Roboto-Medium.ttf' }

function readFont(file: string): Buffer {
  return Buffer.from(assertDefined(fonts[file], file), 'base64')
}

/** Returns a character of the plot's text that the font would draw as a box. */
export function findUnprintable(svg: string): string | undefined {
  const text = svg.replaceAll(/<(title|desc|style)>.*?<\/\1>|<[^>]*>|\n/gs, '')
  const faces = Object.values(FONT_FILES).map((file) => create(readFont(file)))
  return Iterator.from(text).find((character) =>
    faces.some(
      (face) =>
        !('hasGlyphForCodePoint' in face) ||
        !face.hasGlyphForCodePoint(character.codePointAt(0) ?? 0),
    ),
  )
}

/**
 * @param svg the output of `createSvgFile`
 * @param command the command that produced the plot
 */
export function renderPdf(svg: string, title: string, command: string): Promise<Uint8Array> {
  pdfmake.setFonts({
    Roboto: { normal: readFont(FONT_FILES.normal), bold: readFont(FONT_FILES.bold) },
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
