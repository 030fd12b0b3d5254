/**
 * Findings about members that stay suspected, which a tolerant detector allows for minutes. They
 * follow the suspicion, because the time since the last direct contact is long in any large cluster.
 */
import type { Millis, WallMillis } from '../../../base/machine.ts'
import type { DetectorSettings } from '../../../gossip/detector/detector-settings.ts'
import { isReliedOn } from '../../../gossip/role.ts'
import type { GossipView, ToleratedSilence } from '../../../gossip/view.ts'
import { createFinding, type Finding } from '../../../reports/finding.ts'

/** With the default settings, a suspicion has usually been refuted or confirmed by then. */
const MIN_SUSPICION_MS: Millis = 5000

export function checkSilentMembers({ members }: GossipView, now: WallMillis): Finding[] {
  return members
    .filter(isReliedOn)
    .flatMap(({ name: node, liveness, since, self, toleratedSilence }) => {
      const hasLasted = liveness === 'suspect' && now - since >= MIN_SUSPICION_MS
      if (!hasLasted || self || toleratedSilence === undefined) return []
      const toleratedSeconds = Math.ceil(toleratedSilence.total / 1000)
      const setting = findDelayingSetting(toleratedSilence)
      return createFinding('member.silent', { node, toleratedSeconds, setting })
    })
}

/** Returns the setting that accounts for most of the wait. */
function findDelayingSetting(tolerated: ToleratedSilence): keyof DetectorSettings {
  const { acceptablePause, history, overload, total } = tolerated
  if (acceptablePause > 0) return 'phiAcceptablePause'
  return history + overload > total / 2 ? 'slowMemberTimeout' : 'phiThreshold'
}
