/** Frames the messages of `VirtualRpc`, which share streams with gossip and consensus. */

/** No gossip or consensus message starts with its first byte. */
const DATA_FRAME_HEADER = Uint8Array.of(0x44, 2, 0)

export function isDataFrame(bytes: Uint8Array): boolean {
  return bytes[0] === DATA_FRAME_HEADER[0]
}

export function encodeDataFrame(message: Uint8Array): Uint8Array {
  const frame = new Uint8Array(DATA_FRAME_HEADER.length + message.length)
  frame.set(DATA_FRAME_HEADER)
  frame.set(message, DATA_FRAME_HEADER.length)
  return frame
}

export function decodeDataFrame(frame: Uint8Array): Uint8Array {
  return frame.subarray(DATA_FRAME_HEADER.length)
}
