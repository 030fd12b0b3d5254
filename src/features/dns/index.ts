/** Answers DNS queries for the cluster's services and nodes. */
import { splitValidAddress } from '../../agent/net/advertised-address.ts'
import type { Feature, Host } from '../../agent/feature.ts'
import type { Millis } from '../../base/machine.ts'
import { feature as servicesFeature } from '../services/index.ts'
import type { DnsZoneData } from './agent/names.ts'

/**
 * How long an agent that has found a peer still doubts what it knows of the others. After a restart of
 * both, that peer knows no service of an application host until the host has found it again. After a
 * cut, the others count as down until they have refuted that.
 */
const REJOIN_MS: Millis = 5000

export const feature: Feature = {
  async listen({ configuration, host: started, scope }) {
    const [host, port] = splitValidAddress(configuration.dns)
    const { openDns } = await import('./agent/server.ts')
    return openDns(scope, { host, port }, started.then(openZone))
  },
}

async function openZone(host: Host): Promise<DnsZoneData> {
  const { configuration, node, clock, scope, sources } = host
  const { catalogue } = sources.features.get(servicesFeature).services
  const hasStoredRing = node.record !== undefined
  let mayDeny = false
  scope.spawn(async () => {
    await catalogue.waitWhile(() => !catalogue.isComplete, Infinity, scope.signal)
    if (hasStoredRing || catalogue.nodes.length > 1) await scope.sleep(REJOIN_MS)
    mayDeny = true
  })
  let lastCutOffAt = -Infinity
  await catalogue.warmedUp
  return {
    zone: configuration.dnsZone.toLowerCase(),
    getInstances: (service) => catalogue.getInstances(service),
    getNodeHost: (name, dc) => catalogue.getNodeHost(name, dc),
    isComplete: () => mayDeny && catalogue.isComplete,
    isCutOff() {
      const now = clock.now()
      if (node.isCutOff(now)) lastCutOffAt = now
      return now - lastCutOffAt < REJOIN_MS
    },
    getSelf: () => catalogue.self,
  }
}
