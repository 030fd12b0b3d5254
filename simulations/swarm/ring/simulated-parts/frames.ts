/**
 * Encodes the messages of the simulated data plane, which share streams with gossip and consensus.
 */
import { Reader, Writer } from '../../../../src/base/bytes.js'
import type { Entry } from '../../../../src/base/storage.js'
import { range as rangeCodec } from '../../../../src/cluster/record/fields.js'
import type { ExchangeRequest, ExchangeResponse } from './store-protocol.js'

/** The first byte of a data-plane message. No gossip or consensus message starts with it. */
const DATA_FRAME_MAGIC = 0x44
const MAX_FRAME_BYTES = 1_000_000
const FRAME_KINDS = ['exchange', 'exchanged', 'rpc'] as const

export type StoreFrame =
  /** A repair request between external stores. */
  | { readonly kind: 'exchange'; readonly id: number; readonly exchange: ExchangeRequest }
  | { readonly kind: 'exchanged'; readonly id: number; readonly response: ExchangeResponse }
  /** A message of `VirtualRpc`. */
  | { readonly kind: 'rpc'; readonly id: number; readonly bytes: Uint8Array }

const writer = new Writer(MAX_FRAME_BYTES)

export function isDataFrame(bytes: Uint8Array): boolean {
  return bytes[0] === DATA_FRAME_MAGIC
}

export function encodeStoreFrame(frame: StoreFrame): Uint8Array {
  writer.reset()
  writer.u8(DATA_FRAME_MAGIC)
  writer.u8(FRAME_KINDS.indexOf(frame.kind))
  writer.varint(frame.id)
  switch (frame.kind) {
    case 'exchange': {
      const { keyspace, range, writeBarrier, entries, epoch } = frame.exchange
      writer.varint(epoch)
      writer.text(keyspace)
      rangeCodec.write(writer, range)
      writer.u48(writeBarrier)
      writeEntries(entries)
      break
    }
    case 'exchanged':
      writer.u48(frame.response.writeBarrier)
      writer.u48(frame.response.purgeWatermark)
      writeEntries(frame.response.entries)
      break
    case 'rpc':
      writer.raw(frame.bytes)
  }
  return writer.take()
}

function writeEntries(entries: readonly Entry[]): void {
  for (const { key, value } of entries) {
    writer.blob(key)
    writer.blob(value)
  }
}

/** Reads entries up to the end of the message. */
function readEntries(reader: Reader): readonly Entry[] {
  const entries: Entry[] = []
  while (reader.remaining > 0)
    entries.push({ key: reader.blob(MAX_FRAME_BYTES), value: reader.blob(MAX_FRAME_BYTES) })
  return entries
}

/** @returns undefined if the bytes are malformed */
export function decodeStoreFrame(bytes: Uint8Array): StoreFrame | undefined {
  const reader = new Reader(bytes)
  const magic = reader.u8()
  const kind = FRAME_KINDS[reader.u8()]
  const id = reader.varint()
  const frame =
    magic === DATA_FRAME_MAGIC && kind !== undefined ? readBody(reader, kind, id) : undefined
  return reader.failed ? undefined : frame
}

function readBody(reader: Reader, kind: StoreFrame['kind'], id: number): StoreFrame | undefined {
  switch (kind) {
    case 'exchange': {
      const header = {
        epoch: reader.varint(),
        keyspace: reader.text(64),
        range: rangeCodec.read(reader),
      }
      return {
        kind,
        id,
        exchange: { ...header, writeBarrier: reader.u48(), entries: readEntries(reader) },
      }
    }
    case 'exchanged': {
      const watermarks = { writeBarrier: reader.u48(), purgeWatermark: reader.u48() }
      return { kind, id, response: { ...watermarks, entries: readEntries(reader) } }
    }
    case 'rpc':
      return { kind, id, bytes: reader.raw(reader.remaining) }
  }
}
