/** Checks that after the final quiet period, only a node with a link that is still cut reports one. */
import { BROKEN_LINKS_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { SELF } from '../../src/gossip/table/members.ts'
import { findMetadataEntry } from '../../src/gossip/wire/metadata-set.ts'
import type { VirtualHost } from '../engine/host.ts'
import { isUndependable, LastingCuts } from '../engine/lasting-cuts.ts'
import { findLiveNodes } from './agreement.ts'
import type { Check } from './check.ts'
import type { CheckContext } from './check-context.ts'

export class HealedLinksCheck implements Check {
  readonly name = 'links'
  private readonly context: CheckContext

  constructor(context: CheckContext) {
    this.context = context
  }

  onEnd(hosts: readonly VirtualHost[]): void {
    const cuts = new LastingCuts(hosts, this.context.scenario.links, isUndependable)
    for (const { host, table } of findLiveNodes(hosts)) {
      const report = findMetadataEntry(table.metadata(SELF), BROKEN_LINKS_METADATA_KEY)?.value
      if (!report) continue
      if (cuts.touches(host))
        this.context.exemptions.allow('a link loses most packets for the whole run')
      else this.context.report(host, 'still reports a broken link')
    }
  }
}
