/**
 * Gossip metadata about the services that run next to the agents, such as databases and web
 * servers. Definitions and health are separate entries, so that a health change is only a few bytes
 * and spreads with the next gossip messages.
 *
 * Each entry is a base part followed by an optional extension. A reader discards the whole base
 * part if one value exceeds its limits, so those limits must not change.
 *
 * `texts` holds a service's key-value metadata, and `words` the output of its health check. Both
 * names are public, and so frozen.
 */
import {
  SERVICES_METADATA_KEY,
  UNHEALTHY_SERVICES_METADATA_KEY,
  findMetadataValue,
} from '../../base/metadata-keys.ts'
import {
  choice,
  decodePrefix,
  encodeToBytes,
  exceedsLimits,
  flag,
  list,
  nullable,
  pair,
  remainingBytes,
  struct,
  text,
  textTruncatedToBytes,
  truncatedList,
  u16,
} from '../../base/codec.ts'
import { splitAddress } from '../../base/address.ts'
import { Writer } from '../../base/bytes.ts'
import type { Codec, Infer } from '../../base/codec.ts'
import type { Millis } from '../../base/machine.ts'
import { utf8Length } from '../../base/utf8.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { GossipView, MemberView } from '../../gossip/view.ts'
import { MAX_METADATA_VALUE_BYTES } from '../../gossip/wire/member-update.ts'
import { markAgentText, type TextSource } from '../check-output.ts'

/**
 * Delay between announcing that services are draining and letting them stop. Traefik, the slowest
 * of the common load balancers, batches changes for 2 s.
 */
export const SERVICE_DRAIN_DELAY_MS: Millis = 3000

/** Maximum number of services per agent. */
export const MAX_SERVICES = 256
/** Maximum length of an ID, a host name or, in the base part, a tag, key or value. */
export const MAX_SERVICE_TEXT_BYTES = 255
/** Maximum number of tags of a service in the base part, and of its key-value pairs (`texts`). */
const MAX_BASE_ITEMS = 32
/** Maximum length of a name in the base part, which is that of a DNS label. */
const MAX_BASE_NAME_BYTES = 63
/** For how many services the check output is published, and how many bytes of each. */
const MAX_CHECK_OUTPUTS = 28
const MAX_CHECK_OUTPUT_BYTES = 200
/** Space for the list lengths and flags that the health entry has beyond the definitions. */
const HEALTH_OVERHEAD_BYTES = 16

// In the extensions, only the size of the entry limits strings and lists.
const anyText = text(MAX_METADATA_VALUE_BYTES)
const anyList = <T>(codec: Codec<T>): Codec<readonly T[]> => list(codec, MAX_METADATA_VALUE_BYTES)
const shortText = text(MAX_SERVICE_TEXT_BYTES)
const outputText = textTruncatedToBytes(MAX_CHECK_OUTPUT_BYTES)

/** Reads a missing or malformed extension as undefined, without failing the base part. */
function withExtension<Base, Extension>(
  base: Codec<Base>,
  extension: Codec<Extension>,
): Codec<readonly [Base, Extension | undefined]> {
  return {
    write: (out, [baseValue, extensionValue]) => {
      base.write(out, baseValue)
      if (extensionValue !== undefined) extension.write(out, extensionValue)
    },
    read: (reader) => {
      const baseValue = base.read(reader)
      if (reader.failed || reader.remaining === 0) return [baseValue, undefined]
      return [baseValue, decodePrefix(extension, remainingBytes.read(reader))]
    },
  }
}

// ---- Definitions ----

const BaseService = struct({
  /** Unique among the services of one agent. */
  id: shortText,
  name: text(MAX_BASE_NAME_BYTES),
  /** '' means the agent's host. */
  host: shortText,
  /** 0 if the service has no port. */
  port: u16,
  tags: list(shortText, MAX_BASE_ITEMS),
  texts: list(pair(shortText, shortText), MAX_BASE_ITEMS),
})
type BaseService = Infer<typeof BaseService>

/** A service that exceeds the limits of the base part. */
const LargeService = struct({
  id: shortText,
  name: shortText,
  host: shortText,
  port: u16,
  tags: anyList(anyText),
  texts: anyList(pair(anyText, anyText)),
})

const ServiceOptions = struct({
  /** The instance's relative share of traffic in each status. */
  weights: struct({ passing: u16, warning: u16 }),
  /** Further addresses by name, such as `wan`. */
  taggedAddresses: anyList(struct({ tag: anyText, host: anyText, port: u16 })),
  enableTagOverride: flag,
})
/** Attributes that only clients of the Consul-compatible API set. */
export type ServiceOptions = Infer<typeof ServiceOptions>

/** A check with an ID of its own, which is unique on its agent. An empty name means the default. */
const PublishedCheck = struct({ id: anyText, name: anyText, type: anyText, notes: anyText })
type PublishedCheck = Infer<typeof PublishedCheck>

const ServicesEntry = withExtension(
  list(BaseService, MAX_SERVICES),
  struct({
    largeServices: list(LargeService, MAX_SERVICES),
    /** One item per service: first those of the base part, then the large ones. */
    details: list(
      struct({ options: nullable(ServiceOptions), checks: anyList(PublishedCheck) }),
      MAX_SERVICES,
    ),
  }),
)

/** A service that runs next to an agent. */
export interface PublishedService extends BaseService {
  readonly options?: ServiceOptions
  readonly checks?: readonly PublishedCheck[]
}

function toServicesEntry(services: readonly PublishedService[]): Infer<typeof ServicesEntry> {
  const largeServices = services.filter((service) => exceedsLimits(BaseService, service))
  const base = services.filter((service) => !largeServices.includes(service))
  const details = [...base, ...largeServices].map(({ options = null, checks = [] }) => ({
    options,
    checks,
  }))
  const needsExtension =
    largeServices.length > 0 ||
    details.some(({ options, checks }) => options !== null || checks.length > 0)
  return [base, needsExtension ? { largeServices, details } : undefined]
}

/**
 * Whether the services fit in a metadata entry of the given size. If so, their health fits in one
 * of the same size, because without output it needs less for each service and check.
 */
export function canPublishServices(
  services: readonly PublishedService[],
  maxBytes = MAX_METADATA_VALUE_BYTES,
): boolean {
  if (services.length > MAX_SERVICES) return false
  // Counting the base fields as JSON reserves some space per service for its check output.
  const baseFields = services.map(({ options: _options, checks: _checks, ...fields }) => fields)
  return (
    utf8Length(JSON.stringify(baseFields)) <= maxBytes &&
    fitsIn(maxBytes - HEALTH_OVERHEAD_BYTES, ServicesEntry, toServicesEntry(services))
  )
}

function fitsIn<T>(maxBytes: number, codec: Codec<T>, value: T): boolean {
  const out = new Writer(Math.max(0, maxBytes))
  codec.write(out, value)
  return !out.full
}

/**
 * @param services must pass `canPublishServices`
 * @returns null if there are no services
 */
export function encodeServices(services: readonly PublishedService[]): Uint8Array | null {
  return services.length === 0
    ? null
    : encodeToBytes(ServicesEntry, toServicesEntry(services), MAX_METADATA_VALUE_BYTES)
}

export function decodeServices(bytes: Uint8Array): readonly PublishedService[] {
  const [base, extension] = decodePrefix(ServicesEntry, bytes) ?? [[], undefined]
  if (extension === undefined) return base
  return [...base, ...extension.largeServices].map((service, index) => {
    const { options = null, checks = [] } = extension.details[index] ?? {}
    return { ...service, ...(options && { options }), ...(checks.length > 0 && { checks }) }
  })
}

// ---- Health ----

const UnhealthyState = struct({
  id: shortText,
  state: choice('starting', 'failing', 'draining'),
})

/** Why a service is not up. */
export interface UnhealthyService extends Infer<typeof UnhealthyState>, TextSource {
  /** The latest output of the service's health check, or the reason for its maintenance. */
  readonly words: string
  readonly isInMaintenance?: boolean
}

const CheckReport = struct({
  id: anyText,
  status: choice('passing', 'warning', 'critical'),
  output: outputText,
})
/** The state of a `PublishedCheck`. A check without a report is passing. */
export type CheckReport = Infer<typeof CheckReport> & TextSource
export type CheckStatus = CheckReport['status']

const HealthEntry = withExtension(
  pair(list(UnhealthyState, MAX_SERVICES), truncatedList(outputText, MAX_CHECK_OUTPUTS)),
  withExtension(
    struct({
      /** One item per unhealthy service. */
      inMaintenance: list(flag, MAX_SERVICES),
      checks: anyList(CheckReport),
      nodeMaintenance: nullable(outputText),
    }),
    /** `isAgentText` of each unhealthy service, and then of each check. */
    anyList(flag),
  ),
)

/** The health of all services of one agent. */
export interface AgentHealth {
  readonly unhealthy: readonly UnhealthyService[]
  readonly checks?: readonly CheckReport[]
  /** The reason, if the whole node is in maintenance mode. */
  readonly nodeMaintenance?: string | undefined
}

/**
 * Shortens the output of checks as far as needed to fit in `maxBytes`.
 * @returns null if there is nothing to report
 */
export function encodeServiceHealth(
  health: AgentHealth,
  maxBytes = MAX_METADATA_VALUE_BYTES,
): Uint8Array | null {
  let maxChars = MAX_CHECK_OUTPUT_BYTES
  while (maxChars > 0 && !fitsIn(maxBytes, HealthEntry, toHealthEntry(health, maxChars)))
    maxChars = Math.floor(maxChars / 2)
  const entry = toHealthEntry(health, maxChars)
  if (health.unhealthy.length === 0 && entry[1] === undefined) return null
  return encodeToBytes(HealthEntry, entry, MAX_METADATA_VALUE_BYTES)
}

function toHealthEntry(
  { unhealthy, checks = [], nodeMaintenance }: AgentHealth,
  maxChars: number,
): Infer<typeof HealthEntry> {
  const extension = {
    inMaintenance: unhealthy.map(({ isInMaintenance = false }) => isInMaintenance),
    checks: checks.map((check) => ({ ...check, output: check.output.slice(0, maxChars) })),
    nodeMaintenance: nodeMaintenance?.slice(0, maxChars) ?? null,
  }
  const flags = [...unhealthy, ...checks].map(({ isAgentText = false }) => isAgentText)
  const marks = flags.includes(true) ? flags : undefined
  const needsExtension =
    checks.length > 0 ||
    nodeMaintenance !== undefined ||
    extension.inMaintenance.includes(true) ||
    marks !== undefined
  const outputs = unhealthy.map(({ words }) => words.slice(0, maxChars))
  return [[unhealthy, outputs], needsExtension ? [extension, marks] : undefined]
}

export function decodeServiceHealth(bytes: Uint8Array | undefined): Required<AgentHealth> {
  const entry = bytes && decodePrefix(HealthEntry, bytes)
  const [[unhealthy, outputs], [extension, marks = []] = []] = entry ?? [[[], []], undefined]
  return {
    unhealthy: unhealthy.map((service, index) => ({
      ...service,
      words: outputs[index] ?? '',
      ...markAgentText(marks[index]),
      ...(extension?.inMaintenance[index] === true && { isInMaintenance: true }),
    })),
    checks: (extension?.checks ?? []).map((check, index) => ({
      ...check,
      ...markAgentText(marks[unhealthy.length + index]),
    })),
    nodeMaintenance: extension?.nodeMaintenance ?? undefined,
  }
}

// ---- Instances ----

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

export function getMemberHealth(member: Pick<MemberView, 'facts'>): Required<AgentHealth> {
  return decodeServiceHealth(findMetadataValue(member.facts, UNHEALTHY_SERVICES_METADATA_KEY))
}
