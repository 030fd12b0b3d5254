/**
 * Reads this host's listening TCP ports from Linux's /proc. Unlike a probe connection, this is
 * invisible to the server. MySQL and PostgreSQL would log such a connection or count it as an
 * error.
 */
import { closeSync, openSync, readSync } from 'node:fs'
import { isIPv4 } from 'node:net'
import { compressV6 } from '../../base/address.js'
import type { Millis } from '../../base/machine.js'

/** This process's network namespace, which in a container is the container's. */
const NET = '/proc/self/net'
const LISTENS = '0A'
/** Half-open connections are listed among the listening sockets. */
const BEGINS = '03'
const LINE =
  /^ *\d+: ([0-9A-F]+):([0-9A-F]{4}) [0-9A-F:]+ ([0-9A-F]{2}) \S+ \S+ \S+ +\d+ +\d+ (\d+) /gm
const LINE_MOST = 200
const CHUNK = Buffer.alloc(16_384)
/** Matches the number of TCP sockets in a sockstat file. */
const USED = /^TCP6?: inuse (\d+)/m
/**
 * The table is also reread periodically, because one server replacing another leaves the socket
 * count unchanged.
 */
const AGAIN: Millis = 5000

/** Maps each port to its listening sockets, and each socket's inode to its address. */
export type PortTable = ReadonlyMap<number, ReadonlyMap<string, string>>

export class ListeningPorts {
  private readonly four = new SocketTable(`${NET}/tcp`, `${NET}/sockstat`)
  private readonly six = new SocketTable(`${NET}/tcp6`, `${NET}/sockstat6`)
  private text = ''
  private found: PortTable | undefined

  /** @returns undefined if the system has no such tables */
  look(now: Millis): PortTable | undefined {
    const text = this.four.listening(now) + this.six.listening(now)
    if (text === this.text) return this.found
    this.text = text
    return (this.found = text === '' ? undefined : listenersIn(text))
  }

  /** Rereads the tables even if the socket count is unchanged. */
  lookAnew(now: Millis): PortTable | undefined {
    this.four.forget()
    this.six.forget()
    return this.look(now)
  }

  close(): void {
    this.four.close()
    this.six.close()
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
  private readonly numberPath: string
  /** Kept open, because opening the file takes longer than reading it. */
  private file: number | undefined
  private used: string | undefined
  private readAt: Millis = -Infinity
  /** A heading, then the lines of the listening sockets. */
  private text = ''
  /** Enough bytes for the listening sockets and one connection. */
  private size = CHUNK.length

  constructor(path: string, numberPath: string) {
    this.path = path
    this.numberPath = numberPath
  }

  /** @returns '' if the table does not exist */
  listening(now: Millis): string {
    try {
      const used = this.number()
      if (used !== undefined && used === this.used && now < this.readAt + AGAIN) return this.text
      this.used = used
      this.readAt = now
      const text = this.beginning()
      const found = [...text.matchAll(LINE)].filter(([, , , state]) => state === LISTENS)
      // Reading more than one connection would make the kernel scan for further ones.
      this.size = (found.at(-1)?.index ?? 0) + 2 * LINE_MOST
      return (this.text = ['sockets', ...found.map(([line]) => line), ''].join('\n'))
    } catch {
      // For example, out of file descriptors. Keep the previous result and retry on the next poll.
      this.forget()
      return this.text
    }
  }

  /** Forces the next poll to read the table. */
  forget(): void {
    this.used = undefined
  }

  close(): void {
    if (this.file !== undefined) closeSync(this.file)
    this.file = undefined
  }

  private number(): string | undefined {
    this.file ??= openSync(this.numberPath, 'r')
    return USED.exec(
      CHUNK.toString('latin1', 0, readSync(this.file, CHUNK, 0, CHUNK.length, 0)),
    )?.[1]
  }

  private beginning(): string {
    const file = openSync(this.path, 'r')
    try {
      let text = ''
      for (let next = Math.min(this.size, CHUNK.length); ; next = CHUNK.length) {
        const read = readSync(file, CHUNK, 0, next, null)
        text += CHUNK.toString('latin1', 0, read)
        const last = [...text.slice(-read - LINE_MOST).matchAll(LINE)].at(-1)?.[3]
        if (read === 0 || (last !== undefined && last !== LISTENS && last !== BEGINS)) return text
      }
    } finally {
      closeSync(file)
    }
  }
}

/** Parses the contents of /proc/net/tcp and tcp6. */
export function listenersIn(tables: string): PortTable {
  const found = new Map<number, Map<string, string>>()
  for (const [, host = '', port = '', state, socket = ''] of tables.matchAll(LINE)) {
    if (state !== LISTENS) continue
    const at = Number.parseInt(port, 16)
    found.set(at, (found.get(at) ?? new Map<string, string>()).set(socket, hostOf(host)))
  }
  return found
}

export function addressesAt(listeners: PortTable, port: number): readonly string[] {
  return [...new Set(listeners.get(port)?.values())]
}

/** Returns the inodes of the sockets that would accept a connection to this host and port. */
export function socketsAt(listeners: PortTable, host: string, port: number): readonly string[] {
  // A socket bound to :: also accepts IPv4, unless it is IPv6-only, which /proc does not show.
  return [...(listeners.get(port) ?? [])]
    .filter(([, at]) => at === host || at === '::' || (isIPv4(host) && at === '0.0.0.0'))
    .map(([socket]) => socket)
}

/**
 * The kernel prints an address as 32-bit words in host byte order, which is assumed to be
 * little-endian.
 */
function hostOf(words: string): string {
  const bytes = (words.match(/.{8}/g) ?? []).flatMap((word) =>
    (word.match(/../g) ?? []).map((byte) => Number.parseInt(byte, 16)).reverse(),
  )
  if (bytes.length === 4) return bytes.join('.')
  if (bytes.every((byte) => byte === 0)) return '::'
  if (bytes.slice(0, 10).every((byte) => byte === 0) && bytes[10] === 255)
    return bytes.slice(12).join('.')
  const groups = Array.from(
    { length: 8 },
    (_, i) => ((bytes[2 * i] ?? 0) << 8) | (bytes[2 * i + 1] ?? 0),
  )
  return compressV6(groups)
}
