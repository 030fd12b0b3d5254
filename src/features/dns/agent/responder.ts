/**
 * Builds DNS responses for services and nodes: `web.murmur.internal` for a service, `blue.web.` for
 * its instances with a tag, `n3.node.` for a node, and `_web._tcp.` as in RFC 2782. Only healthy
 * instances are returned.
 */
import { isIP, isIPv4 } from 'node:net'
import {
  AUTHORITATIVE_ANSWER,
  encode,
  RECURSION_DESIRED,
  TRUNCATED_RESPONSE,
  type Answer,
  type DecodedPacket,
  type Packet,
  type Question,
  type RecordType,
} from 'dns-packet'
import type { Random } from '../../../base/random.js'
import type { ServiceInstance } from '../../../cluster/reports/service-metadata.js'

/** The data that the DNS server serves. */
export interface DnsZoneData {
  /** The served domain, in lower case. */
  readonly zone: string
  /** The instances of a service. @param name in lower case */
  getInstances(name: string): readonly ServiceInstance[]
  /**
   * Returns a node's host if the node is up, '' if it is not, and undefined if it is unknown.
   * @param name in lower case
   */
  getNodeHost(name: string): string | undefined
}

/** Response codes of RFC 1035. */
const [RCODE_FORMERR, RCODE_NXDOMAIN, RCODE_NOTIMP, RCODE_REFUSED] = [1, 3, 4, 5]
/** The opcode bits of the header flags. Opcode 0 is a standard query. */
const OPCODE_MASK = 0x7800
/** Disables caching, because instances can change at any time. */
const RECORD_TTL_S = 0
/** How long resolvers may cache a negative response. */
const NEGATIVE_TTL_S = 1
/**
 * The UDP size limit without EDNS and, below, the largest size that is safe on all networks (see
 * dnsflagday.net/2020).
 */
const MAX_PLAIN_UDP_BYTES = 512
export const MAX_EDNS_UDP_BYTES = 1232
/** The limit of the two-byte length prefix. */
export const MAX_TCP_MESSAGE_BYTES = 65_535
/** SRV targets are synthesized under this subdomain: `0a000005.addr.` resolves to 10.0.0.5. */
const ADDRESS_SUBDOMAIN = 'addr'

/** @param maxSize the response size limit. `MAX_TCP_MESSAGE_BYTES` indicates TCP. */
export function buildDnsResponse(
  query: DecodedPacket,
  host: DnsZoneData,
  maxSize: number,
  random: Random,
): Buffer {
  const [question] = query.questions ?? []
  const edns = query.additionals?.find((record) => record.type === 'OPT')
  const isUnknownEdnsVersion = edns?.type === 'OPT' && edns.ednsVersion > 0
  const opt: Answer[] = edns
    ? [
        {
          type: 'OPT',
          name: '.',
          udpPayloadSize: MAX_EDNS_UDP_BYTES,
          // The upper bits of response code 16, BADVERS (RFC 6891).
          extendedRcode: isUnknownEdnsVersion ? 1 : 0,
          ednsVersion: 0,
          flags: 0,
          flag_do: false,
          options: [],
        },
      ]
    : []
  const respond = (code: number, rest: Partial<Packet>): Buffer =>
    encode({
      type: 'response',
      id: query.id ?? 0,
      flags: AUTHORITATIVE_ANSWER | ((query.flags ?? 0) & RECURSION_DESIRED) | code,
      questions: query.questions ?? [],
      ...rest,
      additionals: [...(rest.additionals ?? []), ...opt],
    })
  if (((query.flags ?? 0) & OPCODE_MASK) !== 0) return respond(RCODE_NOTIMP, {})
  if (question === undefined) return respond(RCODE_FORMERR, {})
  if (isUnknownEdnsVersion) return respond(0, {})
  const found = lookUp(question, host, random)
  if (found === 'elsewhere') return respond(RCODE_REFUSED, {})
  if (found === undefined)
    return respond(RCODE_NXDOMAIN, { authorities: [createSoaRecord(host.zone)] })
  const { answers, additionals } = found
  if (answers.length === 0) return respond(0, { authorities: [createSoaRecord(host.zone)] })
  const isTcp = maxSize === MAX_TCP_MESSAGE_BYTES
  const clientLimit =
    edns?.type === 'OPT' ? Math.max(MAX_PLAIN_UDP_BYTES, edns.udpPayloadSize) : MAX_PLAIN_UDP_BYTES
  const maxBytes = isTcp ? maxSize : Math.min(maxSize, clientLimit)
  const complete = respond(0, { answers, additionals })
  if (complete.length <= maxBytes) return complete
  // Drop the additional records first. A client can look those addresses up itself.
  let response = respond(0, { answers })
  // Keep as many answers as fit, because some resolvers use a truncated response without retrying
  // over TCP.
  for (let count = answers.length; response.length > maxBytes;) {
    count = Math.min(count - 1, Math.floor((count * maxBytes) / response.length))
    response = respond(isTcp ? 0 : TRUNCATED_RESPONSE, { answers: answers.slice(0, count) })
  }
  return response
}

interface FoundRecords {
  readonly answers: Answer[]
  readonly additionals: Answer[]
}

/** The name exists, but has no records of the requested type. */
const NO_DATA: FoundRecords = { answers: [], additionals: [] }
/**
 * These names have no records but must exist, because NXDOMAIN would deny every name below them
 * (RFC 8020).
 */
const EMPTY_NON_TERMINALS: readonly string[] = ['node', ADDRESS_SUBDOMAIN, '_tcp']

/**
 * @returns undefined if the name does not exist, or 'elsewhere' if this server is not authoritative
 *   for it
 */
function lookUp(
  { name, type, class: kind }: Question,
  host: DnsZoneData,
  random: Random,
): FoundRecords | 'elsewhere' | undefined {
  const { zone } = host
  const queryName = name.toLowerCase().replace(/\.$/, '')
  const isOurs = queryName === zone || queryName.endsWith(`.${zone}`)
  if (!isOurs || (kind !== 'IN' && kind !== 'ANY')) return 'elsewhere'
  // RFC 8482 allows answering ANY with a subset of the records.
  const wantsType = (wanted: RecordType): boolean => ['ANY', wanted].includes(type)
  const addresses = (hosts: readonly string[]): FoundRecords => {
    const answers = hosts.flatMap((each) => {
      const record = createAddressRecord(each, name)
      return record !== undefined && wantsType(record.type) ? [record] : []
    })
    const alias = hosts.find((each) => getIpFamily(each) === 0 && HOST_NAME_PATTERN.test(each))
    // A CNAME cannot coexist with other records, so IP addresses take precedence.
    return alias === undefined || hosts.some((each) => getIpFamily(each) !== 0)
      ? { ...NO_DATA, answers }
      : { ...NO_DATA, answers: [{ type: 'CNAME', name, ttl: RECORD_TTL_S, data: alias }] }
  }
  if (queryName === zone)
    return wantsType('SOA') ? { ...NO_DATA, answers: [createSoaRecord(zone)] } : NO_DATA
  const labels = queryName.slice(0, -zone.length - 1).split('.')
  const last = labels.pop() ?? ''
  // Node names and tags may contain dots.
  const prefix = labels.join('.')
  if (prefix === '' && EMPTY_NON_TERMINALS.includes(last) && host.getInstances(last).length === 0)
    return NO_DATA
  // If no node or address matches, fall through: a service may be named `node` or `addr`.
  const place =
    last === 'node'
      ? host.getNodeHost(prefix)
      : last === ADDRESS_SUBDOMAIN
        ? decodeIpLabel(prefix)
        : undefined
  if (place !== undefined && prefix !== '') return addresses(place === '' ? [] : [place])
  const isRfc2782Name = last === '_tcp'
  if (isRfc2782Name && !prefix.startsWith('_')) return undefined
  const known = host.getInstances(isRfc2782Name ? prefix.slice(1) : last)
  if (known.length === 0) return undefined
  // A tag name exists even if no instance has the tag now, like `primary` during a failover.
  const all =
    isRfc2782Name || prefix === ''
      ? known
      : known.filter(({ tags }) => tags.some((tag) => tag.toLowerCase() === prefix))
  // With no healthy instance, respond with no data instead of NXDOMAIN, which resolvers cache
  // differently.
  const up = all.filter(({ state }) => state === 'up')
  random.shuffle(up)
  const hosts = [...new Set(up.map((each) => each.host))]
  if (type !== 'SRV') return isRfc2782Name ? NO_DATA : addresses(hosts)
  const toSrvTarget = (at: string): string =>
    getIpFamily(at) !== 0 ? `${encodeIpLabel(at)}.${ADDRESS_SUBDOMAIN}.${zone}` : at
  // Two agents may register the same endpoint, and DNS forbids duplicate records.
  const endpoints = new Map(up.map((each) => [`${each.host} ${each.port}`, each]))
  return {
    answers: [...endpoints.values()].flatMap(({ host: at, port }): Answer[] => {
      const data = { priority: 1, weight: 1, port, target: toSrvTarget(at) }
      return HOST_NAME_PATTERN.test(data.target)
        ? [{ type: 'SRV', name, ttl: RECORD_TTL_S, data }]
        : []
    }),
    additionals: hosts.flatMap((at) => createAddressRecord(at, toSrvTarget(at)) ?? []),
  }
}

/** Host names come from other agents unvalidated, so they are checked before use in a record. */
const HOST_NAME_PATTERN = /^(?=.{1,253}$)[\w-]{1,63}(\.[\w-]{1,63})*\.?$/

/**
 * Returns 4 or 6, or 0 for a host name. A link-local address with a zone also gives 0, because
 * other hosts cannot use it.
 */
const getIpFamily = (host: string): number => (host.includes('%') ? 0 : isIP(host))

/** @returns undefined if `ip` is not an IP address */
function createAddressRecord(
  ip: string,
  name: string,
): (Answer & { type: 'A' | 'AAAA' }) | undefined {
  const family = getIpFamily(ip)
  return family === 0
    ? undefined
    : { type: family === 4 ? 'A' : 'AAAA', name, ttl: RECORD_TTL_S, data: ip }
}

function createSoaRecord(zone: string): Answer {
  const data = {
    mname: zone,
    rname: `hostmaster.${zone}`,
    serial: 1,
    refresh: 60,
    retry: 10,
    expire: 600,
  }
  return {
    type: 'SOA',
    name: zone,
    ttl: NEGATIVE_TTL_S,
    data: { ...data, minimum: NEGATIVE_TTL_S },
  }
}

/** Encodes an IP address as a single DNS label. */
function encodeIpLabel(ip: string): string {
  return isIPv4(ip)
    ? ip
        .split('.')
        .map((part) => Number(part).toString(16).padStart(2, '0'))
        .join('')
    : ip.replaceAll(':', '-').replace(/^-/, '0-').replace(/-$/, '-0')
}

function decodeIpLabel(label: string): string | undefined {
  if (/^[0-9a-f]{8}$/.test(label))
    return (label.match(/../g) ?? []).map((byte) => Number.parseInt(byte, 16)).join('.')
  const ip = label.replaceAll('-', ':')
  return isIP(ip) === 6 ? ip : undefined
}
