/**
 * A picture of lines that is repainted in place, only where lines changed. It is on the terminal's
 * alternate screen, so that the text from before comes back at the end.
 */
import { type Output, type CommandContext } from '../command-context.js'
import { clip, visibleLength } from './clip.js'

const ENTER = '\u001b[?1049h\u001b[?25l\u001b[2J'
const LEAVE = '\u001b[?25h\u001b[?1049l'
const WIPE = '\u001b[2J'
const CLEAR_REST = '\u001b[K'

export class Screen {
  private readonly out: Output
  /** Ends what the constructor listens to: at most two. */
  private readonly forget: readonly ((() => void) | undefined)[]
  /** Draws the picture for a size of the terminal. */
  private draw: (columns: number, rows: number) => readonly string[] = () => []
  /** The lines on the terminal; at most as many as it has rows. */
  private shown: readonly string[] = []
  private open = true

  constructor(context: CommandContext) {
    this.out = context.out
    this.out.write(ENTER)
    this.forget = [
      this.out.onResize(() => this.paintAnew(WIPE)),
      // The shell that takes over meanwhile needs the terminal as it was.
      context.onHalt?.((isHalted) => (isHalted ? this.out.write(LEAVE) : this.paintAnew(ENTER))),
    ]
  }

  /** Shows another picture. @param draw is called again whenever the size of the terminal changes */
  show(draw: (columns: number, rows: number) => readonly string[]): void {
    this.draw = draw
    this.repaint()
  }

  repaint(): void {
    if (!this.open) return
    const { columns, rows } = this.out
    const lines = this.draw(columns, rows)
      .slice(0, rows)
      .map((line) => clip(line, columns))
    const patch = difference(this.shown, lines, columns)
    if (patch !== '') this.out.write(patch)
    this.shown = lines
  }

  close(): void {
    if (!this.open) return
    this.open = false
    for (const each of this.forget) each?.()
    this.out.write(LEAVE)
  }

  /** @param begin empties the terminal */
  private paintAnew(begin: string): void {
    if (!this.open) return
    this.out.write(begin)
    this.shown = []
    this.repaint()
  }
}

/** What to write to a terminal that shows `before`, so that it shows `after`. */
export function difference(
  before: readonly string[],
  after: readonly string[],
  columns: number,
): string {
  let patch = ''
  for (let row = 0; row < Math.max(before.length, after.length); row++) {
    const line = after[row] ?? ''
    // After a full line the cursor stays on its last character, which would be erased.
    const rest = visibleLength(line) < columns ? CLEAR_REST : ''
    if (line !== (before[row] ?? '')) patch += `\u001b[${row + 1};1H${line}${rest}`
  }
  return patch
}
