/**
 * Checks that only live nodes become members or recover from `down`. Neither stale gossip nor a
 * stale disk may add a node whose process has ended.
 */
import type { Millis } from '../../src/base/machine.ts'
import { SELF } from '../../src/gossip/table/members.ts'
import { isPresent } from '../../src/gossip/precedence.ts'
import { formatMemberEntry, type Check, type MemberChange } from './check.ts'
import type { CheckContext } from './check-context.ts'
import { computeLongestPause } from './longest-pause.ts'

/** A message may be in flight for this long, so it can describe a node that has since ended. */
const MAX_MESSAGE_DELAY_MS: Millis = 6000

export class LivenessCheck implements Check {
  readonly name = 'only the living'
  private readonly context: CheckContext
  private readonly graceMs: Millis

  constructor(context: CheckContext) {
    this.context = context
    this.graceMs = MAX_MESSAGE_DELAY_MS + computeLongestPause(context.scenario)
  }

  onChange({ host, change: { row, before, after }, now }: MemberChange): void {
    if (row === SELF || after === null || !isPresent(after.state)) return
    const wasPresent = before !== null && isPresent(before.state)
    if (wasPresent && before.identity.tag === after.identity.tag) return
    const { truth } = this.context
    const instance = truth.findInstance(after.identity.tag)
    const endedAt = instance === undefined ? null : truth.getEndTime(instance)
    if (endedAt === null || now - endedAt <= this.graceMs) return
    const ago = `gone for ${Math.round(now - endedAt)} ms`
    this.context.report(
      host,
      `${formatMemberEntry(after)} came from ${formatMemberEntry(before)}, but it is ${ago}`,
    )
  }
}
