/**
 * `GET /v1/sd`: the metrics endpoints of all agents, in the format of Prometheus `http_sd`. Agents
 * that are down stay listed, so that Prometheus reports them through `up`.
 */
import { isLoopback, isSameHost, splitAddress } from '../../base/address.js'
import { known } from '../../base/assert.js'
import { SCHEME_FACT } from '../../client/address.js'
import type { GossipView } from '../../gossip/view.js'
import { apiOf } from './api-fact.js'

/** An `http_sd` target group with a single agent. */
interface ScrapeTarget {
  readonly targets: readonly string[]
  readonly labels: Readonly<Record<string, string>>
}

interface Asker {
  /** The scraper runs on this host, so it can reach agents that listen only on loopback. */
  readonly isNear: boolean
  /**
   * The scraper used HTTPS. All agents are then assumed to use HTTPS, even if their metadata omits
   * it.
   */
  readonly isSecure: boolean
}

export function scrapeTargets(
  { cluster, members }: Pick<GossipView, 'cluster' | 'members'>,
  { isNear, isSecure }: Asker,
): ScrapeTarget[] {
  const self = known(
    members.find((member) => member.self),
    'the local member',
  )
  return members
    .filter(({ gone }) => gone === null)
    .flatMap(({ name, address, dc, rack, facts }) => {
      const api = apiOf({ facts }) ?? ''
      const host = splitAddress(api)?.host
      const isHere = isNear && isSameHost(address, self.address)
      if (host === undefined || (isLoopback(host) && !isHere)) return []
      const isHttps = isSecure || facts.some(({ key }) => key === SCHEME_FACT)
      const scheme = isHttps ? { __scheme__: 'https' } : {}
      // The label is `agent`, because `node` is used by metrics that describe another node.
      return [{ targets: [api], labels: { cluster, agent: name, dc, rack, ...scheme } }]
    })
}
