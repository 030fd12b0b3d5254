/**
 * Keeps an agent with `expect` 1 from bootstrapping until it has met all its seeds. Its disk may be
 * empty because it was lost, and its ring may be behind a seed that is still starting.
 */
import type { Millis } from '../../base/machine.js'
import { command, msg, setting } from '../../base/message.js'
import { describeUnmetSeeds } from '../api/silent-seeds.js'
import type { ApiSources } from '../api/sources.js'
import type { Host } from '../feature.js'

const POLL_INTERVAL_MS: Millis = 200
/** Spares the warning to agents that start together. */
const WARNING_DELAY_MS: Millis = 5000

/** Must be called before gossip starts. */
export function holdBootstrapForSeeds(
  host: Pick<Host, 'scope' | 'node' | 'warn' | 'configuration'>,
  sources: ApiSources,
): void {
  const { scope, node, configuration } = host
  const isPending = (seed: string): boolean =>
    sources.listSeeds().every((each) => each.seed !== seed)
  const findReason = (): string | undefined => {
    const pending = configuration.seeds.find(isPending)
    return pending ? `its seed ${pending} has not resolved` : describeUnmetSeeds(sources)
  }
  const warning = scope.timer(() =>
    host.warn(msg`No ring is bootstrapped, because one may exist: ${findReason() ?? ''}. Start those
      agents. Only if this cluster never had a ring, run ${command('cluster bootstrap')}, or start this
      agent once with ${setting('new')} and without ${setting('seeds')}.`),
  )
  warning.start(WARNING_DELAY_MS)
  sources.command({ kind: 'holdBootstrap', isHeld: true })
  const stopPolling = scope.every(POLL_INTERVAL_MS, () => {
    if (node.record === undefined && findReason() !== undefined) return
    stopPolling()
    warning.cancel()
    sources.command({ kind: 'holdBootstrap', isHeld: false })
  })
}
