/**
 * Formats any gossip, ring or lock message as one line of text, for replays, golden scripts and
 * simulations.
 */
import { parse } from '../base/codec.js'
import { FRAME_LIMIT } from '../gossip/dissemination/message-sender.js'
import { decode } from '../gossip/wire/codec.js'
import { messageWords, type Legend } from '../gossip/wire/wording.js'
import { isOfChain, readMessage } from './changes/message.js'
import { isOfLocks, readLockMessage } from './locks/lock-message.js'
import { RingRecord } from './record/record.js'

/** Further list items are only counted. */
const LISTED = 4
/** The longest string (in UTF-16 units) or byte array that is printed in full. */
const TOLD = 32

export function wireWords(bytes: Uint8Array, legend: Legend): string {
  const ofLocks = isOfLocks(bytes) ? readLockMessage(bytes) : undefined
  if (ofLocks !== undefined) {
    const { head, body } = ofLocks
    return `locks: ${declaredWords(body, legend, [`voter set of epoch ${head.since}`])}`
  }
  const ofRing = isOfChain(bytes) ? readMessage(bytes) : undefined
  if (ofRing !== undefined) {
    const { head, body } = ofRing
    return `ring: ${declaredWords(body, legend, [`sender epoch ${head.epoch}`])}`
  }
  const message = decode(bytes, FRAME_LIMIT)
  return 'kind' in message ? `undecodable (${message.reason})` : messageWords(message, legend)
}

/**
 * Formats an object's kind and fields, such as
 * `accept { ballot (round 2, by n1); value record 5 }`. Omits fields that are empty, null or false.
 *
 * @param first items to print before the fields
 */
export function declaredWords(
  { kind, ...fields }: { readonly kind: string },
  legend: Legend,
  first: readonly string[] = [],
): string {
  const told = [...first, ...fieldWords(fields, legend)]
  return told.length === 0 ? kind : `${kind} { ${told.join('; ')} }`
}

function fieldWords(fields: object, legend: Legend): string[] {
  return Object.entries(fields).flatMap(([name, value]: [string, unknown]) => {
    if (value === true) return [name]
    const words = valueWords(value, legend)
    return words === '' ? [] : [`${name} ${words}`]
  })
}

/** Returns '' for an empty value. */
function valueWords(value: unknown, legend: Legend): string {
  if (value instanceof Uint8Array) return bytesWords(value)
  if (Array.isArray(value)) return listWords(value, legend)
  if (value instanceof Map) return listWords([...value], legend)
  switch (typeof value) {
    case 'number':
      return String(Number(value.toFixed(3)))
    case 'string':
      return legend.host(value) ?? shortened(value)
    case 'object':
      if (value === null) return ''
      return isDeclared(value)
        ? declaredWords(value, legend)
        : `(${fieldWords(value, legend).join(', ')})`
    default:
      return ''
  }
}

function isDeclared(value: object): value is { readonly kind: string } {
  return 'kind' in value && typeof value.kind === 'string'
}

function listWords(items: readonly unknown[], legend: Legend): string {
  if (items.length === 0) return ''
  const told = items.slice(0, LISTED).map((item) => valueWords(item, legend))
  const more = items.length > LISTED ? [`${items.length - LISTED} more`] : []
  return `[${[...told, ...more].join(', ')}]`
}

function bytesWords(bytes: Uint8Array): string {
  const record = parse(RingRecord, bytes)
  if (record !== undefined) return `record ${record.epoch}`
  if (bytes.length > TOLD) return `(${bytes.length} bytes)`
  // Keys and values may mix text and binary data. Each run of unprintable bytes becomes one dot.
  return `"${String.fromCharCode(...bytes).replaceAll(/[^ -~]+/g, '.')}"`
}

function shortened(text: string): string {
  return text.length <= TOLD ? text : `${text.slice(0, 8)}...`
}
