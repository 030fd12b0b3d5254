/** Renders nodes, services and checks as the JSON objects of Consul's API. */
import { splitAddress } from '../../../base/address.ts'
import { hasCheckOutput, isCheckOutput } from '../../../reports/check-output.ts'
import type { CheckStatus } from '../../../reports/metadata/service-health-metadata.ts'
import type { DetailedServiceInstance } from '../../../reports/service-instances.ts'
import type { ServiceOptions } from '../../../reports/metadata/service-metadata.ts'
import type { CatalogueNode } from '../../services/agent/catalogue-members.ts'

export const DEFAULT_SERVICE_OPTIONS: ServiceOptions = {
  weights: { passing: 1, warning: 1 },
  taggedAddresses: [],
  enableTagOverride: false,
}

/** The IDs, or their prefixes, of the checks that the agent adds. The first three are Consul's. */
const NODE_LIVENESS_CHECK = 'serfHealth'
export const NODE_MAINTENANCE_CHECK = '_node_maintenance'
export const SERVICE_MAINTENANCE_PREFIX = '_service_maintenance:'
const SERVICE_STATE_PREFIX = '_service_state:'

/** Serf's numbers for the states of a member. */
const MEMBER_ALIVE = 1
const MEMBER_FAILED = 4
/** Java clients require these fields. The agent does not speak Serf, so they are zero. */
const SERF_VERSIONS = {
  ProtocolMin: 0,
  ProtocolMax: 0,
  ProtocolCur: 0,
  DelegateMin: 0,
  DelegateMax: 0,
  DelegateCur: 0,
}

/** JSON omits a symbol. */
export const HAS_CHECK_OUTPUT = Symbol('hasCheckOutput')

export interface ConsulCheck {
  readonly Node: string
  readonly CheckID: string
  readonly Name: string
  readonly Status: CheckStatus
  readonly Notes: string
  readonly Output: string
  /** Whether `Output` is withheld from other users. */
  readonly [HAS_CHECK_OUTPUT]?: boolean
  readonly ServiceID: string
  readonly ServiceName: string
  readonly ServiceTags: readonly string[]
  readonly Type: string
}

export function isReservedCheckId(id: string): boolean {
  return (
    [NODE_LIVENESS_CHECK, NODE_MAINTENANCE_CHECK].includes(id) ||
    [SERVICE_MAINTENANCE_PREFIX, SERVICE_STATE_PREFIX].some((prefix) => id.startsWith(prefix))
  )
}

export function renderNode({ hostId, name, address, dc }: CatalogueNode) {
  const { host = '' } = splitAddress(address) ?? {}
  return {
    ID: hostId,
    Node: name,
    Address: host,
    Datacenter: dc,
    TaggedAddresses: { lan: host, wan: host },
    Meta: {},
  }
}

export function renderMember({ hostId, name, address, dc, isDown }: CatalogueNode) {
  const { host = '', port = 0 } = splitAddress(address) ?? {}
  return {
    Name: name,
    Addr: host,
    Port: port,
    Tags: { dc, id: hostId, role: 'node' },
    Status: isDown ? MEMBER_FAILED : MEMBER_ALIVE,
    ...SERF_VERSIONS,
  }
}

export function renderService(instance: DetailedServiceInstance) {
  const { weights, taggedAddresses, enableTagOverride } =
    instance.options ?? DEFAULT_SERVICE_OPTIONS
  return {
    ID: instance.id,
    Service: instance.name,
    Address: instance.host,
    Port: instance.port,
    Tags: instance.tags,
    Meta: Object.fromEntries(instance.texts),
    Weights: { Passing: weights.passing, Warning: weights.warning },
    EnableTagOverride: enableTagOverride,
    TaggedAddresses: Object.fromEntries(
      taggedAddresses.map(({ tag, host, port }) => [tag, { Address: host, Port: port }]),
    ),
  }
}

/** An entry of `catalog/service`, which flattens the node and the service into one object. */
export function renderCatalogEntry(node: CatalogueNode, instance: DetailedServiceInstance) {
  const service = renderService(instance)
  return {
    ...renderNode(node),
    NodeMeta: {},
    ServiceKind: '',
    ServiceID: service.ID,
    ServiceName: service.Service,
    ServiceAddress: service.Address,
    ServicePort: service.Port,
    ServiceTags: service.Tags,
    ServiceMeta: service.Meta,
    ServiceWeights: service.Weights,
    ServiceEnableTagOverride: service.EnableTagOverride,
    ServiceTaggedAddresses: service.TaggedAddresses,
  }
}

/** Returns the node's liveness check, and its maintenance check if there is one. */
export function renderNodeChecks(node: CatalogueNode): ConsulCheck[] {
  const liveness: ConsulCheck = {
    ...createNodeCheck(node.name),
    CheckID: NODE_LIVENESS_CHECK,
    Name: 'Serf Health Status',
    Status: node.isDown ? 'critical' : 'passing',
    Output: node.isDown ? 'The agent is down' : 'The agent is up',
  }
  return [liveness, ...renderNodeMaintenance(node)]
}

export function renderNodeMaintenance({ name, maintenance }: CatalogueNode): ConsulCheck[] {
  if (maintenance === undefined) return []
  const check = { CheckID: NODE_MAINTENANCE_CHECK, Name: 'Node Maintenance Mode' }
  return [{ ...createNodeCheck(name), ...check, Notes: maintenance, Type: 'maintenance' }]
}

/**
 * Returns an instance's checks. Some check is critical whenever the instance is not up, so that
 * clients which look only at checks agree with the agent. A service without named checks has one
 * that shows its state.
 */
export function renderServiceChecks(
  node: CatalogueNode,
  instance: DetailedServiceInstance,
): ConsulCheck[] {
  const { id, name, state, words } = instance
  const template: ConsulCheck = {
    ...createNodeCheck(node.name),
    Name: `Service '${name}' check`,
    ServiceID: id,
    ServiceName: name,
    ServiceTags: instance.tags,
  }
  const checks = (instance.checks ?? []).map((check): ConsulCheck => ({
    ...template,
    CheckID: check.id,
    Name: check.name || template.Name,
    Status: check.status,
    Notes: check.notes,
    Output: check.output,
    [HAS_CHECK_OUTPUT]: isCheckOutput(check.output, check),
    Type: check.type,
  }))
  if (instance.isInMaintenance)
    checks.unshift({
      ...template,
      CheckID: `${SERVICE_MAINTENANCE_PREFIX}${id}`,
      Name: 'Service Maintenance Mode',
      Notes: words,
      Type: 'maintenance',
    })
  const stateCheck: ConsulCheck = {
    ...template,
    Status: state === 'up' ? 'passing' : 'critical',
    Output: words || state,
    [HAS_CHECK_OUTPUT]: hasCheckOutput(instance),
  }
  if (checks.length === 0) return [{ ...stateCheck, CheckID: `service:${id}` }]
  const isExplained =
    state === 'up' ||
    node.maintenance !== undefined ||
    checks.some(({ Status }) => Status === 'critical')
  return isExplained
    ? checks
    : [...checks, { ...stateCheck, CheckID: `${SERVICE_STATE_PREFIX}${id}` }]
}

/** Returns the worst status of the checks. Maintenance ranks above all others. */
export function aggregateStatus(checks: readonly ConsulCheck[]): CheckStatus | 'maintenance' {
  if (checks.some(({ Type }) => Type === 'maintenance')) return 'maintenance'
  const statuses = new Set(checks.map(({ Status }) => Status))
  if (statuses.has('critical')) return 'critical'
  return statuses.has('warning') ? 'warning' : 'passing'
}

/** The defaults for the fields of a check. */
function createNodeCheck(nodeName: string): ConsulCheck {
  return {
    Node: nodeName,
    CheckID: '',
    Name: '',
    Status: 'critical',
    Notes: '',
    Output: '',
    ServiceID: '',
    ServiceName: '',
    ServiceTags: [],
    Type: '',
  }
}
