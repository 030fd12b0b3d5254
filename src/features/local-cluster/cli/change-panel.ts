/** Shows the steps of a ring change in the live view. */
import { escapeDeep } from '../../../base/text/escape-text.ts'
import { formatList } from '../../../base/text/format-list.ts'
import { callAgent } from '../../../cli/client/api.ts'
import type { Colours } from '../../../cli/command-context.ts'
import { CommandFailure } from '../../../cli/failure.ts'
import type { LivePanel } from '../../../cli/layout/live-view.ts'
import type { ClusterStatus } from '../../../reports/status.ts'
import { describeChange } from '../../common/cli/change-description.ts'
import {
  isAnyNodeDown,
  type ChangeSteps,
  type StepTracker,
  type OutcomeFetcher,
} from '../../common/cli/change-steps.ts'

/** How long a change that does not move keeps its priority: enough for the cleanup, and to read. */
const READING_TIME_MS = 60_000

/** Adds an agent's current report to the tracker. */
export async function trackChanges(
  tracker: StepTracker,
  url: string,
  status: ClusterStatus,
  signal: AbortSignal,
  now: number,
): Promise<void> {
  const fetchOutcome: OutcomeFetcher = (id) =>
    callAgent(url, 'GET /v1/changes/:id', { id }, { signal }).catch((error: unknown) => {
      if (error instanceof CommandFailure && error.code === 'change.unknown') return undefined
      throw error
    })
  const moves = escapeDeep(await callAgent(url, 'GET /v1/moves', {}, { signal }))
  await tracker.update({ status, moves }, fetchOutcome, now)
}

export function createChangePanel(
  change: ChangeSteps,
  { nodes }: ClusterStatus,
  now: number,
  colours: Colours,
): LivePanel {
  const { title, steps } = describeChange(change)
  const lines = steps.map((step) =>
    step.isObserved
      ? `${colours.green(step.title)}: ${step.text}`
      : colours.dim(`${step.title}: ${step.text}`),
  )
  const voters = change.votes ? ` (voters: ${formatList(change.votes.voters)})` : ''
  // While a node is down, the suggested commands say how to bring it back.
  const isAnyDown = isAnyNodeDown(nodes)
  return {
    lines: [colours.bold(title + voters), ...lines],
    hasPriority: !isAnyDown && (change.phase === 'moving' || now - change.since < READING_TIME_MS),
  }
}
