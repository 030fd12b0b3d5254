/**
 * An ephemeral instance that finds earlier ones leaves the bootstrap to them. If they all exit before
 * it has joined, their ring ends with them, and it bootstraps after all. Otherwise, it and all later
 * instances would wait for ever.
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
    // The ring may have further members, which local discovery does not see.
    if (node.knowsSurvivingRing()) return
    sources.command({ kind: 'found' })
    await scope.sleep(RETRY_DELAY_MS)
  })
}
