/**
 * `GET /v1/sd`: where the metrics of all agents are, as Prometheus' `http_sd` reads it. Those that are
 * down stay in it: that a target does not answer is what its `up` is for.
 */
import { isLoopback, isSameHost, splitAddress } from '../../base/address.js'
import { known } from '../../base/assert.js'
import { SCHEME_FACT } from '../../client/address.js'
import type { GossipView } from '../../gossip/view.js'
import { apiOf } from './api-fact.js'

/** A group of `http_sd`, here of one agent. */
interface ScrapeTarget {
  readonly targets: readonly string[]
  readonly labels: Readonly<Record<string, string>>
}

interface Asker {
  /** It asks from this host, so it reaches agents that listen on loopback alone. */
  readonly isNear: boolean
  /** Over HTTPS: then all agents are taken to speak it, also those that do not say so. */
  readonly isSecure: boolean
}

export function scrapeTargets(
  { cluster, members }: Pick<GossipView, 'cluster' | 'members'>,
  { isNear, isSecure }: Asker,
): ScrapeTarget[] {
  const self = known(
    members.find((member) => member.self),
    'oneself among the members',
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
      // Not `node`, which is a label of metrics that tell of another one.
      return [{ targets: [api], labels: { cluster, agent: name, dc, rack, ...scheme } }]
    })
}
