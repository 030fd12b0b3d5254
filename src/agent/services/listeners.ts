/**
 * Who listens at which port of this host, as Linux tells it. A server that is looked at in this way never notices:
 * it gets no connection that it could log, or count as a fault, as MySQL and PostgreSQL do.
 */
import { closeSync, openSync, readSync } from 'node:fs'
import { isIPv4 } from 'node:net'
import { compressV6 } from '../../base/address.js'
import type { Millis } from '../../base/machine.js'

/** The network that this process lives in: that of a container, where it runs in one. */
const NET = '/proc/self/net'
/** The state of a socket that listens. */
const LISTENS = '0A'
/** A connection that is being made is listed beside the socket that takes it. */
const BEGINS = '03'
const LINE =
  /^ *\d+: ([0-9A-F]+):([0-9A-F]{4}) [0-9A-F:]+ ([0-9A-F]{2}) \S+ \S+ \S+ +\d+ +\d+ (\d+) /gm
/** Longest line, in bytes. */
const LINE_MOST = 200
const CHUNK = Buffer.alloc(16_384)
/** Sockets that are in use. */
const USED = /^TCP6?: inuse (\d+)/m
/** A server that took the place of another between two looks leaves their number as it was. */
const AGAIN: Millis = 5000

/** The sockets that listen at each port, by a number that no two have, with their addresses. */
export type PortTable = ReadonlyMap<number, ReadonlyMap<string, string>>

export class ListeningPorts {
  private readonly four = new SocketTable(`${NET}/tcp`, `${NET}/sockstat`)
  private readonly six = new SocketTable(`${NET}/tcp6`, `${NET}/sockstat6`)
  private text = ''
  private found: PortTable | undefined

  /** @returns undefined where the system does not tell */
  look(now: Millis): PortTable | undefined {
    const text = this.four.listening(now) + this.six.listening(now)
    if (text === this.text) return this.found
    this.text = text
    return (this.found = text === '' ? undefined : listenersIn(text))
  }

  /** Also where the number of sockets is as before. */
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
 * One table of sockets, as far as it lists those that listen: these come first, before what may be many thousand connections.
 * To go on to the first connection, the kernel searches all the room that it has for them, which takes up to a
 * millisecond. So the table is read only if the number of sockets has changed, or after a while.
 */
class SocketTable {
  private readonly path: string
  private readonly numberPath: string
  /** The file with the number of sockets stays open: to open it takes longer than to read it. */
  private file: number | undefined
  private used: string | undefined
  private readAt: Millis = -Infinity
  /** The heading, and the lines of those that listen. */
  private text = ''
  /** Of the part that has them and one connection. */
  private size = CHUNK.length

  constructor(path: string, numberPath: string) {
    this.path = path
    this.numberPath = numberPath
  }

  /** @returns '' where there is no such table */
  listening(now: Millis): string {
    try {
      const used = this.number()
      if (used !== undefined && used === this.used && now < this.readAt + AGAIN) return this.text
      this.used = used
      this.readAt = now
      const text = this.beginning()
      const found = [...text.matchAll(LINE)].filter(([, , , state]) => state === LISTENS)
      // Asked for more than one connection, the kernel would search for the others too.
      this.size = (found.at(-1)?.index ?? 0) + 2 * LINE_MOST
      return (this.text = ['sockets', ...found.map(([line]) => line), ''].join('\n'))
    } catch {
      // A process that is out of files knows no more than before, and looks again.
      this.forget()
      return this.text
    }
  }

  /** Has the next look read the table. */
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

/** Reads tables of /proc/net. */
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

/** The sockets that a connection to this address of the host finds. */
export function socketsAt(listeners: PortTable, host: string, port: number): readonly string[] {
  // A socket at :: also takes IPv4, unless its program has asked for IPv6 alone: that is seen by nobody else.
  return [...(listeners.get(port) ?? [])]
    .filter(([, at]) => at === host || at === '::' || (isIPv4(host) && at === '0.0.0.0'))
    .map(([socket]) => socket)
}

/** The kernel writes an address in words of 32 bits, each in the order of the machine: here its bytes are turned round. */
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
