/**
 * Reads this host's listening TCP ports from Linux's /proc. Unlike a probe connection, this is
 * invisible to the server. MySQL and PostgreSQL would log such a connection or count it as an
 * error.
 */
import { closeSync, openSync, readFileSync, readSync } from 'node:fs'
import { isIPv4 } from 'node:net'
import { parseSocketRows, PROC_NET_DIR } from '../../../agent/net/proc-net.ts'
import type { Millis } from '../../../base/machine.ts'

const STATE_LISTEN = 10
/** Half-open connections are listed among the listening sockets. */
const STATE_SYN_RECV = 3
const MAX_LINE_BYTES = 200
const READ_BUFFER = Buffer.alloc(16_384)
/** Matches the number of TCP sockets in a sockstat file. */
const IN_USE_PATTERN = /^TCP6?: inuse (\d+)/m
/**
 * The table is also reread periodically, because one server replacing another leaves the socket
 * count unchanged.
 */
const MAX_CACHE_AGE_MS: Millis = 5000

/** Maps each port to its listening sockets, and each socket's inode to its address. */
export type PortTable = ReadonlyMap<number, ReadonlyMap<string, string>>

export class ListeningPorts {
  private readonly ipv4 = new SocketTable(`${PROC_NET_DIR}/tcp`, `${PROC_NET_DIR}/sockstat`)
  private readonly ipv6 = new SocketTable(`${PROC_NET_DIR}/tcp6`, `${PROC_NET_DIR}/sockstat6`)
  private text = ''
  private table: PortTable | undefined

  /** @returns undefined if the system has no such tables */
  poll(now: Millis): PortTable | undefined {
    const text = this.ipv4.readListening(now) + this.ipv6.readListening(now)
    if (text === this.text) return this.table
    this.text = text
    return (this.table = text === '' ? undefined : parseListeningSockets(text))
  }

  /** Rereads the tables even if the socket count is unchanged. */
  pollUncached(now: Millis): PortTable | undefined {
    this.ipv4.invalidate()
    this.ipv6.invalidate()
    return this.poll(now)
  }

  close(): void {
    this.ipv4.close()
    this.ipv6.close()
  }
}

/**
 * Reads the listening sockets from one /proc table. They come first, before possibly thousands of
 * connections. To reach the first connection, the kernel scans its whole hash table, which takes up
 * to a millisecond. So the table is reread only if the socket count has changed or the cache has
 * expired.
 */
class SocketTable {
  private readonly path: string
  private readonly sockstatPath: string
  /** Kept open, because opening the file takes longer than reading it. */
  private sockstatFd: number | undefined
  private lastSocketCount: string | undefined
  private readAt: Millis = -Infinity
  /** A heading, then the lines of the listening sockets. */
  private text = ''
  /** Enough bytes for the listening sockets and one connection. */
  private readSize = READ_BUFFER.length

  constructor(path: string, sockstatPath: string) {
    this.path = path
    this.sockstatPath = sockstatPath
  }

  /** @returns '' if the table does not exist */
  readListening(now: Millis): string {
    try {
      const socketCount = this.readSocketCount()
      if (
        socketCount !== undefined &&
        socketCount === this.lastSocketCount &&
        now < this.readAt + MAX_CACHE_AGE_MS
      )
        return this.text
      this.lastSocketCount = socketCount
      this.readAt = now
      const text = this.readTablePrefix()
      const found = parseSocketRows(text).filter(({ state }) => state === STATE_LISTEN)
      // Reading more than one connection would make the kernel scan for further ones.
      this.readSize = (found.at(-1)?.offset ?? 0) + 2 * MAX_LINE_BYTES
      return (this.text = ['sockets', ...found.map(({ line }) => line), ''].join('\n'))
    } catch {
      // For example, out of file descriptors. Keep the previous result and retry on the next poll.
      this.invalidate()
      return this.text
    }
  }

  /** Forces the next poll to read the table. */
  invalidate(): void {
    this.lastSocketCount = undefined
  }

  close(): void {
    if (this.sockstatFd !== undefined) closeSync(this.sockstatFd)
    this.sockstatFd = undefined
  }

  private readSocketCount(): string | undefined {
    this.sockstatFd ??= openSync(this.sockstatPath, 'r')
    const bytesRead = readSync(this.sockstatFd, READ_BUFFER, 0, READ_BUFFER.length, 0)
    return IN_USE_PATTERN.exec(READ_BUFFER.toString('latin1', 0, bytesRead))?.[1]
  }

  private readTablePrefix(): string {
    const fd = openSync(this.path, 'r')
    try {
      let text = ''
      for (
        let length = Math.min(this.readSize, READ_BUFFER.length);
        ;
        length = READ_BUFFER.length
      ) {
        const bytesRead = readSync(fd, READ_BUFFER, 0, length, null)
        text += READ_BUFFER.toString('latin1', 0, bytesRead)
        const newRows = parseSocketRows(text.slice(-bytesRead - MAX_LINE_BYTES))
        const lastState = newRows.at(-1)?.state ?? STATE_LISTEN
        if (bytesRead === 0 || ![STATE_LISTEN, STATE_SYN_RECV].includes(lastState)) return text
      }
    } finally {
      closeSync(fd)
    }
  }
}

/** Parses the contents of /proc/net/tcp and tcp6. */
export function parseListeningSockets(tables: string): PortTable {
  const found = new Map<number, Map<string, string>>()
  for (const { localHost, localPort, state, inode } of parseSocketRows(tables))
    if (state === STATE_LISTEN)
      found.set(
        localPort,
        (found.get(localPort) ?? new Map<string, string>()).set(inode, localHost),
      )
  return found
}

/** Whether a UDP socket is bound to the port. The tables are read on each call. */
export function isUdpPortBound(port: number): boolean {
  return ['udp', 'udp6'].some((name) => {
    try {
      const text = readFileSync(`${PROC_NET_DIR}/${name}`, 'latin1')
      return parseSocketRows(text, (localPort) => localPort === port).length > 0
    } catch {
      // The table is missing if the kernel has no IPv6.
      return false
    }
  })
}

export function getListenAddresses(table: PortTable, port: number): readonly string[] {
  return [...new Set(table.get(port)?.values())]
}

/** Returns the inodes of the sockets that would accept a connection to this host and port. */
export function findListeningSockets(
  table: PortTable,
  host: string,
  port: number,
): readonly string[] {
  // A socket bound to :: also accepts IPv4, unless it is IPv6-only, which /proc does not show.
  return [...(table.get(port) ?? [])]
    .filter(
      ([, address]) =>
        address === host || address === '::' || (isIPv4(host) && address === '0.0.0.0'),
    )
    .map(([socket]) => socket)
}
