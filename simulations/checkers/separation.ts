/**
 * Checks that clusters which no seed connects never learn of each other's members, although they
 * have the same name and reuse each other's addresses.
 */
import { getClusterKey } from './agreement.ts'
import { formatMemberEntry, type Check, type MemberChange } from './check.ts'
import type { CheckContext } from './check-context.ts'

export class SeparationCheck implements Check {
  readonly name = 'separation'
  private readonly context: CheckContext

  constructor(context: CheckContext) {
    this.context = context
  }

  onChange({ host, change: { before, after } }: MemberChange): void {
    if (before !== null || after === null) return
    const other = this.context.truth.findInstance(after.identity.tag)?.host
    if (other !== undefined && getClusterKey(other) !== getClusterKey(host))
      this.context.report(host, `added ${formatMemberEntry(after)} of another cluster`)
  }
}
