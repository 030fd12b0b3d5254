/** Adds to an explanation the outages that its evidence no longer shows, as after a restart. */
import type { HostId } from '../../gossip/identity.ts'
import { formatIsoTime } from '../events/iso-time.ts'
import type { AgentSources } from '../feature.ts'
import { HttpResponse } from './http-response.ts'

const MAX_OUTAGES = 10
/** The history dates a verdict a moment apart from the evidence. */
const SAME_VERDICT_MS = 100

export async function addEarlierOutages<Body extends { readonly hostId: HostId }>(
  explanation: Body | HttpResponse,
  sources: Pick<AgentSources, 'features' | 'evidence'>,
) {
  if (explanation instanceof HttpResponse) return explanation
  const { hostId } = explanation
  const history = sources.features.states.find((state) => state.listPastOutages)
  const evidenceBegins = sources.evidence(hostId)[0]?.time ?? Infinity
  const { outages = [], gaps = [] } = (await history?.listPastOutages?.(hostId)) ?? {}
  const earlier = outages.filter(
    ({ from, cause }) => cause === 'stall' || from < evidenceBegins - SAME_VERDICT_MS,
  )
  const earlierOutages = earlier.slice(-MAX_OUTAGES).map(({ from, to, cause }) => ({
    from: formatIsoTime(from),
    to: to === null ? null : formatIsoTime(to),
    cause,
  }))
  // A gap before the listed outages is part of what the limit on their number cuts.
  const cutUntil = earlier.at(-MAX_OUTAGES - 1)?.from
  const historyGaps = [
    ...(cutUntil === undefined ? [] : [{ reason: 'cut', from: 0, to: cutUntil }]),
    ...gaps.filter(({ to }) => to > (cutUntil ?? 0)),
  ].map(({ reason, from, to }) => ({ reason, from: formatIsoTime(from), to: formatIsoTime(to) }))
  return { ...explanation, earlierOutages, historyGaps }
}
