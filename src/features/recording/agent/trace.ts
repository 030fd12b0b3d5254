/**
 * Encodes the steps of a node: the input, its time, and a fingerprint of each effect
 * (kind, target and checksum). A replay must reproduce each step's bytes exactly.
 */
import { crc32 } from 'node:zlib'
import { Reader, Writer } from '../../../base/wire/bytes.ts'
import type {
  Address,
  Channel,
  Effect,
  StreamCloseReason,
  Millis,
  Ticket,
} from '../../../base/machine.ts'
import { readSnapshot } from '../core/snapshot-reader.ts'
import { writeSnapshot } from '../core/snapshot-writer.ts'
import { errorMessage } from '../../../base/text/error-details.ts'
import type { NodeCommand } from '../../../node/node.ts'
import { parseNodeCommand } from './node-command.ts'

/** One input to the state machine. */
export type Input =
  | {
      readonly kind: 'receive'
      readonly from: Address
      readonly bytes: Uint8Array
      readonly via: Channel
    }
  | { readonly kind: 'command'; readonly command: NodeCommand }
  | { readonly kind: 'stored'; readonly ticket: Ticket; readonly ok: boolean }
  | { readonly kind: 'closed'; readonly peer: Address; readonly why: StreamCloseReason }
  | { readonly kind: 'wake' }

/** Identifies an effect without storing its content. */
export interface EffectFingerprint {
  readonly kind: Effect<unknown>['kind']
  /** An address, a key, or the kind of an event. */
  readonly name: string
  /** CRC-32 of the effect's content. */
  readonly checksum: number
}

/** The step threw, which stopped the machine and its agent. */
export type StepFailure = Readonly<{ kind: 'failed'; why: string }>
export type StepOutcome =
  | Readonly<{ kind: 'effects'; fingerprints: readonly EffectFingerprint[] }>
  | StepFailure

export interface Trace {
  readonly now: Millis
  readonly input: Input
  readonly outcome: StepOutcome
}

/** Enough for a maximum-size TCP frame and its outcome. */
const MAX_STEP_BYTES = 2 * 1024 * 1024
const MAX_FAILURE_BYTES = 4096

const INPUT_CODES = [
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
const EFFECT_CODES = ['send', 'stream', 'persist', 'event'] as const
/**
 * Set if the time is stored as a double, because it is not a whole number of microseconds after the
 * previous one.
 */
const ABSOLUTE_TIME_FLAG = 0x80

export function toStepFailure(thrown: unknown): StepFailure {
  return { kind: 'failed', why: errorMessage(thrown).slice(0, 1000) }
}

export function toStepOutcome(
  result: readonly Effect<{ kind: string }>[] | StepFailure,
): StepOutcome {
  return 'why' in result ? result : { kind: 'effects', fingerprints: result.map(fingerprintEffect) }
}

export function fingerprintEffect(effect: Effect<{ readonly kind: string }>): EffectFingerprint {
  switch (effect.kind) {
    case 'send':
    case 'stream':
      return { kind: effect.kind, name: effect.to, checksum: crc32(effect.bytes) }
    case 'persist': {
      const { ticket, key, bytes } = effect
      return { kind: 'persist', name: key, checksum: crc32(writeSnapshot([ticket, bytes])) }
    }
    case 'event':
      return {
        kind: 'event',
        name: effect.event.kind,
        checksum: crc32(writeSnapshot(effect.event)),
      }
  }
}

/**
 * Encodes the steps of one segment. They must come in order, because strings and times refer to
 * earlier steps.
 */
export class TraceWriter {
  private readonly out = new Writer(MAX_STEP_BYTES)
  private readonly names = new StringTable()
  private readonly clock = new DeltaClock()

  /** Returns undefined if the step exceeds the size limit. */
  write({ now, input, outcome }: Trace): Uint8Array | undefined {
    const out = this.out.reset()
    const delta = this.clock.encodeDelta(now)
    out.u8(
      INPUT_CODES.indexOf(getInputCode(input)) | (delta === undefined ? ABSOLUTE_TIME_FLAG : 0),
    )
    if (delta === undefined) writeDouble(out, now)
    else out.varint(delta)
    this.writeInput(input)
    this.writeOutcome(outcome)
    return out.full ? undefined : out.take()
  }

  private writeInput(input: Input): void {
    switch (input.kind) {
      case 'receive':
        this.names.write(this.out, input.from)
        return this.out.blob(input.bytes)
      case 'command':
        return this.out.blob(writeSnapshot(input.command))
      case 'stored':
        return this.out.varint(input.ticket)
      case 'closed':
        return this.names.write(this.out, input.peer)
      case 'wake':
        return
    }
  }

  private writeOutcome(outcome: StepOutcome): void {
    if (outcome.kind === 'failed') {
      this.out.varint(0)
      this.out.text(outcome.why)
      return
    }
    this.out.varint(outcome.fingerprints.length + 1)
    for (const { kind, name, checksum } of outcome.fingerprints) {
      this.out.u8(EFFECT_CODES.indexOf(kind))
      this.names.write(this.out, name)
      this.out.u32(checksum)
    }
  }
}

/** Decodes the steps of one segment in order. `read` returns undefined for a malformed step. */
export class TraceReader {
  private readonly names = new StringTable()
  private readonly clock = new DeltaClock()

  read(bytes: Uint8Array): Trace | undefined {
    const reader = new Reader(bytes)
    const first = reader.u8()
    const isAbsoluteTime = (first & ABSOLUTE_TIME_FLAG) !== 0
    const now = isAbsoluteTime ? readDouble(reader) : this.clock.applyDelta(reader.varint())
    const input = this.readInput(reader, INPUT_CODES[first & ~ABSOLUTE_TIME_FLAG])
    const outcome = this.readOutcome(reader)
    if (reader.failed || reader.remaining > 0 || input === undefined) return undefined
    return { now, input, outcome }
  }

  private readInput(
    reader: Reader,
    code: (typeof INPUT_CODES)[number] | undefined,
  ): Input | undefined {
    switch (code) {
      case 'datagram':
      case 'frame': {
        const sender = this.names.read(reader)
        const via = code === 'frame' ? 'stream' : 'datagram'
        return { kind: 'receive', from: sender, bytes: reader.blob(MAX_STEP_BYTES), via }
      }
      case 'command': {
        const decoded = readSnapshot(reader.blob(MAX_STEP_BYTES))
        const command = decoded.kind === 'decoded' ? parseNodeCommand(decoded.root) : undefined
        return command && { kind: 'command', command }
      }
      case 'stored':
      case 'failed':
        return { kind: 'stored', ticket: reader.varint(), ok: code === 'stored' }
      case 'refused':
      case 'lost':
      case 'ended':
        return { kind: 'closed', peer: this.names.read(reader), why: code }
      case 'wake':
        return { kind: 'wake' }
      case undefined:
        return undefined
    }
  }

  private readOutcome(reader: Reader): StepOutcome {
    const count = reader.varint()
    if (count === 0) return { kind: 'failed', why: reader.text(MAX_FAILURE_BYTES) }
    const fingerprints: EffectFingerprint[] = []
    for (let i = 1; i < count && !reader.failed; i++) {
      const kind = EFFECT_CODES[reader.u8()]
      if (kind === undefined) reader.fail()
      fingerprints.push({
        kind: kind ?? 'send',
        name: this.names.read(reader),
        checksum: reader.u32(),
      })
    }
    return { kind: 'effects', fingerprints }
  }
}

function getInputCode(input: Input): (typeof INPUT_CODES)[number] {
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
class DeltaClock {
  private last = 0

  /** Returns undefined if the time cannot be expressed as a delta. */
  encodeDelta(now: Millis): number | undefined {
    const micros = Math.round(now * 1000)
    const delta = micros - this.last
    if (micros / 1000 !== now || delta < 0 || !Number.isSafeInteger(delta)) return undefined
    this.last = micros
    return delta
  }

  applyDelta(delta: number): Millis {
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

function readDouble(reader: Reader): number {
  const double = new DataView(new ArrayBuffer(8))
  double.setUint32(0, reader.u32())
  double.setUint32(4, reader.u32())
  return double.getFloat64(0)
}

/** A limit is needed because packets can come from any number of addresses. */
const MAX_INTERNED_STRINGS = 4096
const MAX_STRING_BYTES = 1024

/** Precedes a string that is written in full. */
const LITERAL_MARKER = 0

/**
 * Interns repeated strings: each is written in full once, then by index. Writer and reader build
 * the same table, so it is not stored.
 */
class StringTable {
  /** Bounded by `MAX_INTERNED_STRINGS`. */
  private readonly strings: string[] = []
  /** Bounded by `MAX_INTERNED_STRINGS`. */
  private readonly indexes = new Map<string, number>()

  write(out: Writer, text: string): void {
    const index = this.indexes.get(text)
    if (index !== undefined) return out.varint(index + 1)
    out.varint(LITERAL_MARKER)
    out.text(text)
    this.intern(text)
  }

  read(reader: Reader): string {
    const index = reader.varint()
    if (index !== LITERAL_MARKER) return this.strings[index - 1] ?? failRead(reader)
    const text = reader.text(MAX_STRING_BYTES)
    this.intern(text)
    return text
  }

  private intern(text: string): void {
    if (this.strings.length >= MAX_INTERNED_STRINGS) return
    this.indexes.set(text, this.strings.length)
    this.strings.push(text)
  }
}

function failRead(reader: Reader): string {
  reader.fail()
  return ''
}
