/**
 * Implements `--wait`: follows accepted changes until they end and the ring is stable. The ring is
 * stable when no range movement or change request is pending and all live nodes have the same ring
 * record.
 */
import { decodeChangeLabel, toCommandLabel } from '../../base/text/change-labels.ts'
import * as v from 'valibot'
import { tryParseJson } from '../../base/wire/json.ts'
import { escapeText } from '../../base/text/escape-text.ts'
import type { ChangeTracker, ChangeResult } from '../../client/change-tracker.ts'
import type { ClusterResponse, MovesResponse } from '../../client/api/change-schemas.ts'
import { getStreamItemSchema, buildHttpRequest } from '../../client/api/route-types.ts'
import { abortableSleep } from '../../client/when-aborted.ts'
import { callAgent, isAgentUnavailable, MAX_FAILED_POLLS } from '../client/api.ts'
import { followAgent } from '../client/follow.ts'
import type { CommandContext } from '../command-context.ts'
import { codedFailure, CommandFailure } from '../failure.ts'
import { command, msg } from '../../base/text/message.ts'
import { createWaitDisplay } from './wait-display.ts'

const POLL_INTERVAL_MS = 250
/**
 * Bootstrap is considered failed after this many polls (60 s). The first ring record appears only
 * once all initial members have voted for it.
 */
const MAX_BOOTSTRAP_POLLS = 240

export interface StableRing {
  readonly epoch: number
  readonly why: readonly string[]
}

interface RingWaitOptions {
  /**
   * With `done`, wait only until all live nodes know of these changes, even if other changes are
   * still in progress.
   */
  readonly until?: 'settled' | 'done'
  readonly pollIntervalMs?: number
}

interface AgentReport {
  readonly kind: 'report'
  readonly moves: MovesResponse
  readonly cluster: ClusterResponse
}

interface AgentUnavailable {
  readonly kind: 'unavailable'
  readonly error: unknown
}

type RingState =
  | { readonly kind: 'not-bootstrapped' }
  /** `progress` describes the pending work, if the agent reports any. */
  | { readonly kind: 'changing'; readonly progress: string | undefined }
  | { readonly kind: 'stable'; readonly ring: StableRing }

/**
 * Waits for changes to complete, and shows their progress on stderr.
 *
 * @param changes undefined to wait only until a ring exists and is stable
 * @throws {CommandFailure} if a change has an unexpected outcome, if the agent stops responding
 *   first, or on Ctrl-C
 */
export async function waitForRing(
  url: string,
  changes: ChangeTracker | undefined,
  context: CommandContext,
  { until = 'settled', pollIntervalMs = POLL_INTERVAL_MS }: RingWaitOptions = {},
): Promise<StableRing> {
  const stop = new AbortController()
  const removeStopHandler = context.onStop(() => stop.abort())
  if (changes !== undefined) void followRingRecords(url, changes, stop.signal, pollIntervalMs)
  const display = createWaitDisplay(context)
  let failedPolls = 0
  let pollsWithoutRing = 0
  try {
    while (!stop.signal.aborted) {
      const poll = await pollAgent(url)
      if (poll.kind === 'unavailable') {
        if (++failedPolls === MAX_FAILED_POLLS) return getResultAfterExit(changes, poll.error)
      } else {
        failedPolls = 0
        changes?.handlePoll(poll.moves)
        const state = assessRing(poll, changes, until)
        if (state.kind === 'stable') return state.ring
        if (state.kind === 'changing') display.show({ ...poll, pending: state.progress })
        else if (++pollsWithoutRing >= MAX_BOOTSTRAP_POLLS) throw notBootstrappedError()
      }
      await abortableSleep(pollIntervalMs, stop.signal)
    }
    throw interruptedError()
  } finally {
    display.end()
    removeStopHandler()
    stop.abort()
  }
}

async function pollAgent(url: string): Promise<AgentReport | AgentUnavailable> {
  try {
    const moves = await callAgent(url, 'GET /v1/moves', {})
    const cluster = await callAgent(url, 'GET /v1/cluster', {})
    return { kind: 'report', moves, cluster }
  } catch (error) {
    if (!isAgentUnavailable(error)) throw error
    return { kind: 'unavailable', error }
  }
}

/**
 * The agent of a decommissioned node exits after the ring record that completes the change.
 * @throws `error` unless the changes are known to have succeeded
 */
function getResultAfterExit(changes: ChangeTracker | undefined, error: unknown): StableRing {
  const result = changes?.success
  if (result === undefined) throw error
  return result
}

/** @throws {CommandFailure} if a change has an unexpected outcome */
function assessRing(
  { moves, cluster: { epoch, why, agreed } }: AgentReport,
  changes: ChangeTracker | undefined,
  until: RingWaitOptions['until'],
): RingState {
  if (changes?.failure !== undefined) throw changeFailedError(changes.failure, changes.initialEpoch)
  if (epoch === null) return { kind: 'not-bootstrapped' }
  const result = changes === undefined ? { epoch, why } : changes.success
  const ignoresOtherChanges = until === 'done' && result !== undefined && result.epoch <= epoch
  const progress = describePendingWork(ignoresOtherChanges ? NO_PENDING_WORK : moves, agreed)
  // If the two responses have different epochs, the newer ring record may have started a range
  // movement.
  const isStable = progress === undefined && epoch === moves.epoch
  if (isStable && result !== undefined) return { kind: 'stable', ring: result }
  return { kind: 'changing', progress }
}

/** Feeds `changes` every ring record since the changes were requested. */
async function followRingRecords(
  url: string,
  changes: ChangeTracker,
  stop: AbortSignal,
  pollIntervalMs: number,
): Promise<void> {
  while (!stop.aborted && !changes.isHistoryTrimmed) {
    const { path } = buildHttpRequest('GET /v1/watch', { from: changes.lastSeenEpoch + 1 })
    try {
      const records = followAgent({ url, path, stop, reconnectDelayMs: pollIntervalMs })
      for await (const { kind, data } of records) {
        const record = v.safeParse(getStreamItemSchema('GET /v1/watch'), tryParseJson(data))
        if (kind === 'trimmed' || !record.success) changes.isHistoryTrimmed = true
        else changes.handleRecord(record.output)
      }
    } catch (error) {
      // Other errors are transient, such as an agent that is restarting or at its stream limit.
      if (error instanceof CommandFailure && error.code === 'history.trimmed')
        changes.isHistoryTrimmed = true
    }
    await abortableSleep(pollIntervalMs, stop)
  }
}

type PendingWork = Pick<MovesResponse, 'moves' | 'intents' | 'frozen'>

const NO_PENDING_WORK: PendingWork = { moves: [], intents: [], frozen: false }

/** Describes what the ring is waiting for. Returns undefined if the ring is stable. */
export function describePendingWork(
  { moves, intents, frozen }: PendingWork,
  agreed: boolean,
): string | undefined {
  if (frozen) return 'Blocked: the ring voters have no quorum.'
  const [move] = moves
  if (move !== undefined) {
    const others = moves.length === 1 ? '' : ` (and ${moves.length - 1} more)`
    const stage = STAGE_DESCRIPTIONS.get(move.stage) ?? move.stage
    const detail = move.waitsFor === null ? '' : `, ${move.waitsFor}`
    return `${toCommandLabel(move.what)}: ${stage}${detail}${others}`
  }
  // A request has advice only if it cannot start until an operator acts.
  const intent = intents.find(({ next }) => next !== undefined) ?? intents[0]
  if (intent === undefined)
    return agreed ? undefined : 'Waiting for all nodes to apply the new epoch.'
  const { id, what, why, next } = intent
  const waiting = `${toCommandLabel(what) || 'request'} (${id}) is waiting to start: ${why}`
  if (next === undefined) return waiting
  return awaitsStandbyAgent(intent)
    ? msg`${waiting}. If that stays so, withdraw it with ${command('cancel', id)}.`.text
    : msg`${waiting}. Run ${command('doctor')} to see what to do.`.text
}

/**
 * Whether a request is an exchange whose standby agent is down. Only that is safe to cancel without
 * knowing more: any other request may be another operator's response to an outage.
 */
function awaitsStandbyAgent({ what, steps = [] }: MovesResponse['intents'][number]): boolean {
  const isSuccessor = (name: string): boolean => name === decodeChangeLabel(what).successor
  return steps.some((step) => v.is(StartStep, step) && step.nodes.some(isSuccessor))
}

const StartStep = v.object({ do: v.literal('start'), nodes: v.array(v.string()) })

const STAGE_DESCRIPTIONS = new Map([
  ['prepare', 'streaming to the new replicas'],
  ['read-new', 'switching reads to the new replicas'],
  ['back', 'rolling back'],
])

export function interruptedError(): CommandFailure {
  const next = msg`The change continues; follow it with ${command('moves')}.`
  return codedFailure('wait.interrupted', 'Stopped waiting.', next)
}

function notBootstrappedError(): CommandFailure {
  const next = msg`Run ${command('doctor')} to see why.`
  return codedFailure('wait.timeout', 'The ring has not been bootstrapped yet.', next)
}

/** The outcomes `done` and `void` are failures only for a cancellation that came too late. */
const FAILURE_CODES: Readonly<Record<ChangeResult['outcome'], string>> = {
  done: 'change.refused',
  void: 'change.refused',
  refused: 'change.refused',
  cancelled: 'change.cancelled',
  withdrawn: 'change.cancelled',
  unknown: 'change.unknown',
}

/** @param initialEpoch the epoch at which the change was requested */
function changeFailedError(
  { outcome, epoch, why }: ChangeResult,
  initialEpoch: number,
): CommandFailure {
  if (outcome === 'withdrawn' && epoch === initialEpoch)
    return codedFailure(
      FAILURE_CODES[outcome],
      `Nothing changed: the ring is still at epoch ${epoch}.`,
      msg`It may already be in the requested
 state; otherwise ${command('doctor')} and --dry-run show what prevents the change.`,
    )
  const summary = summarizeFailure(outcome)
  return codedFailure(
    FAILURE_CODES[outcome],
    `${summary}: ${escapeText(why.join('; '))} (epoch ${epoch}).`,
    msg`Run ${command('status')} to see the current ring.`,
  )
}

function summarizeFailure(outcome: ChangeResult['outcome']): string {
  if (outcome === 'done') return 'The change completed before it could be cancelled'
  if (outcome === 'unknown') return 'The outcome of the change is unknown'
  return 'The change was not applied'
}
