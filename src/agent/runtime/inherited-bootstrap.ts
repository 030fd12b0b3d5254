/**
 * Lets an ephemeral instance bootstrap after all, if those to which it left that have exited before it
 * became a member. Their ring has ended with them, and later instances would wait for this one for ever.
 */
import type { Millis } from '../../base/machine.js'
import type { ApiSources } from '../api/sources.js'
import type { Host } from '../feature.js'
import type { LocalPeers } from '../joining/local-discovery.js'

const POLL_INTERVAL_MS: Millis = 1000
/** Each command starts the bootstrap over. A further one is needed if an initial member exits. */
const RETRY_DELAY_MS: Millis = 10_000

export function inheritBootstrap(
  { scope, node }: Pick<Host, 'scope' | 'node'>,
  peers: Pick<LocalPeers, 'hasBecomeFirst'>,
  sources: Pick<ApiSources, 'command'>,
): void {
  scope.every(POLL_INTERVAL_MS, async () => {
    if (node.record !== undefined || !(await peers.hasBecomeFirst()) || scope.isClosed) return
    sources.command({ kind: 'found' })
    await scope.sleep(RETRY_DELAY_MS)
  })
}
