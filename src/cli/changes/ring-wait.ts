/**
 * Implements `--wait`: follows accepted changes until they end and the ring is stable. The ring is
 * stable when no range movement or change request is pending and all live nodes have the same ring
 * record.
 */
import * as v from 'valibot'
import { parsedJson } from '../../base/json.js'
import { shown } from '../../base/shown.js'
import type { AskedChanges, ChangeEnd } from '../../client/asked-changes.js'
import type { ClusterAnswer, MovesAnswer } from '../../client/change-answers.js'
import { itemOf, questionFor } from '../../client/question.js'
import { pause } from '../../client/when-aborted.js'
import { ask, isUnanswered, SILENT_LOOKS } from '../client/api.js'
import { follow } from '../client/follow.js'
import type { CommandContext } from '../command-context.js'
import { CommandFailure } from '../failure.js'
import { command, msg } from '../../base/message.js'

const PAUSE_MS = 250
/**
 * Bootstrap is considered failed after this many polls (60 s). The first ring record appears only
 * once all initial members have voted for it.
 */
const FOUNDING_LOOKS = 240

export interface SettledRing {
  readonly epoch: number
  readonly why: readonly string[]
}

interface Waiting {
  /**
   * With `done`, wait only until all live nodes know of these changes, even if other changes are
   * still in progress.
   */
  readonly until?: 'settled' | 'done'
  readonly pauseMs?: number
}

/**
 * Waits for changes to complete, and prints each new progress message to stderr.
 *
 * @param changes undefined to wait for the ring to be bootstrapped
 * @throws {CommandFailure} if a change has an unexpected outcome, if the agent stops responding
 *   first, or on Ctrl-C
 */
export async function settled(
  url: string,
  changes: AskedChanges | undefined,
  context: CommandContext,
  { until = 'settled', pauseMs = PAUSE_MS }: Waiting = {},
): Promise<SettledRing> {
  const stop = new AbortController()
  const forget = context.onStop(() => stop.abort())
  if (changes !== undefined) void hear(url, changes, stop.signal, pauseMs)
  let said = ''
  let silent = 0
  let looks = 0
  try {
    while (!stop.signal.aborted) {
      let moves: MovesAnswer
      let cluster: ClusterAnswer
      try {
        moves = await ask(url, 'GET /v1/moves', {})
        cluster = await ask(url, 'GET /v1/cluster', {})
      } catch (thrown) {
        if (!isUnanswered(thrown)) throw thrown
        if (++silent === SILENT_LOOKS) {
          // The agent of a decommissioned node exits after the ring record that completes the
          // change.
          const end = changes?.success
          if (end === undefined) throw thrown
          return end
        }
        await pause(pauseMs, stop.signal)
        continue
      }
      silent = 0
      changes?.look(moves)
      const failure = changes?.failure
      if (failure !== undefined) throw notDone(failure, changes?.before ?? 0)
      const { epoch, why, agreed } = cluster
      const end = changes === undefined ? { epoch: epoch ?? 0, why } : changes.success
      const isDone = until === 'done' && end !== undefined && end.epoch <= (epoch ?? 0)
      const waits = epoch === null ? undefined : whatFor(isDone ? NOTHING : moves, agreed)
      // If the two responses have different epochs, the newer ring record may have started a range
      // movement.
      const isSettled = waits === undefined && epoch !== null && epoch === moves.epoch
      if (isSettled && end !== undefined) return end
      if (epoch === null && ++looks >= FOUNDING_LOOKS) throw notFounded()
      if (waits !== undefined && waits !== said) context.err.write(`${shown(waits)}\n`)
      said = waits ?? said
      await pause(pauseMs, stop.signal)
    }
    throw new CommandFailure(
      msg`Stopped waiting. The change continues; follow it with ${command('moves')}.`,
    )
  } finally {
    forget()
    stop.abort()
  }
}

/** Feeds `changes` every ring record since the changes were requested. */
async function hear(
  url: string,
  changes: AskedChanges,
  stop: AbortSignal,
  pauseMs: number,
): Promise<void> {
  while (!stop.aborted && !changes.isCutOff) {
    const { path } = questionFor('GET /v1/watch', { from: changes.heard + 1 })
    try {
      const records = follow({ url, path, stop, pause: pauseMs })
      for await (const { kind, data } of records) {
        const record = v.safeParse(itemOf('GET /v1/watch'), parsedJson(data))
        if (kind === 'trimmed' || !record.success) changes.isCutOff = true
        else changes.hear(record.output)
      }
    } catch (thrown) {
      // Other errors are transient, such as an agent that is restarting or at its stream limit.
      if (thrown instanceof CommandFailure && thrown.code === 'history.trimmed')
        changes.isCutOff = true
    }
    await pause(pauseMs, stop)
  }
}

type UnderWay = Pick<MovesAnswer, 'moves' | 'intents' | 'frozen'>

const NOTHING: UnderWay = { moves: [], intents: [], frozen: false }

/** Describes what the ring is waiting for. Returns undefined if the ring is stable. */
function whatFor({ moves, intents, frozen }: UnderWay, agreed: boolean): string | undefined {
  if (frozen) return 'Blocked: the ring voters have no quorum.'
  const [move] = moves
  if (move !== undefined) {
    const others = moves.length === 1 ? '' : ` (and ${moves.length - 1} more)`
    const stage = STAGES.get(move.stage) ?? move.stage
    const detail = move.waitsFor === null ? '' : `, ${move.waitsFor}`
    return `${asCommand(move.what)}: ${stage}${detail}${others}`
  }
  const [intent] = intents
  if (intent !== undefined)
    return `${asCommand(intent.what) || 'request'} (${intent.id}): ${intent.why}`
  return agreed ? undefined : 'Waiting for all nodes to apply the new epoch.'
}

const STAGES = new Map([
  ['prepare', 'streaming to the new replicas'],
  ['read-new', 'switching reads to the new replicas'],
  ['back', 'rolling back'],
])

/** The API calls a decommission `leave`, which on the command line is a different command. */
function asCommand(what: string): string {
  return what.replace(/^leave /, 'decommission ')
}

function notFounded(): CommandFailure {
  return new CommandFailure(
    msg`The ring has not been bootstrapped yet. Run ${command('doctor')} to see why.`,
  )
}

/** @param before the epoch at which the change was requested */
function notDone({ outcome, epoch, why }: ChangeEnd, before: number): CommandFailure {
  if (outcome === 'withdrawn' && epoch === before)
    return new CommandFailure(
      msg`Nothing changed: the ring is still at epoch ${epoch}. It may already be in the requested
 state; otherwise ${command('doctor')} and --dry-run show what prevents the change.`,
    )
  const said =
    outcome === 'done'
      ? 'The change completed before it could be cancelled'
      : outcome === 'unknown'
        ? 'The outcome of the change is unknown'
        : 'The change was not applied'
  return new CommandFailure(
    msg`${said}: ${shown(why.join('; '))} (epoch ${epoch}). Run ${command('status')} to see the current ring.`,
  )
}
