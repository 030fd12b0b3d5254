/**
 * Avoids IPv6 addresses that are about to expire. With privacy extensions, the kernel sends from a
 * temporary address, which it replaces every day or so, and keeps a stable one beside it.
 */
import { readFile } from 'node:fs/promises'
import type { Address } from '../../base/machine.ts'
import { isWildcard, resolveAdvertisedAddress, splitValidAddress } from './advertised-address.ts'
import { canonicalAddress } from './endpoints.ts'

/** IFA_F_TEMPORARY, IFA_F_DADFAILED, IFA_F_DEPRECATED and IFA_F_TENTATIVE of linux/if_addr.h. */
const SHORT_LIVED_FLAGS = 0x01 | 0x08 | 0x20 | 0x40
/** The hexadecimal digits of a /64 prefix. */
const PREFIX_DIGITS = 16

/**
 * Like `resolveAdvertisedAddress`, but an IPv6 address that the agent chooses is a lasting one. The
 * library for membership alone does without this, because it reads no files.
 */
export async function resolveLastingAddress(
  ...args: Parameters<typeof resolveAdvertisedAddress>
): Promise<Address> {
  const [{ advertise }, bound] = args
  const address = await resolveAdvertisedAddress(...args)
  const isGiven = advertise !== '' && !isWildcard(splitValidAddress(advertise)[0])
  if (isGiven || !isWildcard(bound.host) || bound.version !== 6) return address
  return preferLastingAddress(address, splitValidAddress(address)[1], await readIpv6Table())
}

/** Returns Linux's table of IPv6 addresses, or '' on other systems. */
function readIpv6Table(): Promise<string> {
  return readFile('/proc/net/if_inet6', 'utf8').catch(() => '')
}

/**
 * Replaces a short-lived address by a stable one of the same interface and network, if there is one.
 * @param table has the columns address, interface index, prefix length, scope, flags and interface
 */
export function preferLastingAddress(address: string, port: number, table: string): string {
  const rows = [...table.matchAll(/^([\da-f]{32}) (\w+) \w+ \w+ (\w+)/gm)].map(
    ([, digits = '', device, flags = '']) => ({
      address: canonicalAddress(digits.replace(/.{4}(?!$)/g, '$&:'), port),
      network: `${device} ${digits.slice(0, PREFIX_DIGITS)}`,
      isLasting: (Number.parseInt(flags, 16) & SHORT_LIVED_FLAGS) === 0,
    }),
  )
  const chosen = rows.find((row) => row.address === address)
  if (chosen === undefined || chosen.isLasting) return address
  return rows.find((row) => row.isLasting && row.network === chosen.network)?.address ?? address
}
