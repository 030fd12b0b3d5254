/**
 * Collects the evidence for each step of the latest join, from the reports of one agent. Nothing is
 * inferred: a step that passes between two reports stays unobserved.
 */
import { escapeDeep } from '../../../base/escape-text.js'
import { RING_METADATA_KEY } from '../../../base/metadata-keys.js'
import { callAgent } from '../../../cli/client/api.js'
import type { DisplayEvent } from '../../../cli/layout/event-text.js'
import { getShownShare } from '../../../cli/layout/ownership.js'
import type { MovesResponse } from '../../../client/change-schemas.js'
import type { GossipMember } from '../../../client/response-schemas.js'
import { decodeRingState, hashRequestIds } from '../../../cluster/changes/wire/ring-metadata.js'
import type { ClusterStatus, NodeStatus } from '../../../reports/status.js'
import type { EpochVotes } from '../../../reports/vote-metadata.js'

/** How many ring voters gossip the same ring and pending requests as the reporting agent has. */
interface ViewCount {
  readonly agreeing: number
  readonly up: number
  readonly voters: number
}

/** What an agent reports at one moment. */
export interface JoinReport {
  readonly status: ClusterStatus
  readonly moves: Pick<MovesResponse, 'epoch' | 'moves' | 'intents' | 'votes'>
  /** Present while a request is pending. */
  readonly views?: ViewCount
}

/** An optional field is undefined until its step has been observed. */
export interface JoinSteps {
  /** The ID of the request, and later of its movement. */
  readonly id: string
  readonly name: string
  /** The other nodes, as last seen before they handed over any range. */
  readonly before: readonly NodeStatus[]
  /** The last epoch in which the request was seen pending. */
  readonly pendingEpoch?: number | undefined
  readonly views?: ViewCount | undefined
  /** The epoch that started the movement. */
  readonly epoch?: number | undefined
  readonly votes?: EpochVotes | undefined
  readonly streamedFraction?: number | undefined
  /** The new node's ownership, and the fraction of their keys that the others have handed over. */
  readonly result?: { readonly at: number; readonly owns: number; readonly handedOver: number }
  /** The fraction by which the stored bytes of the other nodes have fallen since. */
  readonly freed?: number
}

/** Starts the `what` of a join, whose form is part of the API. */
const JOIN_LABEL = 'join '

export async function fetchJoinReport(
  url: string,
  status: ClusterStatus,
  signal: AbortSignal,
): Promise<JoinReport> {
  const moves = escapeDeep(await callAgent(url, 'GET /v1/moves', {}, { signal }))
  if (moves.intents.length === 0) return { status, moves }
  const [{ members }, { voters }] = await Promise.all([
    callAgent(url, 'GET /v1/gossip', {}, { signal }),
    callAgent(url, 'GET /v1/cluster', {}, { signal }),
  ])
  const up = members.filter(({ name, liveness }) => voters.includes(name) && liveness !== 'down')
  const hash = hashRequestIds(moves.intents)
  const agreeing = up
    .map(readRingState)
    .filter((state) => state?.epoch === moves.epoch && state.requestsHash === hash)
  return {
    status,
    moves,
    views: { agreeing: agreeing.length, up: up.length, voters: voters.length },
  }
}

function readRingState({ facts }: GossipMember) {
  const { base64, text = '' } = facts.find(({ key }) => key === RING_METADATA_KEY) ?? {}
  return decodeRingState(base64 === undefined ? Buffer.from(text) : Buffer.from(base64, 'base64'))
}

/**
 * Adds a report to what is known of a join, or begins with the next join.
 * @param events the agent's recent events
 * @returns undefined without a join, after it has failed, and once another movement has begun
 */
export function updateJoinSteps(
  known: JoinSteps | undefined,
  report: JoinReport,
  events: readonly DisplayEvent[],
  now: number,
): JoinSteps | undefined {
  const { status, moves } = report
  if (status.epoch !== moves.epoch) return known
  const current = known && !known.result ? known : (findNewJoin(report) ?? known)
  if (current === undefined) return undefined
  const others = status.nodes.filter(({ name }) => name !== current.name)
  if (moves.intents.some(({ id }) => id === current.id)) {
    const views = doViewsAgree(report.views) ? report.views : current.views
    return { ...current, before: others, pendingEpoch: moves.epoch ?? undefined, views }
  }
  const move = moves.moves.find(({ id }) => id === current.id)
  const epoch =
    current.epoch ?? (move?.stage === 'prepare' ? move.since : findStartEpoch(current, events))
  const votes = moves.votes?.find((each) => each.epoch === epoch) ?? current.votes
  const steps = { ...current, epoch, votes }
  if (move === undefined) return addResult(steps, report, now)
  if (move.stage === 'back') return undefined
  if (move.stage !== 'prepare') return steps
  const stream = move.copies.find(({ node }) => node === steps.name)
  return { ...steps, before: others, streamedFraction: stream?.fraction ?? steps.streamedFraction }
}

function findNewJoin({ moves: { moves, intents } }: JoinReport): JoinSteps | undefined {
  const changes = [...moves.filter(({ stage }) => stage === 'prepare'), ...intents]
  const join = changes.find(({ what }) => what.startsWith(JOIN_LABEL))
  return join && { id: join.id, name: join.what.slice(JOIN_LABEL.length), before: [] }
}

function doViewsAgree(views: ViewCount | undefined): boolean {
  return views !== undefined && views.agreeing === views.up && views.up > views.voters / 2
}

/** A movement without rows may begin and end between two reports. */
function findStartEpoch(
  { id, pendingEpoch }: JoinSteps,
  events: readonly DisplayEvent[],
): number | undefined {
  if (pendingEpoch === undefined) return undefined
  const next = pendingEpoch + 1
  const change = events.find(({ event, epoch }) => event === 'ring.changed' && epoch === next)
  const ids = change?.['moves']
  return Array.isArray(ids) && ids.includes(id) ? next : undefined
}

function addResult(
  steps: JoinSteps,
  { status, moves }: JoinReport,
  now: number,
): JoinSteps | undefined {
  const joined = status.nodes.find(({ name, state }) => name === steps.name && state === 'normal')
  const owns = (joined && getShownShare(joined)) ?? 0
  if (owns === 0 || moves.moves.length > 0) return undefined
  const handedOver = measureFall(steps.before, status.nodes, getShownShare)
  const freed = measureFall(steps.before, status.nodes, ({ load }) => load)
  return { ...steps, result: steps.result ?? { at: now, owns, handedOver }, freed }
}

/** Returns the fraction by which a value's sum has fallen, over the nodes that had it both times. */
function measureFall(
  before: readonly NodeStatus[],
  after: readonly NodeStatus[],
  getValue: (node: NodeStatus) => number | null,
): number {
  const total = { before: 0, after: 0 }
  for (const node of before) {
    const later = after.find(({ hostId }) => hostId === node.hostId)
    const old = getValue(node)
    const value = later && getValue(later)
    if (!old || !value || node.state !== 'normal') continue
    total.before += old
    total.after += value
  }
  return total.before === 0 ? 0 : 1 - total.after / total.before
}
