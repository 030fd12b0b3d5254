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
import type { Random } from '../../base/random.js'
import type { ServiceInstance } from '../../cluster/reports/service-facts.js'

/** The data that the DNS server serves. */
export interface NamesHost {
  /** The served domain, in lower case. */
  readonly zone: string
  /** The instances of a service. @param name in lower case */
  named(name: string): readonly ServiceInstance[]
  /**
   * Returns a node's host if the node is up, '' if it is not, and undefined if it is unknown.
   * @param name in lower case
   */
  hostOf(name: string): string | undefined
}

/** Response codes of RFC 1035. */
const [MALFORMED, NO_NAME, NOT_DONE, NOT_HERE] = [1, 3, 4, 5]
/** The opcode bits of the header flags. Opcode 0 is a standard query. */
const OPCODE = 0x7800
/** Disables caching, because instances can change at any time. */
const TTL = 0
/** How long resolvers may cache a negative response. */
const NONE_TTL = 1
/**
 * The UDP size limit without EDNS and, below, the largest size that is safe on all networks (see
 * dnsflagday.net/2020).
 */
const PLAIN_SIZE = 512
export const SAFE_SIZE = 1232
/** The limit of the two-byte length prefix. */
export const LONGEST = 65_535
/** SRV targets are synthesized under this subdomain: `0a000005.addr.` resolves to 10.0.0.5. */
const ADDR = 'addr'

/** @param size the response size limit. `LONGEST` indicates TCP. */
export function answerTo(
  asked: DecodedPacket,
  host: NamesHost,
  size: number,
  random: Random,
): Buffer {
  const [question] = asked.questions ?? []
  const edns = asked.additionals?.find((record) => record.type === 'OPT')
  const isNewer = edns?.type === 'OPT' && edns.ednsVersion > 0
  const opt: Answer[] = edns
    ? [
        {
          type: 'OPT',
          name: '.',
          udpPayloadSize: SAFE_SIZE,
          // The upper bits of response code 16, BADVERS (RFC 6891).
          extendedRcode: isNewer ? 1 : 0,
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
      id: asked.id ?? 0,
      flags: AUTHORITATIVE_ANSWER | ((asked.flags ?? 0) & RECURSION_DESIRED) | code,
      questions: asked.questions ?? [],
      ...rest,
      additionals: [...(rest.additionals ?? []), ...opt],
    })
  if (((asked.flags ?? 0) & OPCODE) !== 0) return respond(NOT_DONE, {})
  if (question === undefined) return respond(MALFORMED, {})
  if (isNewer) return respond(0, {})
  const found = lookUp(question, host, random)
  if (found === 'elsewhere') return respond(NOT_HERE, {})
  if (found === undefined) return respond(NO_NAME, { authorities: [soa(host.zone)] })
  const { answers, additionals } = found
  if (answers.length === 0) return respond(0, { authorities: [soa(host.zone)] })
  const isTcp = size === LONGEST
  const asks = edns?.type === 'OPT' ? Math.max(PLAIN_SIZE, edns.udpPayloadSize) : PLAIN_SIZE
  const most = isTcp ? size : Math.min(size, asks)
  const whole = respond(0, { answers, additionals })
  if (whole.length <= most) return whole
  // Drop the additional records first. A client can look those addresses up itself.
  let said = respond(0, { answers })
  // Keep as many answers as fit, because some resolvers use a truncated response without retrying
  // over TCP.
  for (let count = answers.length; said.length > most;) {
    count = Math.min(count - 1, Math.floor((count * most) / said.length))
    said = respond(isTcp ? 0 : TRUNCATED_RESPONSE, { answers: answers.slice(0, count) })
  }
  return said
}

interface FoundRecords {
  readonly answers: Answer[]
  readonly additionals: Answer[]
}

/** The name exists, but has no records of the requested type. */
const NONE: FoundRecords = { answers: [], additionals: [] }
/**
 * These names have no records but must exist, because NXDOMAIN would deny every name below them
 * (RFC 8020).
 */
const ABOVE: readonly string[] = ['node', ADDR, '_tcp']

/**
 * @returns undefined if the name does not exist, or 'elsewhere' if this server is not authoritative
 *   for it
 */
function lookUp(
  { name, type, class: kind }: Question,
  host: NamesHost,
  random: Random,
): FoundRecords | 'elsewhere' | undefined {
  const { zone } = host
  const asked = name.toLowerCase().replace(/\.$/, '')
  const isOurs = asked === zone || asked.endsWith(`.${zone}`)
  if (!isOurs || (kind !== 'IN' && kind !== 'ANY')) return 'elsewhere'
  // RFC 8482 allows answering ANY with a subset of the records.
  const isFor = (wanted: RecordType): boolean => ['ANY', wanted].includes(type)
  const addresses = (hosts: readonly string[]): FoundRecords => {
    const answers = hosts.flatMap((each) => {
      const record = addressOf(each, name)
      return record !== undefined && isFor(record.type) ? [record] : []
    })
    const alias = hosts.find((each) => familyOf(each) === 0 && HOST_NAME.test(each))
    // A CNAME cannot coexist with other records, so IP addresses take precedence.
    return alias === undefined || hosts.some((each) => familyOf(each) !== 0)
      ? { ...NONE, answers }
      : { ...NONE, answers: [{ type: 'CNAME', name, ttl: TTL, data: alias }] }
  }
  if (asked === zone) return isFor('SOA') ? { ...NONE, answers: [soa(zone)] } : NONE
  const labels = asked.slice(0, -zone.length - 1).split('.')
  const last = labels.pop() ?? ''
  // Node names and tags may contain dots.
  const before = labels.join('.')
  if (before === '' && ABOVE.includes(last) && host.named(last).length === 0) return NONE
  // If no node or address matches, fall through: a service may be named `node` or `addr`.
  const place = last === 'node' ? host.hostOf(before) : last === ADDR ? ipOf(before) : undefined
  if (place !== undefined && before !== '') return addresses(place === '' ? [] : [place])
  const isRfc = last === '_tcp'
  if (isRfc && !before.startsWith('_')) return undefined
  const known = host.named(isRfc ? before.slice(1) : last)
  if (known.length === 0) return undefined
  // A tag name exists even if no instance has the tag now, like `primary` during a failover.
  const all =
    isRfc || before === ''
      ? known
      : known.filter(({ tags }) => tags.some((tag) => tag.toLowerCase() === before))
  // With no healthy instance, respond with no data instead of NXDOMAIN, which resolvers cache
  // differently.
  const up = all.filter(({ state }) => state === 'up')
  random.shuffle(up)
  const hosts = [...new Set(up.map((each) => each.host))]
  if (type !== 'SRV') return isRfc ? NONE : addresses(hosts)
  const targetOf = (at: string): string =>
    familyOf(at) !== 0 ? `${labelOf(at)}.${ADDR}.${zone}` : at
  // Two agents may register the same endpoint, and DNS forbids duplicate records.
  const places = new Map(up.map((each) => [`${each.host} ${each.port}`, each]))
  return {
    answers: [...places.values()].flatMap(({ host: at, port }): Answer[] => {
      const data = { priority: 1, weight: 1, port, target: targetOf(at) }
      return HOST_NAME.test(data.target) ? [{ type: 'SRV', name, ttl: TTL, data }] : []
    }),
    additionals: hosts.flatMap((at) => addressOf(at, targetOf(at)) ?? []),
  }
}

/** Host names come from other agents unvalidated, so they are checked before use in a record. */
const HOST_NAME = /^(?=.{1,253}$)[\w-]{1,63}(\.[\w-]{1,63})*\.?$/

/**
 * Returns 4 or 6, or 0 for a host name. A link-local address with a zone also gives 0, because
 * other hosts cannot use it.
 */
const familyOf = (host: string): number => (host.includes('%') ? 0 : isIP(host))

/** @returns undefined if `ip` is not an IP address */
function addressOf(ip: string, name: string): (Answer & { type: 'A' | 'AAAA' }) | undefined {
  const family = familyOf(ip)
  return family === 0 ? undefined : { type: family === 4 ? 'A' : 'AAAA', name, ttl: TTL, data: ip }
}

function soa(zone: string): Answer {
  const data = {
    mname: zone,
    rname: `hostmaster.${zone}`,
    serial: 1,
    refresh: 60,
    retry: 10,
    expire: 600,
  }
  return { type: 'SOA', name: zone, ttl: NONE_TTL, data: { ...data, minimum: NONE_TTL } }
}

/** Encodes an IP address as a single DNS label. */
function labelOf(ip: string): string {
  return isIPv4(ip)
    ? ip
        .split('.')
        .map((part) => Number(part).toString(16).padStart(2, '0'))
        .join('')
    : ip.replaceAll(':', '-').replace(/^-/, '0-').replace(/-$/, '-0')
}

function ipOf(label: string): string | undefined {
  if (/^[0-9a-f]{8}$/.test(label))
    return (label.match(/../g) ?? []).map((byte) => Number.parseInt(byte, 16)).join('.')
  const ip = label.replaceAll('-', ':')
  return isIP(ip) === 6 ? ip : undefined
}
