/** Reads Linux's socket tables. */
import { closeSync, openSync, readSync } from 'node:fs'
import { setImmediate as yieldToEventLoop } from 'node:timers/promises'
import { formatIpv6 } from '../../base/address.ts'
import type { Millis } from '../../base/machine.ts'

/** This process's network namespace, which in a container is the container's. */
export const PROC_NET_DIR = '/proc/self/net'

const ROW_PATTERN =
  /^ *\d+: (\w+):(\w+) (\w+):(\w+) (\w+) \S+ (\w+):(\w+) (\w+) +(\d+) +(\d+)( +)(\d+) /gm
const MS_PER_TICK = 10
/** The kernel returns one page for each read, which is about 25 rows. */
const READS_PER_TURN = 64
const READ_BUFFER = Buffer.alloc(65_536)
/** The heading and one row, in either table. */
const FIRST_ROW_BYTES = 300

/** One socket in a TCP or UDP table. An IPv4-mapped host is spelled as IPv4. */
export interface SocketRow {
  readonly localHost: string
  readonly localPort: number
  readonly remoteHost: string
  readonly remotePort: number
  /** As numbered in Linux's `tcp_states.h`. */
  readonly state: number
  /** The kind of timer that runs, or 0. */
  readonly timer: number
  readonly timerMs: Millis
  /** The retransmission timeouts since the peer last acknowledged new data. */
  readonly retransmissions: number
  readonly uid: number
  /** The probes since the peer last responded. */
  readonly probes: number
  /** '0' if no process has the socket open, in which case `uid` means nothing. */
  readonly inode: string
  /** The text of these fields, and its position in the table. */
  readonly line: string
  readonly offset: number
}

/** Selects rows before their addresses are parsed, which is slow on a busy host. */
export type PortFilter = (localPort: number, remotePort: number) => boolean

/** What gVisor's tables have in common with Linux's. They lack the timers, and the order. */
export type SocketOwner = Omit<SocketRow, 'timer' | 'timerMs' | 'retransmissions' | 'probes'>

type TcpTable = 'tcp' | 'tcp6'

/**
 * Finds no rows under gVisor.
 * @throws if the system has no such table
 */
export async function readSocketTable(table: TcpTable, isWanted: PortFilter): Promise<SocketRow[]> {
  const rows: SocketRow[] = []
  for await (const row of readTable(table, (text) => parseSocketRows(text, isWanted)))
    rows.push(row)
  return rows
}

/**
 * Stop at the last row that you need: the read that finds the end makes Linux walk the table again.
 * @throws if the system has no such table
 */
export function readSocketOwners(
  table: TcpTable,
  isWanted: PortFilter,
): AsyncIterable<SocketOwner> {
  return readTable(table, (text) => parseSocketOwners(text, isWanted))
}

/** Whether this process can see any TCP socket. Reads only the start of each table. */
export function hasSocketOwners(): boolean {
  return ['tcp', 'tcp6'].some((table) => {
    let fd: number | undefined
    try {
      fd = openSync(`${PROC_NET_DIR}/${table}`, 'r')
      const size = readSync(fd, READ_BUFFER, 0, FIRST_ROW_BYTES, null)
      return parseSocketOwners(READ_BUFFER.toString('latin1', 0, size)).length > 0
    } catch {
      return false
    } finally {
      if (fd !== undefined) closeSync(fd)
    }
  })
}

/**
 * Reads a table in a few turns of the event loop. `readFile` would wait for a turn after each page,
 * which takes seconds in a busy process.
 */
async function* readTable<Row>(
  table: TcpTable,
  parse: (text: string) => Row[],
): AsyncIterable<Row> {
  const fd = openSync(`${PROC_NET_DIR}/${table}`, 'r')
  try {
    let rest = ''
    for (let reads = 1, size; (size = readSync(fd, READ_BUFFER)) > 0; reads++) {
      const text = rest + READ_BUFFER.toString('latin1', 0, size)
      const end = text.lastIndexOf('\n') + 1
      yield* parse(text.slice(0, end))
      rest = text.slice(end)
      if (reads % READS_PER_TURN === 0) await yieldToEventLoop()
    }
  } finally {
    closeSync(fd)
  }
}

export function parseSocketRows(text: string, isWanted?: PortFilter): SocketRow[] {
  // Only gVisor pads the inode.
  return parseMatches(
    [...text.matchAll(ROW_PATTERN)].filter((match) => match[11] === ' '),
    isWanted,
  )
}

export function parseSocketOwners(text: string, isWanted?: PortFilter): SocketOwner[] {
  return parseMatches(text.matchAll(ROW_PATTERN), isWanted)
}

function parseMatches(
  matches: Iterable<RegExpExecArray>,
  isWanted: PortFilter = () => true,
): SocketRow[] {
  const rows: SocketRow[] = []
  for (const match of matches) {
    const hex = (group: number): number => Number.parseInt(match[group] ?? '', 16)
    if (!isWanted(hex(2), hex(4))) continue
    rows.push({
      localHost: parseProcAddress(match[1] ?? ''),
      localPort: hex(2),
      remoteHost: parseProcAddress(match[3] ?? ''),
      remotePort: hex(4),
      state: hex(5),
      timer: hex(6),
      timerMs: hex(7) * MS_PER_TICK,
      retransmissions: hex(8),
      uid: Number(match[9]),
      probes: Number(match[10]),
      inode: match[12] ?? '',
      line: match[0],
      offset: match.index,
    })
  }
  return rows
}

/**
 * The kernel prints an address as 32-bit words in host byte order, which is assumed to be
 * little-endian.
 */
function parseProcAddress(words: string): string {
  const bytes = Buffer.from(words, 'hex').swap32()
  if (bytes.length === 4) return bytes.join('.')
  if (bytes.every((byte) => byte === 0)) return '::'
  const isIpv4Mapped = bytes.subarray(0, 10).every((byte) => byte === 0) && bytes[10] === 255
  if (isIpv4Mapped) return bytes.subarray(12).join('.')
  return formatIpv6(Array.from({ length: 8 }, (_, i) => bytes.readUInt16BE(2 * i)))
}
