/**
 * The messages that wait to be sent to one instance, for senders that cannot wait themselves, like
 * socket.io's `emit`. Messages that pile up are sent in batches, in order, with a bounded amount in
 * flight.
 *
 * Older versions accept only single messages, and respond with nothing. So batches are used only
 * while the instance's responses are not empty.
 */
import { decodeBinaryJson, encodeBinaryJson } from './binary-json.js'
import { ChannelError } from './channel-error.js'

const KIB = 1024
/** Only reached by an instance that has stalled, or by a burst of about a million messages. */
export const MAX_QUEUED_BYTES: number = 256 * KIB * KIB
/** The memory that a queued message takes besides its bytes. */
const QUEUE_OVERHEAD_BYTES = 128
const MAX_BATCH_BYTES = 256 * KIB
/** Leaves most of the channels' limit per instance to the application's other channels. */
const MAX_WINDOW_BYTES = 4 * KIB * KIB
/** Each request counts for at least this much of the window, which bounds their number. */
const MIN_REQUEST_BYTES = 32 * KIB

/** Receives the response to the request that carried a message, or undefined if that failed. */
export type DeliveryListener = (response: Uint8Array | undefined) => void

interface QueuedMessage {
  readonly bytes: Uint8Array
  readonly onDelivery: DeliveryListener | undefined
}

export interface InstanceOutboxDeps {
  send(bytes: Uint8Array): Promise<Uint8Array>
  onError(error: unknown): void
}

export class InstanceOutbox {
  private readonly deps: InstanceOutboxDeps
  /** The messages from `head` on are unsent. Bounded by `MAX_QUEUED_BYTES`. */
  private queue: QueuedMessage[] = []
  private head = 0
  private queuedBytes = 0
  private windowBytes = 0
  /** Bounded by `MAX_WINDOW_BYTES`. */
  private readonly requests = new Set<Promise<void>>()
  private acceptsBatches = false
  private isFlushScheduled = false

  constructor(deps: InstanceOutboxDeps) {
    this.deps = deps
  }

  get hasUnsentMessages(): boolean {
    return this.head < this.queue.length
  }

  push(bytes: Uint8Array, onDelivery?: DeliveryListener): void {
    if (this.queuedBytes >= MAX_QUEUED_BYTES) {
      const message = `An instance has not yet accepted ${this.queuedBytes} bytes of messages.`
      this.deps.onError(new ChannelError('channel.busy', message))
      return onDelivery?.(undefined)
    }
    this.queue.push({ bytes, onDelivery })
    this.queuedBytes += bytes.length + QUEUE_OVERHEAD_BYTES
    if (this.isFlushScheduled) return
    this.isFlushScheduled = true
    process.nextTick(() => {
      this.isFlushScheduled = false
      this.flush()
    })
  }

  /** Sends as many messages as the window allows. */
  flush(): void {
    while (this.hasUnsentMessages) {
      const { count, size } = this.measureNextRequest()
      if (this.windowBytes > 0 && this.windowBytes + size > MAX_WINDOW_BYTES) return
      const request = this.sendRequest(this.take(count), size).finally(() =>
        this.requests.delete(request),
      )
      this.requests.add(request)
    }
  }

  /** Resolves when every message has been delivered or has failed. */
  async drain(): Promise<void> {
    this.flush()
    while (this.requests.size > 0) await Promise.all(this.requests)
  }

  /** Drops the unsent messages. */
  clear(): void {
    for (const { onDelivery } of this.take(this.queue.length - this.head)) onDelivery?.(undefined)
  }

  private measureNextRequest(): { readonly count: number; readonly size: number } {
    let count = 0
    let size = 0
    do {
      const length = this.queue[this.head + count]?.bytes.length
      if (length === undefined || (count > 0 && size + length > MAX_BATCH_BYTES)) break
      count++
      size += length
    } while (this.acceptsBatches)
    return { count, size: Math.max(size, MIN_REQUEST_BYTES) }
  }

  private take(count: number): readonly QueuedMessage[] {
    const messages = this.queue.slice(this.head, this.head + count)
    for (const { bytes } of messages) this.queuedBytes -= bytes.length + QUEUE_OVERHEAD_BYTES
    this.head += count
    // Compacting only at half keeps the cost per message constant.
    if (2 * this.head >= this.queue.length) {
      this.queue = this.queue.slice(this.head)
      this.head = 0
    }
    return messages
  }

  private async sendRequest(messages: readonly QueuedMessage[], size: number): Promise<void> {
    this.windowBytes += size
    const response = await this.deps
      .send(encodeBatch(messages.map(({ bytes }) => bytes)))
      .catch((error: unknown) => {
        this.deps.onError(error)
        return undefined
      })
    this.windowBytes -= size
    // After a failure, the instance may come back as an older version.
    this.acceptsBatches = response !== undefined && response.length > 0
    for (const { onDelivery } of messages) onDelivery?.(response)
    this.flush()
  }
}

function encodeBatch(messages: readonly Uint8Array[]): Uint8Array {
  const [first] = messages
  return messages.length === 1 && first !== undefined
    ? first
    : encodeBinaryJson({ batch: messages })
}

/** Decodes a request of an `InstanceOutbox` whose messages were encoded with `encodeBinaryJson`. */
export function decodeBatch(request: Uint8Array): unknown[] {
  const value = decodeBinaryJson(request)
  const batch = typeof value === 'object' && value !== null && 'batch' in value && value.batch
  if (!Array.isArray(batch)) return [value]
  return batch.map((each: unknown) => (each instanceof Uint8Array ? decodeBinaryJson(each) : each))
}
