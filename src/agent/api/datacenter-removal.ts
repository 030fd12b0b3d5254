/** `POST /v1/datacenters/remove`: removes permanently lost datacenters, or previews that. */
import type * as v from 'valibot'
import { formatSteps, toApiStep, type AdvisedStep } from '../../base/advice.js'
import { formatList } from '../../base/format-list.js'
import { command, msg } from '../../base/message.js'
import { toSentence } from '../../base/sentence.js'
import type { requestSchemas } from '../../client/request-schemas.js'
import { planDatacenterRemoval } from '../../cluster/changes/datacenter-removal.js'
import {
  previewDatacenterRemoval,
  type DatacenterRemovalPreview,
} from '../../cluster/changes/datacenter-removal-preview.js'
import { createCommandStep } from '../../cluster/plan/step.js'
import { findNonVotingMembers } from '../../cluster/reports/quorum-loss.js'
import { isLiveMember } from '../../gossip/member-status.js'
import { resolveRingMember } from './change-input.js'
import { errorResponse, noRingResponse } from './error-response.js'
import { HttpResponse } from './http-response.js'
import type { ApiSources } from './sources.js'

type RemovalBody = v.InferOutput<typeof requestSchemas.datacenterRemoval>

export function serveDatacenterRemoval(body: RemovalBody, sources: ApiSources): HttpResponse {
  const record = sources.record()?.record
  if (record === undefined)
    return noRingResponse('it cannot remove a datacenter', sources.notInRingFinding()?.steps)
  const resolved = body.alsoRemove.map((node) => resolveRingMember(node, sources, record))
  const failure = resolved.find((each) => each instanceof HttpResponse)
  if (failure !== undefined) return failure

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
    { datacenters, alsoRemove: resolved.filter((each) => typeof each === 'string') },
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
  const description = withAdvice(previewDatacenterRemoval(plan, datacenters, record))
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

function withAdvice(preview: DatacenterRemovalPreview) {
  const steps = preview.keyspaces.flatMap(({ keyspace = '', after }): AdvisedStep[] =>
    after === null
      ? [createCommandStep('because it has no other datacenter', 'keyspace', 'drop', keyspace)]
      : [],
  )
  return { ...preview, next: formatSteps(steps) || null, steps: steps.map(toApiStep) }
}
