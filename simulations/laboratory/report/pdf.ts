/**
 * A figure as a PDF of one page that is just as large: lines and text, with the font embedded, as publishers demand. The
 * same figure gives the same bytes.
 */
import pdfmake from 'pdfmake'
import fonts from 'pdfmake/build/vfs_fonts.js'
import { assertDefined } from '../../../src/base/assert.js'
import { lightThemeCss } from '../../../src/ring/theme.js'

/** Points of a pixel. */
const POINT = 0.75
/** Points around the drawing, whose title begins at its very edge. */
const MARGIN = 4

/** @param svg as `svgFile` makes it @param made the command that made it */
export function pdfOf(svg: string, title: string, made: string): Promise<Uint8Array> {
  const font = (file: string): Buffer => Buffer.from(assertDefined(fonts[file], file), 'base64')
  pdfmake.setFonts({
    Roboto: { normal: font('Roboto-Regular.ttf'), bold: font('Roboto-Medium.ttf') },
  })
  pdfmake.setUrlAccessPolicy(() => false)
  pdfmake.setLocalAccessPolicy(() => false)
  const side = (name: string): number =>
    POINT * Number(new RegExp(` ${name}="(\\d+)"`).exec(svg)?.[1])
  const size = { width: side('width'), height: side('height') }
  return pdfmake
    .createPdf({
      pageSize: { width: size.width + 2 * MARGIN, height: size.height + 2 * MARGIN },
      pageMargins: 0,
      info: { title, subject: made, creator: 'murmur', creationDate: new Date(0) },
      content: [{ svg: forPrint(svg), ...size, absolutePosition: { x: MARGIN, y: MARGIN } }],
    })
    .getBuffer()
}

/** Without what only a browser knows: the variables of the theme become its light colours. */
function forPrint(svg: string): string {
  const theme = lightThemeCss('svg')
  const colourOf = (_: string, name: string): string =>
    assertDefined(new RegExp(`--${name}:([^;}]+)`).exec(theme)?.[1], `the colour ${name}`)
  return svg.replaceAll(/<style>.*?<\/style>/gs, '').replaceAll(/var\(--([\w-]+)\)/g, colourOf)
}
