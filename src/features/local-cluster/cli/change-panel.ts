/** Describes the steps of a join in the live view. Each line fits 80 columns in a small cluster. */
import { formatList } from '../../../base/format-list.js'
import type { Colours } from '../../../cli/command-context.js'
import type { LivePanel } from '../../../cli/layout/live-view.js'
import { formatShare } from '../../../cli/layout/ownership.js'
import { REBALANCE_STEPS } from '../../common/core/rebalance-steps.js'
import type { ClusterStatus } from '../../../reports/status.js'
import type { JoinSteps } from '../../common/cli/change-steps.js'

/** How long a finished join keeps its priority: enough for the cleanup, and to read the steps. */
const READING_TIME_MS = 60_000
/** A smaller fall is not worth a claim. */
const MIN_FALL = 0.01

export function createJoinPanel(
  join: JoinSteps,
  { nodes }: ClusterStatus,
  now: number,
  colours: Colours,
): LivePanel {
  const steps = [
    [REBALANCE_STEPS.request, describeRequest(join)],
    [REBALANCE_STEPS.views, describeViews(join)],
    [REBALANCE_STEPS.plan, describePlan(join)],
    [REBALANCE_STEPS.ratification, describeRatification(join)],
    [REBALANCE_STEPS.streaming, describeStreaming(join)],
    [REBALANCE_STEPS.load, describeLoad(join)],
  ] as const
  const passed = join.result ? steps.length : steps.findLastIndex(([, text]) => text !== undefined)
  const lines = steps.map(([title, text], index) =>
    text === undefined
      ? colours.dim(`${title}: ${index < passed ? 'not observed' : 'not yet'}`)
      : `${colours.green(title)}: ${text}.`,
  )
  const voters = join.votes ? ` (voters: ${formatList(join.votes.voters)})` : ''
  // While a node is down, the suggested commands say how to bring it back.
  const isAnyDown = nodes.some(({ liveness, state }) => liveness === 'down' && state !== 'left')
  return {
    lines: [colours.bold(`How ${join.name} joins the ring without a leader${voters}`), ...lines],
    hasPriority: !isAnyDown && now - (join.result?.at ?? now) < READING_TIME_MS,
  }
}

function describeRequest({ name, pendingEpoch }: JoinSteps): string | undefined {
  return pendingEpoch === undefined ? undefined : `${name} asked to join, and gossip passed that on`
}

function describeViews({ views }: JoinSteps): string | undefined {
  return (
    views &&
    `before the vote, ${views.agreeing} of ${views.voters} voters gossiped the same requests`
  )
}

function describePlan({ votes }: JoinSteps): string | undefined {
  if (votes === undefined || votes.verifiedBy.length === 0) return undefined
  const { verifiedBy, voters, proposedBy } = votes
  const turns = formatList(proposedBy.map((name) => `${name}'s`))
  return `${verifiedBy.length} of ${voters.length} did. It was ${turns} turn to propose`
}

/** The epoch proves a majority, whereas the voters' reports arrive one by one. */
function describeRatification({ epoch, votes }: JoinSteps): string | undefined {
  if (epoch === undefined) return undefined
  return votes !== undefined && votes.acceptedBy.length > votes.voters.length / 2
    ? `${votes.acceptedBy.length} of ${votes.voters.length} accepted it as the next ring, epoch ${epoch}`
    : `it is the next ring, epoch ${epoch}`
}

function describeStreaming({ name, streamedFraction, result }: JoinSteps): string | undefined {
  if (result)
    return `${name} has received its ranges, and owns ${formatShare(result.owns)} of the keys`
  if (streamedFraction === undefined) return undefined
  return `${name} has received ${formatShare(streamedFraction, 0)} of its ranges`
}

function describeLoad({ result, freed = 0 }: JoinSteps): string | undefined {
  if (result === undefined || result.handedOver < MIN_FALL) return undefined
  const stored = freed < MIN_FALL ? '' : `, and store ${formatShare(freed, 0)} less`
  return `the other nodes own ${formatShare(result.handedOver, 0)} fewer keys${stored}`
}
