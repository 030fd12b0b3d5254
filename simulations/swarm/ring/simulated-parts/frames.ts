/** Frames the messages of `VirtualRpc`, which share streams with gossip and consensus. */
import { Writer } from '../../../../src/base/wire/bytes.ts'

/** No gossip or consensus message starts with its first byte. */
const DATA_FRAME_HEADER = Uint8Array.of(0x44, 2, 0)

export function isDataFrame(bytes: Uint8Array): boolean {
  return bytes[0] === DATA_FRAME_HEADER[0]
}

const MAX_POOLED_BYTES = 4096
/** Its messages share their buffers, because allocating one costs more than filling it. */
const pooledWriter = new Writer(MAX_POOLED_BYTES)

/** Returns an empty writer for a frame or its payload, which is valid until the next call. */
export function getFrameWriter(maxBytes: number): Writer {
  return maxBytes > MAX_POOLED_BYTES ? new Writer(maxBytes) : pooledWriter.reset(maxBytes)
}

export function encodeDataFrame(message: Uint8Array): Uint8Array {
  const out = getFrameWriter(DATA_FRAME_HEADER.length + message.length)
  out.raw(DATA_FRAME_HEADER)
  out.raw(message)
  return out.take()
}

export function decodeDataFrame(frame: Uint8Array): Uint8Array {
  return frame.subarray(DATA_FRAME_HEADER.length)
}
