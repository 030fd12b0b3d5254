/**
 * Checks that within a generation a state is replaced only by one that takes precedence (SWIM,
 * section 4.2). The rules are deliberately reimplemented here, independently of the node's code.
 */
import { SELF, type MemberSnapshot } from '../../src/gossip/table/members.js'
import { inWords, type Check, type RowChange } from './check.js'
import type { CheckContext } from './check-context.js'

export class Precedence implements Check {
  readonly name = 'precedence'
  private readonly context: CheckContext

  constructor(context: CheckContext) {
    this.context = context
  }

  changed({ host, change: { row, before, after } }: RowChange): void {
    if (row === SELF || before === null || after === null) return
    if (before.identity.generation !== after.identity.generation) return
    if (before.state === after.state || outranks(after, before)) return
    this.context.report(host, `${inWords(after)} took the place of ${inWords(before)}`)
  }
}

function outranks(after: MemberSnapshot, before: MemberSnapshot): boolean {
  const later = after.incarnation > before.incarnation
  const asLate = after.incarnation >= before.incarnation
  switch (after.state) {
    case 'alive':
      return later && (before.state === 'suspect' || before.state === 'down')
    case 'suspect':
      return asLate && before.state === 'alive'
    case 'down':
      return asLate && (before.state === 'alive' || before.state === 'suspect')
    case 'left':
      return ['alive', 'suspect', 'down'].includes(before.state)
    case 'replaced':
      return before.state !== 'removed'
    case 'removed':
      return true
  }
}
