/**
 * Replays a recorded node: the same inputs at the same times must produce the same effects. Stops
 * at the end, at a time, at an event, or at the first step that differs from the recording.
 */
import type { Effect, Millis } from '../../src/base/machine.ts'
import type { Node, NodeEvent } from '../../src/node/node.ts'
import type { SegmentEnd, Recording } from '../../src/features/recording/agent/recording.ts'
import { formatTraceHash, TraceHash } from '../../src/features/recording/agent/segment.ts'
import {
  toStepFailure,
  toStepOutcome,
  TraceWriter,
} from '../../src/features/recording/agent/trace.ts'
import type { Input, StepOutcome, Trace } from '../../src/features/recording/agent/trace.ts'

export type StopCondition =
  | { readonly kind: 'end' }
  /** Stop before any step later than this, in epoch milliseconds. */
  | { readonly kind: 'time'; readonly wall: number }
  /** Stop after the step that emits an event of this kind. */
  | { readonly kind: 'event'; readonly event: string }

export interface ReplayedStep {
  /** Counts from 1 over all segments. */
  readonly number: number
  readonly now: Millis
  readonly input: Input
  /** Empty if the step threw. */
  readonly effects: readonly Effect<NodeEvent>[]
  readonly outcome: StepOutcome
}

export interface ReplayDifference extends ReplayedStep {
  readonly expected: StepOutcome
}

export type ReplayStop =
  | { readonly kind: 'end'; readonly end: SegmentEnd }
  | { readonly kind: 'time' }
  | { readonly kind: 'event' }
  | { readonly kind: 'difference'; readonly difference: ReplayDifference }

export interface ReplayResult {
  readonly stop: ReplayStop
  /** The number of steps replayed, all of which matched the recording. */
  readonly steps: number
  /** The node's time at the last matching step. */
  readonly now: Millis
  readonly traceHash: string
}

export class Replayer {
  readonly node: Node
  private readonly recording: Recording
  private readonly writer = new TraceWriter()
  private readonly hash: TraceHash
  private steps = 0
  private now: Millis

  constructor(recording: Recording) {
    this.recording = recording
    this.node = recording.node
    this.hash = new TraceHash(recording.header.hash)
    this.now = recording.header.now
  }

  /** Converts a time of the node to epoch milliseconds. */
  toWallTime(now: Millis): number {
    return this.recording.header.wall + now - this.recording.header.now
  }

  /** @param onStep called for every step, before it is compared with the recording */
  run(until: StopCondition, onStep: (step: ReplayedStep) => void = () => undefined): ReplayResult {
    for (;;) {
      const stop = this.step(until, onStep)
      if (stop === undefined) continue
      const { steps, now } = this
      return { stop, steps, now, traceHash: formatTraceHash(this.hash.bytes()) }
    }
  }

  private step(until: StopCondition, onStep: (step: ReplayedStep) => void): ReplayStop | undefined {
    const next = this.recording.next()
    if (next.kind === 'end') return next
    const { trace } = next
    if (until.kind === 'time' && this.toWallTime(trace.now) > until.wall) return { kind: 'time' }
    const replayed = this.executeStep(trace)
    onStep(replayed)
    const bytes = this.writer.write({ ...trace, outcome: replayed.outcome })
    if (bytes === undefined || !Buffer.from(bytes).equals(next.bytes)) {
      return { kind: 'difference', difference: { ...replayed, expected: trace.outcome } }
    }
    this.hash.add(bytes)
    this.steps++
    this.now = trace.now
    const reachedEvent =
      until.kind === 'event' && replayed.effects.some((one) => isEventOfKind(one, until.event))
    return reachedEvent ? { kind: 'event' } : undefined
  }

  private executeStep({ now, input }: Trace): ReplayedStep {
    const number = this.recording.header.steps + this.steps + 1
    try {
      const effects = this.applyInput(input, now)
      return { number, now, input, effects, outcome: toStepOutcome(effects) }
    } catch (error) {
      return { number, now, input, effects: [], outcome: toStepFailure(error) }
    }
  }

  private applyInput(input: Input, now: Millis): readonly Effect<NodeEvent>[] {
    switch (input.kind) {
      case 'receive':
        return this.node.receive(input.from, input.bytes, input.via, now)
      case 'command':
        return this.node.command(input.command, now)
      case 'stored':
        return this.node.stored(input.ticket, input.ok, now)
      case 'closed':
        return this.node.closed(input.peer, input.why, now)
      case 'wake':
        return this.node.wake(now)
    }
  }
}

function isEventOfKind(effect: Effect<NodeEvent>, event: string): boolean {
  return effect.kind === 'event' && effect.event.kind === event
}
