/**
 * Validators for the names and addresses that identify a node. Each returns a description of the
 * problem, or undefined if the value is valid.
 */
import { splitAddress } from '../../base/address.ts'
import { utf8Length } from '../../base/utf8.ts'
import { MAX_NAME_BYTES } from '../../gossip/identity.ts'

export function validateName(value: string): string | undefined {
  const size = utf8Length(value)
  if (size < 1 || size > MAX_NAME_BYTES)
    return `is ${size} bytes long; expected 1 to ${MAX_NAME_BYTES} bytes`
  if (/[\p{Cc}\p{Zl}\p{Zp}]/u.test(value)) return 'must not contain control characters'
  return value.trim() === value ? undefined : 'must not begin or end with a space'
}

export function validateAddress(value: string): string | undefined {
  if (splitAddress(value) !== undefined) return undefined
  const quoted = JSON.stringify(value)
  if (/^\[.*%.*\]/.test(value))
    return `${quoted} has an IPv6 zone, which is not supported; use an address that is not link-local`
  return `${quoted} is not valid; expected HOST:PORT with a port from 0 to 65535 (IPv6: [::1]:7946)`
}

/** Like `validateAddress`, but rejects a wildcard, which names no host. */
export function validateHostAddress(value: string): string | undefined {
  const isWildcard = /^[0.:]+$/.test(splitAddress(value)?.host ?? '')
  return isWildcard
    ? `${JSON.stringify(value)} is a wildcard; expected an address that other hosts can reach`
    : validateAddress(value)
}

export function validateSeed(value: string): string | undefined {
  if (value.startsWith('srv:')) {
    return parseSrvSeed(value) === undefined
      ? `${JSON.stringify(value)} is not valid; expected srv:_NAME._udp.DOMAIN`
      : undefined
  }
  if (splitAddress(value)?.port === 0)
    return `${JSON.stringify(value)} has port 0; expected 1 to 65535`
  return validateAddress(value)
}

/** Returns the name after `srv:`, or undefined for any other kind of seed. */
export function parseSrvSeed(seed: string): string | undefined {
  return /^srv:((?:_[A-Za-z0-9-]+\.){2}[A-Za-z0-9._-]+)$/.exec(seed)?.[1]
}
