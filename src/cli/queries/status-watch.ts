/**
 * Implements `status --watch`: the status table and recent events of one agent, redrawn on each
 * change.
 */
import type { WatchedCluster } from '../layout/cluster-watcher.ts'
import { watchCluster } from '../layout/cluster-watcher.ts'
import { Screen } from '../terminal/screen.ts'
import { renderLiveView, type LiveView } from '../layout/live-view.ts'
import { callAgent } from '../client/api.ts'
import { createColours, type CommandContext } from '../command-context.ts'

/**
 * Runs until Ctrl-C.
 * @throws {CommandFailure} if the first request fails
 */
export async function watchStatus(
  chooseAgent: () => string,
  options: Pick<LiveView, 'showNames' | 'selection' | 'style'>,
  context: CommandContext,
): Promise<void> {
  await callAgent(chooseAgent(), 'GET /v1/status', {})
  const stop = new AbortController()
  const removeStopHandler = context.onStop(() => stop.abort())
  const screen = new Screen(context)
  const colours = createColours(context)
  try {
    await watchCluster({
      chooseAgent,
      stop: stop.signal,
      includeRecent: true,
      onChange: (cluster: WatchedCluster) => {
        const title = `Cluster status as seen by ${cluster.agentAddress}`
        const view = { ...options, cluster, title, footer: ['Press Ctrl-C to quit.'] }
        screen.show((columns, rows) => renderLiveView(view, columns, rows, colours))
      },
    })
  } finally {
    stop.abort()
    screen.close()
    removeStopHandler()
  }
}
