/** The input that the doctor's checks of a ring share. */
import type { WallMillis } from '../../../base/machine.js'
import type { GossipView } from '../../../gossip/view.js'
import type { RingRecord } from '../../../cluster/record/record.js'
import type { Outage } from '../../../reports/outage.js'
import type { RingView } from '../../../reports/ring-view.js'
import type { RingProgress } from './progress-tracker.js'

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
