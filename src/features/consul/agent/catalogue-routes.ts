/** Consul's `catalog` and `health` routes, which cover the whole cluster and can block. */
import { HttpResponse } from '../../../agent/api/http-response.ts'
import type { Millis } from '../../../base/machine.ts'
import type { DetailedServiceInstance } from '../../../reports/service-instances.ts'
import type { IndexScope } from '../../services/agent/catalogue-indexes.ts'
import type { CatalogueNode } from '../../services/agent/catalogue-members.ts'
import { blockingQueryHeaders, ConsulError, textResponse } from './call.ts'
import { QUERY_PARAMETERS } from './fields.ts'
import { formatWithChecks } from './private-output.ts'
import {
  aggregateStatus,
  renderCatalogEntry,
  renderNode,
  renderNodeChecks,
  renderService,
  renderServiceChecks,
  type ConsulCheck,
} from './responses.ts'
import type { DiscoveryRequest, DiscoveryRoute, DiscoveryRoutes } from './route.ts'

/** The same limits for blocking queries as in Consul. */
export const MAX_BLOCKING_WAIT_MS: Millis = 600_000
const DEFAULT_BLOCKING_WAIT_MS: Millis = 300_000

const CHECK_STATES = ['any', 'passing', 'warning', 'critical', 'unknown']

/** A node, and those of its instances that match the query. */
interface NodeEntry {
  readonly node: CatalogueNode
  readonly instances: readonly DetailedServiceInstance[]
}

/** What matches the query's filters. A route asks only for what it shows. */
interface Selection {
  readonly listNodes: () => CatalogueNode[]
  readonly listEntries: () => NodeEntry[]
  readonly findEntry: (nameOrId: string) => NodeEntry | undefined
}

export const CATALOGUE_ROUTES: DiscoveryRoutes = {
  'catalog/datacenters': blockingQuery(
    'datacenters',
    (_selection, { catalogue }) => catalogue.self.dcs,
  ),
  'catalog/nodes': blockingQuery('everything', ({ listNodes }) => listNodes().map(renderNode)),
  'catalog/node/NODE': blockingQuery('node', ({ findEntry }, { argument }) => {
    const entry = findEntry(argument)
    if (entry === undefined) return null
    const services = entry.instances.map((each) => [each.id, renderService(each)] as const)
    return { Node: renderNode(entry.node), Services: Object.fromEntries(services) }
  }),
  'catalog/node-services/NODE': blockingQuery('node', ({ findEntry }, { argument }) => {
    const entry = findEntry(argument)
    return entry
      ? { Node: renderNode(entry.node), Services: entry.instances.map(renderService) }
      : null
  }),
  'catalog/services': blockingQuery('services', ({ listEntries }) => {
    const byName = Map.groupBy(
      listEntries().flatMap(({ instances }) => instances),
      ({ name }) => name,
    )
    return Object.fromEntries(
      [...byName].map(([name, instances]) => [
        name,
        [...new Set(instances.flatMap(({ tags }) => tags))],
      ]),
    )
  }),
  'catalog/service/NAME': blockingQuery('service', ({ listEntries }) =>
    listEntries().flatMap(({ node, instances }) =>
      instances.map((each) => renderCatalogEntry(node, each)),
    ),
  ),
  'health/service/NAME': blockingQuery('service', ({ listEntries }) =>
    listEntries().flatMap(({ node, instances }) =>
      instances.map((instance) => ({
        Node: renderNode(node),
        Service: renderService(instance),
        Checks: renderChecks({ node, instances: [instance] }),
      })),
    ),
  ),
  'health/checks/NAME': blockingQuery('service', ({ listEntries }) =>
    listEntries().flatMap(({ node, instances }) =>
      instances.flatMap((each) => renderServiceChecks(node, each)),
    ),
  ),
  'health/node/NODE': blockingQuery('node', ({ findEntry }, { argument }) => {
    const entry = findEntry(argument)
    return entry ? renderChecks(entry) : []
  }),
  'health/state/STATE': blockingQuery('everything', ({ listEntries }, { argument: state }) => {
    if (!CHECK_STATES.includes(state))
      throw new ConsulError(400, `Invalid state: expected one of ${CHECK_STATES.join(', ')}`)
    return listEntries()
      .flatMap(renderChecks)
      .filter(({ Status }) => state === 'any' || Status === state)
  }),
}

/** What a route shows. `service` and `node` mean the one that the path names. */
type Subject = 'service' | 'node' | 'services' | 'datacenters' | 'everything'

/** Creates a route that waits for a change if the client already has the current index. */
function blockingQuery(
  subject: Subject,
  render: (selection: Selection, request: DiscoveryRequest) => unknown,
): DiscoveryRoute {
  const handle = async (request: DiscoveryRequest): Promise<HttpResponse> => {
    const { call, argument, catalogue, getParameter } = request
    await catalogue.warmedUp
    const dc = getParameter(QUERY_PARAMETERS.dc)
    if (dc && !catalogue.self.dcs.includes(dc))
      throw new ConsulError(
        500,
        `No path to datacenter ${dc}. Known datacenters: ${catalogue.self.dcs.join(', ')}`,
      )
    const service = subject === 'service' ? argument : undefined
    const scope: IndexScope =
      service !== undefined ? { service } : subject === 'services' ? subject : 'everything'
    const index = getParameter(QUERY_PARAMETERS.index)
    const waitMs = Math.min(
      Math.ceil(getParameter(QUERY_PARAMETERS.wait) ?? 0) || DEFAULT_BLOCKING_WAIT_MS,
      MAX_BLOCKING_WAIT_MS,
    )
    const isUnknown = (): boolean =>
      !catalogue.isComplete && isDenial(subject, select(request, service), argument)
    // An index issued by another agent is not comparable, so any other gets an immediate response.
    if (index === catalogue.getIndex(scope))
      await catalogue.waitForChange(scope, waitMs, call.signal)
    else if (index) await catalogue.waitWhile(isUnknown, waitMs, call.signal)
    const isList = subject === 'services' || subject === 'everything'
    await catalogue.awaitRejoin(() => isList || isUnknown(), call.signal)
    if (isUnknown()) return textResponse(503, 'This agent has not synchronized with a peer yet')
    catalogue.flushChanges()
    const body = render(select(request, service), request)
    const headers = blockingQueryHeaders(catalogue.getIndex(scope))
    return new HttpResponse(200, await formatWithChecks(call, body), headers)
  }
  return { parameters: ['index', 'wait', 'tag', 'passing', 'near'], handle }
}

/**
 * Whether a response would tell its client that its subject is gone. A list of the whole cluster
 * does so if it has only this agent's own instances.
 */
function isDenial(subject: Subject, selection: Selection, argument: string): boolean {
  if (subject === 'datacenters') return false
  if (subject === 'node') return selection.findEntry(argument) === undefined
  return !selection
    .listEntries()
    .some(({ node, instances }) => instances.length > 0 && (subject === 'service' || !node.isSelf))
}

/**
 * Applies the query's filters. The order is stable, because Traefik matches the instances in
 * successive responses by position.
 *
 * @param service the only service to include
 */
function select({ call, catalogue, getParameter }: DiscoveryRequest, service?: string): Selection {
  const dc = getParameter(QUERY_PARAMETERS.dc)
  const tags = call.query.getAll('tag').filter((tag) => tag !== '')
  const onlyPassing = getParameter(QUERY_PARAMETERS.passing) === true
  const matches = (node: CatalogueNode, instance: DetailedServiceInstance): boolean =>
    tags.every((tag) => instance.tags.some((each) => equalsIgnoreCase(each, tag))) &&
    (!onlyPassing || aggregateStatus(renderChecks({ node, instances: [instance] })) === 'passing')
  const byHost =
    service === undefined
      ? undefined
      : Map.groupBy(catalogue.getInstances(service), ({ hostId }) => hostId)
  const listNodes = (): CatalogueNode[] =>
    sortNodes(catalogue.nodes, getParameter(QUERY_PARAMETERS.near)).filter(
      (node) => !dc || node.dc === dc,
    )
  const toEntry = (node: CatalogueNode): NodeEntry => ({
    node,
    instances: (byHost ? (byHost.get(node.hostId) ?? []) : catalogue.getNodeInstances(node.hostId))
      .filter((instance) => matches(node, instance))
      .sort((a, b) => compareText(a.id, b.id)),
  })
  return {
    listNodes,
    listEntries: () => listNodes().map(toEntry),
    findEntry(nameOrId) {
      const node = findNode(listNodes(), nameOrId)
      return node && toEntry(node)
    },
  }
}

/**
 * Sorts by name or, if `near` names a node, by distance from it. Nodes at the same distance start
 * after that node's name, so that clients on different nodes prefer different instances.
 */
function sortNodes(nodes: readonly CatalogueNode[], near: string | undefined): CatalogueNode[] {
  const sorted = [...nodes].sort(
    (a, b) => compareText(a.name, b.name) || compareText(a.hostId, b.hostId),
  )
  const position = sorted.findIndex(({ name, isSelf }) =>
    near === '_agent' ? isSelf : name === near,
  )
  const origin = sorted[position]
  if (origin === undefined) return sorted
  const getDistance = ({ dc, rack }: CatalogueNode): number =>
    dc !== origin.dc ? 2 : rack !== origin.rack ? 1 : 0
  const rotated = [...sorted.slice(position), ...sorted.slice(0, position)]
  return rotated.sort((a, b) => getDistance(a) - getDistance(b))
}

/** Finds a node by name or ID. A live node takes precedence over a down one with the same name. */
function findNode(nodes: readonly CatalogueNode[], nameOrId: string): CatalogueNode | undefined {
  const found = nodes.filter(
    ({ name, hostId }) => equalsIgnoreCase(name, nameOrId) || hostId === nameOrId,
  )
  return found.find(({ isDown }) => !isDown) ?? found[0]
}

function renderChecks({ node, instances }: NodeEntry): ConsulCheck[] {
  return [
    ...renderNodeChecks(node),
    ...instances.flatMap((each) => renderServiceChecks(node, each)),
  ]
}

function compareText(a: string, b: string): number {
  return a < b ? -1 : Number(a > b)
}

/** Consul matches names and tags case-insensitively. */
function equalsIgnoreCase(a: string, b: string): boolean {
  return a.toLowerCase() === b.toLowerCase()
}
