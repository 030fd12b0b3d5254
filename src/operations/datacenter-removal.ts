/** Decides the removal of permanently lost datacenters. Its dry run is allowed, without commands. */
import type { AdvisedStep } from '../base/text/advice.ts'
import { formatList } from '../base/text/format-list.ts'
import { command, msg } from '../base/text/message.ts'
import { findChangeRisks } from '../cluster/changes/preview/change-risks.ts'
import {
  listChanges,
  planDatacenterRemoval,
  type DatacenterRemovalPlan,
} from '../cluster/changes/recovery/datacenter-removal.ts'
import {
  previewDatacenterRemoval,
  type DatacenterRemovalPreview,
} from '../cluster/changes/recovery/datacenter-removal-preview.ts'
import { getMemberLoads } from '../cluster/changes/wire/load-metadata.ts'
import { listSurvivors } from '../cluster/changes/recovery/online-recovery.ts'
import { buildRecovery } from '../cluster/changes/recovery/recovery.ts'
import { createCommandStep } from '../cluster/plan/step.ts'
import { findNonVotingMembers } from '../reports/quorum-loss.ts'
import { isLiveMember } from '../gossip/member-status.ts'
import { forecastChange, type ChangeForecast } from './forecast/change-forecast.ts'
import { addDropOverrides } from './guards/unreached-replicas.ts'
import { resolveRingMembers } from './resolve-node.ts'
import { isRefusal, refuse, type Decision, type OperatorRefusal } from './decision.ts'
import type { RequestOf, StateInRing } from './request.ts'

export function decideDatacenterRemoval(
  request: RequestOf<'removeDatacenters'>,
  state: StateInRing,
): Decision {
  const { view, ring } = state
  const { record } = state.current
  const alsoRemove = resolveRingMembers(request.alsoRemove, state)
  if (isRefusal(alsoRemove)) return alsoRemove

  const datacenters = [...new Set(request.datacenters)]
  const live = new Set(view.members.filter(isLiveMember).map(({ hostId }) => hostId))
  const nonVoting = findNonVotingMembers(ring)
  const plan = planDatacenterRemoval(
    { datacenters, alsoRemove },
    {
      record,
      isUp: (hostId) => live.has(hostId),
      hasUnusableDisk: (hostId) => nonVoting.has(hostId),
      fenced: ring.recovery?.lost ?? [],
    },
  )
  if (plan.kind === 'refused') return plan
  const preview = previewDatacenterRemoval(plan, datacenters, record, ring.pendingRequests)
  const forecast = forecastRemoval(plan, state, request.dry)
  if (isRefusal(forecast)) return forecast
  const drops = addDropOverrides(adviseOnKeyspaces(preview), record, view)
  const advisedSteps = [...forecast.steps, ...drops]
  // The removed datacenters are meant to have no nodes.
  const warnings = forecast.warnings.filter(
    (risk) => !('dc' in risk && datacenters.includes(risk.dc)),
  )
  const { waitsFor } = forecast
  const removal = { ...preview, ...(waitsFor !== undefined && { waitsFor }) }
  if (!request.dry && !request.acceptDataLoss)
    return refuse(
      'datacenter.unconfirmed',
      `Removing datacenter ${formatList(datacenters)} loses the writes that reached only its nodes.`,
      msg`Preview the loss with ${command('datacenter remove', ...datacenters, '--dry-run')}. To accept it, run
        ${command('datacenter remove', ...datacenters, '--accept-data-loss')}, or send "acceptDataLoss": true.`,
    )
  const commands = request.dry ? [] : plan.commands
  return { kind: 'allowed', commands, advisedSteps, warnings, removal }
}

interface RemovalForecast {
  readonly waitsFor?: string
  readonly steps: readonly AdvisedStep[]
  readonly warnings: ChangeForecast['warnings']
}

/** A recovery waits for no other change, but streams like any removal. */
function forecastRemoval(
  { isRecovery, lost, commands }: DatacenterRemovalPlan,
  state: StateInRing,
  isDryRun: boolean,
): RemovalForecast | OperatorRefusal {
  const { current, view } = state
  const changes = listChanges(commands)
  if (changes.length > 0) {
    const { preview, advisedSteps, warnings } = forecastChange(changes, state, isDryRun)
    if (preview.kind === 'refused' || preview.kind === 'cycle')
      return refuse('change.refused', preview.why, ...advisedSteps)
    return preview.kind === 'waits'
      ? { waitsFor: preview.why, steps: advisedSteps, warnings }
      : { steps: [], warnings }
  }
  const survivors = listSurvivors(current.record, lost).map(({ hostId }) => hostId)
  const recovery = isRecovery ? buildRecovery(current, survivors) : undefined
  if (recovery?.kind !== 'recovered') return { steps: [], warnings: [] }
  const loads = getMemberLoads(view)
  return { steps: [], warnings: findChangeRisks(current.record, recovery.encoded.record, loads) }
}

/** Returns the steps for the keyspaces that this command does not change. */
function adviseOnKeyspaces({ keyspaces }: DatacenterRemovalPreview): AdvisedStep[] {
  return keyspaces.flatMap(({ keyspace = '', after }) =>
    after === null
      ? createCommandStep('because it has no other datacenter', 'keyspace', 'drop', keyspace)
      : [],
  )
}
