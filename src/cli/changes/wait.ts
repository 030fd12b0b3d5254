/**
 * Implements `murmur wait`: polls an agent until one change has ended, or some nodes have reached a
 * state. Each poll stands alone, so the agent may restart in between.
 */
import { escapeText } from '../../base/text/escape-text.ts'
import { command, msg } from '../../base/text/message.ts'
import { toSentence } from '../../base/text/sentence.ts'
import type { ClusterResponse } from '../../client/api/change-schemas.ts'
import { abortableSleep } from '../../client/when-aborted.ts'
import { callAgent } from '../client/api.ts'
import { resolveTargetUrl } from '../client/target.ts'
import { runAbortable, type CommandContext } from '../command-context.ts'
import { codedFailure, CommandFailure, ReservedPortFailure, usageError } from '../failure.ts'
import { printResult } from '../queries/print-response.ts'
import type { QueryOptions } from '../query-options.ts'
import { describePendingWork, interruptedError } from './ring-wait.ts'
import { createWaitDisplay, type WaitDisplay } from './wait-display.ts'
import {
  awaitAll,
  awaitChange,
  awaitGone,
  awaitNormal,
  awaitStandby,
  type Goal,
  type Pending,
  type Reached,
} from './wait-goals.ts'

export interface WaitOptions extends QueryOptions {
  readonly normal?: readonly string[]
  readonly gone?: readonly string[]
  readonly standby?: readonly string[]
  /** In seconds. */
  readonly timeout: number
}

/** Polls slow down, because a movement may take hours. */
const FIRST_POLL_INTERVAL_MS = 50
const MAX_POLL_INTERVAL_MS = 1000

/** The errors of an agent that restarts or is overloaded, or of a proxy in front of it. */
const TRANSIENT_CODES: ReadonlySet<string> = new Set([
  'agent.absent',
  'agent.silent',
  'answer.strange',
  'api.closed',
  'api.full',
])

export async function runWait(
  id: string | undefined,
  options: WaitOptions,
  context: CommandContext,
): Promise<void> {
  const goal = selectGoal(id, options, context)
  const url = resolveTargetUrl(options.api, context)
  const { result, text } = await waitForGoal(url, goal, options.timeout, context)
  printResult(result, [escapeText(text)], options, context)
}

function selectGoal(
  id: string | undefined,
  { normal = [], gone = [], standby = [] }: WaitOptions,
  context: CommandContext,
): Goal {
  const given = [id === undefined ? [] : [id], normal, gone, standby].filter((it) => it.length > 0)
  if (given.length !== 1 || given.flat().includes(''))
    throw usageError(
      'Give exactly one of: the ID of a change, --normal NODE, --gone NODE, or --standby NODE.',
    )
  if (id !== undefined) return awaitChange(id)
  return awaitAll([
    ...normal.map(awaitNormal),
    ...gone.map((node) => awaitGone(node, context)),
    ...standby.map(awaitStandby),
  ])
}

/** @throws {CommandFailure} if the goal cannot be reached, after the timeout, or on Ctrl-C */
function waitForGoal(
  url: string,
  goal: Goal,
  timeoutSeconds: number,
  context: CommandContext,
): Promise<Reached> {
  const deadline = performance.now() + timeoutSeconds * 1000
  const display = createWaitDisplay(context)
  let clusterId: string | null = null
  const poll = async (signal: AbortSignal): Promise<Reached | Pending> => {
    const cluster = await callAgent(url, 'GET /v1/cluster', {}, { signal })
    clusterId ??= cluster.clusterId
    if (cluster.clusterId !== null && cluster.clusterId !== clusterId) throw otherRingError()
    const state = cluster.epoch === null ? NO_RING : await goal(url, cluster)
    if ('waitsFor' in state) await showProgress(url, cluster, state, display)
    return state
  }
  return runAbortable(context, async (stop) => {
    for (
      let ms = FIRST_POLL_INTERVAL_MS;
      !stop.aborted;
      ms = Math.min(2 * ms, MAX_POLL_INTERVAL_MS)
    ) {
      const state = await poll(stop).catch((error: unknown) => {
        if (!isTransient(error)) throw error
        if (!stop.aborted) display.note(`${error.toErrorObject().message} Retrying.`)
        return { waitsFor: error.message, failure: error }
      })
      if ('result' in state) return state
      const remainingMs = deadline - performance.now()
      if (remainingMs <= 0) throw state.failure ?? timeoutError(timeoutSeconds, state)
      await abortableSleep(Math.min(ms, remainingMs), stop)
    }
    throw interruptedError()
  }).finally(() => display.end())
}

const NO_RING: Pending = { waitsFor: 'the agent has no ring yet' }

function isTransient(error: unknown): error is CommandFailure {
  if (!(error instanceof CommandFailure) || error instanceof ReservedPortFailure) return false
  return TRANSIENT_CODES.has(error.toErrorObject().code)
}

/** Shows only the movements and requests that concern the goal. */
async function showProgress(
  url: string,
  cluster: ClusterResponse,
  { waitsFor, concerns }: Pending,
  display: WaitDisplay,
): Promise<void> {
  if (concerns === undefined) {
    display.note(`Waiting: ${waitsFor}.`)
    return
  }
  const all = await callAgent(url, 'GET /v1/moves', {})
  const moves = { ...all, moves: all.moves.filter(concerns), intents: all.intents.filter(concerns) }
  display.show({
    moves,
    cluster,
    pending: describePendingWork(moves, true) ?? `Waiting: ${waitsFor}.`,
  })
}

function timeoutError(seconds: number, { waitsFor }: Pending): CommandFailure {
  return codedFailure(
    'wait.timeout',
    toSentence(`Timed out after ${seconds} s: ${escapeText(waitsFor)}`),
    msg`Nothing was cancelled. Wait again, or see ${command('moves')}.`,
  )
}

function otherRingError(): CommandFailure {
  return codedFailure(
    'cluster.other',
    'The agent now belongs to another ring, or its ring was recovered.',
    msg`Check that with ${command('describecluster')} before you wait again.`,
  )
}
