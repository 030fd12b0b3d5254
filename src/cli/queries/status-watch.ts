/**
 * Implements `status --watch`: the status table and recent events of one agent, redrawn on each
 * change.
 */
import type { WatchedCluster } from '../layout/watching.js'
import { watchCluster } from '../layout/watching.js'
import { Screen } from '../terminal/screen.js'
import { pictureLines, type Picture } from '../layout/picture.js'
import { ask } from '../client/api.js'
import { coloursFor, type CommandContext } from '../command-context.js'

/**
 * Runs until Ctrl-C.
 * @throws {CommandFailure} if the first request fails
 */
export async function watchStatus(
  choose: () => string,
  look: Pick<Picture, 'names' | 'selection' | 'api'>,
  context: CommandContext,
): Promise<void> {
  await ask(choose(), 'GET /v1/status', {})
  const stop = new AbortController()
  const forget = context.onStop(() => stop.abort())
  const screen = new Screen(context)
  const colours = coloursFor(context)
  try {
    await watchCluster({
      choose,
      stop: stop.signal,
      recent: true,
      changed: (seen: WatchedCluster) => {
        const title = `Cluster status as seen by ${seen.from}`
        const picture = { ...look, seen, title, foot: ['Press Ctrl-C to quit.'] }
        screen.show((columns, rows) => pictureLines(picture, columns, rows, colours))
      },
    })
  } finally {
    stop.abort()
    screen.close()
    forget()
  }
}
