/**
 * Checks that a node's view of a member originates from that member: the member existed, reached
 * this incarnation and version, and published exactly this metadata up to that version.
 */
import type { MetadataEntry } from '../../src/gossip/wire/metadata-set.ts'
import type { Identity } from '../../src/gossip/identity.ts'
import { isGone } from '../../src/gossip/precedence.ts'
import { FORGOTTEN_INCARNATION } from '../../src/gossip/table/forgotten.ts'
import { SELF, type MemberSnapshot } from '../../src/gossip/table/members.ts'
import type { VirtualHost } from '../engine/host.ts'
import { formatMemberEntry, type Check, type MemberChange } from './check.ts'
import type { CheckContext } from './check-context.ts'
import type { NodeInstance } from './ground-truth.ts'

export class ProvenanceCheck implements Check {
  readonly name = 'authority'
  private readonly context: CheckContext

  constructor(context: CheckContext) {
    this.context = context
  }

  onChange({ host, change: { row, before, after } }: MemberChange): void {
    if (row === SELF || after === null) return
    const instance = this.context.truth.findInstance(after.identity.tag)
    if (instance === undefined)
      return this.context.report(host, `believes in ${formatMemberEntry(after)}`)
    if (before?.identity !== after.identity) this.checkIdentity(host, after.identity, instance)
    const hasIncarnation = !isGone(after.state) || after.incarnation !== FORGOTTEN_INCARNATION
    if (
      (hasIncarnation && after.incarnation > instance.incarnation) ||
      after.version > instance.version
    ) {
      const { incarnation, version } = instance
      const actual = `incarnation ${incarnation}, version ${version}`
      this.context.report(
        host,
        `believes ${formatMemberEntry(after)}, which knows itself as ${actual}`,
      )
    }
    if (before?.version !== after.version) this.checkMetadata(host, row, after, instance)
  }

  private checkIdentity(host: VirtualHost, stored: Identity, { identity }: NodeInstance): void {
    const isSame =
      stored.hostId === identity.hostId &&
      stored.address === identity.address &&
      stored.name === identity.name &&
      stored.dc === identity.dc &&
      stored.rack === identity.rack &&
      stored.tokenDigest === identity.tokenDigest
    if (!isSame)
      this.context.report(host, `holds ${identity.name} for ${stored.name} at ${stored.address}`)
  }

  private checkMetadata(
    host: VirtualHost,
    index: number,
    after: MemberSnapshot,
    instance: NodeInstance,
  ): void {
    const stored = host.node?.table.metadata(index) ?? []
    for (const entry of stored) {
      if (!isSameEntry(instance.published.get(entry.version), entry))
        this.context.report(
          host,
          `holds ${entry.key} of ${instance.identity.name}, never published so`,
        )
    }
    for (const entry of instance.metadata) {
      if (entry.version > after.version || stored.some((other) => isSameEntry(other, entry)))
        continue
      const versionText = `at version ${after.version} of ${instance.identity.name}`
      this.context.report(host, `lacks ${entry.key} (version ${entry.version}) ${versionText}`)
    }
  }
}

function isSameEntry(a: MetadataEntry | undefined, b: MetadataEntry): boolean {
  if (a?.version !== b.version || a.key !== b.key) return false
  if (a.value === null || b.value === null) return a.value === b.value
  const other = b.value
  return a.value.length === other.length && a.value.every((byte, i) => byte === other[i])
}
