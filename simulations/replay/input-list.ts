/** Lists the header and inputs of a segment that this build cannot re-execute. */
import type { RecordedSegment, SegmentEnd } from '../../src/features/recording/agent/recording.ts'
import type { StepOutcome } from '../../src/features/recording/agent/trace.ts'
import type { MessageLabels } from '../../src/gossip/wire/format-message.ts'
import type { StopCondition } from './replayer.ts'
import { formatElapsed, formatInput } from './step-lines.ts'

/** Node names come from the restored node, so without one, messages show IDs. */
const ID_LABELS: MessageLabels = {
  tag: (instanceId) => `instance ${instanceId.toString(16)}`,
  sequence: String,
  host: () => undefined,
}

/** Yields the header, then one line per input until the stop condition or the segment's end. */
export function* listInputs(segment: RecordedSegment, until: StopCondition): Generator<string> {
  const { header } = segment
  yield `Node:     ${header.name} (${header.hostId})`
  yield `Version:  ${header.release}`
  yield `Segment:  ${header.number}`
  yield `Started:  ${new Date(header.wall).toISOString()}`
  yield ''
  for (let number = header.steps + 1; ; number++) {
    const next = segment.next()
    if (next.kind === 'end') {
      yield formatEnd(next.end)
      return
    }
    const { trace } = next
    const elapsed = trace.now - header.now
    if (until.kind === 'time' && header.wall + elapsed > until.wall) return
    const input = formatInput(trace, ID_LABELS)
    yield `${String(number).padStart(6)}  ${formatElapsed(elapsed)}  ${input}`
    if (until.kind === 'event' && hasEvent(trace.outcome, until.event)) return
  }
}

function hasEvent(outcome: StepOutcome, event: string): boolean {
  if (outcome.kind === 'failed') return false
  return outcome.fingerprints.some(({ kind, name }) => kind === 'event' && name === event)
}

function formatEnd(end: SegmentEnd): string {
  switch (end.kind) {
    case 'complete':
      return `End of the segment, recorded trace hash ${end.hash}.`
    case 'cut':
      return 'The file is truncated after this step.'
    case 'damaged':
      return 'The file is corrupt after this step.'
  }
}
