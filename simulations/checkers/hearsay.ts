/**
 * Checks that one node's view never becomes another's fact: no table lists a running member as
 * having left, except as forgotten by a node that did not see it up.
 */
import { isPresent } from '../../src/gossip/precedence.js'
import { isForgotten } from '../../src/gossip/table/forgotten.js'
import { SELF } from '../../src/gossip/table/members.js'
import { formatMemberEntry, type Check, type MemberChange } from './check.js'
import type { CheckContext } from './check-context.js'

export class HearsayCheck implements Check {
  readonly name = 'hearsay'
  private readonly context: CheckContext

  constructor(context: CheckContext) {
    this.context = context
  }

  onChange({ host, change: { row, before, after } }: MemberChange): void {
    if (row === SELF || after?.state !== 'left') return
    if (isForgotten(after) && (before === null || !isPresent(before.state))) return
    const instance = this.context.truth.findInstance(after.identity.tag)
    if (instance !== undefined && this.context.truth.isAlive(instance))
      this.context.report(host, `holds ${formatMemberEntry(after)}, which is running`)
  }
}
