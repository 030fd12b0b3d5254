/** The report of a replay: the JSON that `murmur replay --json` prints (docs/recording.md). */
import { createExplanation } from '../../src/agent/api/responses/explain.ts'
import type { Recording } from '../../src/features/recording/agent/recording.ts'
import type { ReplayResult, Replayer } from './replayer.ts'
import type { ClusterStatus } from '../../src/reports/status.ts'
import {
  formatChecksum,
  formatEffects,
  formatInput,
  NodeLegend,
  formatRecordedOutcome,
} from './step-lines.ts'

export interface ReplayReport {
  readonly file: string
  readonly release: string
  readonly node: string
  readonly hostId: string
  readonly segment: number
  /** The wall times of the start of the segment and of the last matching step, in ISO 8601. */
  readonly began: string
  readonly at: string
  /** The number of steps in this segment that matched the recording. */
  readonly steps: number
  /** The number of the last matching step, counted over all segments. */
  readonly step: number
  /** Why the replay stopped. `cut`: the file is truncated; `damaged`: it is corrupt. */
  readonly stopped: 'end' | 'cut' | 'damaged' | 'time' | 'event' | 'difference'
  readonly traceHash: string
  /**
   * The hash that the agent wrote at the end of the segment; null if the replay did not reach it.
   */
  readonly recordedHash: string | null
  readonly difference: DifferenceReport | null
  readonly status: ClusterStatus
  readonly evidence: readonly ReturnType<typeof createExplanation>[]
  readonly health: number
  readonly counters: Readonly<Record<string, number>>
}

export interface DifferenceReport {
  readonly step: number
  readonly at: string
  readonly input: string
  readonly expected: readonly string[]
  readonly found: readonly string[]
}

export function createReplayReport(
  file: string,
  { header, node }: Recording,
  replayer: Replayer,
  { stop, steps, now, traceHash }: ReplayResult,
): ReplayReport {
  const iso = (time: number): string => new Date(replayer.toWallTime(time)).toISOString()
  const view = node.view(now)
  const end = stop.kind === 'end' ? stop.end : undefined
  return {
    file,
    release: header.release,
    node: header.name,
    hostId: node.self,
    segment: header.number,
    began: iso(header.now),
    at: iso(now),
    steps,
    step: header.steps + steps,
    stopped: end === undefined || end.kind === 'complete' ? stop.kind : end.kind,
    traceHash,
    recordedHash: end?.kind === 'complete' ? end.hash : null,
    difference: stop.kind === 'difference' ? createDifferenceReport(stop, node, iso) : null,
    status: node.status(now),
    evidence: view.members.map((member) => createExplanation(member, node.evidence(member.hostId))),
    health: view.health,
    counters: view.counters,
  }
}

function createDifferenceReport(
  { difference }: Extract<ReplayResult['stop'], { kind: 'difference' }>,
  node: Recording['node'],
  iso: (time: number) => string,
): DifferenceReport {
  const legend = new NodeLegend(node)
  const { number, now, outcome } = difference
  return {
    step: number,
    at: iso(now),
    input: formatInput(difference, legend),
    expected: formatRecordedOutcome(difference.expected),
    found: formatEffects(difference, legend).map((line, i) => {
      const fingerprint = outcome.kind === 'effects' ? outcome.fingerprints[i] : undefined
      return fingerprint === undefined ? line : `${line} [${formatChecksum(fingerprint)}]`
    }),
  }
}
