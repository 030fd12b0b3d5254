/**
 * Checks that a generation that left or was banned never reappears in the same member table, even
 * after its tombstone is dropped. One that was only forgotten may.
 */
import type { HostId } from '../../src/gossip/identity.ts'
import { isGone } from '../../src/gossip/precedence.ts'
import { isForgotten } from '../../src/gossip/table/forgotten.ts'
import type { VirtualHost } from '../engine/host.ts'
import { formatMemberEntry, type Check, type HostStep, type MemberChange } from './check.ts'
import type { CheckContext } from './check-context.ts'

export class ResurrectionCheck implements Check {
  readonly name = 'resurrection'
  private readonly context: CheckContext
  /**
   * For each host, the highest tombstoned generation of each host ID; bounded by hosts and
   * tombstones.
   */
  private readonly tombstones = new Map<VirtualHost, Map<HostId, number>>()

  constructor(context: CheckContext) {
    this.context = context
  }

  onStart({ host, node: { table } }: HostStep): void {
    const tombstones = new Map<HostId, number>()
    this.tombstones.set(host, tombstones)
    for (let index = 0; index < table.end; index++) {
      if (!table.has(index)) continue
      const entry = { state: table.state(index), incarnation: table.incarnation(index) }
      if (!isGone(entry.state) || isForgotten(entry)) continue
      const { hostId, generation } = table.identity(index)
      tombstones.set(hostId, generation)
    }
  }

  onChange({ host, change: { before, after } }: MemberChange): void {
    const tombstones = this.tombstones.get(host)
    if (after === null || tombstones === undefined || isForgotten(after)) return
    const { hostId, generation } = after.identity
    const goneGeneration = tombstones.get(hostId) ?? 0
    if (isGone(after.state)) tombstones.set(hostId, Math.max(goneGeneration, generation))
    if (isGone(after.state) || generation > goneGeneration) return
    this.context.report(
      host,
      `${formatMemberEntry(after)} was resurrected from ${formatMemberEntry(before)}, gone at ${goneGeneration}`,
    )
  }
}
