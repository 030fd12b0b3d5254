/** Decides a change of the ring: its guards, its forecast and, for a dry run, its preview. */
import { toNounPhrase } from '../base/text/change-labels.ts'
import { formatChangeLabel, type RingChange } from '../cluster/change-request.ts'
import { createChangePreview } from '../cluster/changes/preview/dry-run.ts'
import { getMemberLoads } from '../cluster/changes/wire/load-metadata.ts'
import { listDownMembers } from '../reports/cluster-description.ts'
import { normalizeChange, toRingChange } from './change-input.ts'
import {
  isRefusal,
  refuse,
  UNCONFIRMED_RECORD,
  type Decision,
  type OperatorRefusal,
  type Previewed,
} from './decision.ts'
import { forecastChange, type ChangeForecast } from './forecast/change-forecast.ts'
import { refuseChangedForecast } from './forecast/seen-forecast.ts'
import { refuseUnsafeDrop, refuseWhileDropping } from './guards/drop-guard.ts'
import {
  refuseLiveTarget,
  refuseUnfitReplacement,
  refuseUnfitSuccessor,
} from './guards/node-guards.ts'
import { refuseUnsafeUpgrade } from './guards/upgrade-guard.ts'
import type { NamedChange, RequestOf, ChangeFlags, StateInRing } from './request.ts'
import { resolveRingMembers } from './resolve-node.ts'
import { refuseReusedName } from './guards/name-reuse.ts'
import { findKeyspace } from '../cluster/keyspace.ts'
import { listNodeSizes, sumKeyspaceSizes } from '../reports/stored-sizes.ts'
import { refuseOmittedDatacenter } from './guards/alter-guard.ts'

type Guard = (
  change: RingChange,
  state: StateInRing,
  options: ChangeFlags,
) => OperatorRefusal | undefined

/** They refuse what the planner would accept. The first refusal is the one that the operator sees. */
const GUARDS: readonly Guard[] = [
  refuseUnfitSuccessor,
  refuseUnfitReplacement,
  refuseLiveTarget,
  refuseWhileDropping,
  refuseReusedName,
  refuseUnsafeDrop,
  refuseOmittedDatacenter,
  refuseUnsafeUpgrade,
]

export function decideNamedChange(request: NamedChange, state: StateInRing): Decision {
  const { digest, record } = state.current
  const { ifRecord, ifForecast } = request
  if (ifRecord === undefined && ifForecast === undefined) return resolveAndDecide(request, state)
  if (ifRecord !== undefined && ifRecord !== digest)
    return refuse(
      'change.outdated',
      'The ring has changed since the preview',
      'Preview the change again.',
    )
  if (ifForecast !== undefined) {
    const now = resolveAndDecide({ ...request, dry: true }, state)
    const refusal = now.kind === 'previewed' ? refuseChangedForecast(ifForecast, now) : now
    if (refusal !== undefined) return refusal
  }
  const decision = resolveAndDecide(request, state)
  // This agent may be behind. A change that has to wait needs no quorum yet, and so asks none.
  const starts = decision.kind === 'allowed' && decision.preview?.kind === 'done'
  return starts && record.epoch !== state.confirmedEpoch ? UNCONFIRMED_RECORD : decision
}

function resolveAndDecide(request: NamedChange, state: StateInRing): Decision {
  if (request.kind === 'leave' && request.nodes !== undefined)
    return decideDecommissions(request, request.nodes, state)
  const change = toRingChange(request, state)
  return isRefusal(change) ? change : decideRingChange(change, request, state)
}

export function decideRingChange(
  requested: RingChange,
  options: ChangeFlags,
  state: StateInRing,
): Decision {
  for (const guard of GUARDS) {
    const refusal = guard(requested, state, options)
    if (refusal !== undefined) return refusal
  }
  const change = normalizeChange(requested, state.current.record)
  const forecast = forecastChange([change], state, options.dry === true)
  if (options.dry === true)
    return (
      previewCancellation(change, state) ?? {
        ...toPreview(forecast, state),
        ...measureDrop(change, state),
      }
    )
  const { preview, advisedSteps } = forecast
  if (preview.kind === 'cycle' || (preview.kind === 'refused' && change.kind === 'leave'))
    return refuse('change.refused', preview.why, ...advisedSteps)
  return { kind: 'allowed', commands: [{ kind: 'intend', change }], ...forecast }
}

/** Requests several leaves at once, so that they run as one movement. */
function decideDecommissions(
  { node, to, force, dry = false }: RequestOf<'leave'>,
  references: readonly string[],
  state: StateInRing,
): Decision {
  if (node !== undefined)
    return refuse('change.malformed', 'Both node and nodes are set', 'Use only one.')
  if (to !== undefined)
    return refuse(
      'change.malformed',
      'Both to and nodes are set',
      'Send one request with node for each successor.',
    )
  const hostIds = resolveRingMembers(references, state)
  if (isRefusal(hostIds)) return hostIds
  const leaves = hostIds.map((hostId) => ({ kind: 'leave', hostId, force }) as const)
  const { advisedSteps: stepsForOne, ...outcome } = forecastChange(leaves, state, dry)
  const { preview } = outcome
  // The planner's advice names only the node that it rejected, but --force must apply to all.
  const advisedSteps = stepsForOne.map((step) =>
    step.do === 'run' && step.argv[1] === 'decommission' && step.argv.includes('--force')
      ? { ...step, argv: ['murmur', 'decommission', ...references, '--force'] }
      : step,
  )
  const forecast = { ...outcome, advisedSteps }
  if (dry) return toPreview(forecast, state)
  if (preview.kind === 'refused' || preview.kind === 'void')
    return refuse('change.refused', preview.why, ...advisedSteps)
  const commands = leaves.map((change) => ({ kind: 'intend', change }) as const)
  return { kind: 'allowed', commands, ...forecast }
}

/** The planner knows only movements, and not the requests that are pending. */
function previewCancellation(
  change: RingChange,
  { ring, current }: StateInRing,
): Previewed | undefined {
  const pending = ring.pendingRequests.find(
    ({ id }) => change.kind === 'cancel' && id === change.move,
  )
  if (pending === undefined) return undefined
  const what = toNounPhrase(formatChangeLabel(pending.change, current.record))
  return {
    kind: 'previewed',
    verdict: 'done',
    why: `the ${what} would be cancelled before it starts`,
  }
}

function measureDrop(
  change: RingChange,
  { view, current: { record } }: StateInRing,
): Pick<Previewed, 'deletes'> {
  if (change.kind !== 'drop' || !findKeyspace(record, change.name)) return {}
  return { deletes: sumKeyspaceSizes(listNodeSizes(view.members, record))(change.name) }
}

function toPreview(
  { preview, advisedSteps, warnings, predictedSteps: [first, ...later] = [] }: ChangeForecast,
  { view, current: { record } }: StateInRing,
): Previewed {
  const { kind, why, reason } = preview
  const down = new Set(listDownMembers(record, view).map(({ hostId }) => hostId))
  const after = preview.kind === 'done' ? (first?.after ?? preview.record) : undefined
  const plan = after && createChangePreview(record, after, getMemberLoads(view), later, down)
  const verdict = kind === 'cycle' ? 'refused' : kind
  return { kind: 'previewed', verdict, why, reason, advisedSteps, warnings, plan }
}
