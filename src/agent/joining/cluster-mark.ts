/**
 * Tells what runs at a local address to agents that share no file with it, as under `sudo` or systemd's
 * `PrivateTmp`. Their keys differ, so they cannot ask it. A mark is an abstract socket of Linux, which
 * exactly the users of that loopback see, and which ends with its process.
 */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer, type Server } from 'node:net'
import { errorCodes } from '../../base/text/error-details.ts'
import type { Address } from '../../base/machine.ts'

/** The previous release pads the name to this length, and must find this build's marks. */
const SOCKET_NAME_BYTES = 108

/** Does nothing where that is impossible, as in some sandboxes. Returns what removes the marks. */
export async function setMarks(names: readonly string[], address: Address): Promise<() => void> {
  const servers = (process.platform === 'linux' ? names : []).map((name) => listen(name, address))
  await Promise.allSettled(servers.map((server) => once(server, 'listening')))
  return () => servers.forEach((server) => server.close())
}

/** Like `setMarks`, for a mark of the whole machine. Returns undefined if another agent has it. */
export async function claimMark(name: string): Promise<(() => void) | undefined> {
  if (process.platform !== 'linux') return () => undefined
  const server = listen(name, '')
  const failure: unknown = await once(server, 'listening').catch((error: unknown) => error)
  return errorCodes(failure).includes('EADDRINUSE') ? undefined : () => void server.close()
}

function listen(name: string, address: Address): Server {
  return createServer((socket) => socket.destroy())
    .on('error', () => undefined)
    .listen({ path: getPath(name, address), exclusive: true })
}

/** Returns undefined if this platform cannot tell. */
export async function hasMark(name: string, address: Address): Promise<boolean | undefined> {
  if (process.platform !== 'linux') return undefined
  try {
    const socket = connect(getPath(name, address))
    await once(socket, 'connect')
    socket.destroy()
    return true
  } catch (error) {
    // A process that hangs fills its backlog.
    if (errorCodes(error).includes('EAGAIN')) return true
    return errorCodes(error).includes('ECONNREFUSED') ? false : undefined
  }
}

function getPath(name: string, address: Address): string {
  const hash = createHash('sha256').update(`${address} ${name}`)
  return `\0murmur-${hash.digest('hex')}`.padEnd(SOCKET_NAME_BYTES, '\0')
}
