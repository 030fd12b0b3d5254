/** Shows a view of one agent's responses again and again, until Ctrl-C. */
import { errorMessage } from '../../base/text/error-details.ts'
import { abortableSleep } from '../../client/when-aborted.ts'
import { createTargetChooser } from '../client/target.ts'
import { createColours, runAbortable, type CommandContext } from '../command-context.ts'
import { usageError } from '../failure.ts'
import type { QueryOptions } from '../query-options.ts'
import { Screen } from '../terminal/screen.ts'

/** Fetches a view from an agent, and returns the function that renders it for a width. */
export type ViewLoader = (url: string, stop?: AbortSignal) => Promise<(columns: number) => string[]>

/** Short, because phi rises to the threshold in little more than a second. */
const MIN_POLL_INTERVAL_MS = 200
/** A slow agent is asked less often: it spends at most a fifth of its time on the watch. */
const IDLE_FACTOR = 4

/**
 * Redraws the screen. Without a terminal, it prints the view whenever that has changed.
 * @throws {CommandFailure} if the first request fails
 */
export async function watchView(
  load: ViewLoader,
  { api, json }: QueryOptions,
  context: CommandContext,
): Promise<void> {
  if (json) throw usageError('--watch cannot be combined with --json.')
  const chooseAgent = createTargetChooser(api, context)
  const colours = createColours(context)
  let render = await load(chooseAgent())
  let warning: string | undefined
  const screen = context.out.terminal ? new Screen(context) : undefined
  let printed = ''
  const show = (): void => {
    const footer = warning ?? 'Press Ctrl-C to quit.'
    if (screen !== undefined)
      return screen.show((columns, rows) => [...render(columns).slice(0, rows - 2), '', footer])
    const text = `${[...render(context.out.columns), ...(warning === undefined ? [] : [warning])].join('\n')}\n\n`
    if (text !== printed) context.out.write(text)
    printed = text
  }
  await runAbortable(context, async (stop) => {
    let delay = MIN_POLL_INTERVAL_MS
    let previousDuration = 0
    while (!stop.aborted) {
      show()
      await abortableSleep(delay, stop)
      const startedAt = performance.now()
      try {
        render = await load(chooseAgent(), stop)
        warning = undefined
        // One slow response may come from an agent that was paused, and must not freeze the view.
        const duration = performance.now() - startedAt
        delay = Math.max(MIN_POLL_INTERVAL_MS, IDLE_FACTOR * Math.min(duration, previousDuration))
        previousDuration = duration
      } catch (error) {
        warning = colours.yellow(`Out of date: ${errorMessage(error)}`)
      }
    }
  }).finally(() => screen?.close())
}
