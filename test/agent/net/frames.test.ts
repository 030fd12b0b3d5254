/** Tests length-prefixed framing on TCP streams. */
import { expect, test } from '@jest/globals'
import fc from 'fast-check'
import { FrameCutter, HEADER } from '../../../src/agent/data/rpc-frame.js'
import { FRAME_LIMIT, FrameReader, frameHeader } from '../../../src/agent/net/frames.js'

function wire(frames: readonly Uint8Array[]): Buffer {
  return Buffer.concat(frames.flatMap((frame) => [frameHeader(frame.length), frame]))
}

test('frames are decoded intact and in order under any chunking', () => {
  fc.assert(
    fc.property(
      fc.array(fc.uint8Array({ maxLength: 40 }), { maxLength: 8 }),
      fc.array(fc.integer({ min: 1, max: 20 }), { minLength: 1, maxLength: 20 }),
      (frames, cuts) => {
        const bytes = wire(frames)
        const reader = new FrameReader()
        const read: Uint8Array[] = []
        for (let offset = 0, turn = 0; offset < bytes.length; turn++) {
          const size = cuts[turn % cuts.length] ?? 1
          const got = reader.push(bytes.subarray(offset, offset + size))
          if (got !== 'oversized') read.push(...got)
          offset += size
        }
        expect(read.map((frame) => [...frame])).toEqual(frames.map((frame) => [...frame]))
      },
    ),
  )
})

test('a frame at the size limit is accepted, and one byte more is rejected', () => {
  const longest = new FrameReader()
  expect(longest.push(wire([new Uint8Array(FRAME_LIMIT)]))).toHaveLength(1)
  expect(new FrameReader().push(frameHeader(FRAME_LIMIT + 1))).toBe('oversized')
})

test('a frame header alone allocates no buffer, in the gossip and RPC decoders', () => {
  const claim = Buffer.alloc(HEADER)
  claim.writeUInt32BE(FRAME_LIMIT, 4)
  const before = process.memoryUsage().arrayBuffers
  const held = Array.from({ length: 100 }, () => {
    const [reader, cutter] = [new FrameReader(), new FrameCutter()]
    expect(reader.push(frameHeader(FRAME_LIMIT))).toEqual([])
    expect(reader.push(Buffer.from('x'))).toEqual([])
    expect(cutter.push(claim, () => undefined)).toBeUndefined()
    expect(cutter.push(Buffer.from('x'), () => undefined)).toBeUndefined()
    return { reader, cutter }
  })
  expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(FRAME_LIMIT * 10)
  expect(held).toHaveLength(100)
})
