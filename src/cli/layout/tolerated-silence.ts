/** How `failuredetector` and `explain` say when a suspect is marked down, and why not sooner. */
import { describeToleratedSilence, formatSeconds } from '../../gossip/detector/tolerated-silence.ts'
import type { ToleratedSilence } from '../../gossip/view.ts'

/** `after 4.3 s of suspicion: 1.4 s for the cluster's size, 2.9 s for its recent silences` */
export function formatWait(tolerated: ToleratedSilence): string {
  return `after ${formatSeconds(tolerated.total)} of suspicion: ${describeToleratedSilence(tolerated)}`
}
