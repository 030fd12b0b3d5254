/**
 * Chooses the address that an agent advertises. For a wildcard bind, that is the source address of
 * the kernel's route to the seeds. Taking the first interface would often pick a container bridge
 * that other hosts cannot reach.
 */
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { BlockList, isIPv4 } from 'node:net'
import { networkInterfaces } from 'node:os'
import { isLoopback, splitAddress } from '../../base/address.ts'
import type { Address, Millis } from '../../base/machine.ts'
import { msg, setting, type MessageText } from '../../base/text/message.ts'
import type { Configuration } from '../configuration/configuration.ts'
import { OperatorError } from '../failure.ts'
import { within } from '../system/deferred.ts'
import { canonicalAddress, getIpVersion, type HostAndPort } from './endpoints.ts'
import type { Resolver } from './seeds.ts'
import { resolveHost, type BoundSockets } from './sockets.ts'

export interface NetworkInterface {
  /** Such as eth0 or docker0. */
  readonly name: string
  readonly address: string
  readonly family: string
  readonly internal: boolean
}

/** Whether an address belongs to this host. */
export function isLocalAddress(host: string): boolean {
  // All of 127.0.0.0/8 is local, although the system lists only one address.
  return (
    isLoopback(host) ||
    Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === host))
  )
}

interface AddressSelectionDeps {
  readonly interfaces: readonly NetworkInterface[]
  readonly seeds: readonly string[]
  readonly resolver: Pick<Resolver, 'addresses'>
  /** Returns the local address used to reach a host. */
  readonly findSourceAddress?: typeof findSourceAddress
  /** Reports the choice if several addresses qualify and no seed decides. */
  readonly log: (text: MessageText) => void
}

/** Per seed. An agent must be able to start without DNS. */
const DNS_TIMEOUT_MS: Millis = 1000
/** Container and VM bridges and tunnels, whose addresses are useless to other hosts. */
const VIRTUAL_INTERFACE_PATTERN =
  /^(docker|br-|virbr|veth|cni|cbr|flannel|cali|lxc|lxd|podman|vmnet|vboxnet|tunl|kube)/

/**
 * Returns the address at which peers should reach this agent.
 *
 * @throws {OperatorError} if the host in `advertise` cannot be resolved
 */
export async function resolveAdvertisedAddress(
  { advertise, seeds }: Pick<Configuration, 'advertise' | 'seeds'>,
  bound: Pick<BoundSockets, 'host' | 'port' | 'version'>,
  resolver: Pick<Resolver, 'addresses'>,
  log: (text: MessageText) => void,
): Promise<Address> {
  const [host, configuredPort] = splitValidAddress(advertise)
  const port = configuredPort === 0 ? bound.port : configuredPort
  // A wildcard host would send each peer to itself, so only its port is used.
  if (advertise !== '' && !isWildcard(host))
    return canonicalAddress(await resolveHost(host, 'advertise', bound.version), port)
  const deps = { interfaces: listInterfaces(), seeds, resolver, log }
  return chooseAdvertisedAddress({ ...bound, port }, deps)
}

function listInterfaces(): NetworkInterface[] {
  return Object.entries(networkInterfaces()).flatMap(([name, all = []]) =>
    all.map((each) => ({ ...each, name })),
  )
}

/**
 * Returns the other addresses of this host that an agent could advertise. Empty if a setting has
 * chosen the address.
 */
export function listAlternativeHosts(
  { bind, advertise }: Pick<Configuration, 'bind' | 'advertise'>,
  advertised: Address,
  interfaces: readonly NetworkInterface[] = listInterfaces(),
): string[] {
  const isGiven = (address: string) => address !== '' && !isWildcard(splitValidAddress(address)[0])
  if (isGiven(bind) || isGiven(advertise)) return []
  const [host] = splitValidAddress(advertised)
  return interfaces
    .filter(({ name, internal }) => !internal && !VIRTUAL_INTERFACE_PATTERN.test(name))
    .map(({ address }) => address)
    .filter((other) => other !== host && !isLinkLocal(other) && isIPv4(other) === isIPv4(host))
}

/** Whether an address is one that a host has even without a network. */
export function isProvisionalAddress(host: string): boolean {
  return isLoopback(host) || isLinkLocal(host)
}

/** Whether an address belongs to one of this host's container bridges or tunnels. */
export function isVirtualAddress(host: string): boolean {
  return listInterfaces().some(
    ({ name, address }) => address === host && VIRTUAL_INTERFACE_PATTERN.test(name),
  )
}

/** Returns a test for the subnet that a local address has now, which outlasts the address. */
export function captureSubnet(host: string): (other: string) => boolean {
  const toFamily = (address: string) => (isIPv4(address) ? 'ipv4' : 'ipv6')
  const subnet = new BlockList()
  for (const { address, cidr } of Object.values(networkInterfaces()).flatMap((all = []) => all))
    if (address === host && cidr !== null)
      subnet.addSubnet(host, Number(cidr.split('/')[1]), toFamily(host))
  return (other) => subnet.check(other, toFamily(other))
}

/**
 * Returns the address at which members of the same datacenter should reach this agent, or undefined
 * if they use the advertised one.
 *
 * @throws {OperatorError} if the host in `advertiseInternal` cannot be resolved, or is loopback
 *   although the advertised address is not
 */
export async function resolveInternalAddress(
  { advertiseInternal }: Pick<Configuration, 'advertiseInternal'>,
  bound: Pick<BoundSockets, 'port' | 'version'>,
  advertised: Address,
): Promise<Address | undefined> {
  if (advertiseInternal === '') return undefined
  const [host, port] = splitValidAddress(advertiseInternal)
  const numeric = await resolveHost(host, 'advertiseInternal', bound.version)
  // Many systems resolve their own host name to a loopback address.
  if (isLoopback(numeric) && !isLoopback(splitValidAddress(advertised)[0]))
    throw new OperatorError(
      'address.refused',
      msg`${setting('advertiseInternal')}: ${host} is a loopback address (${numeric}), at which other hosts would reach only themselves.`,
      msg`Set ${setting('advertiseInternal')} to this host's address on the private network.`,
    )
  return canonicalAddress(numeric, port === 0 ? bound.port : port)
}

/** Whether binding to this host listens on all interfaces. */
export function isWildcard(host: string): boolean {
  return host === '0.0.0.0' || host === '::'
}

/** Splits an address that has already passed settings validation. */
export function splitValidAddress(address: string): [string, number] {
  const { host, port } = splitAddress(address) ?? { host: address, port: 0 }
  return [host, port]
}

export async function chooseAdvertisedAddress(
  bound: Pick<BoundSockets, 'host' | 'port' | 'version'>,
  {
    interfaces,
    seeds,
    resolver,
    log,
    findSourceAddress: findSource = findSourceAddress,
  }: AddressSelectionDeps,
): Promise<Address> {
  if (!isWildcard(bound.host)) return canonicalAddress(bound.host, bound.port)
  const family = bound.version === 4 ? 'IPv4' : 'IPv6'
  const external = interfaces.filter((each) => !each.internal && !isLinkLocal(each.address))
  const ofFamily = external.filter((each) => each.family === family)
  // IPv6 sockets also accept IPv4, but not the reverse.
  const candidates = ofFamily.length > 0 || bound.version === 4 ? ofFamily : external
  const routeSource = await findSourceTowardsSeeds(seeds, resolver, bound.version, findSource)
  // The route to a local seed is irrelevant to other hosts. Any other source is accepted, even if
  // the interface list lacks it, as for a card that just came up.
  const internalAddresses = interfaces
    .filter(({ internal }) => internal)
    .map(({ address }) => address)
  if (
    routeSource !== undefined &&
    !isLoopback(routeSource) &&
    !internalAddresses.includes(routeSource)
  )
    return canonicalAddress(routeSource, bound.port)
  const best = candidates.find(({ name }) => !VIRTUAL_INTERFACE_PATTERN.test(name)) ?? candidates[0]
  const host = best?.address ?? (bound.version === 4 ? '127.0.0.1' : '::1')
  if (candidates.length > 1)
    log(
      msg`This host has ${candidates.length} addresses
        (${candidates.map(({ address }) => address).join(', ')}). Advertising ${host}; to choose
        another, set ${setting('advertise', 'HOST:PORT')}.`,
    )
  return canonicalAddress(host, bound.port)
}

/**
 * Returns the address from which this host would send to the first seed that it has a route to.
 * Nothing is sent. A dual-stack agent prefers the IP version that more of its seeds have, because
 * a seed without an address of that version could not reply to the advertised address.
 */
export async function findSourceTowardsSeeds(
  seeds: readonly string[],
  resolver: Pick<Resolver, 'addresses'>,
  version: 4 | 6,
  findSource = findSourceAddress,
): Promise<string | undefined> {
  const preferred = version === 6 ? await findCommonIpVersion(seeds, resolver) : undefined
  for (const seed of seeds) {
    const parts = splitAddress(seed)
    if (parts === undefined) continue
    const resolving = resolver.addresses(parts.host).catch(() => [])
    const addresses = (await within(resolving, DNS_TIMEOUT_MS)) ?? []
    const rank = (address: string): number => (getIpVersion(address) === preferred ? 0 : 1)
    for (const address of addresses.toSorted((a, b) => rank(a) - rank(b))) {
      if (getIpVersion(address) > version) continue
      const source = await findSource(address, parts.port)
      if (source !== undefined) return source
    }
  }
  return undefined
}

/**
 * Returns the IP version that more seeds have an address of, or undefined on a tie. Loopback
 * addresses do not count: a hosts file often maps the host's own name to 127.0.1.1 alone.
 */
async function findCommonIpVersion(
  seeds: readonly string[],
  resolver: Pick<Resolver, 'addresses'>,
): Promise<4 | 6 | undefined> {
  const counts = { 4: 0, 6: 0 }
  for (const { host } of seeds.flatMap((seed) => splitAddress(seed) ?? [])) {
    const resolving = resolver.addresses(host).catch(() => [])
    const addresses = await within(resolving, DNS_TIMEOUT_MS)
    // A slow name service delays the start by one timeout, not by one for each seed.
    if (addresses === undefined) break
    const remote = addresses.filter((address) => !isLoopback(address))
    for (const version of new Set(remote.map(getIpVersion))) counts[version]++
  }
  if (counts[4] === counts[6]) return undefined
  return counts[4] > counts[6] ? 4 : 6
}

/**
 * Returns the local address of the kernel's route to a host, by connecting a UDP socket. Undefined
 * if there is no route.
 */
export async function findSourceAddress(host: string, port: number): Promise<string | undefined> {
  const socket = createSocket(getIpVersion(host) === 4 ? 'udp4' : 'udp6')
  try {
    await connectUdp(socket, { host, port })
    return socket.address().address
  } catch {
    return undefined
  } finally {
    socket.close()
  }
}

/**
 * Connects a UDP socket. No callback is passed to `connect`, so that Node emits a failure as
 * `error` and the promise rejects.
 *
 * @throws the system error, for example if there is no route
 */
export async function connectUdp(socket: Socket, { host, port }: HostAndPort): Promise<void> {
  const done = once(socket, 'connect')
  socket.connect(port, host)
  await done
}

function isLinkLocal(address: string): boolean {
  return address.startsWith('fe80:') || (isIPv4(address) && address.startsWith('169.254.'))
}
