/**
 * Sits between the driver and the node, and records every input with fingerprints of its effects. A
 * step only queues a reference and is encoded later, so recording does not delay replies. Any error
 * stops the recording, never the agent.
 */
import type { Address, Channel, Effect, Ending, Machine } from '../../base/machine.js'
import type { Millis, Ticket } from '../../base/machine.js'
import { msg, setting } from '../../base/message.js'
import { errorText } from '../../base/thrown.js'
import type { Node, NodeCommand, NodeEvent } from '../../cluster/node.js'
import { snapshotOf } from '../../cluster/node-snapshot.js'
import { monotonic, wallTime } from '../system/clock.js'
import { logMessage, type Log } from '../events/log.js'
import { release } from '../system/release.js'
import { isSpecial, RecordingFiles } from './files.js'
import {
  endBytes,
  frameBytes,
  HASH_BYTES,
  hashText,
  TraceHash,
  type SegmentHead,
} from './segment.js'
import { failedBy, outcomeOf, TraceWriter, type Failed, type Input } from './trace.js'

export interface RecorderOptions {
  readonly node: Node
  readonly files: Pick<RecordingFiles, 'first' | 'segment' | 'append' | 'close' | 'closeNow'>
  readonly hostId: string
  readonly name: string
  /** A new segment starts when the current one exceeds this size. */
  readonly segmentBytes: number
  readonly wall: () => number
  readonly now: () => Millis
  /** Called once if recording stops before the agent does. */
  readonly onStopped: (why: string) => void
}

/** Delay from the first pending step until encoding starts. */
const REST = 100
/**
 * About a millisecond of work. Each tick also encodes twice the number of steps added since the
 * previous one.
 */
const BATCH = 32
const WAITING_MAX = 50_000

type Effects = readonly Effect<NodeEvent>[]

interface Waiting {
  readonly now: Millis
  readonly input: Input<NodeCommand>
  readonly result: Effects | Failed
}

export class Recorder implements Machine<NodeCommand, NodeEvent> {
  /** Steps encoded so far. */
  steps = 0
  private readonly options: RecorderOptions
  private readonly node: Node
  private writer = new TraceWriter<NodeCommand>()
  private hash = new TraceHash(new Uint8Array(HASH_BYTES))
  private number: number
  private segmentSize = 0
  /** The size at which the current segment ends. */
  private segmentEnd = 0
  /** Bounded by `WAITING_MAX`. */
  private waiting: Waiting[] = []
  private timer: NodeJS.Timeout | undefined
  private stopped = false

  constructor(options: RecorderOptions) {
    this.options = options
    this.node = options.node
    this.number = options.files.first
    this.attempt(() => this.begin(new Uint8Array(HASH_BYTES)))
    process.once('exit', this.last)
  }

  receive(from: Address, bytes: Uint8Array, via: Channel, now: Millis): Effects {
    const step = (): Effects => this.node.receive(from, bytes, via, now)
    return this.keep({ kind: 'receive', from, bytes, via }, now, step)
  }

  command(command: NodeCommand, now: Millis): Effects {
    const step = (): Effects => this.node.command(command, now)
    return this.keep({ kind: 'command', command: withOwnBytes(command) }, now, step)
  }

  stored(ticket: Ticket, ok: boolean, now: Millis): Effects {
    return this.keep({ kind: 'stored', ticket, ok }, now, () => this.node.stored(ticket, ok, now))
  }

  closed(peer: Address, why: Ending, now: Millis): Effects {
    return this.keep({ kind: 'closed', peer, why }, now, () => this.node.closed(peer, why, now))
  }

  wake(now: Millis): Effects {
    return this.keep({ kind: 'wake' }, now, () => this.node.wake(now))
  }

  get wakeAt(): Millis {
    return this.node.wakeAt
  }

  /** The trace hash as of the last step encoded. */
  get traceHash(): string {
    return hashText(this.hash.bytes())
  }

  /** Writes all pending steps and the end marker. */
  async close(): Promise<void> {
    process.off('exit', this.last)
    this.finish()
    await this.options.files.close()
  }

  /** Stops recording while the agent keeps running. */
  stop(why: string): void {
    if (this.stopped) return
    this.stopped = true
    this.waiting = []
    clearTimeout(this.timer)
    this.options.onStopped(why)
  }

  /** The synchronous equivalent of `close`. */
  private readonly last = (): void => {
    this.finish()
    this.options.files.closeNow()
  }

  private finish(): void {
    this.attempt(() => {
      this.encode(Infinity)
      this.options.files.append(endBytes(this.hash.bytes()))
    })
    this.stopped = true
    clearTimeout(this.timer)
  }

  /**
   * Stops recording if `work` throws. Snapshots throw for unknown types and for oversized state.
   */
  private attempt(work: () => void): void {
    try {
      if (!this.stopped) work()
    } catch (error) {
      this.stop(errorText(error))
    }
  }

  private keep(input: Input<NodeCommand>, now: Millis, step: () => Effects): Effects {
    if (this.stopped) return step()
    try {
      const result = step()
      this.remember({ now, input, result })
      return result
    } catch (error) {
      this.remember({ now, input, result: failedBy(error) })
      throw error
    }
  }

  private remember(step: Waiting): void {
    this.waiting.push(step)
    if (this.waiting.length > WAITING_MAX) return this.stop('the process is too busy')
    this.timer ??= this.later(REST, () => this.work(BATCH))
  }

  private later(pause: Millis, work: () => void): NodeJS.Timeout {
    return setTimeout(() => this.attempt(work), pause).unref()
  }

  /**
   * Each tick shrinks the backlog however busy the agent is, because a segment can end only when no
   * step is pending.
   */
  private work(most: number): void {
    this.encode(most)
    const left = this.waiting.length
    const goOn = (): void => this.work(BATCH + 2 * (this.waiting.length - left))
    this.timer = left > 0 ? this.later(0, goOn) : undefined
    if (this.timer === undefined && this.segmentSize >= this.segmentEnd) this.turn()
  }

  private encode(most: number): void {
    const batch = this.waiting.splice(0, most)
    const frames: Uint8Array[] = []
    for (const { now, input, result } of batch) {
      const bytes = this.writer.write({ now, input, outcome: outcomeOf(result) })
      if (bytes === undefined) throw new RangeError('a step is too large to record')
      this.hash.add(bytes)
      this.steps++
      frames.push(frameBytes(bytes))
    }
    if (frames.length === 0) return
    const all = Buffer.concat(frames)
    this.segmentSize += all.length
    this.options.files.append(all)
  }

  /** Requires that no step is pending, so that the snapshot matches the last encoded step. */
  private turn(): void {
    const hash = this.hash.bytes()
    this.options.files.append(endBytes(hash))
    this.number++
    this.begin(hash)
  }

  private begin(hash: Uint8Array): void {
    const { hostId, name, wall, now, files } = this.options
    const { number, steps } = this
    const head: SegmentHead = {
      release: release(),
      hostId,
      name,
      number,
      steps,
      wall: wall(),
      now: now(),
      hash,
    }
    const snapshot = snapshotOf(this.node)
    this.writer = new TraceWriter()
    this.hash = new TraceHash(hash)
    this.segmentSize = snapshot.length
    // Leave at least as much space for steps as the snapshot takes. Otherwise a large snapshot
    // would end every segment at its first step.
    this.segmentEnd = Math.max(this.options.segmentBytes, 2 * snapshot.length)
    files.segment(head, snapshot)
  }
}

/** The application may reuse the buffer before the step is encoded. */
function withOwnBytes(command: NodeCommand): NodeCommand {
  if (command.kind !== 'publish' || !(command.value instanceof Uint8Array)) return command
  return { ...command, value: new Uint8Array(command.value) }
}

export interface Opening {
  readonly path: string
  /** The segment size in bytes and, below, the number of segments to keep. */
  readonly size: number
  readonly keep: number
  readonly self: { readonly node: Node; readonly hostId: string; readonly name: string }
  readonly log: Log
}

/**
 * Opens a recorder, or returns undefined if the path is a device such as /dev/null.
 *
 * @throws {OperatorError} if the recording cannot be written
 */
export async function openRecorder(opening: Opening): Promise<Recorder | undefined> {
  const { path, size, keep, self, log } = opening
  if (await isSpecial(path)) {
    const next = msg`Set ${setting('record')} to another file, or remove it.`
    logMessage(log, 'warn', msg`Recording is disabled: ${path} is not a regular file. ${next}`)
    return undefined
  }
  const files = await RecordingFiles.open(path, keep, (why) => recorder.stop(why))
  const onStopped = (why: string): void => {
    log.say('warn', `Stopped recording to ${path}: ${why}. The agent keeps running.`)
  }
  const timing = { wall: wallTime, now: monotonic }
  const recorder = new Recorder({ ...self, ...timing, files, segmentBytes: size, onStopped })
  return recorder
}
