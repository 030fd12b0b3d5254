/**
 * Checks that a removed or replaced member stays banned in every generation, and that its entry is
 * never dropped.
 */
import { isBanned } from '../../src/gossip/precedence.js'
import { inWords, type Check, type RowChange } from './check.js'
import type { CheckContext } from './check-context.js'

export class Bans implements Check {
  readonly name = 'bans'
  private readonly context: CheckContext

  constructor(context: CheckContext) {
    this.context = context
  }

  changed({ host, change: { before, after } }: RowChange): void {
    if (before === null || !isBanned(before.state)) return
    if (after !== null && isBanned(after.state)) return
    this.context.report(host, `${inWords(before)} became ${inWords(after)}`)
  }
}
