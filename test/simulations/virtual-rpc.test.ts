/** Tests that a simulated stream stays open only while it has a reader, like a TCP connection. */
import { setImmediate } from 'node:timers/promises'
import { expect, test } from '@jest/globals'
import { TimerQueue } from '../../simulations/swarm/ring/simulated-parts/timer-queue.ts'
import {
  STREAM_KEEPALIVE_MS,
  VirtualRpc,
} from '../../simulations/swarm/ring/simulated-parts/virtual-rpc.ts'
import type { Millis } from '../../src/base/machine.ts'
import type { ServiceClock } from '../../src/base/timers.ts'

const EMPTY = new Uint8Array()
/** More than a sender may send without credit from its reader. */
const CHUNKS_PER_STREAM = 5

/** Connects a client to a server that counts its open streams. */
class Connection {
  openStreams = 0
  dropsRequests = false
  readonly requests: Uint8Array[] = []
  private now: Millis = 0
  private readonly timers = new TimerQueue()
  private readonly clock: ServiceClock = {
    now: () => this.now,
    after: (delay, action) => this.timers.add(this.now + delay, action),
    sleep: (delay) => new Promise<void>((resolve) => this.clock.after(delay, resolve)),
  }
  readonly server: VirtualRpc = new VirtualRpc(this.clock, 0, (_, bytes) =>
    queueMicrotask(() => this.client.handleMessage(bytes, 'server')),
  )
  private readonly client = new VirtualRpc(this.clock, 0, (_, bytes) => {
    this.requests.push(bytes)
    if (!this.dropsRequests) queueMicrotask(() => this.server.handleMessage(bytes, 'client'))
  })

  constructor() {
    this.server.serve({ answer: () => Promise.resolve(EMPTY), stream: () => this.sendChunks() })
  }

  open(): AsyncIterator<unknown> {
    return this.client.open('server', 'rows', EMPTY, { timeout: 1000 })[Symbol.asyncIterator]()
  }

  async waitForKeepalive(): Promise<void> {
    await setImmediate()
    this.now += STREAM_KEEPALIVE_MS
    for (const fire of this.timers.takeDue(this.now)) fire([], this.now)
    await setImmediate()
  }

  private async *sendChunks() {
    this.openStreams++
    try {
      for (let i = 0; i < CHUNKS_PER_STREAM; i++)
        yield await Promise.resolve({ position: Uint8Array.of(i), bytes: EMPTY })
    } finally {
      this.openStreams--
    }
  }
}

async function countRemainingChunks(stream: AsyncIterator<unknown>): Promise<number> {
  let count = 0
  while ((await stream.next()).done !== true) count++
  return count
}

test('a stream that a late duplicate of its request reopened is closed', async () => {
  const connection = new Connection()
  await countRemainingChunks(connection.open())
  const [openRequest = EMPTY] = connection.requests
  connection.server.handleMessage(openRequest, 'client')
  await setImmediate()
  expect(connection.openStreams).toBe(1)
  await connection.waitForKeepalive()
  expect(connection.openStreams).toBe(0)
})

test('a stream whose cancellation was lost is closed', async () => {
  const connection = new Connection()
  const stream = connection.open()
  await stream.next()
  connection.dropsRequests = true
  await stream.return?.()
  await connection.waitForKeepalive()
  expect(connection.openStreams).toBe(1)
  connection.dropsRequests = false
  await connection.waitForKeepalive()
  expect(connection.openStreams).toBe(0)
})

test('a stream stays open while its reader pauses', async () => {
  const connection = new Connection()
  const stream = connection.open()
  await stream.next()
  await connection.waitForKeepalive()
  expect(await countRemainingChunks(stream)).toBe(CHUNKS_PER_STREAM - 1)
})
