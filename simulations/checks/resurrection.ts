/**
 * Checks that a generation that left or was banned never reappears in the same member table, even
 * after its tombstone is dropped. One exception: a node started from a stale disk may drop a
 * tombstone too early, and then learn of an earlier generation as down.
 */
import type { HostId } from '../../src/gossip/identity.js'
import { isGone, isPresent } from '../../src/gossip/precedence.js'
import type { VirtualHost } from '../host.js'
import { inWords, type Check, type HostStep, type RowChange } from './check.js'
import type { CheckContext } from './check-context.js'

export class Resurrection implements Check {
  readonly name = 'resurrection'
  private readonly context: CheckContext
  /**
   * For each host, the highest tombstoned generation of each host ID; bounded by hosts and
   * tombstones.
   */
  private readonly graves = new Map<VirtualHost, Map<HostId, number>>()

  constructor(context: CheckContext) {
    this.context = context
  }

  began({ host, node: { table } }: HostStep): void {
    const graves = new Map<HostId, number>()
    this.graves.set(host, graves)
    for (let row = 0; row < table.end; row++) {
      if (!table.has(row) || !isGone(table.state(row))) continue
      const { hostId, generation } = table.identity(row)
      graves.set(hostId, generation)
    }
  }

  changed({ host, change: { before, after } }: RowChange): void {
    const graves = this.graves.get(host)
    if (after === null || graves === undefined) return
    const { hostId, generation } = after.identity
    const grave = graves.get(hostId) ?? 0
    if (isGone(after.state)) graves.set(hostId, Math.max(grave, generation))
    if (isGone(after.state) || generation > grave) return
    const isRecalled = host.recalled && generation < grave && !isPresent(after.state)
    if (
      !isRecalled ||
      !this.context.excuses.allow('a node with an earlier disk knows the dead as down')
    )
      this.context.report(
        host,
        `${inWords(after)} was resurrected from ${inWords(before)}, gone at ${grave}`,
      )
  }
}
