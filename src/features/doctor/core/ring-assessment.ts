/** The input that the doctor's checks of a ring share. */
import type { WallMillis } from '../../../base/machine.ts'
import type { GossipView } from '../../../gossip/view.ts'
import type { RingRecord } from '../../../cluster/record/record.ts'
import type { Outage } from '../../../reports/outage.ts'
import type { RingView } from '../../../reports/ring-view.ts'
import type { RingProgress } from './progress-tracker.ts'

/** What the checks of a ring look at. */
export interface RingAssessment {
  readonly view: GossipView
  readonly ring: RingView
  /** The current record of `ring`. */
  readonly record: RingRecord
  readonly outage: Outage
  readonly now: WallMillis
  readonly progress: RingProgress
}
