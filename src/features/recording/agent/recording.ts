/**
 * Reads one segment of a recording. An invalid file produces an operator error. A file truncated by
 * a crash is still valid, only shorter.
 */
import { inflateSync } from 'node:zlib'
import { Reader } from '../../../base/wire/bytes.ts'
import { command, msg } from '../../../base/text/message.ts'
import type { Node } from '../../../node/node.ts'
import { deserializeNode } from '../core/node-snapshot.ts'
import { errorCodes } from '../../../base/text/error-details.ts'
import { OperatorError } from '../../../agent/failure.ts'
import {
  FORMAT_VERSION,
  formatTraceHash,
  MAGIC,
  SegmentReader,
  MAX_SNAPSHOT_BYTES,
  type SegmentHeader,
} from './segment.ts'
import { TraceReader, type Trace } from './trace.ts'

/** How a segment ends. */
export type SegmentEnd =
  /** The segment is complete. `hash` is its recorded trace hash. */
  | { readonly kind: 'complete'; readonly hash: string }
  /** The file is truncated: the agent crashed, or is still writing. */
  | { readonly kind: 'cut' }
  /** The file is corrupt from this point on. */
  | { readonly kind: 'damaged' }

export type RecordedStep =
  | { readonly kind: 'step'; readonly bytes: Uint8Array; readonly trace: Trace }
  | { readonly kind: 'end'; readonly end: SegmentEnd }

/** The header and steps of a segment. Unlike its snapshot, these are readable by later versions. */
export class RecordedSegment {
  readonly header: SegmentHeader
  /** The deflated snapshot of the node. */
  readonly deflatedSnapshot: Uint8Array
  private readonly reader: SegmentReader
  private readonly traces = new TraceReader()

  /**
   * @param name the file name to use in messages
   * @param release the running version
   * @throws {OperatorError} if the header cannot be read
   */
  constructor(bytes: Uint8Array, name: string, release: string) {
    const offset = checkPreamble(bytes, name, release)
    this.reader = new SegmentReader(bytes)
    const parsed = this.reader.readHeader(offset)
    if (parsed === 'cut')
      throw recordingError('recording.cut', `${name} is truncated before its first step`)
    if (parsed === 'damaged') throw corruptRecordingError(name)
    this.header = parsed.header
    this.deflatedSnapshot = parsed.deflatedSnapshot
  }

  next(): RecordedStep {
    const frame = this.reader.next()
    if (frame.kind === 'end')
      return { kind: 'end', end: { kind: 'complete', hash: formatTraceHash(frame.hash) } }
    if (frame.kind !== 'step') return { kind: 'end', end: frame }
    const trace = this.traces.read(frame.bytes)
    if (trace === undefined) return { kind: 'end', end: { kind: 'damaged' } }
    return { kind: 'step', bytes: frame.bytes, trace }
  }
}

/** A segment with its restored node, which this build can re-execute. */
export class Recording extends RecordedSegment {
  /** The node's state at the start of the segment. */
  readonly node: Node

  /**
   * @param name the file name to use in messages
   * @param release the running version
   * @throws {OperatorError} if the file cannot be replayed
   */
  constructor(bytes: Uint8Array, name: string, release: string) {
    super(bytes, name, release)
    const { header, deflatedSnapshot } = this
    if (header.release !== release) throw versionMismatchError(name, header.release, release)
    const node = deserializeNode(inflateSnapshot(deflatedSnapshot, name))
    if (node === undefined) throw versionMismatchError(name, `another build of ${release}`, release)
    this.node = node
  }
}

/** Checks the magic bytes and the format number. Returns the offset of the rest of the header. */
function checkPreamble(bytes: Uint8Array, name: string, release: string): number {
  if (bytes.length === 0) throw recordingError('recording.empty', `${name} is empty`)
  const magic = Buffer.from(MAGIC)
  if (magic.subarray(0, bytes.length).equals(bytes))
    throw recordingError('recording.cut', `${name} is truncated before its first step`)
  if (!magic.equals(bytes.subarray(0, magic.length)))
    throw recordingError('recording.foreign', `${name} is not an agent recording`)
  const reader = new Reader(bytes.subarray(magic.length))
  const format = reader.varint()
  if (format !== FORMAT_VERSION)
    throw versionMismatchError(name, `a version that uses format ${format}`, release)
  return bytes.length - reader.remaining
}

function inflateSnapshot(deflatedSnapshot: Uint8Array, name: string): Uint8Array {
  try {
    return inflateSync(deflatedSnapshot, { maxOutputLength: MAX_SNAPSHOT_BYTES })
  } catch (error) {
    if (!errorCodes(error).includes('ERR_BUFFER_TOO_LARGE')) throw corruptRecordingError(name)
    // Guards against decompression bombs.
    const limit = `${MAX_SNAPSHOT_BYTES / 1024 / 1024} MiB`
    const why = `${name} is invalid: its snapshot exceeds the limit of ${limit}`
    throw recordingError('recording.too-long', why)
  }
}

function corruptRecordingError(name: string): OperatorError {
  return recordingError(
    'recording.damaged',
    `${name} is corrupt: its initial snapshot cannot be read`,
  )
}

function versionMismatchError(name: string, found: string, current: string): OperatorError {
  return new OperatorError(
    'recording.version',
    `${name} was recorded by ${found}, but this is ${current}. Replay ` +
      'is deterministic only with the same version.',
    'Replay it with the version that recorded it.',
  )
}

function recordingError(code: string, what: string): OperatorError {
  return new OperatorError(
    code,
    `${what}.`,
    msg`Use a file written by ${command('agent --record FILE')}.`,
  )
}
