/**
 * Gossip metadata about the services that run next to the agents, such as databases and web
 * servers. Definitions and health are separate entries, so that a health change is only a few bytes
 * and spreads with the next gossip messages.
 */
import {
  decodePrefix,
  choice,
  textTruncatedToBytes,
  encodeToBytes,
  truncatedList,
  list,
  pair,
  struct,
  text,
  u16,
} from '../../base/codec.js'
import { splitAddress } from '../../base/address.js'
import type { Infer } from '../../base/codec.js'
import type { Millis } from '../../base/machine.js'
import { utf8Length } from '../../base/utf8.js'
import type { HostId } from '../../gossip/identity.js'
import type { GossipView, MemberView } from '../../gossip/view.js'
import { MAX_METADATA_VALUE_BYTES } from '../../gossip/wire/member-update.js'

/** The entry with the definitions of an agent's services. */
export const SERVICES_METADATA_KEY = 'services'
/** The entry that lists an agent's services that are not up, and why. */
export const UNHEALTHY_SERVICES_METADATA_KEY = 'services.unwell'

/**
 * Delay between announcing that services are draining and letting them stop. Traefik, the slowest
 * of the common load balancers, batches changes for 2 s.
 */
export const SERVICE_DRAIN_DELAY_MS: Millis = 3000

/** Maximum number of services per agent. */
export const MAX_SERVICES = 256
/** Maximum number of tags of a service, and of its key-value pairs (`texts`). */
export const MAX_SERVICE_TAGS = 32
/** Maximum length of an ID, a host name, a tag, or a key or value. */
export const MAX_SERVICE_TEXT_BYTES = 255
/** The length limit of a DNS label. */
export const MAX_SERVICE_NAME_BYTES = 63

const PublishedService = struct({
  /** Unique among the services of one agent. */
  id: text(MAX_SERVICE_TEXT_BYTES),
  name: text(MAX_SERVICE_NAME_BYTES),
  /** '' means the agent's host. */
  host: text(MAX_SERVICE_TEXT_BYTES),
  port: u16,
  tags: list(text(MAX_SERVICE_TEXT_BYTES), MAX_SERVICE_TAGS),
  texts: list(pair(text(MAX_SERVICE_TEXT_BYTES), text(MAX_SERVICE_TEXT_BYTES)), MAX_SERVICE_TAGS),
})
/** A service that runs next to an agent. */
export type PublishedService = Infer<typeof PublishedService>
const PublishedServices = list(PublishedService, MAX_SERVICES)

/**
 * For how many services the check output is published, and how many bytes of each. These always fit
 * in one entry along with the IDs of any list of services that passes `canPublishServices`.
 */
const [MAX_CHECK_OUTPUTS, MAX_CHECK_OUTPUT_BYTES] = [28, 200]
const UnhealthyState = struct({
  id: text(MAX_SERVICE_TEXT_BYTES),
  state: choice('starting', 'failing', 'draining'),
})
const UnhealthyEntry = pair(
  list(UnhealthyState, MAX_SERVICES),
  truncatedList(textTruncatedToBytes(MAX_CHECK_OUTPUT_BYTES), MAX_CHECK_OUTPUTS),
)

/** Why a service is not up. */
export interface UnhealthyService extends Infer<typeof UnhealthyState> {
  /** The latest output of the service's health check. */
  readonly words: string
}

/**
 * Whether the services fit in a metadata entry of the given size. Their JSON size serves as an
 * upper bound.
 */
export function canPublishServices(
  services: readonly PublishedService[],
  maxBytes = MAX_METADATA_VALUE_BYTES,
): boolean {
  return services.length <= MAX_SERVICES && utf8Length(JSON.stringify(services)) <= maxBytes
}

/**
 * @param services must pass `canPublishServices`
 * @returns null if there are no services
 */
export function encodeServices(services: readonly PublishedService[]): Uint8Array | null {
  return services.length === 0
    ? null
    : encodeToBytes(PublishedServices, services, MAX_METADATA_VALUE_BYTES)
}

/** @returns null if all services are up */
export function encodeUnhealthyServices(unhealthy: readonly UnhealthyService[]): Uint8Array | null {
  return unhealthy.length === 0
    ? null
    : encodeToBytes(
        UnhealthyEntry,
        [unhealthy, unhealthy.map(({ words }) => words)],
        MAX_METADATA_VALUE_BYTES,
      )
}

/** The health of a service. `down` means that its agent is down. */
export type ServiceState = 'up' | 'starting' | 'failing' | 'draining' | 'down'

/** A service on a particular node, with its health. */
export interface ServiceInstance extends PublishedService {
  readonly state: ServiceState
  /** The latest output of the health check, or '' while the service is up. */
  readonly words: string
  /** The name of the node that runs the service. */
  readonly node: string
  readonly hostId: HostId
  readonly dc: string
  readonly rack: string
}

export function decodeServices(bytes: Uint8Array): readonly PublishedService[] {
  return decodePrefix(PublishedServices, bytes) ?? []
}

export function decodeUnhealthyServices(bytes: Uint8Array): readonly UnhealthyService[] {
  const [unhealthy, words] = decodePrefix(UnhealthyEntry, bytes) ?? [[], []]
  return unhealthy.map((each, i) => ({ ...each, words: words[i] ?? '' }))
}

/** Returns all service instances of a cluster. */
export function listClusterServices({
  members,
}: Pick<GossipView, 'members'>): readonly ServiceInstance[] {
  return members.flatMap(listMemberServices)
}

/** The member fields that are needed to list its services. */
type ServiceHost = Pick<
  MemberView,
  'hostId' | 'name' | 'address' | 'dc' | 'rack' | 'liveness' | 'gone' | 'facts'
>

/** Returns the services of one member. Empty for a member that left or was removed. */
export function listMemberServices(member: ServiceHost): readonly ServiceInstance[] {
  const findEntry = (wanted: string): Uint8Array | undefined =>
    member.facts.find(({ key }) => key === wanted)?.value
  const servicesEntry = findEntry(SERVICES_METADATA_KEY)
  if (servicesEntry === undefined || member.gone !== null) return []
  const unhealthyEntry = findEntry(UNHEALTHY_SERVICES_METADATA_KEY)
  const unhealthy = new Map(
    (unhealthyEntry ? decodeUnhealthyServices(unhealthyEntry) : []).map((each) => [each.id, each]),
  )
  const { name: node, hostId, dc, rack } = member
  const { host = '' } = splitAddress(member.address) ?? {}
  return decodeServices(servicesEntry).map((service) => {
    const { state = 'up', words = '' } = unhealthy.get(service.id) ?? {}
    return {
      ...{ ...service, host: service.host || host },
      ...{ state: member.liveness === 'down' ? 'down' : state, words },
      ...{ node, hostId, dc, rack },
    }
  })
}
