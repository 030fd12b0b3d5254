/** What the history keeps of the reasons of an epoch, besides their text. */
import type { PlanReason } from '../../../cluster/record/reason.ts'

/**
 * What an epoch does: it `starts` a movement, `continues`, `completes` or `cancels` one, changes
 * `voters`, or makes a change that is `whole` in itself.
 */
export function listStageTags(reasons: readonly PlanReason[]): string[] {
  return [...new Set(reasons.map(getStage))]
}

function getStage(reason: PlanReason): string {
  if ('start' in reason) return reason.start === 'immediate' ? 'whole' : 'starts'
  if (reason.code === 'move.reading-new' || reason.code === 'move.reverting') return 'continues'
  if (reason.code === 'move.completed') return 'completes'
  if (reason.code === 'move.cancelled') return 'cancels'
  return /^(ring|lock)-voters\./.test(reason.code) ? 'voters' : 'whole'
}

export function listReasonNodes(reason: PlanReason): readonly string[] {
  return [
    'node' in reason ? reason.node : [],
    'by' in reason ? reason.by : [],
    'nodes' in reason ? reason.nodes : [],
    'lost' in reason ? reason.lost : [],
  ]
    .flat()
    .filter((name) => typeof name === 'string')
    .filter((name) => name !== '')
}
