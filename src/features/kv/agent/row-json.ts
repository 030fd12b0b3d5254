/** Formats rows and their timestamps for the API's responses. */
import { isUtf8 } from 'node:buffer'
import type { HlcTime } from '../core/hybrid-clock.ts'
import { isWritten } from '../core/store/row-fence.ts'
import { decodeRowVersion, type Fence, type RowTimestamp, type Version } from '../core/version.ts'

/** Decodes a stored version. Returns undefined for an entry that holds only a fencing token. */
export function decodeWrittenVersion(stored: Uint8Array | null): Version | undefined {
  const version = stored === null ? undefined : decodeRowVersion(stored)
  return version && isWritten(version) ? version : undefined
}

export function toVersionJson(version: Version | undefined): object {
  const { value, encoding } = encodeValueForJson(version?.value ?? null)
  const stamp = version === undefined ? null : formatTimestamp(version.stamp)
  const json = { found: value !== null, value, encoding, stamp }
  return version?.guard?.free === false ? { ...json, fence: formatFence(version.guard) } : json
}

function formatFence({ lock, token }: Fence): string {
  return `${lock}:${token}`
}

export function formatTimestamp(stamp: RowTimestamp): string {
  return `${formatHlcTime(stamp)}@${stamp.hostId}`
}

export function formatHlcTime({ millis, counter }: HlcTime): string {
  return `${millis}.${counter}`
}

/** Encodes a value as text if it is valid UTF-8, otherwise as base64. */
export function encodeValueForJson(value: Uint8Array | null): {
  value: string | null
  encoding: 'utf8' | 'base64'
} {
  const encoding = value === null || isUtf8(value) ? 'utf8' : 'base64'
  return {
    value: value && Buffer.from(value.buffer, value.byteOffset, value.length).toString(encoding),
    encoding,
  }
}
