/** Builds the DNS records that answer a question. Only instances that are up get records. */
import { isIP } from 'node:net'
import type { Answer, Question, RecordType } from 'dns-packet'
import { at } from '../../../base/assert.ts'
import { getOrCompute, memoize } from '../../../base/collections/cache.ts'
import { Random } from '../../../base/random.ts'
import type { DetailedServiceInstance } from '../../../reports/service-instances.ts'
import { findApex, formatAddressName, type DnsZoneData, type NameMatch } from './names.ts'

export interface RecordSource {
  readonly data: DnsZoneData
  /** Returns the IP addresses of a host name, or none if it does not resolve. */
  resolveHostName(name: string): Promise<readonly string[]>
  readonly random: Random
}

export interface RecordSet {
  /** In the order in which they are kept if not all fit. Only those that are read are built. */
  readonly answers: Iterable<Answer>
  readonly listAdditionals?: () => Promise<readonly Answer[]>
}

type Instances = readonly DetailedServiceInstance[]

/** The distinct hosts that a name denotes. */
interface Hosts {
  readonly ips: readonly TypedIp[]
  readonly names: readonly string[]
}

interface TypedIp {
  readonly type: 'A' | 'AAAA'
  readonly ip: string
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
  if (match.kind === 'hosts')
    return buildAddressRecords(question, classifyHosts(match.hosts), source)
  // RFC 8482 allows answering ANY with only one type of record.
  if (match.isSrvOnly ? wantsType(question, 'SRV') : question.type === 'SRV')
    return buildSrvRecords(question, match.instances, source)
  if (match.isSrvOnly) return { answers: [] }
  return buildAddressRecords(question, getUpHosts(match.instances), source)
}

export function buildApexRecords(question: Question, data: DnsZoneData): RecordSet {
  const { name } = question
  const server = getTargetName(data.getNodeHost(data.getSelf().node.toLowerCase()) ?? '', data)
  const records = [createSoaRecord(name)]
  if (server !== undefined) records.push({ type: 'NS', name, ttl: RECORD_TTL_S, data: server })
  return { answers: records.filter(({ type }) => wantsType(question, type)) }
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
  { ips, names }: Hosts,
  source: RecordSource,
): Promise<RecordSet> {
  const { name } = question
  const resolved = new Set(
    (await Promise.all(names.map((host) => resolveHost(host, source)))).flat(),
  )
  const all =
    resolved.size === 0
      ? ips
      : [...ips.filter(({ ip }) => !resolved.has(ip)), ...[...resolved].map(toTypedIp)]
  const alias = all.length === 0 ? names[0] : undefined
  if (alias !== undefined)
    return { answers: [{ type: 'CNAME', name, ttl: RECORD_TTL_S, data: alias }] }
  const wanted = all.filter(({ type }) => wantsType(question, type))
  return { answers: drawAddressRecords(name, wanted, source.random) }
}

/**
 * Yields the records in random order, so that each response has a different sample if not all fit.
 * @param remaining is emptied
 */
function* drawAddressRecords(
  name: string,
  remaining: TypedIp[],
  random: Random,
): Generator<Answer> {
  while (remaining.length > 0) {
    const drawn = random.int(remaining.length)
    yield createAddressRecord(name, at(remaining, drawn))
    remaining[drawn] = at(remaining, remaining.length - 1)
    remaining.pop()
  }
}

const listUp = (instances: Instances): Instances => instances.filter(({ state }) => state === 'up')

const getUpHosts = memoize((instances: Instances) =>
  classifyHosts(listUp(instances).map(({ host }) => host)),
)

function classifyHosts(hosts: readonly string[]): Hosts {
  const distinct = [...new Set(hosts)]
  return { ips: distinct.filter(isUsableIp).map(toTypedIp), names: distinct.filter(isHostName) }
}

/** The results of `rankEndpoints` for the instances that are up, by the name of the agent. */
const getRankings = memoize<Instances, Map<string, Instances>>(() => new Map())

function buildSrvRecords(
  { name }: Question,
  instances: Instances,
  source: RecordSource,
): RecordSet {
  const { data } = source
  const ranked = getOrCompute(getRankings(instances), data.getSelf().node, (agent) =>
    rankEndpoints(listUp(instances), agent),
  )
  const listAdditionals = async (): Promise<Answer[]> => {
    const byHost = [...new Set(listUp(instances).map(({ host }) => host))].map(async (host) => {
      const target = getTargetName(host, data)
      if (target === undefined) return []
      const ips = await resolveHost(host, source)
      return ips.map((ip) => createAddressRecord(target, toTypedIp(ip)))
    })
    return (await Promise.all(byHost)).flat()
  }
  return { answers: listSrvRecords(name, ranked, data), listAdditionals }
}

function* listSrvRecords(name: string, instances: Instances, data: DnsZoneData): Generator<Answer> {
  for (const instance of instances) {
    const target = getTargetName(instance.host, data)
    if (target === undefined) continue
    const fields = { priority: 1, weight: getWeight(instance), port: instance.port, target }
    yield { type: 'SRV', name, ttl: RECORD_TTL_S, data: fields }
  }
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

function toTypedIp(ip: string): TypedIp {
  return { type: isIP(ip) === 4 ? 'A' : 'AAAA', ip }
}

function createAddressRecord(name: string, { type, ip }: TypedIp): Answer {
  return { type, name, ttl: RECORD_TTL_S, data: ip }
}

function wantsType(question: Question, type: RecordType): boolean {
  const asked: string = question.type
  return asked === type || asked === 'ANY'
}

/** Other hosts cannot use a link-local address with a zone index. */
function isUsableIp(host: string): boolean {
  return isIP(host) !== 0 && !host.includes('%')
}

function isHostName(host: string): boolean {
  return isIP(host) === 0 && HOST_NAME_PATTERN.test(host)
}
