/**
 * Client for a storage engine in another process, reached over a Unix socket. The engine responds
 * to the calls on a connection in order. If the connection breaks, all pending calls fail and the
 * next call reconnects.
 */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
// oxlint-disable-next-line murmur/scoped -- awaited by startup
import { setTimeout as sleep } from 'node:timers/promises'
import {
  successorKey,
  type Change,
  type Engine,
  type Entry,
  type Span,
} from '../../../base/storage.ts'
import { errorMessage } from '../../../base/text/error-details.ts'
import { FrameReader } from '../../../agent/net/frames.ts'

/** How long to wait for an engine that is started together with the agent. */
const STARTUP_TIMEOUT_MS = 10_000
/** The maximum message size, excluding the four-byte length prefix. */
export const MAX_ENGINE_MESSAGE_BYTES = 32 * 1024 * 1024
/**
 * Twice the documented limit, because some engines return a hundred rows at a time regardless of
 * their size.
 */
const MAX_RESPONSE_BYTES = 2 * MAX_ENGINE_MESSAGE_BYTES
const RETRY_DELAY_MS = 200

interface PendingCall {
  readonly resolve: (response: readonly FrameField[]) => void
  readonly reject: (error: Error) => void
}

export class SocketEngine implements Engine {
  private readonly path: string
  private connection: Promise<Connection> | undefined

  private constructor(path: string) {
    this.path = path
  }

  /**
   * Connects to the engine, retrying until it is listening.
   * @param timeoutMs how long to retry, in milliseconds
   * @throws the error of the last attempt
   */
  static async open(path: string, timeoutMs = STARTUP_TIMEOUT_MS): Promise<SocketEngine> {
    const engine = new SocketEngine(path)
    for (let left = timeoutMs; ; left -= RETRY_DELAY_MS) {
      try {
        await engine.getConnection()
        return engine
      } catch (error) {
        if (left <= 0) throw error
        await sleep(RETRY_DELAY_MS)
      }
    }
  }

  async get(key: Uint8Array): Promise<Uint8Array | null> {
    const [value = null] = await this.call('get', [key])
    return value
  }

  async write(changes: readonly Change[]): Promise<void> {
    await this.call(
      'write',
      changes.flatMap(({ key, value }) => [key, value]),
    )
  }

  /**
   * Requests each batch from the key after the previous one, so that the engine needs no cursor.
   */
  async *scan({ from, to }: Span): AsyncIterable<readonly Entry[]> {
    for (let next = from; ;) {
      const entries = decodeEntries(await this.call('scan', [next, to]))
      const last = entries.at(-1)
      if (last === undefined) return
      yield entries
      next = successorKey(last.key)
    }
  }

  async drop({ from, to }: Span): Promise<void> {
    await this.call('drop', [from, to])
  }

  async close(): Promise<void> {
    const connection = await this.connection?.catch(() => undefined)
    connection?.close()
  }

  private async call(call: string, fields: readonly FrameField[]): Promise<readonly FrameField[]> {
    const message = encodeEngineMessage([Buffer.from(call), ...fields])
    const connection = await this.getConnection()
    const [status, ...results] = await connection.request(message)
    const statusText = decodeText(status)
    if (statusText === 'ok') return results
    throw Object.assign(new Error(decodeText(results[0]) || statusText), { trouble: statusText })
  }

  private getConnection(): Promise<Connection> {
    this.connection ??= Connection.open(this.path, () => (this.connection = undefined))
    return this.connection
  }
}

class Connection {
  private readonly socket: Socket
  private readonly frames = new FrameReader(MAX_RESPONSE_BYTES)
  /** Calls awaiting a response, oldest first; bounded by the callers. */
  private readonly pendingCalls: PendingCall[] = []

  private constructor(socket: Socket) {
    this.socket = socket
    socket.on('data', (chunk: Buffer) => this.receive(chunk))
  }

  /** @param onClose called when the connection closes or cannot be established */
  static async open(path: string, onClose: () => void): Promise<Connection> {
    const socket = connect({ path })
    try {
      await once(socket, 'connect')
    } catch (error) {
      onClose()
      throw error
    }
    const connection = new Connection(socket)
    let reason = 'it closed the connection'
    socket.on('error', (error) => (reason = errorMessage(error)))
    socket.on('close', () => {
      onClose()
      for (const { reject } of connection.pendingCalls.splice(0)) reject(new Error(reason))
    })
    return connection
  }

  request(message: Buffer): Promise<readonly FrameField[]> {
    return new Promise((resolve, reject) => {
      if (this.socket.destroyed) return reject(new Error('the connection is closed'))
      this.pendingCalls.push({ resolve, reject })
      this.socket.write(message)
    })
  }

  /**
   * Closes without waiting for the engine, since a hung engine would keep the process from exiting.
   */
  close(): void {
    this.socket.destroy()
  }

  private receive(chunk: Buffer): void {
    const frames = this.frames.push(chunk)
    if (frames === 'oversized')
      return this.abort(`its response exceeds ${MAX_RESPONSE_BYTES} bytes`)
    for (const frame of frames) {
      const fields = decodeEngineMessage(frame)
      if (this.pendingCalls.length === 0) return this.abort('it sent a response without a request')
      if (fields === undefined) return this.abort('its response is malformed')
      this.pendingCalls.shift()?.resolve(fields)
    }
  }

  private abort(reason: string): void {
    this.socket.destroy(new Error(reason))
  }
}

function decodeEntries(fields: readonly FrameField[]): Entry[] {
  return Array.from({ length: Math.ceil(fields.length / 2) }, (_, i) => {
    const key = fields[2 * i]
    const value = fields[2 * i + 1]
    if (key && value) return { key, value }
    throw new Error('it returned an entry without a key or value')
  })
}

function decodeText(field: FrameField | undefined): string {
  return field ? Buffer.from(field).toString() : ''
}

const LENGTH_PREFIX_BYTES = 4

// A message is a list of fields, each either bytes or null. The format is simple to implement in
// any language; docs/engines.md has an example.

export type FrameField = Uint8Array | null

/** Encodes a message with its length prefix. */
export function encodeEngineMessage(fields: readonly FrameField[]): Buffer {
  const size = fields.reduce((sum, field) => sum + LENGTH_PREFIX_BYTES + (field?.length ?? 0), 0)
  const bytes = Buffer.allocUnsafe(LENGTH_PREFIX_BYTES + size)
  let at = bytes.writeUInt32BE(size, 0)
  for (const field of fields) {
    at = bytes.writeInt32BE(field?.length ?? -1, at)
    if (field === null) continue
    bytes.set(field, at)
    at += field.length
  }
  return bytes
}

/** Decodes a message whose length prefix has been removed. Returns undefined if it is malformed. */
export function decodeEngineMessage(message: Uint8Array): readonly FrameField[] | undefined {
  const bytes = Buffer.from(message.buffer, message.byteOffset, message.length)
  const fields: FrameField[] = []
  for (let at = 0; at < bytes.length;) {
    if (at + LENGTH_PREFIX_BYTES > bytes.length) return undefined
    const length = bytes.readInt32BE(at)
    at += LENGTH_PREFIX_BYTES
    if (length < -1 || length > bytes.length - at) return undefined
    fields.push(length === -1 ? null : bytes.subarray(at, at + length))
    at += Math.max(0, length)
  }
  return fields
}
