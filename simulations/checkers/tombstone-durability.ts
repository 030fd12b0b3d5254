/**
 * Checks that tombstones survive a crash: a node persists each one promptly and restores it on
 * startup.
 */
import type { Millis } from '../../src/base/machine.ts'
import { GOSSIP_STORAGE_KEYS, restoreGossipState } from '../../src/gossip/table/persisted-state.ts'
import { SELF } from '../../src/gossip/table/members.ts'
import { isBanned, isGone } from '../../src/gossip/precedence.ts'
import type { VirtualHost } from '../engine/host.ts'
import type { Check, HostStep, MemberChange } from './check.ts'
import type { CheckContext } from './check-context.ts'

/** The time in which a tombstone must be stored. A write takes a millisecond, so this is ample. */
const PERSIST_DEADLINE_MS: Millis = 50

/** A tombstone that should be on disk soon. */
interface PendingTombstone {
  readonly startCount: number
  readonly key: string
  readonly name: string
  readonly since: Millis
}

export class TombstoneDurabilityCheck implements Check {
  readonly name = 'memory'
  private readonly context: CheckContext
  /** Bounded by the tombstones created within `PERSIST_DEADLINE_MS`. */
  private readonly pending = new Map<VirtualHost, readonly PendingTombstone[]>()

  constructor(context: CheckContext) {
    this.context = context
  }

  onStart({ host, node: { table } }: HostStep): void {
    this.pending.delete(host)
    const result = restoreGossipState(host.disk, host.cluster ?? this.context.cluster)
    if (result.kind !== 'restored') return
    for (const { identity, state } of result.restored.members) {
      const index = table.indexOfHost(identity.hostId)
      if (!isBanned(state) || identity.hostId === table.identity(SELF).hostId) continue
      if (index >= 0 && isBanned(table.state(index))) continue
      this.context.report(host, `starts without knowing that ${identity.name} was ${state}`)
    }
  }

  onChange({ host, change: { row, after }, now }: MemberChange): void {
    if (row === SELF || after === null || !isGone(after.state)) return
    if (host.diskMode !== 'works') return
    const { hostId, name } = after.identity
    const pending = {
      startCount: host.startCount,
      key: GOSSIP_STORAGE_KEYS.member(hostId),
      name,
      since: now,
    }
    this.pending.set(host, [...(this.pending.get(host) ?? []), pending])
  }

  onStep({ host, node, now }: HostStep): void {
    if (this.pending.size === 0) return
    const pending = this.pending.get(host)
    if (pending === undefined) return
    const due = pending.filter(({ since }) => now - since >= PERSIST_DEADLINE_MS)
    if (due.length === 0) return
    const rest = pending.filter(({ since }) => now - since < PERSIST_DEADLINE_MS)
    if (rest.length > 0) this.pending.set(host, rest)
    else this.pending.delete(host)
    for (const { startCount, key, name } of due) {
      if (startCount !== host.startCount || host.diskMode !== 'works') continue
      const index = node.table.indexOfHost(key.slice('member/'.length))
      if (index < 0 || !isGone(node.table.state(index)) || this.hasStoredTombstone(host, key))
        continue
      this.context.report(host, `has a tombstone of ${name} that it did not persist`)
    }
  }

  private hasStoredTombstone(host: VirtualHost, key: string): boolean {
    const entries = [...host.disk].filter(([name]) => !name.startsWith('member/') || name === key)
    const result = restoreGossipState(new Map(entries), host.cluster ?? this.context.cluster)
    return result.kind === 'restored' && result.restored.members.some((m) => isGone(m.state))
  }
}
