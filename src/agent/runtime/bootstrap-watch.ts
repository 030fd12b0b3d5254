/** Tells a node without a ring what its host observes, so that its verdict follows that. */
import type { Millis } from '../../base/machine.ts'
import { describeFinding } from '../../reports/finding.ts'
import { observeUnmetSeeds } from '../operator/silent-seeds.ts'
import type { ApiSources } from '../api/sources.ts'
import { renderForOrigins } from '../configuration/origins.ts'
import type { Host } from '../feature.ts'
import { judgeOwnBootstrap, type HostObservation } from '../joining/observation.ts'
import type { AgentComponents } from './components.ts'

/** Shorter than the time for which a node waits before it bootstraps. */
const POLL_INTERVAL_MS: Millis = 400
/** An agent without `expect` may never get a ring, and observes only for an operator. */
const IDLE_POLL_INTERVAL_MS: Millis = 2000
/** Spares the warning to agents that start together. */
const WARNING_DELAY_MS: Millis = 5000

/** Must be called before gossip starts. */
export function watchBootstrap(
  host: Pick<Host, 'scope' | 'node' | 'warn' | 'configuration' | 'findings'>,
  sources: ApiSources,
  { observations, observeHost, localPeers, claim }: AgentComponents,
): void {
  const { scope, node, configuration, findings } = host
  const { origins, expect, ephemeral, seeds } = configuration
  const hasRing = (): boolean => node.record !== undefined
  if (hasRing()) return
  // A discovered seed is gone once its instance is.
  const watchesSeeds = expect === 1 && seeds.length > 0 && localPeers === undefined
  let reported = '[]'
  let hasFinding = false
  const report = (observed: readonly HostObservation[]): void => {
    const finding = observed.find((each) => each.finding)?.finding
    if (finding !== undefined) findings.report(finding)
    else if (hasFinding) findings.clear('node.outside')
    hasFinding = finding !== undefined
    const facts = [...observed, ...(watchesSeeds ? observeUnmetSeeds(sources) : [])].map(
      ({ kind, what, steps }) => ({ kind, what: renderForOrigins(origins, what), steps }),
    )
    if (JSON.stringify(facts) !== reported) sources.command({ kind: 'holdBootstrap', facts })
    reported = JSON.stringify(facts)
    // No observation holds a node that has voted.
    const isFree = judgeOwnBootstrap(configuration, observed)?.action === 'bootstrap'
    void localPeers?.showBootstrap(isFree || sources.ring().votedDigest !== '', node.self)
  }
  report(observations)
  if (reported === '[]' && localPeers === undefined && claim === undefined) return
  const interval = expect === 0 ? IDLE_POLL_INTERVAL_MS : POLL_INTERVAL_MS
  const stopPolling = scope.every(interval, async () => {
    // An ephemeral node loses its record if it starts over.
    if (hasRing() && !ephemeral) stopPolling()
    if (hasRing()) return
    // The node has lost its ring, or has withdrawn its vote.
    const stage = claim?.isHeld === true ? claim.own.stage : undefined
    if (stage === 'ring' || (stage === 'vote' && sources.ring().votedDigest === ''))
      claim?.release()
    const observed = await observeHost()
    if (!scope.isClosed && !hasRing()) report(observed)
  })
  scope.after(WARNING_DELAY_MS, () => {
    const reason = sources.ring().bootstrapWait
    if (reason !== undefined && sources.ring().awaitsRecord !== true)
      host.warn(describeFinding({ ...reason, what: `No ring is bootstrapped: ${reason.what}` }))
  })
}
