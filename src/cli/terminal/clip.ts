/**
 * Clips, wraps and pads lines by their width on a terminal. Colour sequences take no columns; East
 * Asian characters and emoji take two.
 *
 * `string-width` and `cli-truncate` would do this with `Intl.Segmenter`, which crashes a Node that has
 * only English locale data, as Fedora's can: https://github.com/nodejs/node/issues/51752
 */
import { eastAsianWidth } from 'get-east-asian-width'

const COLOUR_SEQUENCES = /\u001b\[[0-9;]*m/g
/** Splits a line into colour sequences and characters. */
const LINE_TOKENS = new RegExp(`${COLOUR_SEQUENCES.source}|.`, 'gsu')
const RESET = '\u001b[0m'

/**
 * A fast path for text with one column per character. Tables of large rings have millions of
 * characters.
 */
const PRINTABLE_ASCII = /^[ -~]*$/
const COMBINING_MARK = /[\p{Mn}\p{Me}]/u

/** Cuts a line to `width` columns. A cut line ends in `…`, with its colours reset. */
export function clip(line: string, width: number): string {
  if (visibleLength(line) <= width) return line
  let kept = ''
  let usedColumns = 0
  for (const [token] of line.matchAll(LINE_TOKENS)) {
    // The last column is for the ellipsis.
    if (usedColumns >= width - 1 || usedColumns + visibleLength(token) >= width) break
    kept += token
    usedColumns += visibleLength(token)
  }
  return `${kept}${width > 0 ? '…' : ''}${kept.match(COLOUR_SEQUENCES) ? RESET : ''}`
}

/** Wraps a line at spaces to `width` columns. A longer word is clipped. */
export function wrap(line: string, width: number): string[] {
  // Each line is drawn separately, so a colour that is still active is repeated at the start of the
  // next line.
  let colour = ''
  return fillLines(line.split(' '), width).map((each) => {
    const text = colour + each
    const last = text.match(COLOUR_SEQUENCES)?.at(-1) ?? ''
    colour = /\[(0|22|39)?m$/.test(last) ? '' : last
    return clip(colour === '' ? text : text + RESET, width)
  })
}

/**
 * Wraps a paragraph with a hanging indent. Nothing is cut, and a command in backticks is not
 * broken, so that it can be copied: if it is too long, it gets a line of its own.
 *
 * @param prefix starts the first line; the other lines are indented by its width
 */
export function wrapParagraph(text: string, width: number, prefix = ''): string[] {
  const indent = visibleLength(prefix)
  const lines = fillLines(text.match(/(?:`[^`]*`|[^ ])+/g) ?? [], width - indent)
  if (lines.length === 0 && prefix !== '') return [prefix.trimEnd()]
  return lines.map((line, index) => (index === 0 ? prefix : ' '.repeat(indent)) + line)
}

/** Joins words into lines of at most `width` columns. A longer word gets a line of its own. */
function fillLines(words: readonly string[], width: number): string[] {
  const lines: string[] = []
  for (const word of words) {
    const longer = `${lines.at(-1) ?? ''} ${word}`
    if (lines.length > 0 && visibleLength(longer) <= width) lines[lines.length - 1] = longer
    else lines.push(word)
  }
  return lines
}

/** Returns the width of a line in terminal columns. */
export function visibleLength(line: string): number {
  if (PRINTABLE_ASCII.test(line)) return line.length
  let length = 0
  for (const character of line.replace(COLOUR_SEQUENCES, '')) length += characterWidth(character)
  return length
}

/** Pads the text with trailing spaces to at least `width` columns. */
export function padToWidth(text: string, width: number): string {
  return text + ' '.repeat(Math.max(0, width - visibleLength(text)))
}

function characterWidth(character: string): number {
  return COMBINING_MARK.test(character) ? 0 : eastAsianWidth(character.codePointAt(0) ?? 0)
}
