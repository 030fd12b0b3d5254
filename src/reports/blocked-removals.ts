/**
 * Advises on the removal or replacement of a member that is down while another replica of its
 * ranges has lost rows. The member may have the last copy of those rows, so streaming waits for it,
 * and repair waits for the movement. Only an operator can end that wait.
 */
import type { AdvisedStep } from '../base/text/advice.ts'
import type { HostId } from '../gossip/identity.ts'
import { createCommandStep } from '../cluster/plan/step.ts'
import { formatNodeNames, type Move, type RingRecord } from '../cluster/record/record.ts'
import {
  buildRemoveCommand,
  getCommandLineName,
  listRestartSteps,
} from '../cluster/recovery-advice.ts'
import { computeQuorumLoss } from './quorum-loss.ts'
import type { ReplicaState } from './replica-state.ts'

/** Returns the movements that wait for this reason. */
export function findBlockedRemovals(
  record: RingRecord,
  down: ReadonlySet<HostId>,
  impairedReplicas: ReadonlyMap<HostId, ReplicaState>,
): Move[] {
  const withLostRows = new Set(
    [...impairedReplicas].flatMap(([hostId, state]) => (state === 'lost-rows' ? hostId : [])),
  )
  if (withLostRows.size === 0) return []
  const impaired = { nonVoting: new Set<HostId>(), rejectingWrites: withLostRows }
  return record.moves.filter(({ kind, stage, loseData, nodes }) => {
    if ((kind !== 'remove' && kind !== 'replace') || stage !== 'prepare' || loseData) return false
    const awaited = new Set(nodes.filter((hostId) => down.has(hostId)))
    return computeQuorumLoss(record, awaited, impaired) === 'majority'
  })
}

export function adviseOnBlockedRemoval(
  record: RingRecord,
  down: ReadonlySet<HostId>,
  { id, nodes }: Move,
): AdvisedStep[] {
  const awaited = record.members.filter(({ hostId }) => nodes.includes(hostId) && down.has(hostId))
  const names = awaited.map((member) => getCommandLineName(record, member))
  const when = names.length > 1 ? 'all gone' : 'gone'
  return [
    ...listRestartSteps(names, 'majority'),
    { do: 'run', argv: ['murmur', 'cancel', id], when },
    { do: 'run', argv: buildRemoveCommand(record, awaited, 'majority'), when, loses: names },
  ]
}

/** Explains the wait to an operator who asks for such a movement, which has no ID yet. */
export function explainBlockedRemoval(
  record: RingRecord,
  down: ReadonlySet<HostId>,
  move: Move,
  isDryRun: boolean,
): { readonly why: string; readonly steps: readonly AdvisedStep[] } {
  const nodes = formatNodeNames(record, move.nodes)
  const why = `another replica has lost rows of which ${nodes} may have the last copy, so streaming waits for ${nodes}`
  const steps = adviseOnBlockedRemoval(record, down, move)
  // Once the movement is requested, it must be cancelled first. The doctor has its ID.
  return isDryRun
    ? { why, steps: steps.filter((step) => step.do !== 'run' || step.loses !== undefined) }
    : {
        why,
        steps: [
          ...steps.filter((step) => step.do !== 'run'),
          createCommandStep('for the way out without those rows', 'doctor'),
        ],
      }
}
