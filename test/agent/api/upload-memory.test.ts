/** Request bodies stay within their memory limits, and slow uploads lock no other client out. */
import { expect, test } from '@jest/globals'
import { MAX_BODY_BYTES } from '../../../src/agent/api/body.js'
import { Random } from '../../../src/base/random.js'
import {
  MAX_SLOW_UPLOAD_BYTES,
  MAX_UPLOAD_BYTES,
  SLOW_UPLOAD_MS,
  UNRESERVED_BODY_BYTES,
  UploadMemory,
} from '../../../src/agent/api/upload-memory.js'
import { VirtualTime } from '../../harness/virtual-time.js'

const BODY = new Uint8Array(MAX_BODY_BYTES)

interface Upload {
  readonly bytes: number
  /** How long the body takes to arrive, once the agent reads it. */
  readonly uploadMs: number
  readonly isChunked?: boolean
}

/** Clients that count the bytes of the bodies that are being read or handled. */
class Clients {
  readonly time = new VirtualTime()
  heldBytes = 0
  peakBytes = 0
  private readonly memory = new UploadMemory(MAX_BODY_BYTES, (ms, callback) =>
    this.time.after(ms, callback),
  )

  /** @returns whether the request was served */
  async send({ bytes, uploadMs, isChunked = false }: Upload): Promise<boolean> {
    const headers = isChunked
      ? { 'transfer-encoding': 'chunked' }
      : { 'content-length': `${bytes}` }
    const read = (signal?: AbortSignal): Promise<Uint8Array | 'aborted'> => {
      this.heldBytes += bytes
      this.peakBytes = Math.max(this.peakBytes, this.heldBytes)
      return new Promise((resolve) => {
        this.time.after(uploadMs, () => resolve(BODY.subarray(0, bytes)))
        signal?.addEventListener('abort', () => {
          this.heldBytes -= bytes
          resolve('aborted')
        })
      })
    }
    const result = await this.memory.withBody({ headers }, read, async () => {
      await this.time.clock().sleep(50)
      this.heldBytes -= bytes
      return true
    })
    return result === true
  }

  async run(durationMs: number): Promise<void> {
    const end = this.time.now + durationMs
    await this.time.until(() => false, end)
    this.time.now = end
  }
}

test.each([1, 2, 3])(
  'any mix of uploads stays within the limits, and returns all of its memory (seed %i)',
  async (seed) => {
    const random = Random.from(seed)
    const clients = new Clients()
    for (let i = 0; i < 500; i++) {
      const bytes = UNRESERVED_BODY_BYTES + 1 + random.int(MAX_BODY_BYTES - UNRESERVED_BODY_BYTES)
      const upload = { bytes, uploadMs: random.pick([1, 900, 8000]), isChunked: i % 3 === 0 }
      clients.time.after(random.int(3000), () => void clients.send(upload))
    }
    await clients.run(20_000)
    expect(clients.peakBytes).toBeGreaterThan(MAX_UPLOAD_BYTES / 2)
    expect(clients.peakBytes).toBeLessThanOrEqual(MAX_UPLOAD_BYTES + MAX_SLOW_UPLOAD_BYTES)
    expect(clients.heldBytes).toBe(0)

    const fitting = MAX_UPLOAD_BYTES / MAX_BODY_BYTES
    for (let i = 0; i <= fitting; i++) void clients.send({ bytes: MAX_BODY_BYTES, uploadMs: 100 })
    await clients.run(1)
    expect(clients.heldBytes).toBe(MAX_UPLOAD_BYTES)
  },
)

test('uploads that stall lock out neither small nor prompt requests, and some of them finish', async () => {
  const clients = new Clients()
  const slow = Array.from({ length: 500 }, () =>
    clients.send({ bytes: MAX_BODY_BYTES, uploadMs: 50_000 }),
  )
  const small = clients.send({ bytes: UNRESERVED_BODY_BYTES, uploadMs: 1 })
  await clients.run(100)
  expect(await small).toBe(true)

  await clients.run(3 * SLOW_UPLOAD_MS)
  const prompt = clients.send({ bytes: MAX_BODY_BYTES, uploadMs: 10 })
  await clients.run(100)
  expect(await prompt).toBe(true)

  await clients.run(60_000)
  const servedCount = (await Promise.all(slow)).filter(Boolean).length
  expect(servedCount).toBe(MAX_SLOW_UPLOAD_BYTES / MAX_BODY_BYTES)
})
