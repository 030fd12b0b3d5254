/** `GET /v1/explain/NODE`: the evidence behind a node's liveness status, in order. */
import { toApiStep } from '../../../base/text/advice.ts'
import type { Evidence, GossipView, ToleratedSilence } from '../../../gossip/view.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { formatIsoTime } from '../../events/iso-time.ts'
import type { AgentSources } from '../../feature.ts'
import { wallTime } from '../../system/clock.ts'
import { resolveNode, type KnownNode } from '../../../operations/resolve-node.ts'
import { collectFindings } from './ring-reports.ts'
import { refusalResponse } from '../error-response.ts'
import { isRefusal } from '../../../operations/decision.ts'

/** Codes of doctor findings that a node is absent or, below, that its peers suspect it. */
const ABSENCE_CODES = /^node\.(down|outside|banned)$/
const SUSPICION_CODES = /^(member\.unreached|member\.suspected|node\.stalled|node\.unstable)$/

export function serveExplanation(reference: string, sources: AgentSources) {
  const view = sources.view()
  const subject = resolveNode(reference, { view, current: sources.record() })
  if (isRefusal(subject)) return refusalResponse(subject)
  const { name, hostId } = subject
  // A finding with a host ID may be about another node with the same name.
  const nodeFindings = collectFindings(sources, view, sources.ring(), {
    onlyPresence: true,
  }).filter(
    ({ node, evidence }) =>
      node === name && (!('hostId' in evidence) || evidence.hostId === hostId),
  )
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
    toleratedSilence: findToleratedSilence(view, hostId),
    steps,
  }
}

/** @returns undefined for this node and for one that is down, since no silence of theirs is timed */
function findToleratedSilence(view: GossipView, hostId: HostId): ToleratedSilence | undefined {
  const member = view.members.find((each) => each.hostId === hostId)
  if (member === undefined || member.self || member.liveness === 'down') return undefined
  return member.toleratedSilence ?? view.toleratedSilence
}

function createNeverSeenEvidence(): Evidence {
  const detail = 'a ring member that this agent has not seen since it started'
  return { time: wallTime(), kind: 'unmet', by: '', phi: null, detail }
}

export function createExplanation(
  { name, hostId, gone, liveness, since }: Omit<KnownNode, 'isRingMember'>,
  evidence: readonly Evidence[],
  next: string | null = null,
) {
  return {
    node: name,
    hostId,
    verdict: gone ?? liveness,
    since: since === null ? null : formatIsoTime(since),
    evidence: evidence.map(({ time, kind, by, phi, detail, output }) => {
      return {
        time: formatIsoTime(time),
        kind,
        by,
        phi,
        detail,
        ...(output !== undefined && { output }),
      }
    }),
    next,
  }
}
