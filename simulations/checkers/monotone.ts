/**
 * Checks that the generation, incarnation and version of a member never decrease in a member table.
 */
import { isForgotten } from '../../src/gossip/table/forgotten.ts'
import { formatMemberEntry, type Check, type MemberChange } from './check.ts'
import type { CheckContext } from './check-context.ts'

export class MonotonicityCheck implements Check {
  readonly name = 'monotone'
  private readonly context: CheckContext

  constructor(context: CheckContext) {
    this.context = context
  }

  onChange({ host, change: { before, after } }: MemberChange): void {
    if (before === null || after === null) return
    const older = before.identity.generation
    const newer = after.identity.generation
    const isSameGeneration = older === newer
    const regressed =
      newer < older ||
      (isSameGeneration && !isForgotten(before) && after.incarnation < before.incarnation) ||
      (isSameGeneration && after.version < before.version)
    if (regressed)
      this.context.report(
        host,
        `back from ${formatMemberEntry(before)} to ${formatMemberEntry(after)}`,
      )
  }
}
