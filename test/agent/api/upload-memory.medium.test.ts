/** Request bodies stay within their memory limits, and only bytes that have arrived count. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { IncomingMessage, ServerResponse } from 'node:http'
import { Socket } from 'node:net'
import { setImmediate as turn } from 'node:timers/promises'
import { gzipSync } from 'node:zlib'
import { withBody } from '../../../src/agent/api/body.ts'
import { HttpResponse } from '../../../src/agent/api/http-response.ts'
import {
  MAX_BODY_BYTES,
  MAX_INCOMPLETE_BYTES,
  MAX_UPLOAD_BYTES,
  UNCOUNTED_BODY_BYTES,
} from '../../../src/agent/api/upload-memory.ts'
import { Random } from '../../../src/base/random.ts'

const BODY = Buffer.alloc(MAX_BODY_BYTES, 'abcdefg')
const CHUNK_BYTES = 64 * 1024
const STEP_MS = 100
const HANDLING_MS = 100
const TOO_LONG = new HttpResponse(413, {})
const CAPACITY = MAX_UPLOAD_BYTES / MAX_BODY_BYTES
/** More bodies than would fit if each counted at the largest size. */
const MANY = CAPACITY + 4

interface Upload {
  readonly bytes: number
  readonly framing?: 'length' | 'chunked' | 'gzip'
  /** The client sends this many bytes at once, and the rest after `pauseMs`. */
  readonly firstBytes?: number
  readonly pauseMs?: number
  /** After the pause, the client disconnects instead. */
  readonly isAborted?: boolean
}

type Outcome = 'served' | 'refused' | 'failed'

/** A client whose connection, like TCP, delivers no more while the agent leaves a chunk unread. */
class Client {
  readonly outcome: Promise<Outcome>
  isDone = false
  private readonly request = new IncomingMessage(new Socket())
  private readonly wireBytes: Buffer
  private sendableBytes: number
  private sentBytes = 0

  constructor({ bytes, framing = 'length', firstBytes = bytes, pauseMs = 0, isAborted }: Upload) {
    const body = BODY.subarray(0, bytes)
    this.wireBytes = framing === 'gzip' ? gzipSync(body) : body
    this.sendableBytes = Math.min(firstBytes, this.wireBytes.length)
    const { request } = this
    if (framing === 'chunked') request.headers['transfer-encoding'] = 'chunked'
    else request.headers['content-length'] = `${this.wireBytes.length}`
    if (framing === 'gzip') request.headers['content-encoding'] = 'gzip'
    setTimeout(() => {
      if (isAborted === true) request.destroy(new Error('aborted'))
      else this.sendableBytes = this.wireBytes.length
    }, pauseMs)
    this.outcome = withBody(request, new ServerResponse(request), TOO_LONG, async (received) => {
      if (received instanceof HttpResponse) return 'failed'
      await new Promise((resolve) => setTimeout(resolve, HANDLING_MS))
      return body.equals(received) ? 'served' : 'failed'
    }).then((outcome) => {
      this.isDone = true
      return outcome ?? 'refused'
    })
  }

  /** The bytes that the agent has taken from the connection, and still holds. */
  get heldBytes(): number {
    return this.isDone ? 0 : this.sentBytes - this.request.readableLength
  }

  /** @returns whether the connection delivered a chunk */
  deliver(): boolean {
    const end = Math.min(this.sentBytes + CHUNK_BYTES, this.sendableBytes)
    const { request } = this
    if (this.isDone || request.destroyed || request.readableLength > 0) return false
    if (end === this.sentBytes) return false
    request.push(this.wireBytes.subarray(this.sentBytes, end))
    this.sentBytes = end
    if (end === this.wireBytes.length) {
      request.complete = true
      request.push(null)
    }
    return true
  }
}

let clients: Client[] = []
/** The most that the agent has held, without the part of each body that it does not count. */
let peakBytes = 0

beforeEach(() => {
  jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate'] })
  clients = []
  peakBytes = 0
})

afterEach(() => {
  jest.useRealTimers()
})

function send(upload: Upload, count = 1): Promise<Outcome[]> {
  const added = Array.from({ length: count }, () => new Client(upload))
  clients.push(...added)
  return Promise.all(added.map(({ outcome }) => outcome))
}

/** Delivers all that the agent accepts, a chunk of each client in turn. No time passes. */
async function deliverAll(): Promise<void> {
  do {
    await turn()
    clients = clients.filter(({ isDone }) => !isDone)
    const counted = clients.map(({ heldBytes }) =>
      heldBytes > UNCOUNTED_BODY_BYTES ? heldBytes : 0,
    )
    peakBytes = Math.max(
      peakBytes,
      counted.reduce((sum, bytes) => sum + bytes, 0),
    )
  } while (clients.filter((client) => client.deliver()).length > 0)
}

async function run(durationMs: number): Promise<void> {
  for (let now = 0; now < durationMs; now += STEP_MS) {
    await deliverAll()
    jest.advanceTimersByTime(STEP_MS)
  }
  await deliverAll()
}

async function runToEnd(): Promise<void> {
  while (clients.length > 0) await run(STEP_MS)
}

const count = (outcomes: readonly Outcome[], outcome: Outcome): number =>
  outcomes.filter((each) => each === outcome).length

test.each([1, 2])(
  'any mix of uploads stays within the limits, and returns all of its memory (seed %i)',
  async (seed) => {
    const random = Random.from(seed)
    const finished: Promise<Outcome[]>[] = []
    for (let i = 0; i < 400; i++) {
      const bytes = 2 + random.int(MAX_BODY_BYTES - 1)
      const upload = {
        bytes,
        framing: random.pick(['length', 'chunked'] as const),
        firstBytes: random.int(bytes),
        pauseMs: random.pick([0, 900, 4000]),
        isAborted: random.int(5) === 0,
      }
      const outcome = send(upload)
      if (!upload.isAborted) finished.push(outcome)
      if (random.int(40) === 0) await run(STEP_MS)
    }
    await runToEnd()
    expect(count((await Promise.all(finished)).flat(), 'failed')).toBe(0)
    expect(peakBytes).toBeGreaterThan(MAX_INCOMPLETE_BYTES)
    expect(peakBytes).toBeLessThanOrEqual(MAX_UPLOAD_BYTES)

    peakBytes = 0
    for (let i = 0; i <= CAPACITY; i++) {
      void send({ bytes: MAX_BODY_BYTES })
      await deliverAll()
    }
    expect(peakBytes).toBe(MAX_UPLOAD_BYTES)
    await runToEnd()
    const paused = { bytes: MAX_BODY_BYTES, firstBytes: MAX_BODY_BYTES - 1, pauseMs: 2500 }
    const slow = send(paused, MAX_INCOMPLETE_BYTES / MAX_BODY_BYTES)
    await runToEnd()
    expect(count(await slow, 'refused')).toBe(0)
  },
)

test.each([
  { bytes: 20, firstBytes: 10, framing: 'chunked' },
  { bytes: 20, firstBytes: 10, framing: 'gzip' },
  { bytes: MAX_BODY_BYTES, firstBytes: 8, framing: 'length' },
  { bytes: MAX_BODY_BYTES, firstBytes: 200_000, framing: 'length' },
  { bytes: 300_000, firstBytes: 200_000, framing: 'chunked' },
] as const)(
  'no request waits or is refused beside many uploads that pause after $firstBytes of $bytes bytes ($framing)',
  async (upload) => {
    const slow = send({ ...upload, pauseMs: 3000 }, MANY)
    await deliverAll()
    for (const framing of ['length', 'chunked'] as const) {
      const prompt = send({ bytes: MAX_BODY_BYTES, framing })
      await run(HANDLING_MS)
      expect(clients).toHaveLength(MANY)
      expect(await prompt).toEqual(['served'])
    }
    await run(3000 - 2 * HANDLING_MS)
    // The pause has just ended. Decompression takes real time, in which no timer may expire.
    if (upload.framing === 'gzip') while (jest.getTimerCount() < MANY) await turn()
    await runToEnd()
    expect(count(await slow, 'served')).toBe(MANY)
  },
)

test('more prompt uploads than fit into the memory are all served', async () => {
  const outcomes = send({ bytes: MAX_BODY_BYTES }, 2 * CAPACITY)
  await runToEnd()
  expect(count(await outcomes, 'served')).toBe(2 * CAPACITY)
})

test('uploads that fill the memory and stall lock out neither small nor prompt requests, and some of them finish', async () => {
  const stalling = { bytes: MAX_BODY_BYTES, firstBytes: MAX_BODY_BYTES - 1, pauseMs: 5000 }
  const slow = send(stalling, 500)
  await deliverAll()
  const small = send({ bytes: UNCOUNTED_BODY_BYTES, framing: 'chunked' })
  await run(HANDLING_MS)
  expect(await small).toEqual(['served'])

  await run(3000)
  const prompt = send({ bytes: MAX_BODY_BYTES })
  await run(HANDLING_MS)
  expect(await prompt).toEqual(['served'])

  await runToEnd()
  expect(count(await slow, 'served')).toBeGreaterThanOrEqual(CAPACITY / 3)
})
