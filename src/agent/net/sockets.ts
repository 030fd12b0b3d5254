/** Binds UDP and TCP to the same port number. Either both succeed or neither stays open. */
import { createSocket, type Socket } from 'node:dgram'
import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { createServer, type ListenOptions, type Server } from 'node:net'
import { joinAddress } from '../../base/address.ts'
import { msg, setting } from '../../base/text/message.ts'
import { lookupNumeric, getIpVersion } from './endpoints.ts'
import { errorCodes, errorMessage } from '../../base/text/error-details.ts'
import { OperatorError } from '../failure.ts'

export interface BoundSockets {
  readonly udp: Socket
  readonly tcp: Server
  readonly host: string
  readonly port: number
  readonly version: 4 | 6
}

/** With port 0, the system picks a free TCP port whose UDP counterpart may be taken. */
const MAX_RANDOM_PORT_ATTEMPTS = 16

/** @throws {OperatorError} if the address cannot be bound */
export async function bindSockets(
  host: string,
  port: number,
  settingKey = 'bind',
): Promise<BoundSockets> {
  const ip = await resolveHost(host, settingKey)
  for (let attemptsLeft = MAX_RANDOM_PORT_ATTEMPTS; ; attemptsLeft--) {
    const tcp = createServer({ noDelay: true })
    const boundPort = await listenTcp(tcp, ip, port, settingKey, true)
    try {
      const udp = await bindUdp(ip, boundPort)
      return { udp, tcp, host: ip, port: boundPort, version: getIpVersion(ip) }
    } catch (error) {
      await new Promise((resolve) => tcp.close(resolve))
      // Try another port only if the caller accepts any.
      const shouldRetry = port === 0 && attemptsLeft > 1 && errorCodes(error).includes('EADDRINUSE')
      if (!shouldRetry)
        throw createBindError(error, 'UDP', joinAddress(host, boundPort), settingKey)
    }
  }
}

/**
 * Starts listening with a TCP server.
 *
 * @param exclusive whether the port is for this process only. Otherwise `node:cluster` workers
 *   share it and never see a conflict.
 * @returns the bound port
 * @throws {OperatorError} naming the address and the setting
 */
export async function listenTcp(
  server: Server,
  host: string,
  port: number,
  settingKey: string,
  exclusive = port === 0,
): Promise<number> {
  await listenAsync(server, { host, port, exclusive }).catch((error: unknown) => {
    throw createBindError(error, 'TCP', joinAddress(host, port), settingKey)
  })
  const address = server.address()
  return typeof address === 'object' && address !== null ? address.port : 0
}

/** @throws the system error, such as EADDRINUSE */
export async function listenAsync(server: Server, options: ListenOptions): Promise<void> {
  const done = once(server, 'listening')
  server.listen(options)
  await done
}

/**
 * Resolves a host to an IP address.
 *
 * @param version the sockets' IP version. With 4, an IPv4 address is preferred.
 * @throws {OperatorError} if the host cannot be resolved
 */
export async function resolveHost(host: string, settingKey: string, version = 6): Promise<string> {
  try {
    // `localhost` means 127.0.0.1 to users and defaults, even if the hosts file lists ::1 first.
    const prefersIpv4 = version === 4 || host.toLowerCase() === 'localhost'
    const ipv4 = prefersIpv4 ? await lookup(host, { family: 4 }).catch(() => undefined) : undefined
    return (ipv4 ?? (await lookup(host))).address
  } catch (error) {
    throw new OperatorError(
      'host.unknown',
      msg`${setting(settingKey)}: cannot resolve the host ${host} (${errorMessage(error)}).`,
      msg`Set ${setting(settingKey)} to an address of this host.`,
      error,
    )
  }
}

export async function bindUdp(
  host: string,
  port: number,
  { reuseAddr = false } = {},
): Promise<Socket> {
  const udp = createSocket({ type: `udp${getIpVersion(host)}`, reuseAddr, lookup: lookupNumeric })
  // Subscribe first: the lookup is synchronous, so `listening` may be emitted before `bind`
  // returns.
  const listening = once(udp, 'listening')
  udp.bind({ address: host, port, exclusive: true })
  try {
    await listening
    return udp
  } catch (error) {
    udp.close()
    throw error
  }
}

function createBindError(
  error: unknown,
  kind: string,
  address: string,
  settingKey: string,
): OperatorError {
  const [code] = errorCodes(error)
  const flag = setting(settingKey)
  if (code === 'EADDRINUSE') {
    return new OperatorError(
      'port.taken',
      msg`Cannot listen on ${kind} ${address} (${flag}): the port is in use, possibly by another
        agent.`,
      msg`Stop that process, or choose another port with ${setting(settingKey, 'HOST:PORT')}.`,
      error,
    )
  }
  if (code === 'EADDRNOTAVAIL') return createAbsentAddressError(address, settingKey, error)
  return new OperatorError(
    'address.refused',
    msg`Cannot listen on ${kind} ${address} (${flag}): ${errorMessage(error)}.`,
    msg`Choose another address with ${setting(settingKey, 'HOST:PORT')}.`,
    error,
  )
}

export function createAbsentAddressError(
  address: string,
  settingKey: string,
  error?: unknown,
): OperatorError {
  const flag = setting(settingKey)
  return new OperatorError(
    'address.absent',
    msg`Cannot listen on ${address} (${flag}): this host does not have that address.`,
    msg`Set ${flag} to an address of this host, or to 0.0.0.0 together with
        ${setting('advertise')}.`,
    error,
  )
}
