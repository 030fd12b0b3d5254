/**
 * Checks that no node lists itself as suspect or dead: it must refute such an update in the step
 * that receives it. Only a leaving or draining node lists itself as gone, and it then stops
 * sending.
 */
import type { Millis } from '../../src/base/machine.js'
import { SELF } from '../../src/gossip/table/members.js'
import { isPresent } from '../../src/gossip/precedence.js'
import type { Sent } from '../network.js'
import { inWords, type Check, type RowChange } from './check.js'
import type { CheckContext } from './check-context.js'
import { longestHold } from './hold.js'

/**
 * Added to the time for which a leaving node may keep sending, to allow for clock drift and late
 * steps.
 */
const SLACK: Millis = 5000

export class SelfBelief implements Check {
  readonly name = 'self-belief'
  private readonly context: CheckContext
  private readonly silentAfter: Millis

  constructor(context: CheckContext) {
    this.context = context
    this.silentAfter = context.settings.leaveWait + SLACK + longestHold(context.scenario)
  }

  changed({ host, change: { row, after } }: RowChange): void {
    if (row !== SELF || after === null) return
    const ends = after.state === 'left' || after.state === 'down'
    if (after.state === 'alive' || ends) return
    this.context.report(host, `believes of itself: ${inWords(after)}`)
  }

  sent({ from, at }: Sent): void {
    const table = from.node?.table
    if (table === undefined || isPresent(table.state(SELF))) return
    const instance = this.context.truth.at(from)
    const since = instance?.endedAt ?? at
    if (at - since <= this.silentAfter) return
    this.context.report(from, `sends messages, though it stopped ${Math.round(at - since)} ms ago`)
  }
}
