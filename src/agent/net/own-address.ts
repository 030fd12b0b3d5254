/**
 * Chooses the address that an agent advertises. For a wildcard bind, that is the source address of
 * the kernel's route to the seeds. Taking the first interface would often pick a container bridge
 * that other hosts cannot reach.
 */
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { isIPv4 } from 'node:net'
import { networkInterfaces } from 'node:os'
import { isLoopback, splitAddress } from '../../base/address.js'
import type { Address, Millis } from '../../base/machine.js'
import { msg, setting, type MessageText } from '../../base/message.js'
import type { Configuration } from '../configuration/configuration.js'
import { within } from '../system/deferred.js'
import { canonical, versionOf, type HostAndPort } from './endpoints.js'
import type { Resolver } from './seeds.js'
import { numericHost, type Bound } from './sockets.js'

export interface Interface {
  /** Such as eth0 or docker0. */
  readonly name: string
  readonly address: string
  readonly family: string
  readonly internal: boolean
}

/** Whether an address belongs to this host. */
export function isHere(host: string): boolean {
  // All of 127.0.0.0/8 is local, although the system lists only one address.
  return (
    isLoopback(host) ||
    Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === host))
  )
}

interface Surroundings {
  readonly interfaces: readonly Interface[]
  readonly seeds: readonly string[]
  readonly resolver: Pick<Resolver, 'addresses'>
  /** Returns the local address used to reach a host. */
  readonly sourceOf?: typeof sourceOf
  /** Reports the choice if several addresses qualify and no seed decides. */
  readonly say: (text: MessageText) => void
}

/** Per seed. An agent must be able to start without DNS. */
const PATIENCE: Millis = 1000
/** Container and VM bridges and tunnels, whose addresses are useless to other hosts. */
const INNER = /^(docker|br-|virbr|veth|cni|cbr|flannel|cali|lxc|lxd|podman|vmnet|vboxnet|tunl|kube)/

/**
 * Returns the address at which peers should reach this agent.
 *
 * @throws {OperatorError} if the host in `advertise` cannot be resolved
 */
export async function advertised(
  { advertise, seeds }: Pick<Configuration, 'advertise' | 'seeds'>,
  bound: Pick<Bound, 'host' | 'port' | 'version'>,
  resolver: Pick<Resolver, 'addresses'>,
  say: (text: MessageText) => void,
): Promise<Address> {
  const [host, given] = hostAndPort(advertise)
  const port = given === 0 ? bound.port : given
  // A wildcard host would send each peer to itself, so only its port is used.
  if (advertise !== '' && !isWildcard(host))
    return canonical(await numericHost(host, 'advertise', bound.version), port)
  const interfaces = Object.entries(networkInterfaces()).flatMap(([name, all = []]) =>
    all.map((one) => ({ ...one, name })),
  )
  return ownAddress({ ...bound, port }, { interfaces, seeds, resolver, say })
}

/** Whether binding to this host listens on all interfaces. */
export function isWildcard(host: string): boolean {
  return host === '0.0.0.0' || host === '::'
}

/** Splits an address that has already passed settings validation. */
export function hostAndPort(address: string): [string, number] {
  const { host, port } = splitAddress(address) ?? { host: address, port: 0 }
  return [host, port]
}

export async function ownAddress(
  bound: Pick<Bound, 'host' | 'port' | 'version'>,
  { interfaces, seeds, resolver, say, sourceOf: ask = sourceOf }: Surroundings,
): Promise<Address> {
  if (!isWildcard(bound.host)) return canonical(bound.host, bound.port)
  const family = bound.version === 4 ? 'IPv4' : 'IPv6'
  const outer = interfaces.filter((one) => !one.internal && !isLinkLocal(one.address))
  const ofFamily = outer.filter((one) => one.family === family)
  // IPv6 sockets also accept IPv4, but not the reverse.
  const fits = ofFamily.length > 0 || bound.version === 4 ? ofFamily : outer
  const towards = await sourceTowards(seeds, resolver, bound.version, (host, port) =>
    versionOf(host) > bound.version ? Promise.resolve(undefined) : ask(host, port),
  )
  // The route to a local seed is irrelevant to other hosts. Any other source is accepted, even if
  // the interface list lacks it, as for a card that just came up.
  const inner = interfaces.filter(({ internal }) => internal).map(({ address }) => address)
  if (towards !== undefined && !isLoopback(towards) && !inner.includes(towards))
    return canonical(towards, bound.port)
  const best = fits.find(({ name }) => !INNER.test(name)) ?? fits[0]
  const host = best?.address ?? (bound.version === 4 ? '127.0.0.1' : '::1')
  if (fits.length > 1)
    say(
      msg`This host has ${fits.length} addresses
        (${fits.map(({ address }) => address).join(', ')}). Advertising ${host}; to choose
        another, set ${setting('advertise', 'HOST:PORT')}.`,
    )
  return canonical(host, bound.port)
}

/**
 * Returns the address from which this host would send to the first seed that it has a route to.
 * Nothing is sent. A dual-stack agent prefers the IP version that more of its seeds have, because
 * a seed without an address of that version could not reply to the advertised address.
 */
async function sourceTowards(
  seeds: readonly string[],
  resolver: Pick<Resolver, 'addresses'>,
  version: 4 | 6,
  ask: typeof sourceOf,
): Promise<string | undefined> {
  const preferred = version === 6 ? await findCommonIpVersion(seeds, resolver) : undefined
  for (const seed of seeds) {
    const parts = splitAddress(seed)
    if (parts === undefined) continue
    const resolving = resolver.addresses(parts.host).catch(() => [])
    const addresses = (await within(resolving, PATIENCE)) ?? []
    const rank = (address: string): number => (versionOf(address) === preferred ? 0 : 1)
    for (const address of addresses.toSorted((a, b) => rank(a) - rank(b))) {
      const source = await ask(address, parts.port)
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
    const addresses = await within(resolving, PATIENCE)
    // A slow name service delays the start by one timeout, not by one for each seed.
    if (addresses === undefined) break
    const remote = addresses.filter((address) => !isLoopback(address))
    for (const version of new Set(remote.map(versionOf))) counts[version]++
  }
  if (counts[4] === counts[6]) return undefined
  return counts[4] > counts[6] ? 4 : 6
}

/**
 * Returns the local address of the kernel's route to a host, by connecting a UDP socket. Undefined
 * if there is no route.
 */
export async function sourceOf(host: string, port: number): Promise<string | undefined> {
  const socket = createSocket(versionOf(host) === 4 ? 'udp4' : 'udp6')
  try {
    await connected(socket, { host, port })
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
export async function connected(socket: Socket, { host, port }: HostAndPort): Promise<void> {
  const done = once(socket, 'connect')
  socket.connect(port, host)
  await done
}

function isLinkLocal(address: string): boolean {
  return address.startsWith('fe80:') || (isIPv4(address) && address.startsWith('169.254.'))
}
