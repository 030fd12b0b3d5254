/**
 * Reads one segment of a recording. An invalid file produces an operator error. A file truncated by
 * a crash is still valid, only shorter.
 */
import { inflateSync } from 'node:zlib'
import { Reader } from '../../base/bytes.js'
import { command, msg } from '../../base/message.js'
import type { Node, NodeCommand } from '../../cluster/node.js'
import { nodeFrom } from '../../cluster/node-snapshot.js'
import { errorCodes } from '../../base/thrown.js'
import { OperatorError } from '../failure.js'
import { isNodeCommand } from './node-command.js'
import {
  FORMAT,
  hashText,
  MAGIC,
  SegmentReader,
  SNAPSHOT_BYTES,
  type SegmentHead,
} from './segment.js'
import { TraceReader, type Trace } from './trace.js'

/** How a segment ends. */
export type End =
  /** The segment is complete. `hash` is its recorded trace hash. */
  | { readonly kind: 'whole'; readonly hash: string }
  /** The file is truncated: the agent crashed, or is still writing. */
  | { readonly kind: 'cut' }
  /** The file is corrupt from this point on. */
  | { readonly kind: 'damaged' }

export type RecordedStep =
  | { readonly kind: 'step'; readonly bytes: Uint8Array; readonly trace: Trace<NodeCommand> }
  | { readonly kind: 'end'; readonly end: End }

export class Recording {
  readonly head: SegmentHead
  /** The node's state at the start of the segment. */
  readonly node: Node
  private readonly segment: SegmentReader
  private readonly traces = new TraceReader(isNodeCommand)

  private constructor(head: SegmentHead, node: Node, segment: SegmentReader) {
    this.head = head
    this.node = node
    this.segment = segment
  }

  /**
   * @param name the file name to use in messages
   * @param release the running version
   * @throws {OperatorError} if the file cannot be replayed
   */
  static open(bytes: Uint8Array, name: string, release: string): Recording {
    const offset = bodyOffset(bytes, name, release)
    const segment = new SegmentReader(bytes)
    const read = segment.head(offset)
    if (read === 'cut') throw refusal('recording.cut', `${name} is truncated before its first step`)
    if (read === 'damaged') throw damaged(name)
    const { head, packed } = read
    if (head.release !== release) throw otherVersion(name, head.release, release)
    const node = nodeFrom(inflated(packed, name))
    if (node === undefined) throw otherVersion(name, `another build of ${release}`, release)
    return new Recording(head, node, segment)
  }

  next(): RecordedStep {
    const piece = this.segment.next()
    if (piece.kind === 'end')
      return { kind: 'end', end: { kind: 'whole', hash: hashText(piece.hash) } }
    if (piece.kind !== 'step') return { kind: 'end', end: piece }
    const trace = this.traces.read(piece.bytes)
    if (trace === undefined) return { kind: 'end', end: { kind: 'damaged' } }
    return { kind: 'step', bytes: piece.bytes, trace }
  }
}

/** Checks the magic bytes and the format number. Returns the offset of the rest of the header. */
function bodyOffset(bytes: Uint8Array, name: string, release: string): number {
  if (bytes.length === 0) throw refusal('recording.empty', `${name} is empty`)
  const magic = Buffer.from(MAGIC)
  if (magic.subarray(0, bytes.length).equals(bytes))
    throw refusal('recording.cut', `${name} is truncated before its first step`)
  if (!magic.equals(bytes.subarray(0, magic.length)))
    throw refusal('recording.foreign', `${name} is not an agent recording`)
  const from = new Reader(bytes.subarray(magic.length))
  const format = from.varint()
  if (format !== FORMAT) throw otherVersion(name, `a version that uses format ${format}`, release)
  return bytes.length - from.left
}

function inflated(packed: Uint8Array, name: string): Uint8Array {
  try {
    return inflateSync(packed, { maxOutputLength: SNAPSHOT_BYTES })
  } catch (error) {
    if (!errorCodes(error).includes('ERR_BUFFER_TOO_LARGE')) throw damaged(name)
    // Guards against decompression bombs.
    const most = `${SNAPSHOT_BYTES / 1024 / 1024} MiB`
    const why = `${name} is invalid: its snapshot exceeds the limit of ${most}`
    throw refusal('recording.too-long', why)
  }
}

function damaged(name: string): OperatorError {
  return refusal('recording.damaged', `${name} is corrupt: its initial snapshot cannot be read`)
}

function otherVersion(name: string, found: string, own: string): OperatorError {
  return new OperatorError(
    'recording.version',
    `${name} was recorded by ${found}, but this is ${own}. Replay ` +
      'is deterministic only with the same version.',
    'Replay it with the version that recorded it.',
  )
}

function refusal(code: string, what: string): OperatorError {
  return new OperatorError(
    code,
    `${what}.`,
    msg`Use a file written by ${command('agent --record FILE')}.`,
  )
}
