/** What the readers of Linux's socket tables share. */
import { formatIpv6 } from '../../base/address.js'

/** This process's network namespace, which in a container is the container's. */
export const PROC_NET_DIR = '/proc/self/net'

/**
 * The kernel prints an address as 32-bit words in host byte order, which is assumed to be
 * little-endian.
 */
export function parseProcAddress(words: string): string {
  const bytes = Buffer.from(words, 'hex').swap32()
  if (bytes.length === 4) return bytes.join('.')
  if (bytes.every((byte) => byte === 0)) return '::'
  const isIpv4Mapped = bytes.subarray(0, 10).every((byte) => byte === 0) && bytes[10] === 255
  if (isIpv4Mapped) return bytes.subarray(12).join('.')
  return formatIpv6(Array.from({ length: 8 }, (_, i) => bytes.readUInt16BE(2 * i)))
}
