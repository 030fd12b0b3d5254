/**
 * Checks that only live nodes become members or recover from `down`. Neither stale gossip nor a
 * stale disk may add a node whose process has ended.
 */
import type { Millis } from '../../src/base/machine.js'
import { SELF } from '../../src/gossip/table/members.js'
import { isPresent } from '../../src/gossip/precedence.js'
import { inWords, type Check, type RowChange } from './check.js'
import type { CheckContext } from './check-context.js'
import { longestHold } from './hold.js'

/** A message may be in flight for this long, so it can describe a node that has since ended. */
const UNDER_WAY: Millis = 6000

export class OnlyTheLiving implements Check {
  readonly name = 'only the living'
  private readonly context: CheckContext
  private readonly grace: Millis

  constructor(context: CheckContext) {
    this.context = context
    this.grace = UNDER_WAY + longestHold(context.scenario)
  }

  changed({ host, change: { row, before, after }, now }: RowChange): void {
    if (row === SELF || after === null || !isPresent(after.state)) return
    const was = before !== null && isPresent(before.state)
    if (was && before.identity.tag === after.identity.tag) return
    const { truth } = this.context
    const instance = truth.of(after.identity.tag)
    const gone = instance === undefined ? null : truth.gone(instance)
    if (gone === null || now - gone <= this.grace) return
    const ago = `gone for ${Math.round(now - gone)} ms`
    this.context.report(host, `${inWords(after)} came from ${inWords(before)}, but it is ${ago}`)
  }
}
