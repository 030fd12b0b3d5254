/**
 * Checks that a node's view of a member originates from that member: the member existed, reached
 * this incarnation and version, and published exactly this metadata up to that version.
 */
import type { MetadataEntry } from '../../src/gossip/wire/metadata-set.js'
import type { Identity } from '../../src/gossip/identity.js'
import { SELF, type MemberSnapshot } from '../../src/gossip/table/members.js'
import type { VirtualHost } from '../host.js'
import { inWords, type Check, type RowChange } from './check.js'
import type { CheckContext } from './check-context.js'
import type { Instance } from './truth.js'

export class Authority implements Check {
  readonly name = 'authority'
  private readonly context: CheckContext

  constructor(context: CheckContext) {
    this.context = context
  }

  changed({ host, change: { row, before, after } }: RowChange): void {
    if (row === SELF || after === null) return
    const instance = this.context.truth.of(after.identity.tag)
    if (instance === undefined) return this.context.report(host, `believes in ${inWords(after)}`)
    if (before?.identity !== after.identity) this.sameIdentity(host, after.identity, instance)
    if (after.incarnation > instance.incarnation || after.version > instance.version) {
      const { incarnation, version } = instance
      const own = `incarnation ${incarnation}, version ${version}`
      this.context.report(host, `believes ${inWords(after)}, which knows itself as ${own}`)
    }
    if (before?.version !== after.version) this.sameFacts(host, row, after, instance)
  }

  private sameIdentity(host: VirtualHost, held: Identity, { identity }: Instance): void {
    const same =
      held.hostId === identity.hostId &&
      held.address === identity.address &&
      held.name === identity.name &&
      held.dc === identity.dc &&
      held.rack === identity.rack &&
      held.tokenDigest === identity.tokenDigest
    if (!same)
      this.context.report(host, `holds ${identity.name} for ${held.name} at ${held.address}`)
  }

  private sameFacts(
    host: VirtualHost,
    row: number,
    after: MemberSnapshot,
    instance: Instance,
  ): void {
    const held = host.node?.table.facts(row) ?? []
    for (const fact of held) {
      if (!equal(instance.published.get(fact.version), fact))
        this.context.report(
          host,
          `holds ${fact.key} of ${instance.identity.name}, never published so`,
        )
    }
    for (const fact of instance.facts) {
      if (fact.version > after.version || held.some((other) => equal(other, fact))) continue
      const where = `at version ${after.version} of ${instance.identity.name}`
      this.context.report(host, `lacks ${fact.key} (version ${fact.version}) ${where}`)
    }
  }
}

function equal(a: MetadataEntry | undefined, b: MetadataEntry): boolean {
  if (a?.version !== b.version || a.key !== b.key) return false
  if (a.value === null || b.value === null) return a.value === b.value
  const other = b.value
  return a.value.length === other.length && a.value.every((byte, i) => byte === other[i])
}
