/**
 * Encodes the messages of the simulated data plane, which share streams with gossip and consensus.
 */
import { Reader, Writer } from '../../src/base/bytes.js'
import type { Entry } from '../../src/rows/storage.js'
import { range as rangeOf } from '../../src/cluster/record/fields.js'
import type { Exchange, Exchanged } from './store-process.js'

/** The first byte of a data-plane message. No gossip or consensus message starts with it. */
const MARK = 0x44
const FRAME_BYTES = 1_000_000
const KINDS = ['exchange', 'exchanged', 'rpc'] as const

export type StoreFrame =
  /** A repair request between external stores. */
  | { readonly kind: 'exchange'; readonly id: number; readonly exchange: Exchange }
  | { readonly kind: 'exchanged'; readonly id: number; readonly answer: Exchanged }
  /** A message of `VirtualRpc`. */
  | { readonly kind: 'rpc'; readonly id: number; readonly bytes: Uint8Array }

const out = new Writer(FRAME_BYTES)

export function isOfData(bytes: Uint8Array): boolean {
  return bytes[0] === MARK
}

export function frameBytes(frame: StoreFrame): Uint8Array {
  out.reset()
  out.u8(MARK)
  out.u8(KINDS.indexOf(frame.kind))
  out.varint(frame.id)
  switch (frame.kind) {
    case 'exchange': {
      const { keyspace, range, promise, given, epoch } = frame.exchange
      out.varint(epoch)
      out.text(keyspace)
      rangeOf.write(out, range)
      out.u48(promise)
      writeEntries(given)
      break
    }
    case 'exchanged':
      out.u48(frame.answer.promise)
      out.u48(frame.answer.floor)
      writeEntries(frame.answer.entries)
      break
    case 'rpc':
      out.raw(frame.bytes)
  }
  return out.take()
}

function writeEntries(entries: readonly Entry[]): void {
  for (const { key, value } of entries) {
    out.blob(key)
    out.blob(value)
  }
}

/** Reads entries up to the end of the message. */
function readEntries(from: Reader): readonly Entry[] {
  const entries: Entry[] = []
  while (from.left > 0) entries.push({ key: from.blob(FRAME_BYTES), value: from.blob(FRAME_BYTES) })
  return entries
}

/** @returns undefined if the bytes are malformed */
export function readFrame(bytes: Uint8Array): StoreFrame | undefined {
  const from = new Reader(bytes)
  const mark = from.u8()
  const kind = KINDS[from.u8()]
  const id = from.varint()
  const frame = mark === MARK && kind !== undefined ? readBody(from, kind, id) : undefined
  return from.failed ? undefined : frame
}

function readBody(from: Reader, kind: StoreFrame['kind'], id: number): StoreFrame | undefined {
  switch (kind) {
    case 'exchange': {
      const part = {
        epoch: from.varint(),
        keyspace: from.text(64),
        range: rangeOf.read(from),
      }
      return { kind, id, exchange: { ...part, promise: from.u48(), given: readEntries(from) } }
    }
    case 'exchanged': {
      const bounds = { promise: from.u48(), floor: from.u48() }
      return { kind, id, answer: { ...bounds, entries: readEntries(from) } }
    }
    case 'rpc':
      return { kind, id, bytes: from.raw(from.left) }
  }
}
