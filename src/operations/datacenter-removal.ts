/** `POST /v1/datacenters/remove`: removes permanently lost datacenters, or previews that. */
import type * as v from 'valibot'
import { formatSteps, toApiStep, type AdvisedStep } from '../base/advice.ts'
import { formatList } from '../base/format-list.ts'
import { command, msg } from '../base/message.ts'
import { toSentence } from '../base/sentence.ts'
import type { requestSchemas } from '../client/request-schemas.ts'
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
import type { EncodedRecord } from '../cluster/record/record-codec.ts'
import { findNonVotingMembers } from '../reports/quorum-loss.ts'
import { isLiveMember } from '../gossip/member-status.ts'
import { rejectChange } from './change-input.ts'
import { forecastChange, type ChangeForecast } from './forecast/change-forecast.ts'
import { addDropOverrides } from './guards/drop-guard.ts'
import { errorResponse, noRingResponse } from '../agent/api/error-response.ts'
import { HttpResponse } from '../agent/api/http-response.ts'
import { resolveRingMembers } from './resolve-node.ts'
import type { ApiSources } from '../agent/api/sources.ts'

type RemovalBody = v.InferOutput<typeof requestSchemas.datacenterRemoval>

export function serveDatacenterRemoval(body: RemovalBody, sources: ApiSources): HttpResponse {
  const current = sources.record()
  if (current === undefined)
    return noRingResponse('it cannot remove a datacenter', sources.notInRingFinding()?.steps)
  const { record } = current
  const alsoRemove = resolveRingMembers(body.alsoRemove, sources)
  if (alsoRemove instanceof HttpResponse) return alsoRemove

  const datacenters = [...new Set(body.datacenters)]
  const ring = sources.ring()
  const live = new Set(
    sources
      .view()
      .members.filter(isLiveMember)
      .map(({ hostId }) => hostId),
  )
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
  if (plan.kind === 'rejected') {
    const status = plan.code === 'datacenter.unknown' ? 404 : 409
    return errorResponse(status, plan.code, toSentence(plan.why), plan.steps)
  }
  const preview = previewDatacenterRemoval(plan, datacenters, record, ring.pendingRequests)
  const forecast = forecastRemoval(plan, current, sources, body.dry)
  if (forecast instanceof HttpResponse) return forecast
  const drops = addDropOverrides(adviseOnKeyspaces(preview), record, sources.view())
  const steps = [...forecast.steps, ...drops]
  // The removed datacenters are meant to have no nodes.
  const warnings = forecast.warnings.filter(
    (risk) => !('dc' in risk && datacenters.includes(risk.dc)),
  )
  const description = {
    ...preview,
    ...(forecast.waitsFor !== undefined && { waitsFor: forecast.waitsFor }),
    ...(warnings.length > 0 && { warnings }),
    next: formatSteps(steps) || null,
    steps: steps.map(toApiStep),
  }
  if (body.dry) return new HttpResponse(200, description)
  if (!body.acceptDataLoss)
    return errorResponse(
      409,
      'datacenter.unconfirmed',
      `Removing datacenter ${formatList(datacenters)} loses the writes that reached only its nodes.`,
      msg`Preview the loss with ${command('datacenter remove', ...datacenters, '--dry-run')}. To accept it, run
        ${command('datacenter remove', ...datacenters, '--accept-data-loss')}, or send "acceptDataLoss": true.`,
    )
  for (const nodeCommand of plan.commands) {
    const rejection = sources.command(nodeCommand)
    if (rejection !== undefined)
      return errorResponse(
        409,
        'change.refused',
        toSentence(rejection.reason),
        rejection.steps ?? [],
      )
  }
  return new HttpResponse(202, description)
}

interface RemovalForecast {
  readonly waitsFor?: string
  readonly steps: readonly AdvisedStep[]
  readonly warnings: ChangeForecast['warnings']
}

/** A recovery waits for no other change, but streams like any removal. */
function forecastRemoval(
  { isRecovery, lost, commands }: DatacenterRemovalPlan,
  current: EncodedRecord,
  sources: ApiSources,
  isDryRun: boolean,
): RemovalForecast | HttpResponse {
  const changes = listChanges(commands)
  if (changes.length > 0) {
    const { preview, advisedSteps, warnings } = forecastChange(changes, current, sources, isDryRun)
    if (preview.kind === 'refused' || preview.kind === 'cycle')
      return rejectChange(toSentence(preview.why), advisedSteps)
    return preview.kind === 'waits'
      ? { waitsFor: preview.why, steps: advisedSteps, warnings }
      : { steps: [], warnings }
  }
  const survivors = listSurvivors(current.record, lost).map(({ hostId }) => hostId)
  const recovery = isRecovery ? buildRecovery(current, survivors) : undefined
  if (recovery?.kind !== 'recovered') return { steps: [], warnings: [] }
  const loads = getMemberLoads(sources.view())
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
