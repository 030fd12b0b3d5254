/**
 * Checks that within a generation a state is replaced only by one that takes precedence (SWIM,
 * section 4.2). The rules are deliberately reimplemented here, independently of the node's code.
 */
import { isForgotten } from '../../src/gossip/table/forgotten.ts'
import { SELF, type MemberSnapshot } from '../../src/gossip/table/members.ts'
import { formatMemberEntry, type Check, type MemberChange } from './check.ts'
import type { CheckContext } from './check-context.ts'

export class PrecedenceCheck implements Check {
  readonly name = 'precedence'
  private readonly context: CheckContext

  constructor(context: CheckContext) {
    this.context = context
  }

  onChange({ host, change: { row, before, after } }: MemberChange): void {
    if (row === SELF || before === null || after === null) return
    if (before.identity.generation !== after.identity.generation) return
    if (before.state === after.state || takesPrecedence(after, before)) return
    this.context.report(
      host,
      `${formatMemberEntry(after)} took the place of ${formatMemberEntry(before)}`,
    )
  }
}

function takesPrecedence(after: MemberSnapshot, before: MemberSnapshot): boolean {
  if (isForgotten(after)) return before.state === 'down'
  if (isForgotten(before) && after.state === 'alive') return true
  const isNewer = after.incarnation > before.incarnation
  const isNotOlder = after.incarnation >= before.incarnation
  switch (after.state) {
    case 'alive':
      return isNewer && (before.state === 'suspect' || before.state === 'down')
    case 'suspect':
      return isNotOlder && before.state === 'alive'
    case 'down':
      return isNotOlder && (before.state === 'alive' || before.state === 'suspect')
    case 'left':
      return ['alive', 'suspect', 'down'].includes(before.state)
    case 'replaced':
      return before.state !== 'removed'
    case 'removed':
      return true
  }
}
