/** The measures of a ring change. Each is null if the run did not get that far. */
import type { Millis } from '../../../src/base/machine.ts'
import {
  isFinalMember,
  type RecordedProposal,
  type RingNodeHistory,
  type RingRecording,
} from './ring-recorder.ts'
import { toTime, type Summary } from './summary.ts'

export function summarizeRing(recorded: RingRecording): Summary {
  const { nodes, epochs, proposals, plannedEpoch, finalEpoch, bytes, comparison } = recorded
  const staying = nodes.filter(({ role }) => role === 'staying')
  const informed = staying.length > 0 ? staying : nodes.filter(isFinalMember)
  const finalTimes = nodes.filter(isFinalMember).map((node) => findAppliedAt(node, finalEpoch))
  const reached = finalTimes.filter((time) => time !== null).length
  const running = nodes.filter(({ role }) => role !== 'dead').length
  const ifFinal = (count: number): number | null => (finalEpoch === null ? null : count)
  return {
    ringFinalMs: findLatest(finalTimes),
    ringCoverage: (100 * reached) / finalTimes.length,
    ringRequestsMs: findLatest(informed.map(({ gossipDelay }) => gossipDelay)),
    ringRatifiedMs: findLatest([epochs.find(({ epoch }) => epoch === plannedEpoch)?.at ?? null]),
    ringEpochs: ifFinal(epochs.length - 1),
    ringProposers: ifFinal(countProposers(proposals)),
    ringProposals: ifFinal(proposals.length),
    ringCompeting: ifFinal(countCompeting(proposals)),
    ringBytes: bytes === null ? null : bytes / running,
    ringMovedPercent: comparison && toPercent(comparison.moved),
    ringMinimumPercent: comparison && toPercent(comparison.minimum),
    ringLostQuorumPercent: comparison && toPercent(comparison.lostQuorum),
    ringLostPercent: comparison && toPercent(comparison.lost),
    ringFullestBeforePercent: comparison && toPercent(Math.max(...comparison.loadsBefore)),
    ringFullestAfterPercent: comparison && toPercent(Math.max(...comparison.loadsAfter)),
  }
}

/** Returns one warning for each flag with which the run overrode the agents. */
export function describeOverrides({
  overrides,
}: RingRecording): { code: string; message: string }[] {
  return [...Map.groupBy(overrides, ({ flag }) => flag)].map(([flag, all]) => ({
    code: `override.${flag}`,
    message: all
      .map(
        ({ change, reason }) =>
          `The run used --${flag} for ${change}, which the agents refused: ${reason}.`,
      )
      .join(' '),
  }))
}

/** When a node first had this epoch or a later one; null if it never did. */
export function findAppliedAt({ applied }: RingNodeHistory, epoch: number | null): Millis | null {
  return applied.find((each) => each.epoch >= (epoch ?? Infinity))?.at ?? null
}

function findLatest(times: readonly (Millis | null)[]): Millis | null {
  const latest = Math.max(...times.map((time) => time ?? Infinity))
  return Number.isFinite(latest) ? toTime(latest) : null
}

function countProposers(proposals: readonly RecordedProposal[]): number {
  return new Set(proposals.map(({ by }) => by)).size
}

/** Counts the proposals for the epochs that more than one node proposed. */
function countCompeting(proposals: readonly RecordedProposal[]): number {
  const byEpoch = [...Map.groupBy(proposals, ({ epoch }) => epoch).values()]
  return byEpoch.filter((ofEpoch) => countProposers(ofEpoch) > 1).flat().length
}

function toPercent(fraction: number): number {
  return 100 * fraction
}
