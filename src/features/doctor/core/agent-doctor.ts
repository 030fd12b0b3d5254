/** The doctor of one agent: a diagnosis of the moment, and the trackers that know what has lasted. */
import type { Millis, MonotonicMillis, WallMillis } from '../../../base/machine.ts'
import type { GossipView } from '../../../gossip/view.ts'
import type { Finding } from '../../../reports/finding.ts'
import type { RingView } from '../../../reports/ring-view.ts'
import { checkUnstableMembers, type MemberObservations } from '../../../reports/suspected.ts'
import { diagnose, type DiagnosisOptions } from './doctor.ts'
import { OverloadTracker } from './overload-tracker.ts'
import { ProgressTracker } from './progress-tracker.ts'
import { checkSilentMembers } from './silent-members.ts'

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
    options?: DiagnosisOptions,
  ): Finding<string>[] {
    const progress = this.progress.observe(ring, () => view, now.monotonic)
    return [
      ...diagnose(view, ring, now.wall, progress, options),
      ...checkUnstableMembers(view, observations, now.wall),
      ...checkSilentMembers(view, now.wall),
      ...this.overload.listFindings(),
    ]
  }
}
