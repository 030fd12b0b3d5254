/** A progress bar with the time left, on stderr. Without a terminal it prints nothing. */
import type { CommandContext } from '../command-context.js'

export interface Progress {
  /** @param share the completed fraction of the work, or undefined if the total is unknown */
  at(share: number | undefined, name: string): void
  end(): void
}

const STEPS = 1000
const WHOLE = '{bar} {percentage} %  {name}  {eta_formatted} left'
const ENDLESS = '{name} in {duration_formatted}'
const INVISIBLE: Progress = { at: () => undefined, end: () => undefined }

export async function progressFor({ err }: CommandContext, isEndKnown = true): Promise<Progress> {
  if (!err.terminal) return INVISIBLE
  const { default: cliProgress } = await import('cli-progress')
  const bar = new cliProgress.SingleBar({
    format: isEndKnown ? WHOLE : ENDLESS,
    barsize: Math.min(40, Math.max(10, err.columns - 50)),
    barCompleteChar: '\u2588',
    barIncompleteChar: '\u2591',
    hideCursor: true,
    clearOnComplete: true,
    etaBuffer: 50,
    fps: 8,
  })
  bar.start(STEPS, 0, { name: '' })
  return {
    at: (share, name) => bar.update(Math.floor((share ?? 0) * STEPS), { name }),
    end: () => bar.stop(),
  }
}
