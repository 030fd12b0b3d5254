/** Answers DNS queries for the cluster's services and nodes. */
import { splitValidAddress } from '../../agent/net/advertised-address.ts'
import type { Feature, Host } from '../../agent/feature.ts'
import { REJOIN_MS } from '../../reports/service-instances.ts'
import { feature as servicesFeature } from '../services/index.ts'
import type { DnsZoneData } from './agent/names.ts'

export const feature: Feature = {
  async listen({ configuration, host: started, scope }) {
    const [host, port] = splitValidAddress(configuration.dns)
    const { openDns } = await import('./agent/server.ts')
    return openDns(scope, { host, port }, started.then(openZone))
  },
}

async function openZone(host: Host): Promise<DnsZoneData> {
  const { configuration, node, clock, sources } = host
  const { catalogue } = sources.features.get(servicesFeature).services
  let lastCutOffAt = -Infinity
  await catalogue.warmedUp
  return {
    zone: configuration.dnsZone.toLowerCase(),
    getInstances: (service) => catalogue.getInstances(service),
    getNodeHost: (name, dc) => catalogue.getNodeHost(name, dc),
    isComplete: () => catalogue.isComplete,
    isCutOff() {
      const now = clock.now()
      if (node.isCutOff(now)) lastCutOffAt = now
      return now - lastCutOffAt < REJOIN_MS
    },
    getSelf: () => catalogue.self,
  }
}
