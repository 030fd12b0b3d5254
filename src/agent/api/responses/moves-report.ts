/**
 * Builds the API's report on range movements and pending change requests.
 *
 * The JSON field names are public and never change. In them, a `move` is a range movement, `copies`
 * are streaming tasks, `drop` is a cleanup, `intents` are pending change requests, and `frozen`
 * means that the ring has no quorum.
 */
import { formatSteps, toApiStep, type Advice } from '../../../base/text/advice.ts'
import type { Millis, MonotonicMillis } from '../../../base/machine.ts'
import { findMetadataValue, RING_METADATA_KEY } from '../../../base/metadata-keys.ts'
import {
  getStoreKinds,
  listStreamProgress,
  type NodeStreamProgress,
} from '../../../cluster/changes/wire/streaming-metadata.ts'
import {
  REQUEST_STATE_TEXTS,
  type RequestState,
} from '../../../cluster/changes/requests/request-texts.ts'
import { countAgreeingViews } from '../../../reports/known-requests.ts'
import { adviseOnBlockedChange } from '../../../reports/outage.ts'
import type { RingView } from '../../../reports/ring-view.ts'
import { collectVotes, shouldGossipVotes } from '../../../reports/metadata/vote-metadata.ts'
import { formatMoveLabel } from '../../../cluster/plan/stages.ts'
import type { BlockedChange } from '../../../cluster/plan/planner-result.ts'
import { getAffectedReplicas } from '../../../cluster/plan/affected-ranges.ts'
import {
  findMoveParts,
  listPartNodes,
  listMoveParts,
  toMoveId,
  type MovePart,
} from '../../../cluster/record/batch.ts'
import { getNodeName, type RingRecord } from '../../../cluster/record/record.ts'
import {
  formatChangeLabel,
  getJoiningNode,
  getRemovedHosts,
  type RingChange,
} from '../../../cluster/change-request.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { computeInformingPeriod } from '../../../gossip/dissemination/informing-budget.ts'
import { isLiveMember } from '../../../gossip/member-status.ts'
import type { GossipView } from '../../../gossip/view.ts'
import { toStreamingResponse, toCleanupResponse } from './streaming-responses.ts'
import { monotonic, toWallTime } from '../../system/clock.ts'
import type { ApiSources } from '../sources.ts'
import { listBlockedChanges } from '../../../reports/blocked-changes.ts'

/** How long a change request that ended without a decision stays in the report. */
const ENDED_REQUEST_RETENTION_MS: Millis = 3_600_000
/** A refusal can come at the end of a long movement, when no command waits for it. */
const REFUSED_REQUEST_RETENTION_MS: Millis = 24 * 3_600_000

const NO_PROGRESS = {
  ranges: 0,
  rangesDone: 0,
  fraction: 0,
  bytes: 0,
  bytesLeft: null,
  secondsLeft: null,
  waitsFor: [],
}

/** A joining node's stream is listed under its own part of a batch, any other under the first. */
function isListedUnder({ move, hostId }: NodeStreamProgress, part: MovePart): boolean {
  const { whole } = part
  if (toMoveId(move) !== whole.id) return false
  if (whole.batch === undefined) return true
  return listPartNodes(part).includes(
    whole.nodes.includes(hostId) ? hostId : (whole.nodes[0] ?? ''),
  )
}

/**
 * In a busy cluster, a node may stream for a while before it gossips its progress. Until then it
 * is listed with no ranges and no progress.
 */
function listUnreportedStreams(
  view: GossipView,
  { blockedChanges }: RingView,
  reported: readonly NodeStreamProgress[],
): NodeStreamProgress[] {
  if (computeInformingPeriod(view.members.length) === 0) return []
  const storeKinds = getStoreKinds(view)
  return blockedChanges.flatMap(({ id, reason, missing }) => {
    const unreported = new Set(reason?.code === 'wait.streaming' ? missing : [])
    for (const { move, hostId } of reported) if (toMoveId(move) === id) unreported.delete(hostId)
    return view.members
      .filter(({ hostId }) => unreported.has(hostId) && storeKinds.get(hostId) === 'kv')
      .filter(isLiveMember)
      .map(({ name, hostId }) => ({ name, hostId, move: id, ...NO_PROGRESS }))
  })
}

/** The state from which the entries of one report are built. */
interface ReportInput {
  readonly view: GossipView
  readonly ring: RingView
  readonly blockedChanges: readonly BlockedChange[]
  readonly streams: readonly NodeStreamProgress[]
}

type WaitingRequest = Omit<BlockedChange, 'missing'>

export function createMovesReport(sources: ApiSources) {
  const ring = sources.ring()
  const view = sources.view()
  const record = ring.current?.record
  const moves = record === undefined ? [] : listMoveParts(record)
  const reported = listStreamProgress(view)
  const input: ReportInput = {
    view,
    ring,
    blockedChanges: listBlockedChanges(view, ring),
    streams: [...reported, ...listUnreportedStreams(view, ring, reported)],
  }
  return {
    epoch: record?.epoch ?? null,
    frozen: ring.frozen,
    ...(ring.recovery && {
      recoveryWaitsFor: ring.recovery.waitingFor.map((hostId) => getNodeName(record, hostId)),
    }),
    moves: record === undefined ? [] : moves.map((move) => toMoveEntry(move, record, input)),
    mine: ring.copies.map((copy) => toStreamingResponse(copy, sources)),
    drop: ring.drop === null ? null : toCleanupResponse(ring.drop, sources),
    cleaned: sources.dataPlane()?.cleanedEpoch ?? null,
    cleanedWaitsFor: describeCleanupBlocker(sources, ring),
    served: ring.served,
    intents: listWaitingRequests(input)
      .filter(({ id }) => moves.every((move) => move.id !== id && move.whole.id !== id))
      .map((waiting) => toRequestEntry(waiting, input)),
    ended: ring.ended
      .filter(({ at }) => monotonic() - at < ENDED_REQUEST_RETENTION_MS)
      .map(({ id, code, why, at }) => ({ id, code, why, at: formatMonotonicTime(at) })),
    refused: (ring.refused ?? [])
      .filter(({ at }) => monotonic() - at < REFUSED_REQUEST_RETENTION_MS)
      .map((request) => ({ ...request, at: formatMonotonicTime(request.at) })),
    ...(record !== undefined &&
      ring.pendingRequests.length > 0 &&
      shouldGossipVotes(record) && {
        views: countAgreeingViews(record, ring.pendingRequests, (id) => findRingMetadata(view, id)),
      }),
    votes: collectVotes(ring.history, view.members, (epoch) => sources.getKnownRequests(epoch)),
  }
}

function findRingMetadata({ members }: GossipView, hostId: string): Uint8Array | null | undefined {
  const member = members.find((each) => each.hostId === hostId && isLiveMember(each))
  return member && findMetadataValue(member.facts, RING_METADATA_KEY)
}

function toMoveEntry(move: MovePart, record: RingRecord, input: ReportInput) {
  const { id, kind, stage, since, by, nodes, whole } = move
  const blocked = input.blockedChanges.find((each) => each.id === whole.id)
  return {
    id,
    kind,
    what: formatMoveLabel(record, move),
    hostIds: by === '' ? nodes : [...nodes, by],
    ...(whole.batch !== undefined && { batch: whole.id }),
    ...(kind === 'replace' && { replaces: nodes.map((hostId) => getNodeName(record, hostId)) }),
    ...(by !== '' && { by: getNodeName(record, by) }),
    stage,
    since,
    stageSince: getRequestState(input.ring, id).stateSince,
    share:
      getAffectedReplicas(record, whole).streamedFraction / findMoveParts(record, whole.id).length,
    waitsFor: blocked?.why ?? null,
    ...toAdviceFields(blocked, input),
    copies: input.streams
      .filter((stream) => isListedUnder(stream, move))
      .map(({ name: node, move: _, causes: __, ...stream }) => ({ node, ...stream })),
  }
}

/**
 * Includes the requests that have not been evaluated yet, so that a client waiting for one sees it
 * immediately.
 */
function listWaitingRequests({ ring, blockedChanges }: ReportInput): WaitingRequest[] {
  const unevaluated = ring.pendingRequests
    .filter(({ id }) => blockedChanges.every((blocked) => blocked.id !== id))
    .map(({ id }) => ({ id, why: REQUEST_STATE_TEXTS[getRequestState(ring, id).state] }))
  return [...blockedChanges, ...unevaluated]
}

function toRequestEntry(waiting: WaitingRequest, input: ReportInput) {
  const { id, why, reason } = waiting
  const { current, pendingRequests } = input.ring
  const request = pendingRequests.find((each) => each.id === id)
  return {
    id,
    what: request && current ? formatChangeLabel(request.change, current.record) : '',
    hostIds: request === undefined ? [] : listNamedHosts(request.change),
    ...getRequestState(input.ring, id),
    stamp: request?.stamp,
    ...(reason?.code === 'wait.gathering' && { startsAt: formatMonotonicTime(reason.endsAt) }),
    why,
    ...toAdviceFields(waiting, input),
  }
}

function listNamedHosts(change: RingChange): readonly HostId[] {
  const departing = change.kind === 'leave' ? [change.hostId] : getRemovedHosts(change)
  const joiner = getJoiningNode(change)
  return joiner === undefined ? departing : [...departing, joiner.hostId]
}

function toAdviceFields(blocked: Partial<Advice> | undefined, { view, ring }: ReportInput) {
  const steps = adviseOnBlockedChange(blocked?.steps ?? [], view, ring)
  return steps.length === 0 ? {} : { next: formatSteps(steps), steps: steps.map(toApiStep) }
}

function getRequestState(
  ring: RingView,
  id: string,
): { state: RequestState; stateSince: string | null } {
  const status = ring.requestStatuses.find((each) => each.id === id)
  return {
    state: status?.state ?? 'told',
    stateSince: status?.since === undefined ? null : formatMonotonicTime(status.since),
  }
}

/** Converts a time on the monotonic clock to an ISO wall-clock time. */
function formatMonotonicTime(at: MonotonicMillis): string {
  return new Date(toWallTime(at)).toISOString()
}

/** Describes what the cleanup of obsolete ranges is waiting for. Null if no cleanup is pending. */
function describeCleanupBlocker(sources: ApiSources, ring: RingView): string | null {
  const dataPlane = sources.dataPlane()
  const epoch = ring.current?.record.epoch ?? 0
  if (dataPlane === undefined || dataPlane.cleanedEpoch >= epoch) return null
  if (ring.drop === null) return ring.cleanupWaitsFor
  if (dataPlane.isSnapshotRunning) return 'a running snapshot to finish'
  return !dataPlane.isExternal
    ? 'their rows to be sent to the new owners'
    : `the external store to call POST /v1/drops/${ring.drop.epoch}/dropped (check the store's log)`
}
