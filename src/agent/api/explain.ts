/** `GET /v1/explain/NODE`: the evidence behind a node's liveness status, in order. */
import { toldStep } from '../../base/advice.js'
import type { Evidence, MemberView } from '../../gossip/view.js'
import { wallTime } from '../system/clock.js'
import { nodeMeant } from './node-called.js'
import { findingsOf } from './ring-reports.js'
import type { ApiSources } from './sources.js'
import { HttpAnswer } from './answer.js'

/** Codes of doctor findings that a node is absent or, below, that its peers suspect it. */
const AWAY = /^node\.(down|outside|banned)$/
const SUSPECTED = /^(member\.unreached|member\.suspected|node\.stalled)$/

export function serveExplanation(called: string, sources: ApiSources) {
  const { members } = sources.view()
  const meant = nodeMeant({ members: [...members, ...unmet(members, sources)] }, called)
  if (meant instanceof HttpAnswer) return meant
  const { name, hostId } = meant
  const about = findingsOf(sources).filter(({ node }) => node === name)
  const found = about
    .filter(({ code }) => SUSPECTED.test(code))
    .map(({ code, what, next }) => {
      const kind = code.slice(code.indexOf('.') + 1)
      return { time: wallTime(), kind, by: '', phi: null, detail: `${what}. ${next}` }
    })
  // Skip services in the state `down`: they are down only because their node is.
  const services = sources.services.known.all
    .filter((each) => each.hostId === hostId && !['up', 'down'].includes(each.state))
    .map(({ id, state, words }) => {
      const detail = `${id} is ${state}${words && `: ${words}`}`
      return { time: wallTime(), kind: 'service', by: name, phi: null, detail }
    })
  const away = about.find(({ code }) => AWAY.test(code))
  const heard = meant.since === null ? [neverHeard()] : sources.evidence(hostId)
  const steps = (away?.steps ?? []).map(toldStep)
  return { ...explanationOf(meant, [...heard, ...found, ...services], away?.next), steps }
}

type Explained = Pick<MemberView, 'hostId' | 'name' | 'address' | 'gone' | 'liveness'> & {
  /** Null if this agent has not seen the node since it started. */
  readonly since: number | null
}

/**
 * Returns the ring members that gossip has not seen since this agent started. `/v1/status` lists
 * them as down.
 */
function unmet(met: readonly MemberView[], sources: ApiSources): Explained[] {
  const known = new Set(met.map(({ hostId }) => hostId))
  const members = sources.record()?.record.members ?? []
  return members
    .filter(({ hostId }) => !known.has(hostId))
    .map(({ hostId, name, address }) => {
      return { hostId, name, address, gone: null, liveness: 'down', since: null }
    })
}

function neverHeard(): Evidence {
  const detail = 'a ring member that this agent has not seen since it started'
  return { time: wallTime(), kind: 'unmet', by: '', phi: null, detail }
}

export function explanationOf(
  { name, hostId, gone, liveness, since }: Explained,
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
