/**
 * Checks that a node's view of a member originates from that member: the member existed, reached
 * this incarnation and version, and published exactly this metadata up to that version.
 */
import type { MetadataEntry } from '../../src/gossip/wire/metadata-set.js'
import type { Identity } from '../../src/gossip/identity.js'
import { SELF, type MemberSnapshot } from '../../src/gossip/table/members.js'
import type { VirtualHost } from '../host.js'
import { formatMemberEntry, type Check, type MemberChange } from './check.js'
import type { CheckContext } from './check-context.js'
import type { NodeInstance } from './ground-truth.js'

export class ProvenanceCheck implements Check {
  readonly name = 'authority'
  private readonly context: CheckContext

  constructor(context: CheckContext) {
    this.context = context
  }

  changed({ host, change: { row, before, after } }: MemberChange): void {
    if (row === SELF || after === null) return
    const instance = this.context.truth.findInstance(after.identity.tag)
    if (instance === undefined)
      return this.context.report(host, `believes in ${formatMemberEntry(after)}`)
    if (before?.identity !== after.identity) this.checkIdentity(host, after.identity, instance)
    if (after.incarnation > instance.incarnation || after.version > instance.version) {
      const { incarnation, version } = instance
      const own = `incarnation ${incarnation}, version ${version}`
      this.context.report(
        host,
        `believes ${formatMemberEntry(after)}, which knows itself as ${own}`,
      )
    }
    if (before?.version !== after.version) this.checkMetadata(host, row, after, instance)
  }

  private checkIdentity(host: VirtualHost, stored: Identity, { identity }: NodeInstance): void {
    const same =
      stored.hostId === identity.hostId &&
      stored.address === identity.address &&
      stored.name === identity.name &&
      stored.dc === identity.dc &&
      stored.rack === identity.rack &&
      stored.tokenDigest === identity.tokenDigest
    if (!same)
      this.context.report(host, `holds ${identity.name} for ${stored.name} at ${stored.address}`)
  }

  private checkMetadata(
    host: VirtualHost,
    row: number,
    after: MemberSnapshot,
    instance: NodeInstance,
  ): void {
    const stored = host.node?.table.metadata(row) ?? []
    for (const fact of stored) {
      if (!isSameEntry(instance.published.get(fact.version), fact))
        this.context.report(
          host,
          `holds ${fact.key} of ${instance.identity.name}, never published so`,
        )
    }
    for (const fact of instance.facts) {
      if (fact.version > after.version || stored.some((other) => isSameEntry(other, fact))) continue
      const where = `at version ${after.version} of ${instance.identity.name}`
      this.context.report(host, `lacks ${fact.key} (version ${fact.version}) ${where}`)
    }
  }
}

function isSameEntry(a: MetadataEntry | undefined, b: MetadataEntry): boolean {
  if (a?.version !== b.version || a.key !== b.key) return false
  if (a.value === null || b.value === null) return a.value === b.value
  const other = b.value
  return a.value.length === other.length && a.value.every((byte, i) => byte === other[i])
}
