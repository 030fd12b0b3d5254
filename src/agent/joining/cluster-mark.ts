/**
 * Tells the cluster of the agent at a local address to agents that share no file with it, as under
 * systemd's `PrivateTmp`. Their keys differ, so they cannot ask it. The mark is an abstract socket of
 * Linux, which exactly the users of that loopback see, and which ends with its process.
 */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { errorCodes } from '../../base/error-details.js'
import type { Address } from '../../base/machine.js'
import type { Scope } from '../system/scope.js'
import { identifyApplication } from './local-identity.js'

/** Node.js 20 pads the name to this length and Node.js 24 does not, so they would miss each other. */
const SOCKET_NAME_BYTES = 108

/** Keeps the mark until the scope closes. Does nothing where that is impossible. */
export async function setClusterMark(
  scope: Scope,
  cluster: string,
  address: Address,
): Promise<void> {
  if (process.platform !== 'linux') return
  const server = createServer((socket) => socket.destroy()).on('error', () => undefined)
  try {
    await once(
      server.listen({ path: await getPath(cluster, address), exclusive: true }),
      'listening',
    )
    scope.defer(() => void server.close())
  } catch {
    // A sandbox may forbid such sockets.
  }
}

/** Returns undefined if this platform cannot tell. */
export async function hasClusterMark(
  cluster: string,
  address: Address,
): Promise<boolean | undefined> {
  if (process.platform !== 'linux') return undefined
  try {
    const socket = connect(await getPath(cluster, address))
    await once(socket, 'connect')
    socket.destroy()
    return true
  } catch (error) {
    return errorCodes(error).includes('ECONNREFUSED') ? false : undefined
  }
}

async function getPath(cluster: string, address: Address): Promise<string> {
  const hash = createHash('sha256').update(`${address} ${await identifyApplication(cluster)}`)
  return `\0murmur-${hash.digest('hex')}`.padEnd(SOCKET_NAME_BYTES, '\0')
}
