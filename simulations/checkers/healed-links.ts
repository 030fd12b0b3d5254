/** Checks that after the final quiet period, only a node with a link that is still cut reports one. */
import { BROKEN_LINKS_METADATA_KEY } from '../../src/base/metadata-keys.js'
import { SELF } from '../../src/gossip/table/members.js'
import { findMetadataEntry } from '../../src/gossip/wire/metadata-set.js'
import type { VirtualHost } from '../engine/host.js'
import { isUndependable, LastingCuts } from '../engine/lasting-cuts.js'
import { findLiveNodes } from './agreement.js'
import type { Check } from './check.js'
import type { CheckContext } from './check-context.js'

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
