/** The checks that the gossip swarm adds to those of every run. */
import { CalmCheck } from '../../checkers/calm.ts'
import type { CheckContext } from '../../checkers/check-context.ts'
import type { Check } from '../../checkers/check.ts'
import { CompleteJoinCheck } from '../../checkers/complete-join.ts'
import { HealedLinksCheck } from '../../checkers/healed-links.ts'
import { ReplayedEventsCheck } from '../../checkers/replayed-events.ts'
import { TimelinessCheck } from '../../checkers/timeliness.ts'

/** These hold for generated scenarios. A user's may leave a link cut, or have any delay. */
export const swarmChecks: readonly ((context: CheckContext) => Check)[] = [
  (context) => new HealedLinksCheck(context),
  (context) => new TimelinessCheck(context),
  (context) => new CompleteJoinCheck(context),
  (context) => new ReplayedEventsCheck(context),
  (context) => new CalmCheck(context),
]
