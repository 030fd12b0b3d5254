/**
 * Gossip metadata about the services that run next to the agents, such as databases and web
 * servers. Definitions and health are separate entries, so that a health change is only a few bytes
 * and spreads with the next gossip messages.
 */
import {
  beginning,
  choice,
  cut,
  encoded,
  first,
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
import { VALUE_MAX } from '../../gossip/wire/claim.js'

/** The entry with the definitions of an agent's services. */
export const SERVICES_FACT = 'services'
/** The entry that lists an agent's services that are not up, and why. */
export const UNWELL_FACT = 'services.unwell'

/**
 * Delay between announcing that services are draining and letting them stop. Traefik, the slowest
 * of the common load balancers, batches changes for 2 s.
 */
export const HEARD: Millis = 3000

/** Maximum number of services per agent. */
export const SERVICES_MAX = 256
/** Maximum number of tags of a service, and of its key-value pairs (`texts`). */
export const TAGS_MAX = 32
/** Maximum length of an ID, a host name, a tag, or a key or value. */
export const TEXT_MAX = 255
/** The length limit of a DNS label. */
export const LABEL_MAX = 63

const ToldService = struct({
  /** Unique among the services of one agent. */
  id: text(TEXT_MAX),
  name: text(LABEL_MAX),
  /** '' means the agent's host. */
  host: text(TEXT_MAX),
  port: u16,
  tags: list(text(TEXT_MAX), TAGS_MAX),
  texts: list(pair(text(TEXT_MAX), text(TEXT_MAX)), TAGS_MAX),
})
/** A service that runs next to an agent. */
export type ToldService = Infer<typeof ToldService>
const Services = list(ToldService, SERVICES_MAX)

/**
 * For how many services the check output is published, and how many bytes of each. These always fit
 * in one entry along with the IDs of any list of services that passes `fit`.
 */
const [WORDY, WORDS] = [28, 200]
const Unwell = struct({ id: text(TEXT_MAX), state: choice('starting', 'failing', 'draining') })
const AllUnwell = pair(list(Unwell, SERVICES_MAX), first(cut(WORDS), WORDY))

/** Why a service is not up. */
export interface UnwellService extends Infer<typeof Unwell> {
  /** The latest output of the service's health check. */
  readonly words: string
}

/**
 * Whether the services fit in a metadata entry of the given size. Their JSON size serves as an
 * upper bound.
 */
export function fit(services: readonly ToldService[], room = VALUE_MAX): boolean {
  return services.length <= SERVICES_MAX && utf8Length(JSON.stringify(services)) <= room
}

/**
 * @param services must pass `fit`
 * @returns null if there are no services
 */
export function servicesBytes(services: readonly ToldService[]): Uint8Array | null {
  return services.length === 0 ? null : encoded(Services, services, VALUE_MAX)
}

/** @returns null if all services are up */
export function unwellBytes(unwell: readonly UnwellService[]): Uint8Array | null {
  return unwell.length === 0
    ? null
    : encoded(AllUnwell, [unwell, unwell.map(({ words }) => words)], VALUE_MAX)
}

/** The health of a service. `down` means that its agent is down. */
export type ServiceState = 'up' | 'starting' | 'failing' | 'draining' | 'down'

/** A service on a particular node, with its health. */
export interface ServiceInstance extends ToldService {
  readonly state: ServiceState
  /** The latest output of the health check, or '' while the service is up. */
  readonly words: string
  /** The name of the node that runs the service. */
  readonly node: string
  readonly hostId: HostId
  readonly dc: string
  readonly rack: string
}

export function readServices(bytes: Uint8Array): readonly ToldService[] {
  return beginning(Services, bytes) ?? []
}

export function readUnwell(bytes: Uint8Array): readonly UnwellService[] {
  const [unwell, words] = beginning(AllUnwell, bytes) ?? [[], []]
  return unwell.map((each, i) => ({ ...each, words: words[i] ?? '' }))
}

/** Returns all service instances of a cluster. */
export function servicesIn({ members }: Pick<GossipView, 'members'>): readonly ServiceInstance[] {
  return members.flatMap(servicesOf)
}

/** The member fields that are needed to list its services. */
type ServiceHost = Pick<
  MemberView,
  'hostId' | 'name' | 'address' | 'dc' | 'rack' | 'liveness' | 'gone' | 'facts'
>

/** Returns the services of one member. Empty for a member that left or was removed. */
export function servicesOf(member: ServiceHost): readonly ServiceInstance[] {
  const bytesOf = (wanted: string): Uint8Array | undefined =>
    member.facts.find(({ key }) => key === wanted)?.value
  const told = bytesOf(SERVICES_FACT)
  if (told === undefined || member.gone !== null) return []
  const said = bytesOf(UNWELL_FACT)
  const unwell = new Map((said ? readUnwell(said) : []).map((each) => [each.id, each]))
  const { name: node, hostId, dc, rack } = member
  const { host = '' } = splitAddress(member.address) ?? {}
  return readServices(told).map((service) => {
    const { state = 'up', words = '' } = unwell.get(service.id) ?? {}
    return {
      ...{ ...service, host: service.host || host },
      ...{ state: member.liveness === 'down' ? 'down' : state, words },
      ...{ node, hostId, dc, rack },
    }
  })
}
