/** Tests length-prefixed framing on TCP streams. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import {
  RpcFrameDecoder,
  RPC_HEADER_BYTES,
} from '../../../src/features/common/agent/rpc/rpc-frame.ts'
import { MAX_FRAME_BYTES, FrameReader, encodeFrameHeader } from '../../../src/agent/net/frames.ts'

function encodeFrames(frames: readonly Uint8Array[]): Buffer {
  return Buffer.concat(frames.flatMap((frame) => [encodeFrameHeader(frame.length), frame]))
}

test('frames are decoded intact and in order under any chunking', async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.uint8Array({ maxLength: 40 }), { maxLength: 8 }),
      fc.array(fc.integer({ min: 1, max: 20 }), { minLength: 1, maxLength: 20 }),
      (frames, chunkSizes) => {
        const bytes = encodeFrames(frames)
        const reader = new FrameReader()
        const read: Uint8Array[] = []
        for (let offset = 0, index = 0; offset < bytes.length; index++) {
          const size = chunkSizes[index % chunkSizes.length] ?? 1
          const decoded = reader.push(bytes.subarray(offset, offset + size))
          if (decoded !== 'oversized') read.push(...decoded)
          offset += size
        }
        expect(read.map((frame) => [...frame])).toEqual(frames.map((frame) => [...frame]))
      },
    ),
  )
})

test('a frame at the size limit is accepted, and one byte more is rejected', () => {
  const longest = new FrameReader()
  expect(longest.push(encodeFrames([new Uint8Array(MAX_FRAME_BYTES)]))).toHaveLength(1)
  expect(new FrameReader().push(encodeFrameHeader(MAX_FRAME_BYTES + 1))).toBe('oversized')
})

test('a frame header alone allocates no buffer, in the gossip and RPC decoders', () => {
  const header = Buffer.alloc(RPC_HEADER_BYTES)
  header.writeUInt32BE(MAX_FRAME_BYTES, 4)
  const before = process.memoryUsage().arrayBuffers
  const readers = Array.from({ length: 100 }, () => {
    const reader = new FrameReader()
    const rpcDecoder = new RpcFrameDecoder()
    expect(reader.push(encodeFrameHeader(MAX_FRAME_BYTES))).toEqual([])
    expect(reader.push(Buffer.from('x'))).toEqual([])
    expect(rpcDecoder.push(header, () => undefined)).toBeUndefined()
    expect(rpcDecoder.push(Buffer.from('x'), () => undefined)).toBeUndefined()
    return { reader, rpcDecoder }
  })
  expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(MAX_FRAME_BYTES * 10)
  expect(readers).toHaveLength(100)
})
