/**
 * Sits between the driver and the node, and records every input with fingerprints of its effects. A
 * step only queues a reference and is encoded later, so recording does not delay replies. Any error
 * stops the recording, never the agent.
 */
import type { Address, Channel, Effect, StreamCloseReason, Machine } from '../../../base/machine.ts'
import type { Millis, Ticket } from '../../../base/machine.ts'
import { msg, setting } from '../../../base/text/message.ts'
import { errorMessage } from '../../../base/text/error-details.ts'
import type { Node, NodeCommand, NodeEvent } from '../../../node/node.ts'
import { serializeNode } from '../core/node-snapshot.ts'
import { monotonic, wallTime } from '../../../agent/system/clock.ts'
import { logMessage } from '../../../agent/events/log.ts'
import { getVersion } from '../../../agent/system/release.ts'
import { isSpecialFile, RecordingFiles } from './files.ts'
import {
  encodeEndFrame,
  encodeStepFrame,
  HASH_BYTES,
  formatTraceHash,
  TraceHash,
  type SegmentHeader,
} from './segment.ts'
import { toStepFailure, toStepOutcome, TraceWriter, type StepFailure, type Input } from './trace.ts'
import type { LocalNode, StartupContext } from '../../../agent/feature.ts'
import type { Scope, Timer } from '../../../agent/system/scope.ts'

export interface RecorderOptions extends LocalNode {
  readonly scope: Scope
  readonly files: Pick<
    RecordingFiles,
    'firstSegmentNumber' | 'startSegment' | 'append' | 'close' | 'closeSync'
  >
  /** A new segment starts when the current one exceeds this size. */
  readonly segmentBytes: number
  readonly wall: () => number
  readonly now: () => Millis
  /** Called once if recording stops before the agent does. */
  readonly onStopped: (why: string) => void
}

/** Delay from the first pending step until encoding starts. */
const ENCODE_DELAY_MS = 100
/**
 * About a millisecond of work. Each tick also encodes twice the number of steps added since the
 * previous one.
 */
const STEPS_PER_TICK = 32
const MAX_PENDING_STEPS = 50_000
const MIB = 1024 * 1024

type Effects = readonly Effect<NodeEvent>[]

interface PendingStep {
  readonly now: Millis
  readonly input: Input
  readonly result: Effects | StepFailure
}

export class Recorder implements Machine<NodeCommand, NodeEvent> {
  /** Steps encoded so far. */
  steps = 0
  private readonly options: RecorderOptions
  private readonly node: Node
  private writer = new TraceWriter()
  private hash = new TraceHash(new Uint8Array(HASH_BYTES))
  private segmentNumber: number
  private segmentSize = 0
  /** The size at which the current segment ends. */
  private segmentLimit = 0
  /** Bounded by `MAX_PENDING_STEPS`. */
  private pending: PendingStep[] = []
  /** The backlog that the last batch left. */
  private backlog = 0
  /** Closed once recording has stopped. */
  private readonly scope: Scope
  private readonly encodeTimer: Timer

  constructor(options: RecorderOptions) {
    this.options = options
    this.node = options.node
    this.scope = options.scope.child()
    this.encodeTimer = this.scope.timer(() => this.runOrStop(() => this.encodeBatch()))
    this.segmentNumber = options.files.firstSegmentNumber
    this.runOrStop(() => this.beginSegment(new Uint8Array(HASH_BYTES)))
    process.once('exit', this.onProcessExit)
  }

  receive(from: Address, bytes: Uint8Array, via: Channel, now: Millis): Effects {
    const step = (): Effects => this.node.receive(from, bytes, via, now)
    return this.runAndRecord({ kind: 'receive', from, bytes, via }, now, step)
  }

  command(command: NodeCommand, now: Millis): Effects {
    const step = (): Effects => this.node.command(command, now)
    return this.runAndRecord({ kind: 'command', command: copyCommandBytes(command) }, now, step)
  }

  stored(ticket: Ticket, ok: boolean, now: Millis): Effects {
    return this.runAndRecord({ kind: 'stored', ticket, ok }, now, () =>
      this.node.stored(ticket, ok, now),
    )
  }

  closed(peer: Address, why: StreamCloseReason, now: Millis): Effects {
    return this.runAndRecord({ kind: 'closed', peer, why }, now, () =>
      this.node.closed(peer, why, now),
    )
  }

  wake(now: Millis): Effects {
    return this.runAndRecord({ kind: 'wake' }, now, () => this.node.wake(now))
  }

  get wakeAt(): Millis {
    return this.node.wakeAt
  }

  /** The trace hash as of the last step encoded. */
  get traceHash(): string {
    return formatTraceHash(this.hash.bytes())
  }

  /** Writes all pending steps and the end marker. */
  async close(): Promise<void> {
    process.off('exit', this.onProcessExit)
    this.finish()
    await this.options.files.close()
  }

  /** Stops recording while the agent keeps running. */
  stop(why: string): void {
    if (this.scope.isClosed) return
    void this.scope.close()
    this.pending = []
    this.options.onStopped(why)
  }

  /** The synchronous equivalent of `close`. */
  private readonly onProcessExit = (): void => {
    this.finish()
    this.options.files.closeSync()
  }

  private finish(): void {
    this.runOrStop(() => {
      this.encodeSteps(Infinity)
      this.options.files.append(encodeEndFrame(this.hash.bytes()))
    })
    void this.scope.close()
  }

  /**
   * Stops recording if `work` throws. Snapshots throw for unknown types and for oversized state.
   */
  private runOrStop(work: () => void): void {
    try {
      if (!this.scope.isClosed) work()
    } catch (error) {
      this.stop(errorMessage(error))
    }
  }

  private runAndRecord(input: Input, now: Millis, step: () => Effects): Effects {
    if (this.scope.isClosed) return step()
    try {
      const result = step()
      this.enqueueStep({ now, input, result })
      return result
    } catch (error) {
      this.enqueueStep({ now, input, result: toStepFailure(error) })
      throw error
    }
  }

  private enqueueStep(step: PendingStep): void {
    this.pending.push(step)
    if (this.pending.length > MAX_PENDING_STEPS) return this.stop('the process is too busy')
    this.encodeTimer.start(ENCODE_DELAY_MS)
  }

  /**
   * Each tick shrinks the backlog however busy the agent is, because a segment can end only when no
   * step is pending.
   */
  private encodeBatch(): void {
    const added = this.backlog === 0 ? 0 : this.pending.length - this.backlog
    this.encodeSteps(STEPS_PER_TICK + 2 * added)
    this.backlog = this.pending.length
    if (this.backlog > 0) this.encodeTimer.start(1)
    else if (this.segmentSize >= this.segmentLimit) this.rotateSegment()
  }

  private encodeSteps(maxSteps: number): void {
    const batch = this.pending.splice(0, maxSteps)
    const frames: Uint8Array[] = []
    for (const { now, input, result } of batch) {
      const bytes = this.writer.write({ now, input, outcome: toStepOutcome(result) })
      if (bytes === undefined) throw new RangeError('a step is too large to record')
      this.hash.add(bytes)
      this.steps++
      frames.push(encodeStepFrame(bytes))
    }
    if (frames.length === 0) return
    const all = Buffer.concat(frames)
    this.segmentSize += all.length
    this.options.files.append(all)
  }

  /** Requires that no step is pending, so that the snapshot matches the last encoded step. */
  private rotateSegment(): void {
    const hash = this.hash.bytes()
    this.options.files.append(encodeEndFrame(hash))
    this.segmentNumber++
    this.beginSegment(hash)
  }

  private beginSegment(hash: Uint8Array): void {
    const { hostId, name, wall, now, files } = this.options
    const { segmentNumber, steps } = this
    const header: SegmentHeader = {
      release: getVersion(),
      hostId,
      name,
      number: segmentNumber,
      steps,
      wall: wall(),
      now: now(),
      hash,
    }
    const snapshot = serializeNode(this.node)
    this.writer = new TraceWriter()
    this.hash = new TraceHash(hash)
    this.segmentSize = snapshot.length
    // Leave at least as much space for steps as the snapshot takes. Otherwise a large snapshot
    // would end every segment at its first step.
    this.segmentLimit = Math.max(this.options.segmentBytes, 2 * snapshot.length)
    files.startSegment(header, snapshot)
  }
}

/** The application may reuse the buffer before the step is encoded. */
function copyCommandBytes(command: NodeCommand): NodeCommand {
  if (command.kind !== 'publish' || !(command.value instanceof Uint8Array)) return command
  return { ...command, value: new Uint8Array(command.value) }
}

/**
 * Opens a recorder, which closes with the scope.
 *
 * @returns undefined if the path is a device such as /dev/null
 * @throws {OperatorError} if the recording cannot be written
 */
export async function openRecorder(
  self: LocalNode,
  { configuration, scope, log }: StartupContext,
): Promise<Recorder | undefined> {
  const { record: path, recordSize, recordKeep: maxSegments } = configuration
  if (await isSpecialFile(path)) {
    const next = msg`Set ${setting('record')} to another file, or remove it.`
    logMessage(log, 'warn', msg`Recording is disabled: ${path} is not a regular file. ${next}`)
    return undefined
  }
  const files = await RecordingFiles.open(path, maxSegments, (why) => recorder.stop(why))
  const onStopped = (why: string): void => {
    files.removeIfEmpty()
    log.say('error', `Stopped recording to ${path}: ${why}. The agent keeps running.`)
  }
  const segmentBytes = recordSize * MIB
  const timing = { wall: wallTime, now: monotonic }
  const recorder = new Recorder({ ...self, ...timing, scope, files, segmentBytes, onStopped })
  scope.deferTask(() => recorder.close())
  return recorder
}
