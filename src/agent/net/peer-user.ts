/**
 * Finds the user at the other end of a TCP connection within this host: in Linux's socket tables, or
 * with `lsof` on macOS. There, it finds only this process's own user.
 */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect, createServer, type Socket } from 'node:net'
// oxlint-disable-next-line murmur/scoped -- all agents of a process share the scans
import { setTimeout as sleep } from 'node:timers/promises'
import { monotonic } from '../system/clock.ts'
import { listConnections, type ConnectionEnds } from './lsof.ts'
import { hasSocketOwners, readSocketOwners, type SocketOwner } from './proc-net.ts'

/** ESTABLISHED, FIN_WAIT1 and FIN_WAIT2: a client may end its side after it has sent its request. */
const CONNECTED_STATES: readonly number[] = [1, 4, 5]
/** The kernel returns a table page by page, and can skip a row if others close meanwhile. */
const SCANS_PER_LOOKUP = 3
/** The kernel's default for a user that has no ID in this user namespace. */
const OVERFLOW_USER = 65_534

interface Lookup {
  readonly socket: Socket
  readonly resolve: (user: number | undefined) => void
  scans: number
}

/** Bounded by the listeners' connection limits. */
const waiting: Lookup[] = []
let isScanning = false
/** Even an empty table takes milliseconds, so scans get at most half of the time. */
let nextScanAt = 0

/**
 * Resolves to the ID of the peer's user. Undefined if the peer has closed its socket, is in another
 * network namespace, or has a user that this process cannot name. Concurrent lookups share a scan.
 */
export function findPeerUser(socket: Socket): Promise<number | undefined> {
  return new Promise((resolve) => {
    waiting.push({ socket, resolve, scans: 0 })
    if (!isScanning) void scanWhileWaiting()
  })
}

export type LookupObstacle = 'no-table' | 'unmapped' | 'no-lsof' | 'root-on-macos'

/** Why no lookup can find this process's own user, if so. The process must have a TCP socket. */
export async function findLookupObstacle(): Promise<LookupObstacle | undefined> {
  const user = process.geteuid?.() ?? 0
  if (process.platform === 'darwin') {
    if (user === 0) return 'root-on-macos'
    return (await lookUpOwnConnection().catch(() => undefined)) === user ? undefined : 'no-lsof'
  }
  if (!hasSocketOwners()) return 'no-table'
  return isMapped(user) ? undefined : 'unmapped'
}

async function lookUpOwnConnection(): Promise<number | undefined> {
  const server = createServer().listen(0, '127.0.0.1').unref()
  const sockets: Socket[] = []
  const track = (socket: Socket): void => void sockets.push(socket.on('error', () => undefined))
  try {
    await once(server.on('connection', track), 'listening')
    const address = server.address()
    const client = connect(typeof address === 'object' ? (address?.port ?? 0) : 0, '127.0.0.1')
    track(client)
    await Promise.all([once(server, 'connection'), once(client, 'connect')])
    const accepted = sockets.find(({ remotePort }) => remotePort === client.localPort)
    return accepted && (await findPeerUser(accepted))
  } finally {
    for (const socket of sockets) socket.destroy()
    server.close()
  }
}

async function scanWhileWaiting(): Promise<void> {
  isScanning = true
  while (waiting.length > 0) {
    const rest = nextScanAt - monotonic()
    if (rest > 0) await sleep(rest)
    const startedAt = monotonic()
    await (process.platform === 'darwin' ? askLsof : scanTables)(waiting.splice(0))
    nextScanAt = monotonic() + (monotonic() - startedAt)
  }
  isScanning = false
}

/**
 * `lsof` names the user of a process that has the socket open, and not the one who has created it. So
 * root is never found: anybody can pass a socket to a setuid program.
 */
async function askLsof(lookups: readonly Lookup[]): Promise<void> {
  const user = process.geteuid?.() ?? 0
  const ports = new Set(lookups.flatMap(({ socket }) => socket.localPort ?? []))
  const connections = user === 0 || ports.size === 0 ? [] : await listConnections(user, ports)
  const own = new Set(connections.map(describeRow))
  for (const { socket, resolve } of lookups)
    resolve(own.has(describePeer(socket)) && isConnected(socket) ? user : undefined)
}

async function scanTables(lookups: readonly Lookup[]): Promise<void> {
  // A dual-stack client of an IPv4 address, such as Java's, is in the table of IPv6.
  for (const lookup of await scan('tcp6', await scan('tcp', lookups)))
    if (++lookup.scans < SCANS_PER_LOOKUP && isConnected(lookup.socket)) waiting.push(lookup)
    else lookup.resolve(undefined)
}

/** Resolves the lookups whose peers are in the table, and returns the others. */
async function scan(table: 'tcp' | 'tcp6', lookups: readonly Lookup[]): Promise<Lookup[]> {
  if (lookups.length === 0) return []
  const ports = new Set(lookups.map(({ socket }) => socket.remotePort))
  const missing = Map.groupBy(lookups, ({ socket }) => describePeer(socket))
  try {
    for await (const row of readSocketOwners(table, (port) => ports.has(port))) {
      if (!isOpen(row)) continue
      // After a reset, the row may be that of another user's new connection from the same port.
      for (const { socket, resolve } of missing.get(describeRow(row)) ?? [])
        resolve(isConnected(socket) && isMapped(row.uid) ? row.uid : undefined)
      missing.delete(describeRow(row))
      if (missing.size === 0) break
    }
  } catch {
    // The system has no such table.
  }
  return [...missing.values()].flat()
}

/** A socket that its process has closed shows the user 0. */
function isOpen({ state, inode }: SocketOwner): boolean {
  return CONNECTED_STATES.includes(state) && inode !== '0'
}

function describeRow({ localHost, localPort, remoteHost, remotePort }: ConnectionEnds): string {
  return `${localHost} ${localPort} ${remoteHost} ${remotePort}`
}

function describePeer({ remoteAddress, remotePort, localAddress, localPort }: Socket): string {
  const unmap = (host = ''): string => host.replace(/^::ffff:(?=.*\.)/, '')
  return `${unmap(remoteAddress)} ${remotePort} ${unmap(localAddress)} ${localPort}`
}

/** Asks the kernel. Node caches `remoteAddress`, and notices a reset only when it reads. */
function isConnected(socket: Socket): boolean {
  const handle: unknown = Reflect.get(socket, '_handle')
  if (typeof handle !== 'object' || handle === null || !('getpeername' in handle)) return false
  const { getpeername } = handle
  return typeof getpeername === 'function' && Reflect.apply(getpeername, handle, [{}]) === 0
}

/** The overflow ID is a real user, `nobody`, only in a namespace that maps all users. */
function isMapped(user: number): boolean {
  if (user !== OVERFLOW_USER) return true
  try {
    return /^\s*0\s+0\s+4294967295\s*$/.test(readFileSync('/proc/self/uid_map', 'latin1'))
  } catch {
    // This kernel has no user namespaces.
    return true
  }
}
