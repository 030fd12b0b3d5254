/** The checks that the gossip swarm adds to those of every run. */
import { CalmCheck } from '../../checkers/calm.js'
import type { CheckContext } from '../../checkers/check-context.js'
import type { Check } from '../../checkers/check.js'
import { CompleteJoinCheck } from '../../checkers/complete-join.js'
import { HealedLinksCheck } from '../../checkers/healed-links.js'
import { ReplayedEventsCheck } from '../../checkers/replayed-events.js'
import { TimelinessCheck } from '../../checkers/timeliness.js'

/** These hold for generated scenarios. A user's may leave a link cut, or have any delay. */
export const swarmChecks: readonly ((context: CheckContext) => Check)[] = [
  (context) => new HealedLinksCheck(context),
  (context) => new TimelinessCheck(context),
  (context) => new CompleteJoinCheck(context),
  (context) => new ReplayedEventsCheck(context),
  (context) => new CalmCheck(context),
]
