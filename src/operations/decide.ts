/**
 * The one owner of what an operator may do: a pure function from a request and the cluster's state to
 * a decision. The API, the library, `agent.command` and the swarm's operator all ask it.
 */
import type { AdvisedRejection } from '../base/text/advice.ts'
import { createCommandStep } from '../cluster/plan/step.ts'
import { getCommandLineName } from '../cluster/recovery-advice.ts'
import { adviseOnDownMembers } from '../reports/outage.ts'
import { addClusterFlags } from '../reports/start-flags.ts'
import { decideDatacenterRemoval } from './datacenter-removal.ts'
import {
  isRefusal,
  refuse,
  refuseWithoutRing,
  UNCONFIRMED_RECORD,
  type Allowed,
  type Decision,
  type OperatorRefusal,
} from './decision.ts'
import { nameForecast } from './forecast/seen-forecast.ts'
import { refuseOnApplicationHost } from './guards/application-host.ts'
import { adviseDecommission } from './guards/node-guards.ts'
import { decideIfNeeded, isRepeated, suggestIfNeeded } from './if-needed.ts'
import type { ClusterState, OperatorRequest, RequestOf } from './request.ts'
import { listKnownNodes, resolveNode } from './resolve-node.ts'
import { decideNamedChange, decideRingChange } from './ring-change.ts'

export function decide(request: OperatorRequest, state: ClusterState): Decision {
  // A request lives in the gossip of its agent, and would vanish with it.
  const refusal = refuseOnApplicationHost(state, 'ring changes')
  if (refusal !== undefined) return refusal
  const decision = decideOnMember(request, state)
  if (decision.kind === 'previewed')
    return { ...decision, digest: state.current?.digest, forecast: nameForecast(decision) }
  return isRefusal(decision) ? addHint(decision, request, state) : decision
}

/** Words the node's rejection of a command that `decide` has allowed. */
export function explainRejection(
  { reason, steps = [], errorCode }: AdvisedRejection,
  { preview, advisedSteps }: Allowed,
  request: OperatorRequest,
  state: ClusterState,
): OperatorRefusal {
  // The forecast of the same rejection also knows which members are down.
  const forecastSteps = preview?.why === reason ? advisedSteps : undefined
  const advice = forecastSteps ?? addClusterFlags(steps, state.view)
  return addHint(refuse(errorCode ?? 'change.refused', reason, ...advice), request, state)
}

function decideOnMember(request: OperatorRequest, state: ClusterState): Decision {
  if (request.kind === 'found') return decideBootstrap(request, state)
  if (request.kind === 'forget') return decideForget(request.node, state)
  const { current } = state
  if (current === undefined) {
    const what = request.kind === 'removeDatacenters' ? 'remove a datacenter' : 'apply ring changes'
    return refuseWithoutRing(`it cannot ${what}`, state.notInRing?.steps)
  }
  const inRing = { ...state, current }
  if (request.kind === 'removeDatacenters') return decideDatacenterRemoval(request, inRing)
  if (request.kind === 'intend') return decideRingChange(request.change, request, inRing)
  return request.ifNeeded === true && request.kind !== 'cancel'
    ? decideIfNeeded(request, inRing)
    : decideNamedChange(request, inRing)
}

/** Names `ifNeeded` in the refusal of a request that would pass with it. */
function addHint(
  refusal: OperatorRefusal,
  request: OperatorRequest,
  state: ClusterState,
): OperatorRefusal {
  const { kind } = request
  const { current } = state
  if (kind === 'forget' || kind === 'cancel' || kind === 'intend' || kind === 'removeDatacenters')
    return refusal
  if (current === undefined || request.ifNeeded === true) return refusal
  const wouldPass = kind === 'found' || isRepeated(request, { ...state, current })
  return wouldPass ? suggestIfNeeded(refusal) : refusal
}

/** The node judges a bootstrap. This only recognizes a repeated one. */
function decideBootstrap(
  { ifNeeded, ignoreSilentSeeds }: RequestOf<'found'>,
  { ring, notInRing }: ClusterState,
): Decision {
  const allowed = { kind: 'allowed', commands: [{ kind: 'found', ignoreSilentSeeds }] } as const
  if (ifNeeded !== true) return allowed
  const epoch = ring.current?.record.epoch
  if (epoch !== undefined)
    return { kind: 'unchanged', why: ['the ring already exists'], ids: [], epoch }
  if (ring.awaitsRecord === true) return UNCONFIRMED_RECORD
  if (ring.votedDigest !== '' && notInRing === undefined)
    return { kind: 'unchanged', why: ['the ring is already being bootstrapped'], ids: [] }
  return { ...allowed, earlierIds: [] }
}

/** A member of the ring must be removed instead, so that its ranges are streamed to other nodes. */
function decideForget(reference: string, state: ClusterState): Decision {
  const node = resolveNode(reference, state)
  if (isRefusal(node)) return node
  const { name, hostId, liveness } = node
  const argument = getCommandLineName({ members: listKnownNodes(state) }, node)
  if (node.isRingMember) {
    const recovery = liveness === 'down' ? adviseOnDownMembers(state.view, state.ring) : []
    const steps = recovery.length === 0 ? [adviseDecommission(argument)] : recovery
    return refuse('change.refused', `Cannot forget ${name}: it is a member of the ring`, ...steps)
  }
  if (node.gone !== null)
    return { kind: 'unchanged', why: [`${name} is already forgotten`], ids: [] }
  if (liveness === 'down')
    return { kind: 'allowed', commands: [{ kind: 'ban', hostId, as: 'left' }] }
  const step = createCommandStep('to make it leave the cluster', 'leave', argument)
  return refuse('change.refused', `Cannot forget ${name}: it is ${liveness}, not down`, step)
}
