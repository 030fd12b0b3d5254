/** Factories for the invariant checks that apply to every gossip run. */
import { AgreementCheck } from './agreement.ts'
import { TableAuditCheck } from './audit.ts'
import { ProvenanceCheck } from './authority.ts'
import { BanCheck } from './bans.ts'
import type { Check } from './check.ts'
import { TombstoneCollectionCheck } from './tombstone-collection.ts'
import type { CheckContext } from './check-context.ts'
import { LivenessCheck } from './liveness.ts'
import { TombstoneDurabilityCheck } from './tombstone-durability.ts'
import { MonotonicityCheck } from './monotone.ts'
import { SuspicionTimeoutCheck } from './suspicion-timeout.ts'
import { PrecedenceCheck } from './precedence.ts'
import { GenerationDurabilityCheck } from './generation-durability.ts'
import { ResurrectionCheck } from './resurrection.ts'
import { SelfStateCheck } from './self-state.ts'
import { MessageStormCheck } from './storm.ts'
import { LocalHealthCheck } from './local-health.ts'
import { MemberEventsCheck } from './member-events.ts'
import { SeparationCheck } from './separation.ts'
import { WireCheck } from './wire.ts'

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
