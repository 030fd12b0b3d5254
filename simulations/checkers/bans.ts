/**
 * Checks that a removed or replaced member stays banned in every generation, and that its entry is
 * never dropped.
 */
import { isBanned } from '../../src/gossip/precedence.ts'
import { formatMemberEntry, type Check, type MemberChange } from './check.ts'
import type { CheckContext } from './check-context.ts'

export class BanCheck implements Check {
  readonly name = 'bans'
  private readonly context: CheckContext

  constructor(context: CheckContext) {
    this.context = context
  }

  onChange({ host, change: { before, after } }: MemberChange): void {
    if (before === null || !isBanned(before.state)) return
    if (after !== null && isBanned(after.state)) return
    this.context.report(host, `${formatMemberEntry(before)} became ${formatMemberEntry(after)}`)
  }
}
