/**
 * An agent without a ring has no locks, keyspaces or shard groups, which is easy to miss. So the
 * first time that an application needs one of them, the agent logs what it is waiting for.
 */
import type { Millis } from '../../base/machine.ts'
import { joinMessages, msg, setting, type MessageText } from '../../base/text/message.ts'
import { describeFinding, type Finding } from '../../reports/finding.ts'
import type { Scope } from '../system/scope.ts'

/** Longer than a bootstrap takes once all nodes are running. */
const ADVICE_DELAY_MS: Millis = 5000

/** An agent cannot tell how it was installed. */
const AUTOMATIC_BOOTSTRAP = msg`With the Helm chart or \`fleet.sh --new\`, wait instead: they
  bootstrap the ring once all agents are running. To bootstrap automatically, start the first agent
  with ${setting('new')}, or each agent on one machine with ${setting('expect', 1)}.`

interface NoRingAdvisorDeps {
  /** Why the agent has no ring; undefined once it has one. */
  readonly explainNoRing: () => Pick<Finding, 'what' | 'steps'> | undefined
  readonly log: (text: MessageText) => void
}

/** @returns a function to call whenever an application needs the ring */
export function createNoRingAdvisor(
  scope: Scope,
  { explainNoRing, log }: NoRingAdvisorDeps,
): () => void {
  let wasScheduled = false
  const logAdvice = (): void => {
    const finding = explainNoRing()
    if (finding === undefined) return
    const isManual = finding.steps.some(({ when }) => when === 'all there')
    const text = msg`Locks, shard groups and keyspaces need a ring. ${describeFinding(finding)}`
    log(joinMessages([text, isManual ? AUTOMATIC_BOOTSTRAP : '']))
  }
  return () => {
    if (wasScheduled || explainNoRing() === undefined) return
    wasScheduled = true
    scope.after(ADVICE_DELAY_MS, logAdvice)
  }
}
