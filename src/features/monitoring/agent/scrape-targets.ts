/**
 * `GET /v1/sd`: the metrics endpoints of all agents, in the format of Prometheus `http_sd`. Agents
 * that are down stay listed, so that Prometheus reports them through `up`.
 */
import { isLoopback, isSameHost, splitAddress } from '../../../base/address.js'
import { assertDefined } from '../../../base/assert.js'
import { SCHEME_METADATA_KEY } from '../../../client/address.js'
import type { GossipView } from '../../../gossip/view.js'
import { getMemberApiAddress } from '../../../agent/api/api-metadata.js'

/** An `http_sd` target group with a single agent. */
interface ScrapeTarget {
  readonly targets: readonly string[]
  readonly labels: Readonly<Record<string, string>>
}

interface ScraperInfo {
  /** The scraper runs on this host, so it can reach agents that listen only on loopback. */
  readonly isNear: boolean
  /**
   * The scraper used HTTPS. All agents are then assumed to use HTTPS, even if their metadata omits
   * it.
   */
  readonly isSecure: boolean
}

export function listScrapeTargets(
  { cluster, members }: Pick<GossipView, 'cluster' | 'members'>,
  { isNear, isSecure }: ScraperInfo,
): ScrapeTarget[] {
  const self = assertDefined(
    members.find((member) => member.self),
    'the local member',
  )
  return members
    .filter(({ gone }) => gone === null)
    .flatMap(({ name, address, dc, rack, facts }) => {
      const api = getMemberApiAddress({ facts }) ?? ''
      const host = splitAddress(api)?.host
      const isOnScraperHost = isNear && isSameHost(address, self.address)
      if (host === undefined || (isLoopback(host) && !isOnScraperHost)) return []
      const isHttps = isSecure || facts.some(({ key }) => key === SCHEME_METADATA_KEY)
      const scheme = isHttps ? { __scheme__: 'https' } : {}
      // The label is `agent`, because `node` is used by metrics that describe another node.
      return [{ targets: [api], labels: { cluster, agent: name, dc, rack, ...scheme } }]
    })
}
