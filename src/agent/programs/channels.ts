/**
 * What the copies of a program know of each other, and tell each other: where each answers HTTP, and the messages of
 * channels. A fact of each agent names the channels that its program has open, so a message goes to nobody else.
 *
 * Messages from one copy to another share a connection and are given to the program in the order in which they were
 * sent. A message that gets no answer may have arrived: nothing is sent twice.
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

/** A node, and the program that its agent runs in. */
export interface ProgramNode extends Endpoint {
  /** Where the program answers HTTP; absent where it did not say, or is not there. */
  readonly url?: string
}

/** What a program does with a channel. */
export interface ChannelOptions {
  /**
   * Takes a message of another copy. Its answer is what this returns, as bytes or a promise of them; it may return nothing.
   * Messages of one copy come in the order in which it sent them. They wait for earlier answers only while 256 are missing.
   *
   * @param from the host id of the sender
   */
  answer?(bytes: Uint8Array, from: HostId): unknown
  /** Another copy is there: also for each that was there before the channel was opened. */
  joined?(copy: ProgramNode): void
  /** Another copy is gone, or down. */
  left?(copy: ProgramNode): void
}

/** How a message is sent. */
export interface SendOptions {
  /** The longest wait for the answer, in milliseconds; 15,000 where absent. */
  readonly wait?: Millis | undefined
}

/** What came of a message to one of several copies. */
export type ChannelReply =
  | { readonly from: ProgramNode; readonly answer: Uint8Array; readonly error?: undefined }
  | { readonly from: ProgramNode; readonly answer?: undefined; readonly error: ChannelError }

/**
 * Messages between the copies of a program.
 *
 * @example
 *   const news = agent.channel('news', { answer: (bytes) => void showToBrowsers(bytes) })
 *   await news.sendAll(new TextEncoder().encode('breaking'))
 */
export interface ProgramChannel extends Disposable {
  readonly name: string
  /** The other copies that have the channel open now. */
  readonly others: readonly ProgramNode[]
  /**
   * Sends to one other copy. Resolves with its answer, which is empty where it gives none. @throws {ChannelError}
   *
   * @param to a host id
   */
  send(to: HostId, bytes: Uint8Array, options?: SendOptions): Promise<Uint8Array>
  /** Sends to all other copies. Resolves with what came of each. @throws {ChannelError} where it cannot be sent at all */
  sendAll(bytes: Uint8Array, options?: SendOptions): Promise<readonly ChannelReply[]>
  close(): void
}

/** What channels need of the agent around them. */
export interface ChannelHost {
  readonly hostId: HostId
  readonly rpc: Pick<ProgramRpc, 'ask' | 'serve'>
  endpoint(hostId: HostId): ProgramNode | undefined
  /** What everybody who is there says under a key, this agent included. */
  said(key: string): ReadonlyMap<HostId, Uint8Array>
  /** @returns why it was refused */
  publish(key: string, value: Uint8Array | null): string | undefined
  subscribe(listener: Listener): () => void
  warn(text: string): void
}

/** The prefix of this service, and its one question. That names its receiver: another copy may have the address by now. */
const CHANNEL = 'channel'
const SEND = `${CHANNEL}/send/`
/** The code of a refusal where the program does not have the channel open. */
const ABSENT = 'channel.absent'

/** How long an answer is waited for: see `SendOptions`. */
const WAIT: Millis = 15_000
/**
 * Most bytes that are under way to one copy: a copy that stands still would fill the memory of all others. A single
 * message may be as long.
 */
export const UNANSWERED_MAX: number = MESSAGE_MAX
/** What a message takes beside its bytes, so that many small ones count too. */
const OVERHEAD = 1024

/** Most characters of what `answer` threw: a refusal that no frame holds would end the connection for all messages. */
const FAILURE_MAX = 65_536

const NOTHING = new Uint8Array()

/** What another program said of itself. */
interface OtherProgram {
  readonly node: ProgramNode
  readonly channels: readonly string[]
}

/** A message whose parts have not all come. */
interface Unfinished {
  readonly message: number
  readonly parts: Uint8Array[]
  length: number
}

export class Channels implements Service {
  private readonly host: ChannelHost
  /** By name; at most CHANNELS_MAX. */
  private readonly open = new Map<string, OpenChannel>()
  /** Bytes under way by host; bounded by the members of the cluster. */
  private readonly unanswered = new Map<HostId, number>()
  /** By sender, the last message that came in parts; at most one of each that is there. */
  private readonly unfinished = new Map<HostId, Unfinished>()
  /** The other programs; undefined: to be looked at anew. Bounded by the members of the cluster. */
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

  /** @throws {TypeError} where it is no address of HTTP */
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

  /** The agent stops. */
  close(): void {
    this.closed = true
    this.forget()
    clearImmediate(this.looking)
    for (const channel of this.open.values()) channel.close()
  }

  /** The other programs that have a channel open. */
  others(name: string): readonly ProgramNode[] {
    this.programs ??= [...this.host.said(PROGRAM_FACT)].flatMap(([hostId, bytes]) => {
      const node = hostId === this.host.hostId ? undefined : this.host.endpoint(hostId)
      const said = readProgram(bytes)
      return node === undefined || said === undefined ? [] : [{ node, channels: said.channels }]
    })
    return this.programs.filter(({ channels }) => channels.includes(name)).map(({ node }) => node)
  }

  /** A message as questions that can go to any number of copies. @throws {ChannelError} */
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
      // All are sent at once, so nothing comes between them.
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

  /** The bytes of a message once its last part has come. */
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

  /** Many events may come at once: the program is told of them together. */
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

/** What `answer` threw, for the sender: the words of the program, and then those of their cause. */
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
  /** The copies that the program was told of; bounded by the members of the cluster. */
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

  /** Takes a message of another copy. */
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

  /** Tells the program who has come and gone. */
  look(): void {
    const now = new Map(this.others.map((copy) => [copy.hostId, copy]))
    const before = this.known
    this.known = now
    // The program may close the channel when it hears of one of them.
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
