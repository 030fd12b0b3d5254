/** Answers DNS queries for the cluster's services and nodes. */
import { splitValidAddress } from '../../agent/net/advertised-address.ts'
import type { Feature } from '../../agent/feature.ts'
import { feature as servicesFeature } from '../services/index.ts'

export const feature: Feature = {
  async listen({ configuration, host: started, scope }) {
    const zoneData = started.then(async ({ sources }) => {
      const { catalogue } = sources.features.get(servicesFeature).services
      await catalogue.warmedUp
      return {
        zone: configuration.dnsZone.toLowerCase(),
        getInstances: (service: string) => catalogue.getInstances(service),
        getNodeHost: (node: string, dc?: string) => catalogue.getNodeHost(node, dc),
        isComplete: () => catalogue.isComplete,
        getSelf: () => catalogue.self,
      }
    })
    const [host, port] = splitValidAddress(configuration.dns)
    const { openDns } = await import('./agent/server.ts')
    return openDns(scope, { host, port }, zoneData)
  },
}
