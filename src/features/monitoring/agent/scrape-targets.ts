/**
 * `GET /v1/sd`: the metrics endpoints of all agents, in the format of Prometheus `http_sd`. Agents
 * that are down stay listed, so that Prometheus reports them through `up`.
 */
import { SCHEME_METADATA_KEY } from '../../../base/metadata-keys.ts'
import { isLoopback, isSameHost, splitAddress } from '../../../base/address.ts'
import { assertDefined } from '../../../base/assert.ts'
import { findBuild } from '../../../reports/build-info.ts'
import { describeCluster } from '../../../reports/cluster-description.ts'
import type { RingView } from '../../../reports/ring-view.ts'
import type { GossipView, MemberView } from '../../../gossip/view.ts'
import { getMemberApiAddress } from '../../../agent/api/api-metadata.ts'

/** An `http_sd` target group with a single agent. */
interface ScrapeTarget {
  readonly targets: readonly string[]
  readonly labels: Readonly<Record<string, string>>
}

interface ScraperInfo {
  /** The scraper runs on this host, so it can reach agents that listen only on loopback. */
  readonly isLocal: boolean
  /** The scraper used HTTPS. */
  readonly isSecure: boolean
}

export function listScrapeTargets(
  view: GossipView,
  ring: RingView,
  { isLocal, isSecure }: ScraperInfo,
): ScrapeTarget[] {
  const { cluster, members } = view
  const self = assertDefined(
    members.find((member) => member.self),
    'the local member',
  )
  const metadataByHost = new Map(members.map(({ hostId, facts }) => [hostId, facts]))
  return describeCluster(view, ring)
    .nodes.filter(({ state }) => state !== 'left')
    .flatMap(({ hostId, name, address, dc, rack }) => {
      const facts = metadataByHost.get(hostId) ?? []
      const api = getMemberApiAddress({ facts }) ?? ''
      const host = splitAddress(api)?.host
      const isOnScraperHost = isLocal && isSameHost(address, self.address)
      if (host === undefined || (isLoopback(host) && !isOnScraperHost)) return []
      const scheme = getSchemeLabel({ facts }, isSecure)
      // The label is `agent`, because `node` is used by metrics that describe another node.
      return [{ targets: [api], labels: { cluster, agent: name, dc, rack, ...scheme } }]
    })
}

/**
 * An agent that gossips its build also gossips whether it uses HTTPS. An older one may not, and is
 * assumed to use the same scheme as the scraper.
 */
function getSchemeLabel(
  member: Pick<MemberView, 'facts'>,
  isScraperSecure: boolean,
): ScrapeTarget['labels'] {
  if (member.facts.some(({ key }) => key === SCHEME_METADATA_KEY)) return { __scheme__: 'https' }
  if (!isScraperSecure) return {}
  return { __scheme__: findBuild(member) === null ? 'https' : 'http' }
}
