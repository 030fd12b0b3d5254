/**
 * Checks that the generation, incarnation and version of a member never decrease in a member table.
 */
import { inWords, type Check, type RowChange } from './check.js'
import type { CheckContext } from './check-context.js'

export class Monotone implements Check {
  readonly name = 'monotone'
  private readonly context: CheckContext

  constructor(context: CheckContext) {
    this.context = context
  }

  changed({ host, change: { before, after } }: RowChange): void {
    if (before === null || after === null) return
    const [older, newer] = [before.identity.generation, after.identity.generation]
    const same = older === newer
    const back =
      newer < older ||
      (same && after.incarnation < before.incarnation) ||
      (same && after.version < before.version)
    if (back) this.context.report(host, `back from ${inWords(before)} to ${inWords(after)}`)
  }
}
