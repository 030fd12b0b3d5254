/** A progress bar with the time left, on stderr. Without a terminal it prints nothing. */
import { formatSeconds } from '../../base/text/quantity.ts'
import type { CommandContext } from '../command-context.ts'

export interface Progress {
  /** @param fraction the completed fraction of the work, or undefined if the total is unknown */
  update(fraction: number | undefined, name: string): void
  end(): void
}

const BAR_STEPS = 1000
const BAR_FORMAT = '{bar} {percentage} %  {name}  {eta_formatted} left'
const INDETERMINATE_FORMAT = '{name} in {duration_formatted}'
const NO_PROGRESS: Progress = { update: () => undefined, end: () => undefined }

export async function createProgress(
  { err }: CommandContext,
  isEndKnown = true,
): Promise<Progress> {
  if (!err.terminal) return NO_PROGRESS
  const { default: cliProgress } = await import('cli-progress')
  const bar = new cliProgress.SingleBar({
    format: isEndKnown ? BAR_FORMAT : INDETERMINATE_FORMAT,
    barsize: Math.min(40, Math.max(10, err.columns - 50)),
    barCompleteChar: '\u2588',
    barIncompleteChar: '\u2591',
    // Without recent progress, the library estimates the time left as a word, such as INF.
    formatTime: (seconds) => (Number.isFinite(seconds) ? formatSeconds(seconds) : '?'),
    hideCursor: true,
    clearOnComplete: true,
    etaBuffer: 50,
    fps: 8,
  })
  bar.start(BAR_STEPS, 0, { name: '' })
  return {
    update: (fraction, name) => bar.update(Math.floor((fraction ?? 0) * BAR_STEPS), { name }),
    end: () => bar.stop(),
  }
}
