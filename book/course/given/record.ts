/**
 * The record of a simulated run: every message with its arrivals, and the faults, commands and
 * events between them. It is taken outside the modules, so it is the same for every language.
 */
import type { Millis } from '../../../src/base/machine.ts'
import { readUtf8 } from '../../../src/base/utf8.ts'
import type { Disturbance } from '../../../simulations/engine/disturbance.ts'
import type { KernelEvent } from '../../../simulations/engine/kernel.ts'
import type { Link } from '../../../simulations/engine/links.ts'
import type { NodeEvent } from './node.ts'

/** A message that was sent, whether or not it was delivered. */
export interface Message {
  readonly kind: 'message'
  readonly at: Millis
  readonly from: string
  readonly to: string
  readonly text: string
  /** When the receiver's node handled it: never if it was lost, and twice if it was duplicated. */
  readonly arrivals: readonly Millis[]
}

/** What happened at one moment of a run. */
export type Entry =
  | Message
  /** A node handles a message that is late, or that it has handled before. */
  | {
      readonly kind: 'late' | 'duplicate'
      readonly at: Millis
      readonly message: Message
    }
  | { readonly kind: 'fault' | 'fault end'; readonly at: Millis; readonly fault: Disturbance }
  | {
      readonly kind: 'command'
      readonly at: Millis
      readonly node: string
      readonly words: readonly string[]
    }
  | ({ readonly kind: 'event' } & KernelEvent<NodeEvent>)

export interface RunRecord {
  /** The network's properties at the start. */
  readonly link: Link
  /** In the order in which they happened. A long run has only its last entries. */
  readonly entries: readonly Entry[]
  /** The time from which the entries are complete. */
  readonly startsAt: Millis
  /** Whether a message first arrived later than any does without a fault. */
  readonly isLate: (message: Message) => boolean
  /** Whether a message has yet to arrive, because the network or a paused node holds it. */
  readonly isUnderway: (message: Message) => boolean
}

/** Decodes its text lazily, because most messages are never inspected. */
class Sent implements Message {
  readonly kind = 'message'
  readonly at: Millis
  readonly from: string
  readonly to: string
  readonly bytes: Uint8Array
  readonly arrivals: Millis[] = []
  /** When the network hands over its last duplicate. */
  dueAt: Millis = -Infinity

  constructor(at: Millis, from: string, to: string, bytes: Uint8Array) {
    this.at = at
    this.from = from
    this.to = to
    this.bytes = bytes
  }

  get text(): string {
    return readUtf8(this.bytes) ?? ''
  }
}

interface RecorderDeps {
  readonly link: Link
  readonly now: () => Millis
  /** Whether a paused node has these bytes in its queue. */
  readonly isQueued: (node: string, bytes: Uint8Array) => boolean
}

const MAX_MESSAGES = 100_000
const MAX_ENTRIES = 2 * MAX_MESSAGES
/** Allows for the rounding of times to microseconds. */
export const ROUNDING_MS = 0.01

export class Recorder implements RunRecord {
  readonly link: Link
  readonly entries: Entry[] = []
  startsAt: Millis = 0
  /** The last messages, at most MAX_MESSAGES. */
  readonly messages: Message[] = []
  private readonly deps: RecorderDeps
  /** The simulator passes on the sender's own array, which tells equal messages apart. */
  private readonly sent = new WeakMap<Uint8Array, Sent>()
  private readonly maxDelay: Millis

  constructor(deps: RecorderDeps) {
    const { delay } = deps.link
    if (delay.kind !== 'uniform') throw new Error('the delays of a course network are uniform')
    this.deps = deps
    this.link = deps.link
    this.maxDelay = delay.to + ROUNDING_MS
  }

  add(entry: Entry): void {
    if (this.entries.length === MAX_ENTRIES) this.startsAt = dropOldest(this.entries)
    this.entries.push(entry)
  }

  addSent(at: Millis, from: string, to: string, bytes: Uint8Array): void {
    const message = new Sent(at, from, to, bytes)
    this.sent.set(bytes, message)
    if (this.messages.length === MAX_MESSAGES) dropOldest(this.messages)
    this.messages.push(message)
    this.add(message)
  }

  /** Notes that the network will deliver a message at this time. */
  addScheduled(at: Millis, bytes: Uint8Array): void {
    const message = this.sent.get(bytes)
    if (message !== undefined) message.dueAt = Math.max(message.dueAt, at)
  }

  addReceived(bytes: Uint8Array): void {
    const message = this.sent.get(bytes)
    if (message === undefined) return
    const at = this.deps.now()
    if (message.arrivals.push(at) > 1) this.add({ kind: 'duplicate', at, message })
    else if (this.isLate(message)) this.add({ kind: 'late', at, message })
  }

  isLate({ at, arrivals: [first = at] }: Message): boolean {
    return first - at > this.maxDelay
  }

  isUnderway(message: Message): boolean {
    if (!(message instanceof Sent) || message.arrivals.length > 0) return false
    return message.dueAt > this.deps.now() || this.deps.isQueued(message.to, message.bytes)
  }
}

/** Drops the oldest tenth of a list, and returns the time at which the rest starts. */
function dropOldest(list: Entry[]): Millis {
  list.splice(0, list.length / 10)
  return list[0]?.at ?? 0
}
