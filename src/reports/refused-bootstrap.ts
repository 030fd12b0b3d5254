/** Words the observation for which the verdict has refused an operator's bootstrap. */
import type { BootstrapObservation } from '../cluster/bootstrap-verdict.ts'
import type { NodeObservation } from '../cluster/changes/paxos/bootstrap.ts'
import { rejectOperation } from '../cluster/plan/step.ts'
import type { CommandRejection } from '../cluster/ring-command.ts'
import type { GossipView } from '../gossip/view.ts'
import { checkNotJoined, createPendingBootstrapFinding } from './no-ring.ts'
import type { RingView } from './ring-view.ts'

export function describeRefusedBootstrap(
  reason: BootstrapObservation | NodeObservation,
  view: GossipView,
  ring: RingView,
): CommandRejection {
  if ('what' in reason)
    return reason.kind === 'unmet-seed'
      ? {
          errorCode: 'seed.silent',
          why: `a ring may already exist: ${reason.what}`,
          steps: reason.steps,
        }
      : describeSecondRing(reason)
  switch (reason.kind) {
    case 'tie-breaker':
      return rejectOperation('a tie-breaker cannot bootstrap a ring', 'Use a node with tokens.')
    case 'standby':
      return rejectOperation('a standby agent cannot bootstrap a ring', 'Use another node.')
    case 'vote':
      return describeSecondRing(createPendingBootstrapFinding(view, ring))
    case 'known-ring':
    case 'remembered-ring':
      return describeSecondRing(checkNotJoined(view, ring) ?? { what: 'one exists', steps: [] })
  }
}

function describeSecondRing({ what, steps }: Omit<BootstrapObservation, 'kind'>): CommandRejection {
  return { why: `cannot bootstrap a second ring: ${what}`, steps }
}
