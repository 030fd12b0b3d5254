/**
 * Parses, formats and encodes HOST:PORT addresses. On the wire an address is one family byte, 4 or
 * 16 bytes of IP address, and a 16-bit port.
 */
import type { Address } from './machine.ts'
import type { Reader, Writer } from './wire/bytes.ts'
import type { Codec } from './wire/codec.ts'

/** Values of the family byte. */
const IPV4 = 4
const IPV6 = 6

/**
 * Wire codec for an address. The empty string means an unknown address and is encoded as family 0.
 */
export const address: Codec<Address> = {
  write: (out, value) =>
    value === '' || isNumericAddress(value) ? writeAddress(out, value) : out.reject(),
  read: readAddress,
}

/**
 * Splits HOST:PORT or [IPv6]:PORT. The host may be a DNS name.
 * @returns undefined if the text has neither form
 */
export function splitAddress(text: string): { host: string; port: number } | undefined {
  const match = /^(?:\[([0-9a-fA-F:.]+)\]|([^[\]:]+)):(\d{1,5})$/.exec(text)
  const host = match?.[1] ?? match?.[2]
  const port = Number(match?.[3])
  return host === undefined || port > 65535 ? undefined : { host, port }
}

/** Whether a host name or IP address refers to the loopback interface. */
export function isLoopback(host: string): boolean {
  return host === '::1' || host === 'localhost' || /^127(\.\d{1,3}){3}$/.test(host)
}

/** Whether two addresses are on the same host. All loopback addresses count as one host. */
export function isSameHost(one: Address, other: Address): boolean {
  const [a = '', b = ''] = [one, other].map((each) => splitAddress(each)?.host)
  return a === b || (isLoopback(a) && isLoopback(b))
}

/** Whether the text is this numeric address, or only its host. IPv6 may be spelled in any way. */
export function matchesAddress(address: Address, text: string): boolean {
  const given = parseIpAndPort(text)
  const actual = given && parseIpAndPort(address)
  if (given === undefined || actual === undefined) return false
  return given.ip === actual.ip && (given.port ?? actual.port) === actual.port
}

/** Whether the text is an IP address, with or without a port. */
export function isIpReference(text: string): boolean {
  return parseIpAndPort(text) !== undefined
}

/** Returns the IP address in a form that can be compared, and the port if the text has one. */
function parseIpAndPort(text: string): { ip: string; port: number | undefined } | undefined {
  const { host, port } = splitAddress(text) ?? { host: text.replace(/^\[(.*)\]$/, '$1') }
  const bytes = parseIpAddress(host)
  return bytes && { ip: bytes.join(), port }
}

export function joinAddress(host: string, port: number): Address {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

/** Whether the text is an IP address with a port. The wire format cannot carry DNS names. */
function isNumericAddress(text: string): boolean {
  const parts = splitAddress(text)
  return parts !== undefined && parseIpAddress(parts.host) !== undefined
}

export function writeAddress(out: Writer, address: Address): void {
  const parts = splitAddress(address)
  const bytes = parts && parseIpAddress(parts.host)
  if (parts === undefined || bytes === undefined) return out.u8(0)
  out.u8(bytes.length === 4 ? IPV4 : IPV6)
  for (const byte of bytes) out.u8(byte)
  out.u16(parts.port)
}

/**
 * Reads an address, or '' for an unknown one. An invalid family byte marks the reader as failed.
 */
export function readAddress(reader: Reader): Address {
  const family = reader.u8()
  if (family === 0) return ''
  if (family === IPV4) {
    const host = `${reader.u8()}.${reader.u8()}.${reader.u8()}.${reader.u8()}`
    return `${host}:${reader.u16()}`
  }
  if (family !== IPV6) reader.fail()
  const groups = Array.from({ length: 8 }, () => reader.u16())
  return reader.failed ? '' : `[${formatIpv6(groups)}]:${reader.u16()}`
}

function parseIpAddress(host: string): readonly number[] | undefined {
  return host.includes(':') ? parseIpv6(host) : parseIpv4(host)
}

function parseIpv4(host: string): readonly number[] | undefined {
  if (!/^\d{1,3}(\.\d{1,3}){3}$/.test(host)) return undefined
  const bytes = host.split('.').map(Number)
  return bytes.every((byte) => byte < 256) ? bytes : undefined
}

function parseIpv6(host: string): readonly number[] | undefined {
  const halves = host.split('::')
  if (halves.length > 2) return undefined
  const [left = [], right = []] = halves.map((half) => (half === '' ? [] : half.split(':')))
  const missing = 8 - left.length - right.length
  if (halves.length === 1 ? missing !== 0 : missing < 1) return undefined
  const groups = [...left, ...Array.from({ length: Math.max(missing, 0) }, () => '0'), ...right]
  if (!groups.every((group) => /^[0-9a-fA-F]{1,4}$/.test(group))) return undefined
  return groups.flatMap((group) => [parseInt(group, 16) >> 8, parseInt(group, 16) & 255])
}

/** Formats an IPv6 address as in RFC 5952: the first longest run of zero groups becomes `::`. */
export function formatIpv6(groups: readonly number[]): string {
  let from = -1
  let size = 1
  for (let i = 0; i < groups.length; i++) {
    let end = i
    while (end < groups.length && groups[end] === 0) end++
    if (end - i > size) {
      from = i
      size = end - i
    }
  }
  const hex = (part: readonly number[]): string => part.map((group) => group.toString(16)).join(':')
  return from < 0 ? hex(groups) : `${hex(groups.slice(0, from))}::${hex(groups.slice(from + size))}`
}
