/**
 * The details of one node: its outages and their causes, whether it is safe to stop, and the
 * evidence in order.
 */
import { findOutages, findUpSince, selectEarlierOutages, type OutagePeriod } from './outages.ts'
import type { Explanation } from '../../../../client/api/response-schemas.ts'
import { describeOutageGaps } from '../../../../cli/layout/history-gaps.ts'
import { describeOutageCause } from '../../../../cli/layout/outage-causes.ts'
import { describeSuspicion, formatPhi } from '../../../../cli/layout/phi.ts'
import { formatElapsed, formatMillis } from '../../../../cli/layout/time.ts'
import {
  decommissionDraft,
  forgetDraft,
  removeDraft,
  replaceDraft,
  stopDraft,
  type ChangeDraft,
} from '../changes/draft.ts'
import { ChangeButton } from '../changes/operate.tsx'
import { isForgetSuggested } from '../changes/steps.ts'
import { formatStepTexts, StepList } from '../step-list.tsx'
import { getRequestRate, type ViewNode, type DashboardView } from '../live/view.ts'
import { useApi } from '../live/use-api.ts'
import { describeBuild, formatOptionalBytes, formatTimeOfDay } from '../format.ts'

interface NodeDetailProps {
  readonly node: ViewNode
  readonly view: DashboardView
}

/** Only the latest outages get a sentence; the evidence list covers all. */
const MAX_OUTAGES_SHOWN = 5

export function NodeDetail({ node, view }: NodeDetailProps) {
  const { name, hostId, address, tokens, generation, phi, load } = node
  const requestRate = getRequestRate(node)
  const { data: explanation } = useApi('GET /v1/explain/:node', { node: hostId }, view.time)
  const needed = view.doctor.needed.find((each) => each.hostId === hostId)
  const ringVersion = view.cluster.versions.find(({ nodes }) => nodes.includes(name))
  const outages = findOutages(explanation?.evidence ?? []).slice(-MAX_OUTAGES_SHOWN)
  const earlier = explanation?.earlierOutages ?? []
  const shownEarlier = selectEarlierOutages(earlier, MAX_OUTAGES_SHOWN - outages.length)
  return (
    <div class="detail">
      <p>
        <strong>{name}</strong>
        {load !== null && `, load ${formatOptionalBytes(load)}`}
        {requestRate !== null && `, ${requestRate} req/s`}
        {node.rtt !== undefined && `, round trip ${formatMillis(node.rtt)} from ${view.self.name}`}
        {node.stalled && ', stalled'}
      </p>
      {outages.reverse().map((outage) => (
        <p key={outage.from}>{formatOutage(name, outage, view.time)}</p>
      ))}
      {explanation !== undefined && explanation.since !== null && outages.length === 0 && (
        <p>{`${name} has been up since ${formatUpSince(explanation, view)}.`}</p>
      )}
      {shownEarlier.map((outage) => (
        <p key={outage.from}>{formatEarlierOutage(name, outage, view)}</p>
      ))}
      {shownEarlier.length < earlier.length && (
        <p class="soft">For the others, open the timeline of incidents under Events.</p>
      )}
      {describeOutageGaps(explanation?.historyGaps).map((note) => (
        <p key={note} class="soft">
          {note}
        </p>
      ))}
      {explanation !== undefined && (
        <StepList steps={formatStepTexts(explanation)} advice={explanation} />
      )}
      {needed !== undefined && (
        <p>Do not stop it now: {needed.reasons.map(({ what }) => what).join('; ')}.</p>
      )}
      <ol class="story" aria-label={`History of ${name}, as seen by ${view.self.name}`}>
        {(explanation?.evidence ?? []).map((line) => (
          <li key={`${line.time} ${line.kind} ${line.by ?? ''}`} class={line.kind}>
            <time>{formatTimeOfDay(line.time, view.time)}</time> <strong>{line.kind}</strong>{' '}
            {line.detail}
            {line.phi !== null && <span class="soft"> ({describeSuspicion(line.phi)})</span>}
          </li>
        ))}
      </ol>
      <p class="soft">
        {address}, {describeBuild(node)}, host ID {hostId}, {tokens} tokens, generation {generation}
        {ringVersion !== undefined && `, epoch ${ringVersion.epoch}`}
        {phi !== null && `, current phi ${formatPhi(phi)}`}
      </p>
      {isReplaceable(node, view) && listReplacements(view).length === 0 && (
        <p>
          To replace {name}, start a new agent with <code>--standby</code>. A button then appears
          here.
        </p>
      )}
      <p class="buttons">
        {listNodeActions(node, view).map((draft) => (
          <ChangeButton key={draft.title} draft={draft} />
        ))}
      </p>
    </div>
  )
}

/**
 * Returns the changes that apply to a node in its current state. Only the agent that serves the
 * page can be stopped.
 */
function listNodeActions(viewNode: ViewNode, view: DashboardView): ChangeDraft[] {
  const { status, self, cluster, doctor } = view
  const { hostId, name, liveness, state } = viewNode
  const sameName = status.nodes.filter((each) => each.name === name && each.state !== 'left')
  const node = { hostId, name, hasDuplicateName: sameName.length > 1 }
  const stops = hostId === self.hostId ? [stopDraft('drain', name), stopDraft('leave', name)] : []
  if (state === 'left' || state === 'leaving' || viewNode.unknown) return stops
  const isMember = cluster.epoch !== null && state !== 'joining'
  if (liveness !== 'down') return isMember ? [decommissionDraft(node), ...stops] : stops
  if (!isMember)
    return cluster.epoch === null || isForgetSuggested(node, doctor.findings)
      ? [forgetDraft(node)]
      : []
  const others = listReplacements(view)
  const isBeingRemoved = listMoves(viewNode, view).some(({ kind }) => kind === 'remove')
  const description = `The removal of ${name} is already running, and needs no second request.`
  return [
    ...(others.length === 0 ? [] : [replaceDraft(node, others)]),
    ...(doctor.removalLoses
      ? []
      : [{ ...removeDraft([node]), ...(isBeingRemoved && { description }) }]),
  ]
}

/** Whether a node is a member that is down, and that no movement takes out of the ring yet. */
function isReplaceable(node: ViewNode, view: DashboardView): boolean {
  const isDownMember = node.liveness === 'down' && node.state === 'normal' && !node.unknown
  return isDownMember && view.cluster.epoch !== null && listMoves(node, view).length === 0
}

function listReplacements({ status }: DashboardView): string[] {
  return status.nodes
    .filter(({ state, liveness }) => state === 'joining' && liveness === 'up')
    .map(({ name }) => name)
}

/** Returns the node's movements, except those that are being rolled back. */
function listMoves({ hostId }: ViewNode, { moves }: DashboardView) {
  return moves.moves.filter(({ hostIds, stage }) => stage !== 'back' && hostIds.includes(hostId))
}

function formatUpSince(explanation: Explanation, { self, time }: DashboardView): string {
  const { evidence, earlierOutages = [], since } = explanation
  const from = findUpSince(evidence) ?? (earlierOutages.length > 0 ? since : null) ?? undefined
  if (from === undefined) return `${self.name} first saw it`
  // An agent's own stall is an outage that leaves no evidence.
  return formatTimeOfDay(Math.max(from, ...earlierOutages.map(({ to }) => to ?? 0)), time)
}

function formatOutage(name: string, { from, to, cause }: OutagePeriod, now: number): string {
  const since = formatTimeOfDay(from, now)
  if (to === null) return `${name} has been unavailable since ${since}. Cause: ${cause}.`
  return `${name} was unavailable from ${since} to ${formatTimeOfDay(to, now)}, for ${formatElapsed(to - from)}. Cause: ${cause}.`
}

function formatEarlierOutage(name: string, outage: OutagePeriod, view: DashboardView): string {
  const cause = describeOutageCause(outage.cause)
  if (outage.to !== null) return formatOutage(name, { ...outage, cause }, view.time)
  const from = formatTimeOfDay(outage.from, view.time)
  return `${name} was unavailable from ${from}, and still was when ${view.self.name} stopped. Cause: ${cause}.`
}
