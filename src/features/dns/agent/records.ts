/** Builds the DNS records that answer a question. Only instances that are up get records. */
import { isIP } from 'node:net'
import type { Answer, Question, RecordType } from 'dns-packet'
import { Random } from '../../../base/random.js'
import type { DetailedServiceInstance } from '../../../reports/service-metadata.js'
import { findApex, formatAddressName, type DnsZoneData, type NameMatch } from './names.js'

export interface RecordSource {
  readonly data: DnsZoneData
  /** Returns the IP addresses of a host name, or none if it does not resolve. */
  resolveHostName(name: string): Promise<readonly string[]>
  readonly random: Random
}

export interface RecordSet {
  /** In the order in which they are kept if not all fit. */
  readonly answers: readonly Answer[]
  readonly additionals: readonly Answer[]
}

/** Disables caching, because instances can change at any time. */
const RECORD_TTL_S = 0
/** How long resolvers may cache a negative response. */
const NEGATIVE_TTL_S = 1
/** Host names come from other agents unvalidated, so they are checked before use in a record. */
const HOST_NAME_PATTERN = /^(?=.{1,253}$)[\w-]{1,63}(\.[\w-]{1,63})*\.?$/

export async function buildRecords(
  question: Question,
  match: NameMatch,
  source: RecordSource,
): Promise<RecordSet> {
  if (match.kind === 'hosts') return buildAddressRecords(question, match.hosts, source)
  const up = match.instances.filter(({ state }) => state === 'up')
  // RFC 8482 allows answering ANY with only one type of record.
  if (match.isSrvOnly ? wantsType(question, 'SRV') : question.type === 'SRV')
    return buildSrvRecords(question, up, source)
  return buildAddressRecords(question, match.isSrvOnly ? [] : up.map(({ host }) => host), source)
}

export function buildApexRecords(question: Question, data: DnsZoneData): RecordSet {
  const { name } = question
  const server = getTargetName(data.getNodeHost(data.getSelf().node.toLowerCase()) ?? '', data)
  const records = [createSoaRecord(name)]
  if (server !== undefined) records.push({ type: 'NS', name, ttl: RECORD_TTL_S, data: server })
  return { answers: records.filter(({ type }) => wantsType(question, type)), additionals: [] }
}

export function createSoaRecord(apex: string): Answer {
  const timers = { refresh: 60, retry: 10, expire: 600, minimum: NEGATIVE_TTL_S }
  const data = { mname: apex, rname: `hostmaster.${apex}`, serial: 1, ...timers }
  return { type: 'SOA', name: apex, ttl: NEGATIVE_TTL_S, data }
}

/**
 * Host names are replaced by their addresses, because stub resolvers do not follow a CNAME out of
 * the zone. A CNAME is the last resort, since it cannot coexist with other records.
 */
async function buildAddressRecords(
  question: Question,
  hosts: readonly string[],
  source: RecordSource,
): Promise<RecordSet> {
  const { name } = question
  const resolved = await Promise.all(hosts.map((host) => resolveHost(host, source)))
  const addresses = [...new Set(resolved.flat())]
  const alias = addresses.length === 0 ? hosts.find(isHostName) : undefined
  if (alias !== undefined)
    return { answers: [{ type: 'CNAME', name, ttl: RECORD_TTL_S, data: alias }], additionals: [] }
  // If not all addresses fit, each response has a different sample.
  source.random.shuffle(addresses)
  const records = addresses.map((ip) => createAddressRecord(name, ip))
  return { answers: records.filter(({ type }) => wantsType(question, type)), additionals: [] }
}

async function buildSrvRecords(
  { name }: Question,
  instances: readonly DetailedServiceInstance[],
  source: RecordSource,
): Promise<RecordSet> {
  const { data } = source
  const answers = rankEndpoints(instances, data.getSelf().node).flatMap((instance): Answer[] => {
    const target = getTargetName(instance.host, data)
    if (target === undefined) return []
    const fields = { priority: 1, weight: getWeight(instance), port: instance.port, target }
    return [{ type: 'SRV', name, ttl: RECORD_TTL_S, data: fields }]
  })
  const additionals = await Promise.all(
    [...new Set(instances.map(({ host }) => host))].map(async (host) => {
      const target = getTargetName(host, data)
      if (target === undefined) return []
      return (await resolveHost(host, source)).map((ip) => createAddressRecord(target, ip))
    }),
  )
  return { answers, additionals: additionals.flat() }
}

/**
 * Returns one instance per endpoint, in an order that is stable on each agent but differs between
 * agents. HAProxy takes a truncated response for the whole list, and would keep removing healthy
 * servers if each response had a different sample.
 */
function rankEndpoints(
  instances: readonly DetailedServiceInstance[],
  agent: string,
): DetailedServiceInstance[] {
  const byEndpoint = new Map(instances.map((each) => [`${each.host} ${each.port}`, each]))
  const random = Random.from(0).fork(agent)
  return [...byEndpoint]
    .map(([endpoint, instance]) => ({ instance, rank: random.fork(endpoint).bits() }))
    .sort((a, b) => a.rank - b.rank)
    .map(({ instance }) => instance)
}

/** Only the Consul-compatible API can set weights. */
function getWeight({ options, checks = [] }: DetailedServiceInstance): number {
  const hasWarning = checks.some(({ status }) => status === 'warning')
  return options?.weights[hasWarning ? 'warning' : 'passing'] ?? 1
}

async function resolveHost(host: string, source: RecordSource): Promise<readonly string[]> {
  if (isUsableIp(host)) return [host]
  // Looking up a name of this zone could lead back to this server.
  const isOwnName = findApex(host.toLowerCase().replace(/\.$/, ''), source.data) !== undefined
  if (!isHostName(host) || isOwnName) return []
  return (await source.resolveHostName(host)).filter(isUsableIp)
}

/** Returns the name by which an SRV or NS record refers to a host, if it has a valid one. */
function getTargetName(host: string, { zone }: DnsZoneData): string | undefined {
  const name = isUsableIp(host) ? formatAddressName(host, zone) : host
  return HOST_NAME_PATTERN.test(name) ? name : undefined
}

function createAddressRecord(name: string, ip: string): Answer {
  return { type: isIP(ip) === 4 ? 'A' : 'AAAA', name, ttl: RECORD_TTL_S, data: ip }
}

function wantsType(question: Question, type: RecordType): boolean {
  return [type, 'ANY'].includes(question.type)
}

/** Other hosts cannot use a link-local address with a zone index. */
function isUsableIp(host: string): boolean {
  return isIP(host) !== 0 && !host.includes('%')
}

function isHostName(host: string): boolean {
  return isIP(host) === 0 && HOST_NAME_PATTERN.test(host)
}
