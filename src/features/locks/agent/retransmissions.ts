/** Reads from Linux's /proc whether the kernel is retransmitting on TCP connections. */
import { readFile } from 'node:fs/promises'
import { parseProcAddress, PROC_NET_DIR } from '../../../agent/net/proc-net.js'
import { joinAddress } from '../../../base/address.js'
import type { Millis } from '../../../base/machine.js'

/** Captures the local and the remote address, the kind of timer, its ticks, and the retransmissions. */
const ROW_PATTERN = /^ *\d+: (\w+):(\w+) (\w+):(\w+) \w+ \S+ (\w+):(\w+) (\w+) /gm
/** Other timers probe a zero window, or keep an idle connection alive. */
const RETRANSMISSION_TIMER = '01'
const MS_PER_TICK = 10

export interface SocketEndpoints {
  readonly localAddress?: string | undefined
  readonly localPort?: number | undefined
  readonly remoteAddress?: string | undefined
  readonly remotePort?: number | undefined
  readonly remoteFamily?: string | undefined
  readonly destroyed?: boolean
}

export interface TcpConnection {
  readonly table: 'tcp' | 'tcp6'
  readonly remoteHost: string
  readonly remotePort: number
  /** The local and the remote address. */
  readonly key: string
}

export interface Retransmissions {
  /** The retransmission timeouts since the peer last acknowledged new data. */
  readonly count: number
  /** The time until the next one. */
  readonly nextInMs: Millis
}

/** @returns undefined for a Unix socket, or one that has been closed */
export function identifyConnection(socket: SocketEndpoints): TcpConnection | undefined {
  const { localAddress, localPort = 0, remoteAddress, remotePort = 0, remoteFamily } = socket
  if (socket.destroyed === true || localAddress === undefined || remoteAddress === undefined)
    return undefined
  const remoteHost = normalizeHost(remoteAddress)
  const key = toKey(normalizeHost(localAddress), localPort, remoteHost, remotePort)
  return { table: remoteFamily === 'IPv6' ? 'tcp6' : 'tcp', remoteHost, remotePort, key }
}

/** Returns the rows of these connections by key. A table that cannot be read has no rows. */
export async function readRetransmissions(
  connections: readonly TcpConnection[],
  readTable = (table: string) => readFile(`${PROC_NET_DIR}/${table}`, 'latin1'),
): Promise<ReadonlyMap<string, Retransmissions>> {
  const remotePorts = new Set(connections.map(({ remotePort }) => remotePort))
  const found = new Map<string, Retransmissions>()
  for (const table of new Set(connections.map((connection) => connection.table))) {
    const text = await readTable(table).catch(() => '')
    for (const row of text.matchAll(ROW_PATTERN)) {
      const [, local = '', localPort, remote = '', remotePort, timer, ticks, count] = row
      // Most rows of a busy host belong to other programs, and their addresses are slow to parse.
      if (!remotePorts.has(parseHex(remotePort))) continue
      const key = toKey(
        parseProcAddress(local),
        parseHex(localPort),
        parseProcAddress(remote),
        parseHex(remotePort),
      )
      found.set(key, {
        count: timer === RETRANSMISSION_TIMER ? parseHex(count) : 0,
        nextInMs: parseHex(ticks) * MS_PER_TICK,
      })
    }
  }
  return found
}

/** Spells a host as `parseProcAddress` does: without a zone, and IPv4 as such. */
function normalizeHost(host: string): string {
  return host.replace(/^::ffff:(?=.*[.])|%.*/g, '')
}

function toKey(local: string, localPort: number, remote: string, remotePort: number): string {
  return `${joinAddress(local, localPort)} ${joinAddress(remote, remotePort)}`
}

function parseHex(digits = ''): number {
  return Number.parseInt(digits, 16)
}
