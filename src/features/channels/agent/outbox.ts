/**
 * The messages that wait to be sent to one instance, for senders that cannot wait themselves, like
 * socket.io's `emit`. Messages that pile up are sent in batches, in order, with a bounded amount in
 * flight. A batch is encoded as soon as it is full, so a long queue takes little more memory than
 * its bytes, and none of the JavaScript heap.
 */
import { assertDefined } from '../../../base/assert.ts'
import { decodeBinaryJson, encodeBinaryJson } from './binary-json.ts'

const KIB = 1024
/** Only reached by an instance that has stalled, or by a burst of over a million messages. */
export const MAX_QUEUED_BYTES: number = 128 * KIB * KIB
const MAX_BATCH_BYTES = 256 * KIB
/** Leaves most of the channels' limit per instance to the application's other channels. */
const MAX_WINDOW_BYTES = 4 * KIB * KIB
/** Each request counts for at least this much of the window, which bounds their number. */
const MIN_REQUEST_BYTES = 32 * KIB

/** Receives the response to the request that carried a message, or undefined if that failed. */
export type DeliveryListener = (response: Uint8Array | undefined) => void

interface EncodedBatch {
  readonly bytes: Uint8Array
  readonly listeners: readonly DeliveryListener[]
}

/**
 * The memory that the outboxes of one server share: twice `MAX_QUEUED_BYTES`. Each may hold as much
 * as is still free, so stalled instances always leave room for the others.
 */
export class OutboxBudget {
  usedBytes = 0

  get freeBytes(): number {
    return 2 * MAX_QUEUED_BYTES - this.usedBytes
  }
}

export interface InstanceOutboxDeps {
  readonly budget: OutboxBudget
  send(bytes: Uint8Array): Promise<Uint8Array>
  onError(error: unknown): void
  /** Called for each message that is dropped because the queue is full. */
  onOverflow(queuedBytes: number): void
}

export class InstanceOutbox {
  private readonly deps: InstanceOutboxDeps
  /** The unsent batches, oldest first. Bounded by the budget. */
  private readonly batches: EncodedBatch[] = []
  private queuedBytes = 0
  /** The batch that receives new messages. Bounded by `MAX_BATCH_BYTES`, or one message. */
  private open = createOpenBatch()
  private windowBytes = 0
  /** Bounded by `MAX_WINDOW_BYTES`. */
  private readonly requests = new Set<Promise<void>>()
  private isFlushScheduled = false

  constructor(deps: InstanceOutboxDeps) {
    this.deps = deps
  }

  get hasUnsentMessages(): boolean {
    return this.batches.length > 0 || this.open.messages.length > 0
  }

  push(bytes: Uint8Array, onDelivery?: DeliveryListener): void {
    if (this.queuedBytes > 0 && this.queuedBytes >= this.deps.budget.freeBytes) {
      this.deps.onOverflow(this.queuedBytes)
      return onDelivery?.(undefined)
    }
    if (this.open.size + bytes.length > MAX_BATCH_BYTES) this.closeBatch()
    this.open.messages.push(bytes)
    this.open.size += bytes.length
    this.addQueuedBytes(bytes.length)
    if (onDelivery !== undefined) this.open.listeners.push(onDelivery)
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
      const size = Math.max(this.batches[0]?.bytes.length ?? this.open.size, MIN_REQUEST_BYTES)
      if (this.windowBytes > 0 && this.windowBytes + size > MAX_WINDOW_BYTES) return
      const request = this.sendRequest(this.takeBatch(), size).finally(() =>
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
    const dropped: EncodedBatch[] = []
    while (this.hasUnsentMessages) dropped.push(this.takeBatch())
    for (const onDelivery of dropped.flatMap(({ listeners }) => listeners)) onDelivery(undefined)
  }

  private closeBatch(): void {
    const { messages, listeners, size } = this.open
    if (messages.length === 0) return
    const bytes = encodeBatch(messages)
    this.batches.push({ bytes, listeners })
    this.addQueuedBytes(bytes.length - size)
    this.open = createOpenBatch()
  }

  private takeBatch(): EncodedBatch {
    if (this.batches.length === 0) this.closeBatch()
    const batch = assertDefined(this.batches.shift(), 'an unsent batch')
    this.addQueuedBytes(-batch.bytes.length)
    return batch
  }

  private addQueuedBytes(bytes: number): void {
    this.queuedBytes += bytes
    this.deps.budget.usedBytes += bytes
  }

  private async sendRequest({ bytes, listeners }: EncodedBatch, size: number): Promise<void> {
    this.windowBytes += size
    const response = await this.deps.send(bytes).catch((error: unknown) => {
      this.deps.onError(error)
      return undefined
    })
    this.windowBytes -= size
    for (const onDelivery of listeners) onDelivery(response)
    this.flush()
  }
}

function createOpenBatch(): {
  messages: Uint8Array[]
  listeners: DeliveryListener[]
  size: number
} {
  return { messages: [], listeners: [], size: 0 }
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
