/** The frames of the replay of a ring change: what each node believes at selected times. */
import type { Millis } from '../../../src/base/machine.ts'
import type { Scenario } from '../../engine/scenario.ts'
import {
  isFinalMember,
  type RecordedProposal,
  type RingNodeHistory,
  type RingRecording,
} from '../../scenarios/measures/ring-recorder.ts'
import { findAppliedAt } from '../../scenarios/measures/ring-summary.ts'

export interface NodeView extends Pick<RingNodeHistory, 'name' | 'role'> {
  readonly isStopped: boolean
  /** Whether it knows of all requests. */
  readonly isInformed: boolean
  /** The epoch of its ring; undefined if it has none or has stopped. */
  readonly epoch: number | undefined
  /** Whether it has proposed the epoch after that. */
  readonly isProposing: boolean
  readonly isCutOff: boolean
}

export interface RingFrame {
  readonly at: Millis
  readonly nodes: readonly NodeView[]
  /** All proposals so far. */
  readonly proposals: readonly RecordedProposal[]
}

/** An epoch reaches most nodes within milliseconds, so each spread gets frames of its own. */
const FRAMES_PER_SPREAD = 5
/** These show the waits in between. */
const EVENLY_SPACED_FRAMES = 12

export function createRingFrames(recorded: RingRecording, scenario: Scenario): RingFrame[] {
  const partition = scenario.steps
    .map(({ fault }) => fault)
    .find(({ kind }) => kind === 'partition')
  const { sides, span } = partition?.kind === 'partition' ? partition : { sides: [], span: 0 }
  const cutOff = new Set(sides.flat())
  return listFrameTimes(recorded, span).map((at) => {
    const proposals = recorded.proposals.filter((proposal) => proposal.at <= at)
    const nodes = recorded.nodes.map(({ name, role, informedAt, applied, stoppedAt }): NodeView => {
      const isStopped = (stoppedAt ?? Infinity) <= at
      const held = isStopped ? undefined : applied.findLast((each) => each.at <= at)?.epoch
      // What follows the final ring is not part of the change.
      const epoch = held && Math.min(held, recorded.finalEpoch ?? held)
      return {
        name,
        role,
        isStopped,
        isInformed: (informedAt ?? Infinity) <= at,
        epoch,
        isProposing: proposals.some((each) => each.by === name && each.epoch - 1 === epoch),
        isCutOff: at < span && cutOff.has(name),
      }
    })
    return { at, nodes, proposals }
  })
}

/** The last frame is the moment of agreement, or else the last event. */
function listFrameTimes(recorded: RingRecording, healedAt: Millis): Millis[] {
  const { nodes, epochs, proposals } = recorded
  const members = nodes.filter(isFinalMember)
  const spreads = [
    members.map(({ informedAt }) => informedAt),
    ...epochs.map(({ epoch }) => members.map((node) => findAppliedAt(node, epoch))),
  ]
  const events = [
    ...[...epochs, ...proposals].map(({ at }) => at),
    ...spreads.flatMap(pickQuantiles),
  ]
  const end = Math.max(...events)
  const waits = Array.from(
    { length: EVENLY_SPACED_FRAMES },
    (_, i) => (end * i) / EVENLY_SPACED_FRAMES,
  )
  return [...new Set([...events, ...waits, Math.min(healedAt, end)])].sort((a, b) => a - b)
}

function pickQuantiles(times: readonly (Millis | null)[]): Millis[] {
  const ascending = times.filter((time) => time !== null).sort((a, b) => a - b)
  return Array.from({ length: FRAMES_PER_SPREAD }, (_, i) => i + 1).flatMap(
    (part) => ascending[Math.ceil((part * ascending.length) / FRAMES_PER_SPREAD) - 1] ?? [],
  )
}
