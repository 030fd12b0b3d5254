/**
 * Messaging between the instances of an application. Each agent gossips its application's URL and
 * open channels, so messages go only to instances that listen.
 *
 * Messages from one instance to another share a connection and are delivered in order. Delivery is
 * at most once: a message without a response may have arrived, and is never resent.
 */
import { described } from '../../base/described.js'
import type { Millis } from '../../base/machine.js'
import {
  PIECE_BYTES,
  RpcError,
  ServiceRefusal,
  UNKNOWN_SERVICE,
  unknownQuestion,
  unknownStream,
  type Service,
} from '../../base/rpc.js'
import { errorText } from '../../base/thrown.js'
import { utf8Length } from '../../base/utf8.js'
import type { Endpoint } from '../../cluster/reports/endpoints.js'
import { NAME_MAX, type HostId } from '../../gossip/identity.js'
import { tell, type Listener } from '../events/journal.js'
import {
  CHANNELS_MAX,
  MESSAGE_MAX,
  partsOf,
  PROGRAM_FACT,
  programBytes,
  readChannelPart,
  readProgram,
  URL_MAX,
  type ChannelPart,
} from './channel-bytes.js'
import { ChannelError } from './channel-error.js'
import type { ProgramRpc } from './program-rpc.js'

/** A node, together with the application instance that embeds its agent. */
export interface ProgramNode extends Endpoint {
  /** The application's HTTP URL. Absent if it has published none or is not running. */
  readonly url?: string
}

/** The application's callbacks for a channel. */
export interface ChannelOptions {
  /**
   * Handles a message from another instance. It may return the response as bytes or a promise of
   * bytes, or return nothing. Messages from one instance arrive in order, and wait for earlier
   * responses only if 256 are outstanding.
   *
   * @param from the sender's host ID
   */
  answer?(bytes: Uint8Array, from: HostId): unknown
  /**
   * Called when another instance opens the channel, and initially for each that already has it
   * open.
   */
  joined?(copy: ProgramNode): void
  /** Called when another instance closes the channel, leaves or goes down. */
  left?(copy: ProgramNode): void
}

/** Options for sending a message. */
export interface SendOptions {
  /** How long to wait for the response, in milliseconds. Defaults to 15,000. */
  readonly wait?: Millis | undefined
}

/** One instance's result of `sendAll`. */
export type ChannelReply =
  | { readonly from: ProgramNode; readonly answer: Uint8Array; readonly error?: undefined }
  | { readonly from: ProgramNode; readonly answer?: undefined; readonly error: ChannelError }

/**
 * Messages between the instances of an application.
 *
 * @example
 *   const news = agent.channel('news', { answer: (bytes) => void showToBrowsers(bytes) })
 *   await news.sendAll(new TextEncoder().encode('breaking'))
 */
export interface ProgramChannel extends Disposable {
  readonly name: string
  /** The other instances that currently have the channel open. */
  readonly others: readonly ProgramNode[]
  /**
   * Sends a message to one instance. Resolves with its response, which is empty if its handler
   * returns nothing.
   *
   * @param to the recipient's host ID
   * @throws {ChannelError}
   */
  send(to: HostId, bytes: Uint8Array, options?: SendOptions): Promise<Uint8Array>
  /**
   * Sends a message to all other instances, and resolves with each one's result.
   *
   * @throws {ChannelError} if the message cannot be sent at all
   */
  sendAll(bytes: Uint8Array, options?: SendOptions): Promise<readonly ChannelReply[]>
  close(): void
}

export interface ChannelHost {
  readonly hostId: HostId
  readonly rpc: Pick<ProgramRpc, 'ask' | 'serve'>
  endpoint(hostId: HostId): ProgramNode | undefined
  /** Returns the value of a metadata key for every live member, including this agent. */
  said(key: string): ReadonlyMap<HostId, Uint8Array>
  /** @returns the reason if the entry was rejected */
  publish(key: string, value: Uint8Array | null): string | undefined
  subscribe(listener: Listener): () => void
  warn(text: string): void
}

/**
 * The RPC service and its only method. The method name ends in the recipient's host ID, because
 * another instance may have taken over the address.
 */
const CHANNEL = 'channel'
const SEND = `${CHANNEL}/send/`
/** The rejection code if the recipient does not have the channel open. */
const ABSENT = 'channel.absent'

const WAIT: Millis = 15_000
/**
 * Per recipient, so that a paused instance cannot exhaust the memory of all others. A single
 * message may use the whole limit.
 */
export const UNANSWERED_MAX: number = MESSAGE_MAX
/** Added to each message's size, so that many small messages count too. */
const OVERHEAD = 1024

/**
 * Truncates errors thrown by `answer`. An error too large for a frame would close the connection
 * for all messages.
 */
const FAILURE_MAX = 65_536

const NOTHING = new Uint8Array()

/** Another instance, as described by its metadata. */
interface OtherProgram {
  readonly node: ProgramNode
  readonly channels: readonly string[]
}

interface Unfinished {
  readonly message: number
  readonly parts: Uint8Array[]
  length: number
}

export class Channels implements Service {
  private readonly host: ChannelHost
  /** By name. Bounded by `CHANNELS_MAX`. */
  private readonly open = new Map<string, OpenChannel>()
  /** By recipient. Bounded by the cluster's members. */
  private readonly unanswered = new Map<HostId, number>()
  /** By sender. Bounded: one per live member. */
  private readonly unfinished = new Map<HostId, Unfinished>()
  /** A cache, or undefined after a membership change. Bounded by the cluster's members. */
  private programs: readonly OtherProgram[] | undefined
  private looking: NodeJS.Immediate | undefined
  private readonly forget: () => void
  private messages = 0
  private ownUrl = ''
  private closed = false

  constructor(host: ChannelHost) {
    this.host = host
    this.forget = host.subscribe(({ event }) => {
      if (event.startsWith('member.')) this.lookSoon()
    })
    host.rpc.serve(CHANNEL, this)
  }

  get url(): string | undefined {
    return this.ownUrl === '' ? undefined : this.ownUrl
  }

  /** @throws {TypeError} if the value is not an HTTP or HTTPS URL */
  set url(given: string | undefined) {
    const isRight = given === undefined || (/^https?:/.test(given) && URL.canParse(given))
    if (!isRight || utf8Length(given ?? '') > URL_MAX)
      throw new TypeError(`Invalid URL ${given}: expected one such as http://10.0.0.5:8080.`)
    this.ownUrl = given ?? ''
    const refused = this.publish()
    if (refused !== undefined) this.host.warn(`Cannot publish the application's URL: ${refused}`)
  }

  /** @throws {ChannelError} */
  channel(name: string, options: ChannelOptions = {}): ProgramChannel {
    if (typeof name !== 'string' || name === '' || utf8Length(name) > NAME_MAX)
      throw new ChannelError('channel.name', 'Invalid channel name.')
    if (this.open.has(name))
      throw new ChannelError('channel.twice', `The channel ${name} is already open.`)
    if (this.open.size >= CHANNELS_MAX)
      throw new ChannelError(
        'channel.full',
        `The limit of ${CHANNELS_MAX} open channels has been reached.`,
      )
    const channel = new OpenChannel(name, options, this)
    this.open.set(name, channel)
    const refused = this.publish()
    if (refused !== undefined) {
      this.open.delete(name)
      throw new ChannelError(
        'channel.full',
        `Cannot announce the channel ${name} to other nodes: ${refused}.`,
      )
    }
    this.lookSoon()
    return channel
  }

  leave(name: string): void {
    if (this.open.delete(name) && !this.closed) this.publish()
  }

  /** Closes all channels when the agent stops. */
  close(): void {
    this.closed = true
    this.forget()
    clearImmediate(this.looking)
    for (const channel of this.open.values()) channel.close()
  }

  /** Returns the other instances that have the channel open. */
  others(name: string): readonly ProgramNode[] {
    this.programs ??= [...this.host.said(PROGRAM_FACT)].flatMap(([hostId, bytes]) => {
      const node = hostId === this.host.hostId ? undefined : this.host.endpoint(hostId)
      const said = readProgram(bytes)
      return node === undefined || said === undefined ? [] : [{ node, channels: said.channels }]
    })
    return this.programs.filter(({ channels }) => channels.includes(name)).map(({ node }) => node)
  }

  /**
   * Encodes a message as chunks that can be sent to any number of instances.
   *
   * @throws {ChannelError}
   */
  pack(channel: string, bytes: Uint8Array): readonly Uint8Array[] {
    if (!(bytes instanceof Uint8Array))
      throw new TypeError(`A message must be a Uint8Array, not ${described(bytes)}.`)
    const size = bytes.length
    if (size > MESSAGE_MAX)
      throw new ChannelError(
        'channel.long',
        `The message has ${size} bytes; the limit is ${MESSAGE_MAX}.`,
      )
    const message = ++this.messages
    return partsOf({ channel, from: this.host.hostId, message, bytes })
  }

  /** @throws {ChannelError} */
  async send(to: HostId, parts: readonly Uint8Array[], { wait }: SendOptions): Promise<Uint8Array> {
    if (typeof to !== 'string')
      throw new TypeError(
        `The recipient must be the \`hostId\` of an instance, not ${described(to)}.`,
      )
    if (wait !== undefined && !(wait >= 0))
      throw new RangeError(`wait must be a non-negative number of milliseconds, not ${wait}`)
    const name = this.host.endpoint(to)?.name ?? to
    const size = parts.reduce((sum, { length }) => sum + length, OVERHEAD)
    const before = this.unanswered.get(to) ?? 0
    if (before > 0 && before + size > UNANSWERED_MAX) {
      const message = `${name} has not yet responded to ${before} bytes of earlier messages.`
      throw new ChannelError('channel.busy', message)
    }
    this.unanswered.set(to, before + size)
    try {
      // All chunks are sent synchronously, so no other message can come between them.
      const options = { timeout: wait ?? WAIT, lane: CHANNEL }
      const answers = await Promise.all(
        parts.map((part) => this.host.rpc.ask(to, SEND + to, part, options)),
      )
      return answers.at(-1) ?? NOTHING
    } catch (error) {
      throw error instanceof RpcError ? troubleOf(name, error) : error
    } finally {
      const left = (this.unanswered.get(to) ?? 0) - size
      if (left > 0) this.unanswered.set(to, left)
      else this.unanswered.delete(to)
    }
  }

  async answer(method: string, body: Uint8Array): Promise<Uint8Array> {
    const part = method.startsWith(SEND) ? readChannelPart(body) : undefined
    if (part === undefined) throw unknownQuestion(method)
    if (method !== SEND + this.host.hostId)
      throw new ServiceRefusal(ABSENT, 'another instance now has its address')
    const channel = this.open.get(part.channel)
    if (channel === undefined)
      throw new ServiceRefusal(ABSENT, `the channel ${part.channel} is not open there`)
    const bytes = this.whole(part)
    return bytes === undefined ? NOTHING : channel.answer(bytes, part.from)
  }

  stream(method: string): never {
    throw unknownStream(method)
  }

  /** Returns the message once its last chunk has arrived, and undefined before that. */
  private whole({ from, message, at, size, bytes }: ChannelPart): Uint8Array | undefined {
    if (at === 0 && bytes.length === size) return bytes
    const begun = at === 0 ? { message, parts: [], length: 0 } : this.unfinished.get(from)
    if (begun?.message !== message || begun.length !== at)
      throw new Error('an earlier chunk of the message is missing')
    begun.parts.push(bytes)
    begun.length += bytes.length
    this.unfinished.set(from, begun)
    if (begun.length < size) return undefined
    this.unfinished.delete(from)
    return Buffer.concat(begun.parts)
  }

  private publish(): string | undefined {
    const channels = [...this.open.keys()]
    const isSilent = channels.length === 0 && this.ownUrl === ''
    const value = isSilent ? null : programBytes({ url: this.ownUrl, channels })
    return this.host.publish(PROGRAM_FACT, value)
  }

  /** Coalesces a burst of membership events into one round of callbacks. */
  private lookSoon(): void {
    this.programs = undefined
    this.looking ??= setImmediate(() => {
      this.looking = undefined
      for (const from of this.unfinished.keys())
        if ((this.host.endpoint(from)?.liveness ?? 'down') === 'down') this.unfinished.delete(from)
      for (const channel of this.open.values()) channel.look()
    })
  }
}

/**
 * Converts an error thrown by `answer` for the sender: its own message, followed by that of its
 * cause.
 */
function failureOf(error: unknown): Error {
  const words = new Set([...(error instanceof Error ? [error.message] : []), errorText(error)])
  words.delete('')
  return new Error([...words].join(': ').slice(0, FAILURE_MAX))
}

function troubleOf(name: string, error: RpcError): ChannelError {
  const { trouble, code, message } = error
  switch (trouble) {
    case 'closed':
      return new ChannelError('channel.closed', 'This agent has stopped.', error)
    case 'refused':
      return code === ABSENT || code === UNKNOWN_SERVICE
        ? new ChannelError(
            'channel.absent',
            `Cannot deliver the message to ${name}: ${message}.`,
            error,
          )
        : new ChannelError(
            'channel.failed',
            `${name} failed to handle the message: ${message}`,
            error,
          )
    case 'unreachable':
    case 'foreign':
      return new ChannelError(
        'channel.absent',
        `${name} is unreachable or has no open channels.`,
        error,
      )
    default:
      return new ChannelError(
        'channel.unsure',
        `No response from ${name} (${message}). The message may have been delivered.`,
        error,
      )
  }
}

class OpenChannel implements ProgramChannel {
  readonly name: string
  private readonly options: ChannelOptions
  private readonly all: Channels
  /** The instances already reported through `joined`. Bounded by the cluster's members. */
  private known = new Map<HostId, ProgramNode>()
  private closed = false

  constructor(name: string, options: ChannelOptions, all: Channels) {
    this.name = name
    this.options = options
    this.all = all
  }

  get others(): readonly ProgramNode[] {
    return this.closed ? [] : this.all.others(this.name)
  }

  async send(to: HostId, bytes: Uint8Array, options: SendOptions = {}): Promise<Uint8Array> {
    return this.all.send(to, this.pack(bytes), options)
  }

  async sendAll(bytes: Uint8Array, options: SendOptions = {}): Promise<readonly ChannelReply[]> {
    const parts = this.pack(bytes)
    return Promise.all(
      this.others.map(async (from): Promise<ChannelReply> => {
        try {
          return { from, answer: await this.all.send(from.hostId, parts, options) }
        } catch (error) {
          if (error instanceof ChannelError) return { from, error }
          throw error
        }
      }),
    )
  }

  /** Runs the application's handler and validates its response. */
  async answer(bytes: Uint8Array, from: HostId): Promise<Uint8Array> {
    let answer: unknown
    try {
      answer = await this.options.answer?.(bytes, from)
    } catch (error) {
      throw failureOf(error)
    }
    if (answer === undefined) return NOTHING
    if (!(answer instanceof Uint8Array))
      throw new Error(`\`answer\` must return a Uint8Array, not ${described(answer)}`)
    if (answer.length > PIECE_BYTES)
      throw new Error(`the response has ${answer.length} bytes; the limit is ${PIECE_BYTES}`)
    return answer
  }

  /** Calls `left` and `joined` for the changes since the last call. */
  look(): void {
    const now = new Map(this.others.map((copy) => [copy.hostId, copy]))
    const before = this.known
    this.known = now
    // A callback may close the channel.
    for (const [hostId, copy] of before)
      if (!this.closed && !now.has(hostId)) tell((gone) => this.options.left?.(gone), copy)
    for (const [hostId, copy] of now)
      if (!this.closed && !before.has(hostId)) tell((come) => this.options.joined?.(come), copy)
  }

  close(): void {
    if (this.closed) return
    this.closed = true
    this.all.leave(this.name)
  }

  [Symbol.dispose](): void {
    this.close()
  }

  private pack(bytes: Uint8Array): readonly Uint8Array[] {
    if (this.closed) throw new ChannelError('channel.closed', `The channel ${this.name} is closed.`)
    return this.all.pack(this.name, bytes)
  }
}
