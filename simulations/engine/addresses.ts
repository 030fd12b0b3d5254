/** The first address of each host, which follows from its index. */
import type { Address } from '../../src/base/machine.ts'

const PREFIX = '10.'
const SUFFIX = ':7946'
const ZERO = '0'.charCodeAt(0)
const DOT = '.'.charCodeAt(0)

/** `join` gives one flat string, whereas a template gives a tree of its parts. */
export function addressForIndex(index: number): Address {
  return [`${PREFIX}${index >> 16}`, (index >> 8) & 255, `${index & 255}${SUFFIX}`].join('.')
}

/** The inverse of `addressForIndex`; Infinity for any text that it does not return. */
export function parseHostIndex(address: Address): number {
  if (!address.startsWith(PREFIX)) return Infinity
  let index = 0
  let position = PREFIX.length
  for (let part = 0; part < 3; part++) {
    if (part > 0 && address.charCodeAt(position++) !== DOT) return Infinity
    const start = position
    let octet = 0
    for (; position < address.length; position++) {
      const digit = address.charCodeAt(position) - ZERO
      if (digit < 0 || digit > 9) break
      if (position > start && octet === 0) return Infinity
      octet = 10 * octet + digit
    }
    if (position === start || octet > 255) return Infinity
    index = 256 * index + octet
  }
  const hasSuffix =
    position + SUFFIX.length === address.length && address.startsWith(SUFFIX, position)
  return hasSuffix ? index : Infinity
}
