/** `GET /v1/explain/NODE`: the evidence behind a node's liveness status, in order. */
import type { WallMillis } from '../../base/machine.js'
import { toApiStep } from '../../base/advice.js'
import type { Evidence, MemberView } from '../../gossip/view.js'
import type { AgentSources } from '../feature.js'
import { wallTime } from '../system/clock.js'
import { resolveNode } from './resolve-node.js'
import { collectFindings } from './ring-reports.js'
import type { ApiSources } from './sources.js'
import { HttpResponse } from './http-response.js'
import { getLastKnownAddress, lookUpInView } from '../../cluster/record/member-address.js'

/** Codes of doctor findings that a node is absent or, below, that its peers suspect it. */
const ABSENCE_CODES = /^node\.(down|outside|banned)$/
const SUSPICION_CODES = /^(member\.unreached|member\.suspected|node\.stalled)$/

export function serveExplanation(reference: string, sources: AgentSources) {
  const { members } = sources.view()
  const subject = resolveNode(
    { members: [...members, ...listUnseenRingMembers(members, sources)] },
    reference,
  )
  if (subject instanceof HttpResponse) return subject
  const { name, hostId } = subject
  const nodeFindings = collectFindings(sources).filter(({ node }) => node === name)
  const suspicions = nodeFindings
    .filter(({ code }) => SUSPICION_CODES.test(code))
    .map(({ code, what, next }) => {
      const kind = code.slice(code.indexOf('.') + 1)
      return { time: wallTime(), kind, by: '', phi: null, detail: `${what}. ${next}` }
    })
  const fromFeatures = sources.features.enabled.flatMap(
    (feature) => feature.evidence?.(sources, subject) ?? [],
  )
  const absence = nodeFindings.find(({ code }) => ABSENCE_CODES.test(code))
  const gossipEvidence =
    subject.since === null ? [createNeverSeenEvidence()] : sources.evidence(hostId)
  const steps = (absence?.steps ?? []).map(toApiStep)
  return {
    ...createExplanation(
      subject,
      [...gossipEvidence, ...suspicions, ...fromFeatures],
      absence?.next,
    ),
    steps,
  }
}

type ExplainedNode = Pick<MemberView, 'hostId' | 'name' | 'address' | 'gone' | 'liveness'> & {
  /** Null if this agent has not seen the node since it started. */
  readonly since: WallMillis | null
}

/**
 * Returns the ring members that gossip has not seen since this agent started. `/v1/status` lists
 * them as down.
 */
function listUnseenRingMembers(
  gossipMembers: readonly MemberView[],
  sources: ApiSources,
): ExplainedNode[] {
  const known = new Set(gossipMembers.map(({ hostId }) => hostId))
  const members = sources.record()?.record.members ?? []
  return members
    .filter(({ hostId }) => !known.has(hostId))
    .map((member) => {
      const { hostId, name } = member
      const address = getLastKnownAddress(member, lookUpInView(gossipMembers))
      return { hostId, name, address, gone: null, liveness: 'down', since: null }
    })
}

function createNeverSeenEvidence(): Evidence {
  const detail = 'a ring member that this agent has not seen since it started'
  return { time: wallTime(), kind: 'unmet', by: '', phi: null, detail }
}

export function createExplanation(
  { name, hostId, gone, liveness, since }: ExplainedNode,
  evidence: readonly Evidence[],
  next: string | null = null,
) {
  return {
    node: name,
    hostId,
    verdict: gone ?? liveness,
    since: since === null ? null : new Date(since).toISOString(),
    evidence: evidence.map(({ time, kind, by, phi, detail }) => {
      return { time: new Date(time).toISOString(), kind, by, phi, detail }
    }),
    next,
  }
}
