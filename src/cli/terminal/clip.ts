/**
 * Clips, wraps and pads lines by their width on a terminal. Colour sequences take no columns; East
 * Asian characters and emoji take two.
 */

const COLOUR_SEQUENCE = /\u001b\[[0-9;]*m/y
const RESET = '\u001b[0m'

/**
 * A fast path for text with one column per character. Tables of large rings have millions of
 * characters.
 */
const PRINTABLE_ASCII = /^[ -~]*$/
const COMBINING_MARK = /[\p{Mn}\p{Me}]/u
const WIDE_CHARACTER =
  /[\p{Emoji_Presentation}\u1100-\u115f\u2e80-\u303e\u3041-\ua4cf\ua960-\ua97c\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff01-\uff60\uffe0-\uffe6\u{20000}-\u{3fffd}]/u

/** Cuts a line to `width` columns. A cut line ends in `…`, with its colours reset. */
export function clip(line: string, width: number): string {
  if (visibleLength(line) <= width) return line
  let kept = ''
  let usedColumns = 0
  let coloured = false
  for (let i = 0; i < line.length && usedColumns < width - 1;) {
    const sequence = sequenceAt(line, i)
    const piece = sequence ?? characterAt(line, i)
    if (sequence === undefined) usedColumns += characterWidth(piece)
    else coloured = true
    if (usedColumns >= width) break
    kept += piece
    i += piece.length
  }
  return `${kept}${width > 0 ? '…' : ''}${coloured ? RESET : ''}`
}

/** Wraps a line at spaces to `width` columns. A longer word is clipped. */
export function wrap(line: string, width: number): string[] {
  const lines: string[] = []
  for (const word of line.split(' ')) {
    const longer = `${lines.at(-1) ?? ''} ${word}`
    if (lines.length > 0 && visibleLength(longer) <= width) lines[lines.length - 1] = longer
    else lines.push(word)
  }
  // Each line is drawn separately, so a colour that is still active is repeated at the start of the
  // next line.
  let colour = ''
  return lines.map((each) => {
    const text = colour + each
    const last = text.match(/\u001b\[[0-9;]*m/g)?.at(-1) ?? ''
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
  const lines: string[] = []
  for (const word of text.match(/(?:`[^`]*`|[^ ])+/g) ?? []) {
    const longer = `${lines.at(-1) ?? ''} ${word}`
    if (lines.length > 0 && indent + visibleLength(longer) <= width)
      lines[lines.length - 1] = longer
    else lines.push(word)
  }
  if (lines.length === 0 && prefix !== '') return [prefix.trimEnd()]
  return lines.map((line, index) => (index === 0 ? prefix : ' '.repeat(indent)) + line)
}

/** Returns the width of a line in terminal columns. */
export function visibleLength(line: string): number {
  if (PRINTABLE_ASCII.test(line)) return line.length
  let length = 0
  for (let i = 0; i < line.length;) {
    const sequence = sequenceAt(line, i)
    const piece = sequence ?? characterAt(line, i)
    i += piece.length
    if (sequence === undefined) length += characterWidth(piece)
  }
  return length
}

/** Pads the text with trailing spaces to at least `width` columns. */
export function padToWidth(text: string, width: number): string {
  return text + ' '.repeat(Math.max(0, width - visibleLength(text)))
}

function characterAt(line: string, index: number): string {
  return String.fromCodePoint(line.codePointAt(index) ?? 0)
}

function characterWidth(character: string): number {
  return COMBINING_MARK.test(character) ? 0 : WIDE_CHARACTER.test(character) ? 2 : 1
}

function sequenceAt(line: string, index: number): string | undefined {
  if (line.charCodeAt(index) !== 27) return undefined
  COLOUR_SEQUENCE.lastIndex = index
  return COLOUR_SEQUENCE.exec(line)?.[0]
}
