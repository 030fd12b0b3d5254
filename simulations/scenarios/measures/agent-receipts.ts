/**
 * Names the update behind each `member.facts` event of the agent's code. The event has only the key,
 * so the value and its version come from the receiver's table.
 */
import type { Millis } from '../../../src/base/machine.ts'
import { readUtf8 } from '../../../src/base/utf8.ts'
import type { Identity } from '../../../src/gossip/identity.ts'
import { NO_MEMBER } from '../../../src/gossip/table/members.ts'
import { findMetadataEntry } from '../../../src/gossip/wire/metadata-set.ts'
import type { NodeEvent } from '../../../src/node/node.ts'
import type { Check } from '../../checkers/check.ts'
import type { VirtualHost } from '../../engine/host.ts'
import type { Publication } from './announce.ts'
import type { RunRecorder } from './recorder.ts'

interface PublishedEntry {
  readonly at: Millis
  readonly generation: number
  readonly version: number
  readonly value: string | undefined
}

export class AgentReceipts implements Check {
  readonly name = 'receipts'
  private readonly recorder: RunRecorder
  /** The keys that the scenario publishes. The nodes also publish keys of their own. */
  private readonly keys: ReadonlySet<string>
  /** In order, by publisher and key; bounded by the scenario. */
  private readonly published = new Map<string, PublishedEntry[]>()

  constructor(recorder: RunRecorder, keys: readonly string[]) {
    this.recorder = recorder
    this.keys = new Set(keys)
  }

  onEvent(event: NodeEvent, host: VirtualHost, now: Millis): void {
    if (event.kind !== 'member.facts') return
    for (const key of event.keys)
      if (this.keys.has(key)) this.recordChange(host, event.member, key, now)
  }

  /** Whether a node has just ignored a publication, because its key already had that value. */
  wasUnchanged(host: VirtualHost, { key, value }: Publication, now: Millis): boolean {
    const changedAt = this.published.get(`${host.name} ${key}`)?.at(-1)?.at
    return changedAt !== now && readEntry(host, host.hostId, key)?.value === value
  }

  private recordChange(host: VirtualHost, member: Identity, key: string, now: Millis): void {
    const { name, hostId, generation } = member
    const entry = readEntry(host, hostId, key)
    if (entry === undefined) return
    const history = this.published.get(`${name} ${key}`) ?? []
    if (name === host.name) {
      history.push({ ...entry, at: now, generation })
      this.published.set(`${name} ${key}`, history)
      return
    }
    // A new generation may give its entries other versions.
    const update = history.findLast(
      (each) =>
        each.value === entry.value &&
        (each.generation === generation
          ? each.version <= entry.version
          : each.generation < generation),
    )
    if (update !== undefined)
      this.recorder.onEvent(
        { kind: 'fact', member, update: { key, published: update.at } },
        host,
        now,
      )
  }
}

function readEntry({ node }: VirtualHost, hostId: string, key: string) {
  const index = node?.table.indexOfHost(hostId) ?? NO_MEMBER
  if (node === undefined || index === NO_MEMBER) return undefined
  const entry = findMetadataEntry(node.table.metadata(index), key)
  return entry?.value ? { version: entry.version, value: readUtf8(entry.value) } : undefined
}
