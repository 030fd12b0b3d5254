/**
 * Gossips the definitions of an agent's services. `texts` holds a service's key-value metadata; that
 * name is public, and so frozen.
 */
import {
  decodePrefix,
  encodeToBytes,
  exceedsLimits,
  flag,
  list,
  nullable,
  pair,
  struct,
  text,
  u16,
  type Infer,
} from '../../base/wire/codec.ts'
import { utf8Length } from '../../base/utf8.ts'
import { MAX_METADATA_VALUE_BYTES } from '../../gossip/wire/member-update.ts'
import {
  anyList,
  anyText,
  fitsIn,
  MAX_SERVICES,
  shortText,
  withExtension,
} from './service-codecs.ts'

/** Maximum number of tags of a service in the base part, and of its key-value pairs (`texts`). */
const MAX_BASE_ITEMS = 32
/** Maximum length of a name in the base part, which is that of a DNS label. */
const MAX_BASE_NAME_BYTES = 63
/** Space for the list lengths and flags that the health entry has beyond the definitions. */
const HEALTH_OVERHEAD_BYTES = 16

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
export type BaseService = Infer<typeof BaseService>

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
export type PublishedCheck = Infer<typeof PublishedCheck>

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
  return { base, extension: needsExtension ? { largeServices, details } : undefined }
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
  const { base = [], extension } = decodePrefix(ServicesEntry, bytes) ?? {}
  if (extension === undefined) return base
  return [...base, ...extension.largeServices].map((service, index) => {
    const { options = null, checks = [] } = extension.details[index] ?? {}
    return { ...service, ...(options && { options }), ...(checks.length > 0 && { checks }) }
  })
}
