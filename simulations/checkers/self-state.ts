/**
 * Checks that no node lists itself as suspect or dead: it must refute such an update in the step
 * that receives it. Only a leaving or draining node lists itself as gone, and it then stops
 * sending.
 */
import type { Millis } from '../../src/base/machine.ts'
import { SELF } from '../../src/gossip/table/members.ts'
import { isPresent } from '../../src/gossip/precedence.ts'
import type { SentMessage } from '../engine/network.ts'
import { formatMemberEntry, type Check, type MemberChange } from './check.ts'
import type { CheckContext } from './check-context.ts'
import { computeLongestPause } from './longest-pause.ts'

/**
 * Added to the time for which a leaving node may keep sending, to allow for clock drift and late
 * steps.
 */
const LEAVE_SLACK_MS: Millis = 5000

export class SelfStateCheck implements Check {
  readonly name = 'self-belief'
  private readonly context: CheckContext
  private readonly maxLeaveMs: Millis

  constructor(context: CheckContext) {
    this.context = context
    this.maxLeaveMs =
      context.settings.leaveTimeout + LEAVE_SLACK_MS + computeLongestPause(context.scenario)
  }

  onChange({ host, change: { row, after } }: MemberChange): void {
    if (row !== SELF || after === null) return
    const isStopping = after.state === 'left' || after.state === 'down'
    if (after.state === 'alive' || isStopping) return
    this.context.report(host, `believes of itself: ${formatMemberEntry(after)}`)
  }

  onSend({ from, at }: SentMessage): void {
    const table = from.node?.table
    if (table === undefined || isPresent(table.state(SELF))) return
    const instance = this.context.truth.findRunningInstance(from)
    const since = instance?.endedAt ?? at
    if (at - since <= this.maxLeaveMs) return
    this.context.report(from, `sends messages, though it stopped ${Math.round(at - since)} ms ago`)
  }
}
