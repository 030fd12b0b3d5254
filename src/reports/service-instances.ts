/** The services that run next to the agents, such as databases and web servers, with their health. */
import { splitAddress } from '../base/address.ts'
import type { Millis } from '../base/machine.ts'
import { findMetadataValue, SERVICES_METADATA_KEY } from '../base/metadata-keys.ts'
import type { HostId } from '../gossip/identity.ts'
import type { GossipView, MemberView } from '../gossip/view.ts'
import { markAgentText, type TextSource } from './check-output.ts'
import { getMemberHealth, type CheckReport } from './metadata/service-health-metadata.ts'
import {
  decodeServices,
  type BaseService,
  type PublishedCheck,
  type ServiceOptions,
} from './metadata/service-metadata.ts'

/**
 * Delay between announcing that services are draining and letting them stop. Traefik, the slowest
 * of the common load balancers, batches changes for 2 s.
 */
export const SERVICE_DRAIN_DELAY_MS: Millis = 3000

/**
 * How long an agent that has found a peer still doubts what it knows of the others. After a restart of
 * both, that peer knows no service of an application host until the host has found it again. After a
 * cut, the others count as down until they have refuted that.
 */
export const REJOIN_MS: Millis = 5000

/** The health of a service. `down` means that its agent is down. */
export type ServiceState = 'up' | 'starting' | 'failing' | 'draining' | 'down'

/** A service on a particular node, with its health. */
export interface ServiceInstance extends BaseService, TextSource {
  readonly state: ServiceState
  /** The latest output of the health check, or '' while the service is up. */
  readonly words: string
  /** The name of the node that runs the service. */
  readonly node: string
  readonly hostId: HostId
  readonly dc: string
  readonly rack: string
}

/** An instance with the attributes that the Consul-compatible API shows. */
export interface DetailedServiceInstance extends ServiceInstance {
  readonly options?: ServiceOptions
  readonly checks?: readonly (PublishedCheck & CheckReport)[]
  /** If true, `words` is the reason. */
  readonly isInMaintenance?: boolean
}

/** Returns all service instances of a cluster. */
export function listClusterServices({
  members,
}: Pick<GossipView, 'members'>): readonly DetailedServiceInstance[] {
  return members.flatMap(listMemberServices)
}

/** The member fields that are needed to list its services. */
type ServiceHost = Pick<
  MemberView,
  'hostId' | 'name' | 'address' | 'dc' | 'rack' | 'liveness' | 'gone' | 'facts'
>

/** Returns the services of one member. Empty for a member that left or was removed. */
export function listMemberServices(member: ServiceHost): readonly DetailedServiceInstance[] {
  const servicesEntry = findMetadataValue(member.facts, SERVICES_METADATA_KEY)
  if (servicesEntry === undefined || member.gone !== null) return []
  const health = getMemberHealth(member)
  const unhealthy = new Map(health.unhealthy.map((service) => [service.id, service]))
  const reports = new Map(health.checks.map((report) => [report.id, report]))
  const addReport = (check: PublishedCheck): PublishedCheck & CheckReport => ({
    ...check,
    ...(reports.get(check.id) ?? { status: 'passing', output: '' }),
  })
  const { name: node, hostId, dc, rack } = member
  const { host = '' } = splitAddress(member.address) ?? {}
  return decodeServices(servicesEntry).map(({ checks, ...service }) => {
    const {
      state = 'up',
      words = '',
      isAgentText,
      isInMaintenance,
    } = unhealthy.get(service.id) ?? {}
    return {
      ...service,
      host: service.host || host,
      state: member.liveness === 'down' ? 'down' : state,
      words,
      ...markAgentText(isAgentText),
      node,
      hostId,
      dc,
      rack,
      ...(checks && { checks: checks.map(addReport) }),
      ...(isInMaintenance && { isInMaintenance }),
    }
  })
}
