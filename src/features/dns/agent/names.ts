/**
 * Maps a DNS name to what it denotes. Below the zone, these names exist:
 *
 *     [TAG.]SERVICE     the instances of a service, or those with a tag
 *     _SERVICE._TAG     the same as in RFC 2782; the tag `tcp` selects all
 *     NODE.node         a node
 *     0a000005.addr     an IP address, as the target of an SRV record
 *
 * The zones `consul` and `service.consul` follow Consul: each name may continue with
 * `[.service][.DATACENTER].consul`, and means the local datacenter unless it names another.
 */
import { isIP, isIPv4 } from 'node:net'
import { BoundedMap } from '../../../base/collections/bounded-map.ts'
import { getOrCompute, memoize } from '../../../base/collections/cache.ts'
import type { DetailedServiceInstance } from '../../../reports/service-instances.ts'

/** The data that the DNS server serves. All names that it is asked for are in lower case. */
export interface DnsZoneData {
  /** The served domain, in lower case. */
  readonly zone: string
  /** False while names and instances may exist that this agent does not know. */
  isComplete(): boolean
  /** Whether this agent has lost all others, so that those it takes for down may well be running. */
  isCutOff(): boolean
  /** This agent's name and datacenter, and all datacenters that it knows. */
  getSelf(): { readonly node: string; readonly dc: string; readonly dcs: readonly string[] }
  /** Returns a new list after any change, because what is derived from a list is cached with it. */
  getInstances(name: string): readonly DetailedServiceInstance[]
  /**
   * Returns a node's host if the node is up, '' if it is not, and undefined if it is unknown.
   * @param dc limits the search to one datacenter
   */
  getNodeHost(name: string, dc?: string): string | undefined
}

export type NameMatch =
  /** A node or an address. Without hosts, the name exists but has no records. */
  | { readonly kind: 'hosts'; readonly hosts: readonly string[] }
  | {
      readonly kind: 'service'
      /** Includes those that are not up. */
      readonly instances: readonly DetailedServiceInstance[]
      /** An RFC 2782 name has no address records. */
      readonly isSrvOnly: boolean
    }

const CONSUL_DOMAIN = 'consul'
const CONSUL_ZONES: readonly string[] = [CONSUL_DOMAIN, `service.${CONSUL_DOMAIN}`]

const NO_RECORDS: NameMatch = { kind: 'hosts', hosts: [] }
/** These names must exist, because NXDOMAIN would deny every name below them (RFC 8020). */
const EMPTY_NON_TERMINAL = /^(|node|addr|_[^.]+)$/

/** Returns the apex of the served zone that contains the name, or undefined if there is none. */
export function findApex(name: string, { zone }: DnsZoneData): string | undefined {
  const apexes = CONSUL_ZONES.includes(zone) ? [zone, CONSUL_DOMAIN] : [zone]
  return apexes.find((apex) => removeSuffix(name, apex) !== undefined)
}

/**
 * @param name a name for which `findApex` succeeds
 * @returns undefined if the name does not exist
 */
export function matchName(name: string, data: DnsZoneData): NameMatch | undefined {
  return CONSUL_ZONES.includes(data.zone)
    ? matchConsulName(removeSuffix(name, CONSUL_DOMAIN) ?? '', data)
    : matchRelativeName(removeSuffix(name, data.zone) ?? '', data, undefined)
}

function matchConsulName(name: string, data: DnsZoneData): NameMatch | undefined {
  const matchIn = (dc: string, prefix: string): NameMatch | undefined =>
    matchRelativeName(removeSuffix(prefix, 'service') ?? prefix, data, dc.toLowerCase())
  const self = data.getSelf()
  for (const dc of self.dcs) {
    const label = dc.toLowerCase()
    // Newer versions of Consul also write DATACENTER.dc.
    const prefix = removeSuffix(name, label) ?? removeSuffix(name, `${label}.dc`)
    const match = prefix === undefined ? undefined : matchIn(dc, prefix)
    if (match !== undefined) return match
  }
  // Unlike a service, a node is also found in other datacenters, if this one has none of its name.
  const node = removeSuffix(removeSuffix(name, 'service') ?? name, 'node') ?? ''
  const host = data.getNodeHost(node, self.dc.toLowerCase()) ?? data.getNodeHost(node)
  return matchHost(host) ?? matchIn(self.dc, name)
}

/** @param dc the only datacenter to search, in lower case */
function matchRelativeName(
  name: string,
  data: DnsZoneData,
  dc: string | undefined,
): NameMatch | undefined {
  const getInstances = (service: string): readonly DetailedServiceInstance[] =>
    dc === undefined ? data.getInstances(service) : select(data.getInstances(service), 'dc', dc)
  const node = removeSuffix(name, 'node')
  const address = removeSuffix(name, 'addr')
  // If no node or address matches, fall through: a service may be named `node` or `addr`.
  return (
    matchHost(node === undefined ? undefined : data.getNodeHost(node, dc)) ??
    matchHost(address === undefined ? undefined : decodeIpLabel(address)) ??
    matchService(name, getInstances) ??
    (EMPTY_NON_TERMINAL.test(name) ? NO_RECORDS : undefined)
  )
}

function matchHost(host: string | undefined): NameMatch | undefined {
  if (host === undefined) return undefined
  return host === '' ? NO_RECORDS : { kind: 'hosts', hosts: [host] }
}

/** A tag's name exists even if no instance has the tag now, like `primary` during a failover. */
function matchService(
  name: string,
  getInstances: (service: string) => readonly DetailedServiceInstance[],
): NameMatch | undefined {
  for (const { service, tag, isSrvOnly } of listServiceReadings(name)) {
    const all = getInstances(service)
    if (all.length === 0) continue
    return { kind: 'service', instances: tag === '' ? all : select(all, 'tags', tag), isSrvOnly }
  }
  return undefined
}

/** Clients choose the tags, so their number is unbounded. */
const MAX_SELECTIONS_PER_LIST = 64
const getSelections = memoize<
  readonly DetailedServiceInstance[],
  BoundedMap<string, readonly DetailedServiceInstance[]>
>(() => new BoundedMap(MAX_SELECTIONS_PER_LIST))

/** Returns the instances with a datacenter or a tag, as the same list each time. */
function select(
  all: readonly DetailedServiceInstance[],
  field: 'dc' | 'tags',
  value: string,
): readonly DetailedServiceInstance[] {
  return getOrCompute(getSelections(all), `${field} ${value}`, () =>
    all.filter((instance) => [instance[field]].flat().some((each) => each.toLowerCase() === value)),
  )
}

/**
 * Both tags and service names may contain dots. The shortest service name comes first, so that
 * registering a service `primary.db` cannot take over the tag `primary` of `db`.
 */
function* listServiceReadings(
  name: string,
): Generator<{ service: string; tag: string; isSrvOnly: boolean }> {
  const [, service, tag] = /^_(.+?)\._(.+)$/.exec(name) ?? []
  if (service !== undefined && tag !== undefined)
    yield { service, tag: tag === 'tcp' ? '' : tag, isSrvOnly: true }
  const labels = name.split('.')
  for (let i = labels.length - 1; i >= 0; i--)
    yield {
      service: labels.slice(i).join('.'),
      tag: labels.slice(0, i).join('.'),
      isSrvOnly: false,
    }
}

/** Returns the labels before the suffix, or undefined if the name does not end with it. */
function removeSuffix(name: string, suffix: string): string | undefined {
  if (name === suffix) return ''
  return name.endsWith(`.${suffix}`) ? name.slice(0, -suffix.length - 1) : undefined
}

/** Returns the name in the zone that resolves to an IP address. */
export function formatAddressName(ip: string, zone: string): string {
  const label = isIPv4(ip)
    ? Buffer.from(ip.split('.').map(Number)).toString('hex')
    : ip.replaceAll(':', '-').replace(/^-/, '0-').replace(/-$/, '-0')
  return `${label}.addr.${zone}`
}

function decodeIpLabel(label: string): string | undefined {
  if (/^[0-9a-f]{8}$/.test(label)) return Buffer.from(label, 'hex').join('.')
  const ip = label.replaceAll('-', ':')
  return isIP(ip) === 6 ? ip : undefined
}
