/** The doctor of one agent: a diagnosis of the moment, and the trackers that know what has lasted. */
import type { Millis, MonotonicMillis, WallMillis } from '../../../base/machine.js'
import type { GossipView } from '../../../gossip/view.js'
import type { Finding } from '../../../reports/finding.js'
import type { RingView } from '../../../reports/ring-view.js'
import { checkUnstableMembers, type MemberObservations } from '../../../reports/suspected.js'
import { diagnose } from './doctor.js'
import type { LocalKeyring } from './encryption-findings.js'
import { OverloadTracker } from './overload-tracker.js'
import { ProgressTracker } from './progress-tracker.js'

export const PROGRESS_SAMPLE_INTERVAL_MS: Millis = 10_000

export class AgentDoctor {
  /** The owner feeds it every `PROGRESS_SAMPLE_INTERVAL_MS`. */
  readonly progress = new ProgressTracker()
  /** The owner feeds it every `OVERLOAD_SAMPLE_INTERVAL_MS`. */
  readonly overload = new OverloadTracker()

  listFindings(
    view: GossipView,
    ring: RingView,
    observations: MemberObservations,
    now: { readonly wall: WallMillis; readonly monotonic: MonotonicMillis },
    keyring?: LocalKeyring,
  ): Finding<string>[] {
    const progress = this.progress.observe(ring, () => view, now.monotonic)
    return [
      ...diagnose(view, ring, now.wall, progress, keyring),
      ...checkUnstableMembers(view, observations, now.wall),
      ...this.overload.listFindings(),
    ]
  }
}
