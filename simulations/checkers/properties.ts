/** Factories for the invariant checks that apply to every gossip run. */
import { AgreementCheck } from './agreement.js'
import { TableAuditCheck } from './audit.js'
import { ProvenanceCheck } from './authority.js'
import { BanCheck } from './bans.js'
import type { Check } from './check.js'
import { TombstoneCollectionCheck } from './tombstone-collection.js'
import type { CheckContext } from './check-context.js'
import { LivenessCheck } from './liveness.js'
import { TombstoneDurabilityCheck } from './tombstone-durability.js'
import { MonotonicityCheck } from './monotone.js'
import { SuspicionTimeoutCheck } from './suspicion-timeout.js'
import { PrecedenceCheck } from './precedence.js'
import { GenerationDurabilityCheck } from './generation-durability.js'
import { ResurrectionCheck } from './resurrection.js'
import { SelfStateCheck } from './self-state.js'
import { MessageStormCheck } from './storm.js'
import { LocalHealthCheck } from './local-health.js'
import { MemberEventsCheck } from './member-events.js'
import { SeparationCheck } from './separation.js'
import { WireCheck } from './wire.js'

export const gossipChecks: readonly ((context: CheckContext) => Check)[] = [
  (context) => new ResurrectionCheck(context),
  (context) => new BanCheck(context),
  (context) => new TombstoneCollectionCheck(context),
  (context) => new MonotonicityCheck(context),
  (context) => new PrecedenceCheck(context),
  (context) => new LivenessCheck(context),
  (context) => new ProvenanceCheck(context),
  (context) => new SuspicionTimeoutCheck(context),
  (context) => new SelfStateCheck(context),
  (context) => new GenerationDurabilityCheck(context),
  (context) => new TombstoneDurabilityCheck(context),
  (context) => new WireCheck(context),
  (context) => new MessageStormCheck(context),
  (context) => new LocalHealthCheck(context),
  (context) => new TableAuditCheck(context),
  (context) => new SeparationCheck(context),
  (context) => new AgreementCheck(context),
  (context) => new MemberEventsCheck(context),
]

/** The other checks assume that nodes send only gossip, and that only commands ban a member. */
export const checksBesideRing: typeof gossipChecks = [(context) => new MessageStormCheck(context)]
