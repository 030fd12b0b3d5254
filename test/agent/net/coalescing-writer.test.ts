/** Tests which writes to a socket are coalesced, and that their order is kept. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { Writable } from 'node:stream'
import { setImmediate as endTick } from 'node:timers/promises'
import { CoalescingWriter } from '../../../src/agent/net/coalescing-writer.ts'

/** Returns a writer, and the bytes of each write to its socket. */
function createWriter(): { writer: CoalescingWriter; socketWrites: number[][] } {
  const socketWrites: number[][] = []
  const socket = new Writable({
    write(chunk: Buffer, _, done) {
      socketWrites.push([...chunk])
      done()
    },
  })
  return { writer: new CoalescingWriter(socket), socketWrites }
}

test('a socket write waits for the end of the tick, unless the previous tick had only one', async () => {
  const { writer, socketWrites } = createWriter()
  const sentBeforeEndOfTick = []
  for (const tick of [[1], [2], [3, 4, 5], [6, 7], [8], [9]]) {
    const before = socketWrites.length
    for (const byte of tick) writer.write(Uint8Array.of(byte))
    sentBeforeEndOfTick.push(...socketWrites.slice(before))
    await endTick()
  }
  expect(sentBeforeEndOfTick).toEqual([[2], [3], [9]])
  expect(socketWrites).toEqual([[1], [2], [3], [4, 5], [6, 7], [8], [9]])
})

test('whatever the order of writes, flushes and ticks, a socket receives every byte once and in order', async () => {
  const steps = fc.array(fc.constantFrom('write', 'flush', 'tick'), { maxLength: 30, size: 'max' })
  const check = fc.property(steps, async (actions) => {
    const { writer, socketWrites } = createWriter()
    const written: number[] = []
    for (const action of [...actions, 'tick']) {
      if (action === 'write') writer.write(Uint8Array.of(written.push(written.length) - 1))
      else if (action === 'flush') writer.flush()
      else await endTick()
      const sent = socketWrites.flat()
      expect(sent).toEqual(action === 'write' ? written.slice(0, sent.length) : written)
      expect(writer.unsentBytes).toBe(written.length - sent.length)
    }
  })
  await fc.assert(check, { seed: 1, numRuns: 100 })
})

test('a socket emits drain after a large backlog, even if it accepts every write at once', async () => {
  const LARGE_BYTES = 1024 * 1024
  const ticks = fc.array(fc.array(fc.constantFrom(1, LARGE_BYTES), { maxLength: 3 }))
  const check = fc.property(ticks, async (sizesByTick) => {
    const socket = new Writable({ write: (_chunk, _encoding, done) => done() })
    const writer = new CoalescingWriter(socket)
    let isWaitingForDrain = false
    socket.on('drain', () => (isWaitingForDrain = false))
    for (const sizes of sizesByTick) {
      for (const size of sizes) writer.write(Buffer.allocUnsafe(size))
      isWaitingForDrain = writer.unsentBytes >= LARGE_BYTES
      await endTick()
      expect(isWaitingForDrain).toBe(false)
    }
  })
  // A lone frame, and then a frame whose header and body are separate writes.
  await fc.assert(check, { seed: 1, numRuns: 30, examples: [[[[1], [1, LARGE_BYTES]]]] })
})
