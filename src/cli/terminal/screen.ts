/**
 * A full-screen view that redraws only the lines that changed. It uses the terminal's alternate
 * screen, so that the previous content is restored on exit.
 */
import { type Output, type CommandContext } from '../command-context.ts'
import { clip, visibleLength } from './clip.ts'

const ENTER_ALTERNATE_SCREEN = '\u001b[?1049h\u001b[?25l\u001b[2J'
const LEAVE_ALTERNATE_SCREEN = '\u001b[?25h\u001b[?1049l'
const CLEAR_SCREEN = '\u001b[2J'
const CLEAR_REST = '\u001b[K'

export class Screen {
  private readonly out: Output
  /** Functions that remove the listeners added by the constructor; at most two. */
  private readonly unsubscribers: readonly ((() => void) | undefined)[]
  /** Renders the lines for a given terminal size. */
  private draw: (columns: number, rows: number) => readonly string[] = () => []
  /** The lines currently on the terminal; at most one per row. */
  private shown: readonly string[] = []
  private open = true

  constructor(context: CommandContext) {
    this.out = context.out
    this.out.write(ENTER_ALTERNATE_SCREEN)
    this.unsubscribers = [
      this.out.onResize(() => this.repaintFully(CLEAR_SCREEN)),
      // On Ctrl-Z, restore the normal screen for the shell.
      context.onSuspend?.((isSuspended) =>
        isSuspended
          ? this.out.write(LEAVE_ALTERNATE_SCREEN)
          : this.repaintFully(ENTER_ALTERNATE_SCREEN),
      ),
    ]
  }

  /**
   * Replaces the content.
   * @param draw called again whenever the terminal is resized
   */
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
    const patch = diffScreen(this.shown, lines, columns)
    if (patch !== '') this.out.write(patch)
    this.shown = lines
  }

  close(): void {
    if (!this.open) return
    this.open = false
    for (const each of this.unsubscribers) each?.()
    this.out.write(LEAVE_ALTERNATE_SCREEN)
  }

  /** @param clearSequence an escape sequence that clears the terminal */
  private repaintFully(clearSequence: string): void {
    if (!this.open) return
    this.out.write(clearSequence)
    this.shown = []
    this.repaint()
  }
}

/** Returns the output that changes a terminal showing `before` to show `after`. */
export function diffScreen(
  before: readonly string[],
  after: readonly string[],
  columns: number,
): string {
  let patch = ''
  for (let row = 0; row < Math.max(before.length, after.length); row++) {
    const line = after[row] ?? ''
    // After a full-width line the cursor stays on its last character, which clearing would erase.
    const rest = visibleLength(line) < columns ? CLEAR_REST : ''
    if (line !== (before[row] ?? '')) patch += `\u001b[${row + 1};1H${line}${rest}`
  }
  return patch
}
