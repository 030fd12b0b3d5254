/**
 * Client for a storage engine in another process, reached over a Unix socket. The engine responds
 * to the calls on a connection in order. If the connection breaks, all pending calls fail and the
 * next call reconnects.
 */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { successor, type Change, type Engine, type Entry, type Span } from '../../rows/storage.js'
import { errorText } from '../../base/thrown.js'
import { FrameReader } from '../net/frames.js'

/** How long to wait for an engine that is started together with the agent. */
const START = 10_000
/** The maximum message size, excluding the four-byte length prefix. */
export const MESSAGE_BYTES = 32 * 1024 * 1024
/**
 * Twice the documented limit, because some engines return a hundred rows at a time regardless of
 * their size.
 */
const ANSWER_BYTES = 2 * MESSAGE_BYTES
const AGAIN = 200

interface Waiting {
  readonly resolve: (answer: readonly FrameField[]) => void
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
   * @param patience how long to retry, in milliseconds
   * @throws the error of the last attempt
   */
  static async open(path: string, patience = START): Promise<SocketEngine> {
    const engine = new SocketEngine(path)
    for (let left = patience; ; left -= AGAIN) {
      try {
        await engine.connected()
        return engine
      } catch (error) {
        if (left <= 0) throw error
        await sleep(AGAIN)
      }
    }
  }

  async get(key: Uint8Array): Promise<Uint8Array | null> {
    const [value = null] = await this.ask('get', [key])
    return value
  }

  async write(changes: readonly Change[]): Promise<void> {
    await this.ask(
      'write',
      changes.flatMap(({ key, value }) => [key, value]),
    )
  }

  /**
   * Requests each batch from the key after the previous one, so that the engine needs no cursor.
   */
  async *scan({ from, to }: Span): AsyncIterable<readonly Entry[]> {
    for (let next = from; ;) {
      const entries = entriesOf(await this.ask('scan', [next, to]))
      const last = entries.at(-1)
      if (last === undefined) return
      yield entries
      next = successor(last.key)
    }
  }

  async drop({ from, to }: Span): Promise<void> {
    await this.ask('drop', [from, to])
  }

  async close(): Promise<void> {
    const connection = await this.connection?.catch(() => undefined)
    connection?.close()
  }

  private async ask(call: string, fields: readonly FrameField[]): Promise<readonly FrameField[]> {
    const message = messageBytes([Buffer.from(call), ...fields])
    const connection = await this.connected()
    const [status, ...results] = await connection.ask(message)
    const said = textOf(status)
    if (said === 'ok') return results
    throw Object.assign(new Error(textOf(results[0]) || said), { trouble: said })
  }

  private connected(): Promise<Connection> {
    this.connection ??= Connection.open(this.path, () => (this.connection = undefined))
    return this.connection
  }
}

class Connection {
  private readonly socket: Socket
  private readonly frames = new FrameReader(ANSWER_BYTES)
  /** Calls awaiting a response, oldest first; bounded by the callers. */
  private readonly waiting: Waiting[] = []

  private constructor(socket: Socket) {
    this.socket = socket
    socket.on('data', (piece: Buffer) => this.take(piece))
  }

  /** @param over called when the connection closes or cannot be established */
  static async open(path: string, over: () => void): Promise<Connection> {
    const socket = connect({ path })
    try {
      await once(socket, 'connect')
    } catch (error) {
      over()
      throw error
    }
    const connection = new Connection(socket)
    let why = 'it closed the connection'
    socket.on('error', (error) => (why = errorText(error)))
    socket.on('close', () => {
      over()
      for (const { reject } of connection.waiting.splice(0)) reject(new Error(why))
    })
    return connection
  }

  ask(message: Buffer): Promise<readonly FrameField[]> {
    return new Promise((resolve, reject) => {
      if (this.socket.destroyed) return reject(new Error('the connection is closed'))
      this.waiting.push({ resolve, reject })
      this.socket.write(message)
    })
  }

  /**
   * Closes without waiting for the engine, since a hung engine would keep the process from exiting.
   */
  close(): void {
    this.socket.destroy()
  }

  private take(piece: Buffer): void {
    const frames = this.frames.push(piece)
    if (frames === 'oversized') return this.refuse(`its response exceeds ${ANSWER_BYTES} bytes`)
    for (const frame of frames) {
      const fields = fieldsIn(frame)
      const first = this.waiting.shift()
      if (fields === undefined || first === undefined) {
        if (first !== undefined) this.waiting.unshift(first)
        return this.refuse(
          first ? 'its response is malformed' : 'it sent a response without a request',
        )
      }
      first.resolve(fields)
    }
  }

  private refuse(why: string): void {
    this.socket.destroy(new Error(why))
  }
}

function entriesOf(fields: readonly FrameField[]): Entry[] {
  return Array.from({ length: Math.ceil(fields.length / 2) }, (_, i) => {
    const [key, value] = [fields[2 * i], fields[2 * i + 1]]
    if (key && value) return { key, value }
    throw new Error('it returned an entry without a key or value')
  })
}

function textOf(field: FrameField | undefined): string {
  return field ? Buffer.from(field).toString() : ''
}

const SIZE = 4

// A message is a list of fields, each either bytes or null. The format is simple to implement in
// any language; docs/engines.md has an example.

export type FrameField = Uint8Array | null

/** Encodes a message with its length prefix. */
export function messageBytes(fields: readonly FrameField[]): Buffer {
  const size = fields.reduce((sum, field) => sum + SIZE + (field?.length ?? 0), 0)
  const bytes = Buffer.allocUnsafe(SIZE + size)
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
export function fieldsIn(message: Uint8Array): readonly FrameField[] | undefined {
  const bytes = Buffer.from(message.buffer, message.byteOffset, message.length)
  const fields: FrameField[] = []
  for (let at = 0; at < bytes.length;) {
    if (at + SIZE > bytes.length) return undefined
    const length = bytes.readInt32BE(at)
    at += SIZE
    if (length < -1 || length > bytes.length - at) return undefined
    fields.push(length === -1 ? null : bytes.subarray(at, at + length))
    at += Math.max(0, length)
  }
  return fields
}
