/**
 * Encodes the steps of a state machine: the input, its time, and a fingerprint of each effect
 * (kind, target and checksum). A replay must reproduce each step's bytes exactly.
 */
import { crc32 } from 'node:zlib'
import { Reader, Writer } from '../../base/bytes.js'
import type { Address, Channel, Effect, Ending, Millis, Ticket } from '../../base/machine.js'
import { revive } from '../../base/revival.js'
import { snapshot } from '../../base/snapshot.js'
import { errorText } from '../../base/thrown.js'

/** One input to the state machine. */
export type Input<Command> =
  | {
      readonly kind: 'receive'
      readonly from: Address
      readonly bytes: Uint8Array
      readonly via: Channel
    }
  | { readonly kind: 'command'; readonly command: Command }
  | { readonly kind: 'stored'; readonly ticket: Ticket; readonly ok: boolean }
  | { readonly kind: 'closed'; readonly peer: Address; readonly why: Ending }
  | { readonly kind: 'wake' }

/** Identifies an effect without storing its content. */
export interface Print {
  readonly kind: Effect<unknown>['kind']
  /** An address, a key, or the kind of an event. */
  readonly name: string
  /** CRC-32 of the effect's content. */
  readonly sum: number
}

/** The step threw, which stopped the machine and its agent. */
export type Failed = Readonly<{ kind: 'failed'; why: string }>
export type StepOutcome = Readonly<{ kind: 'effects'; prints: readonly Print[] }> | Failed

export interface Trace<Command> {
  readonly now: Millis
  readonly input: Input<Command>
  readonly outcome: StepOutcome
}

/** Enough for a maximum-size TCP frame and its outcome. */
const STEP_MAX = 2 * 1024 * 1024
const WORDS_MAX = 4096

const INPUTS = [
  'datagram',
  'frame',
  'command',
  'stored',
  'failed',
  'refused',
  'lost',
  'wake',
  'ended',
] as const
const EFFECTS = ['send', 'stream', 'persist', 'event'] as const
/**
 * Set if the time is stored as a double, because it is not a whole number of microseconds after the
 * previous one.
 */
const ODD_TIME = 0x80

export function failedBy(thrown: unknown): Failed {
  return { kind: 'failed', why: errorText(thrown).slice(0, 1000) }
}

export function outcomeOf(result: readonly Effect<{ kind: string }>[] | Failed): StepOutcome {
  return 'why' in result ? result : { kind: 'effects', prints: result.map(printOf) }
}

export function printOf(effect: Effect<{ readonly kind: string }>): Print {
  switch (effect.kind) {
    case 'send':
    case 'stream':
      return { kind: effect.kind, name: effect.to, sum: crc32(effect.bytes) }
    case 'persist': {
      const { ticket, key, bytes } = effect
      return { kind: 'persist', name: key, sum: crc32(snapshot([ticket, bytes])) }
    }
    case 'event':
      return { kind: 'event', name: effect.event.kind, sum: crc32(snapshot(effect.event)) }
  }
}

/**
 * Encodes the steps of one segment. They must come in order, because strings and times refer to
 * earlier steps.
 */
export class TraceWriter<Command> {
  private readonly out = new Writer(STEP_MAX)
  private readonly names = new Names()
  private readonly clock = new Clock()

  /** Returns undefined if the step exceeds the size limit. */
  write({ now, input, outcome }: Trace<Command>): Uint8Array | undefined {
    const out = this.out.reset()
    const delta = this.clock.delta(now)
    out.u8(INPUTS.indexOf(codeOf(input)) | (delta === undefined ? ODD_TIME : 0))
    if (delta === undefined) writeDouble(out, now)
    else out.varint(delta)
    this.input(input)
    this.outcome(outcome)
    return out.full ? undefined : out.take()
  }

  private input(input: Input<Command>): void {
    switch (input.kind) {
      case 'receive':
        this.names.write(this.out, input.from)
        return this.out.blob(input.bytes)
      case 'command':
        return this.out.blob(snapshot(input.command))
      case 'stored':
        return this.out.varint(input.ticket)
      case 'closed':
        return this.names.write(this.out, input.peer)
      case 'wake':
        return
    }
  }

  private outcome(outcome: StepOutcome): void {
    if (outcome.kind === 'failed') {
      this.out.varint(0)
      this.out.text(outcome.why)
      return
    }
    this.out.varint(outcome.prints.length + 1)
    for (const { kind, name, sum } of outcome.prints) {
      this.out.u8(EFFECTS.indexOf(kind))
      this.names.write(this.out, name)
      this.out.u32(sum)
    }
  }
}

/** Decodes the steps of one segment in order. `read` returns undefined for a malformed step. */
export class TraceReader<Command> {
  private readonly names = new Names()
  private readonly clock = new Clock()
  private readonly isCommand: (value: unknown) => value is Command

  constructor(isCommand: (value: unknown) => value is Command) {
    this.isCommand = isCommand
  }

  read(bytes: Uint8Array): Trace<Command> | undefined {
    const from = new Reader(bytes)
    const first = from.u8()
    const odd = (first & ODD_TIME) !== 0
    const now = odd ? readDouble(from) : this.clock.after(from.varint())
    const input = this.input(from, INPUTS[first & ~ODD_TIME])
    const outcome = this.outcome(from)
    if (from.failed || from.left > 0 || input === undefined) return undefined
    return { now, input, outcome }
  }

  private input(
    from: Reader,
    code: (typeof INPUTS)[number] | undefined,
  ): Input<Command> | undefined {
    switch (code) {
      case 'datagram':
      case 'frame': {
        const sender = this.names.read(from)
        const via = code === 'frame' ? 'stream' : 'datagram'
        return { kind: 'receive', from: sender, bytes: from.blob(STEP_MAX), via }
      }
      case 'command': {
        const revived = revive(from.blob(STEP_MAX))
        const command = revived.kind === 'revived' ? revived.root : undefined
        return this.isCommand(command) ? { kind: 'command', command } : undefined
      }
      case 'stored':
      case 'failed':
        return { kind: 'stored', ticket: from.varint(), ok: code === 'stored' }
      case 'refused':
      case 'lost':
      case 'ended':
        return { kind: 'closed', peer: this.names.read(from), why: code }
      case 'wake':
        return { kind: 'wake' }
      case undefined:
        return undefined
    }
  }

  private outcome(from: Reader): StepOutcome {
    const count = from.varint()
    if (count === 0) return { kind: 'failed', why: from.text(WORDS_MAX) }
    const prints: Print[] = []
    for (let i = 1; i < count && !from.failed; i++) {
      const kind = EFFECTS[from.u8()]
      if (kind === undefined) from.fail()
      prints.push({ kind: kind ?? 'send', name: this.names.read(from), sum: from.u32() })
    }
    return { kind: 'effects', prints }
  }
}

function codeOf(input: Input<unknown>): (typeof INPUTS)[number] {
  switch (input.kind) {
    case 'receive':
      return input.via === 'stream' ? 'frame' : 'datagram'
    case 'stored':
      return input.ok ? 'stored' : 'failed'
    case 'closed':
      return input.why
    case 'command':
    case 'wake':
      return input.kind
  }
}

/** Delta-encodes times in whole microseconds, the resolution of the agent's clock. */
class Clock {
  private last = 0

  /** Returns undefined if the time cannot be expressed as a delta. */
  delta(now: Millis): number | undefined {
    const micros = Math.round(now * 1000)
    const delta = micros - this.last
    if (micros / 1000 !== now || delta < 0 || !Number.isSafeInteger(delta)) return undefined
    this.last = micros
    return delta
  }

  after(delta: number): Millis {
    this.last += delta
    return this.last / 1000
  }
}

function writeDouble(out: Writer, value: number): void {
  const double = new DataView(new ArrayBuffer(8))
  double.setFloat64(0, value)
  out.u32(double.getUint32(0))
  out.u32(double.getUint32(4))
}

function readDouble(from: Reader): number {
  const double = new DataView(new ArrayBuffer(8))
  double.setUint32(0, from.u32())
  double.setUint32(4, from.u32())
  return double.getFloat64(0)
}

/** A limit is needed because packets can come from any number of addresses. */
const NAMES_MAX = 4096
const WORD_MAX = 1024

/** Precedes a string that is written in full. */
const IN_FULL = 0

/**
 * Interns repeated strings: each is written in full once, then by index. Writer and reader build
 * the same table, so it is not stored.
 */
class Names {
  /** Bounded by `NAMES_MAX`. */
  private readonly words: string[] = []
  /** Bounded by `NAMES_MAX`. */
  private readonly numbers = new Map<string, number>()

  write(out: Writer, word: string): void {
    const number = this.numbers.get(word)
    if (number !== undefined) return out.varint(number + 1)
    out.varint(IN_FULL)
    out.text(word)
    this.remember(word)
  }

  read(from: Reader): string {
    const number = from.varint()
    if (number !== IN_FULL) return this.words[number - 1] ?? unknown(from)
    const word = from.text(WORD_MAX)
    this.remember(word)
    return word
  }

  private remember(word: string): void {
    if (this.words.length >= NAMES_MAX) return
    this.numbers.set(word, this.words.length)
    this.words.push(word)
  }
}

function unknown(from: Reader): string {
  from.fail()
  return ''
}
