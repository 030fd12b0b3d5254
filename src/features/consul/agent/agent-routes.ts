/** Consul's read-only `agent` and `status` routes, which describe the local agent. */
import { createHash } from 'node:crypto'
import { HttpResponse } from '../../../agent/api/http-response.ts'
import type { DetailedServiceInstance } from '../../../reports/service-instances.ts'
import type { CatalogueNode } from '../../services/agent/catalogue-members.ts'
import { ConsulError, MIN_SESSION_TTL_MS, textResponse } from './call.ts'
import { NANOS_PER_MS } from './duration.ts'
import { QUERY_PARAMETERS } from './fields.ts'
import { formatWithChecks } from './private-output.ts'
import {
  aggregateStatus,
  renderMember,
  renderNodeMaintenance,
  renderService,
  renderServiceChecks,
} from './responses.ts'
import type { DiscoveryRequest, DiscoveryRoute, DiscoveryRoutes } from './route.ts'

/** The version of Consul with which this API is compared. Clients choose features by it. */
const CONSUL_VERSION = '1.7.3'
const CONTENT_HASH_DIGITS = 16

/** Load balancers use the `agent/health` routes as health checks, so the status code matters. */
const HTTP_STATUS_BY_HEALTH = { passing: 200, warning: 429, critical: 503, maintenance: 503 }

interface LocalCatalogue {
  readonly node: CatalogueNode
  readonly instances: readonly DetailedServiceInstance[]
}

export const AGENT_ROUTES: DiscoveryRoutes = {
  // There is no leader. Clients ask to learn whether queries will be answered, which each agent
  // does by itself.
  'status/leader': localQuery(({ node }) => node.address),
  'status/peers': localQuery(({ node }) => [node.address]),
  'agent/self': localQuery(({ node }) => ({
    Config: {
      Datacenter: node.dc,
      NodeName: node.name,
      NodeID: node.hostId,
      Server: false,
      Version: CONSUL_VERSION,
      Revision: 'murmuration',
      SessionTTLMin: MIN_SESSION_TTL_MS * NANOS_PER_MS,
    },
    DebugConfig: {},
    Member: renderMember(node),
    Meta: {},
  })),
  'agent/members': localQuery((_local, { catalogue }) => catalogue.nodes.map(renderMember)),
  'agent/services': localQuery(({ instances }) =>
    Object.fromEntries(instances.map((instance) => [instance.id, renderService(instance)])),
  ),
  'agent/service/ID': localQuery(({ instances }, { argument }) => {
    const instance = instances.find(({ id }) => id === argument)
    if (instance === undefined) throw unknownServiceError(argument)
    const service = renderService(instance)
    const hash = createHash('sha256').update(JSON.stringify(service)).digest('hex')
    return { ...service, ContentHash: hash.slice(0, CONTENT_HASH_DIGITS) }
  }),
  'agent/checks': localQuery((local) =>
    Object.fromEntries(renderLocalChecks(local).map((check) => [check.CheckID, check])),
  ),
  'agent/health/service/id/ID': localHealthQuery('id'),
  'agent/health/service/name/NAME': localHealthQuery('name'),
}

export function unknownServiceError(id: string): ConsulError {
  return new ConsulError(404, `Unknown service ID ${JSON.stringify(id)}`)
}

function localQuery(
  render: (local: LocalCatalogue, request: DiscoveryRequest) => unknown,
): DiscoveryRoute {
  return {
    parameters: [],
    handle: async (request) =>
      new HttpResponse(
        200,
        await formatWithChecks(request.call, render(getLocalCatalogue(request), request)),
      ),
  }
}

/** Creates a route that reports the health of the local instances with a given ID or name. */
function localHealthQuery(key: 'id' | 'name'): DiscoveryRoute {
  const handle = async (request: DiscoveryRequest): Promise<HttpResponse> => {
    const { call, argument, getParameter } = request
    const { node, instances } = getLocalCatalogue(request)
    const entries = instances
      .filter((instance) => instance[key] === argument)
      .map((instance) => {
        const Checks = renderLocalChecks({ node, instances: [instance] })
        return {
          AggregatedStatus: aggregateStatus(Checks),
          Service: renderService(instance),
          Checks,
        }
      })
    const health = aggregateStatus(entries.flatMap(({ Checks }) => Checks))
    const status = entries.length === 0 ? 404 : HTTP_STATUS_BY_HEALTH[health]
    if (getParameter(QUERY_PARAMETERS.format) === 'text')
      return textResponse(status, status === 404 ? `Unknown service ${argument}` : health)
    const missing = { AggregatedStatus: 'critical', Service: null, Checks: null }
    return new HttpResponse(
      status,
      await formatWithChecks(call, key === 'name' ? entries : (entries[0] ?? missing)),
    )
  }
  return { parameters: ['format'], handle }
}

function getLocalCatalogue({ catalogue }: DiscoveryRequest): LocalCatalogue {
  const node = catalogue.nodes.find(({ isSelf }) => isSelf)
  if (node === undefined) throw new ConsulError(500, 'This agent has left the cluster.')
  return { node, instances: catalogue.getNodeInstances(node.hostId) }
}

function renderLocalChecks({ node, instances }: LocalCatalogue) {
  return [
    ...renderNodeMaintenance(node),
    ...instances.flatMap((each) => renderServiceChecks(node, each)),
  ]
}
