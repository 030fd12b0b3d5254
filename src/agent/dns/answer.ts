/**
 * Answers questions of DNS about services and nodes: `web.murmur.internal`, `blue.web.` for those with a tag, `n3.node.`
 * for a node, and `_web._tcp.` as in RFC 2782. Only services that are up are named.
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

/** What names stand for. */
export interface NamesHost {
  /** The domain that is answered for, in lower case. */
  readonly zone: string
  /** The instances of a service. @param name in lower case */
  named(name: string): readonly ServiceInstance[]
  /** The address of a node that is up; '' for one that is not, and undefined where there is none. @param name in lower case */
  hostOf(name: string): string | undefined
}

/** Codes of RFC 1035. */
const [MALFORMED, NO_NAME, NOT_DONE, NOT_HERE] = [1, 3, 4, 5]
/** Where a packet says what it wants: 0 is a question. */
const OPCODE = 0x7800
/** Answers are not to be kept: the next one may differ. */
const TTL = 0
/** How long it may be kept that a service has no instance, in seconds. */
const NONE_TTL = 1
/** What a datagram may have without EDNS, and the most that passes everywhere: see dnsflagday.net/2020. */
const PLAIN_SIZE = 512
export const SAFE_SIZE = 1232
/** Of an answer over TCP, whose length has two bytes. */
export const LONGEST = 65_535
/** The domain of addresses, to which SRV points: 0a000005.addr. is 10.0.0.5. */
const ADDR = 'addr'

/** @param size the longest answer: LONGEST over TCP */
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
          // 16 in all: a version that is not known here, as in RFC 6891.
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
  // Addresses beside SRV records are a help: whoever lacks them asks again.
  let said = respond(0, { answers })
  // Some resolvers do not ask again over TCP, and use what they got.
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

/** A name without records of the wanted type. */
const NONE: FoundRecords = { answers: [], additionals: [] }
/** Names above others exist, though they have no records: whoever hears that one does not asks for none below it (RFC 8020). */
const ABOVE: readonly string[] = ['node', ADDR, '_tcp']

/** @returns undefined where there is no such name */
function lookUp(
  { name, type, class: kind }: Question,
  host: NamesHost,
  random: Random,
): FoundRecords | 'elsewhere' | undefined {
  const { zone } = host
  const asked = name.toLowerCase().replace(/\.$/, '')
  const isOurs = asked === zone || asked.endsWith(`.${zone}`)
  if (!isOurs || (kind !== 'IN' && kind !== 'ANY')) return 'elsewhere'
  // For all types some are answer enough, says RFC 8482.
  const isFor = (wanted: RecordType): boolean => ['ANY', wanted].includes(type)
  const addresses = (hosts: readonly string[]): FoundRecords => {
    const answers = hosts.flatMap((each) => {
      const record = addressOf(each, name)
      return record !== undefined && isFor(record.type) ? [record] : []
    })
    const alias = hosts.find((each) => familyOf(each) === 0 && HOST_NAME.test(each))
    // Beside a CNAME nothing else may stand, so an address goes before it.
    return alias === undefined || hosts.some((each) => familyOf(each) !== 0)
      ? { ...NONE, answers }
      : { ...NONE, answers: [{ type: 'CNAME', name, ttl: TTL, data: alias }] }
  }
  if (asked === zone) return isFor('SOA') ? { ...NONE, answers: [soa(zone)] } : NONE
  const labels = asked.slice(0, -zone.length - 1).split('.')
  const last = labels.pop() ?? ''
  // Names of nodes and tags may have dots.
  const before = labels.join('.')
  if (before === '' && ABOVE.includes(last) && host.named(last).length === 0) return NONE
  // What is neither a node nor an address may be a tag of a service that is called so.
  const place = last === 'node' ? host.hostOf(before) : last === ADDR ? ipOf(before) : undefined
  if (place !== undefined && before !== '') return addresses(place === '' ? [] : [place])
  const isRfc = last === '_tcp'
  if (isRfc && !before.startsWith('_')) return undefined
  const known = host.named(isRfc ? before.slice(1) : last)
  if (known.length === 0) return undefined
  // A tag that no instance has now exists too, as `primary` does during a failover.
  const all =
    isRfc || before === ''
      ? known
      : known.filter(({ tags }) => tags.some((tag) => tag.toLowerCase() === before))
  // A name of which nothing is up exists all the same: resolvers and libraries keep NXDOMAIN in other ways.
  const up = all.filter(({ state }) => state === 'up')
  random.shuffle(up)
  const hosts = [...new Set(up.map((each) => each.host))]
  if (type !== 'SRV') return isRfc ? NONE : addresses(hosts)
  const targetOf = (at: string): string =>
    familyOf(at) !== 0 ? `${labelOf(at)}.${ADDR}.${zone}` : at
  // Two agents may tell of the same place, and no record may be there twice.
  const places = new Map(up.map((each) => [`${each.host} ${each.port}`, each]))
  return {
    answers: [...places.values()].flatMap(({ host: at, port }): Answer[] => {
      const data = { priority: 1, weight: 1, port, target: targetOf(at) }
      return HOST_NAME.test(data.target) ? [{ type: 'SRV', name, ttl: TTL, data }] : []
    }),
    additionals: hosts.flatMap((at) => addressOf(at, targetOf(at)) ?? []),
  }
}

/** What may stand in an answer as a name: other agents tell what they like. */
const HOST_NAME = /^(?=.{1,253}$)[\w-]{1,63}(\.[\w-]{1,63})*\.?$/

/** 4 or 6, and 0 for what is no IP address, or one of a single link, which means another place to each host. */
const familyOf = (host: string): number => (host.includes('%') ? 0 : isIP(host))

/** @returns undefined for what is no IP address */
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

/** An address as one part of a name. */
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
