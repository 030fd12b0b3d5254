/**
 * Renders `murmur top`: a headline with the next step, then the nodes, ring changes and locks,
 * fitted to the terminal. The node table is the last to be cut.
 */
import { command, joinMessages, msg, renderMessage, type MessageStyle } from '../../base/message.js'
import { formatBytes, formatSeconds } from '../../base/quantity.js'
import type { DoctorAnswer, MovesAnswer } from '../../client/change-answers.js'
import type { HeldLockAnswer } from '../../client/lock-answers.js'
import { styleFor } from '../client/typed-here.js'
import type { Colours } from '../command-context.js'
import { clip, wrap } from '../terminal/clip.js'
import { headlineOf, neededText, reserveText } from './headline.js'
import { nodeLines, ORDERS, present, type NodesLook } from './top-nodes.js'
import { trimmedLines } from './table.js'
import { clockTime } from './time.js'
import type { WatchedCluster } from './watching.js'

/** The data that is fetched in addition to the status. */
export interface TopAnswers {
  readonly doctor: DoctorAnswer
  readonly moves: Pick<MovesAnswer, 'moves' | 'intents'>
  /** The first 1,000 locks in name order. */
  readonly locks: readonly HeldLockAnswer[]
  /** For a few of the nodes that are not up: since when, in epoch milliseconds. */
  readonly since: readonly (readonly [hostId: string, since: number | null])[]
}

export interface TopLook extends Pick<NodesLook, 'order' | 'isReversed' | 'skipped'> {
  readonly seen: WatchedCluster
  readonly answers: TopAnswers | undefined
  /** The value of --api, to include in suggested commands. */
  readonly api?: string | undefined
  /** Epoch milliseconds. */
  readonly now: number
}

/** Maximum lines in each of the sections on ring changes and locks. */
const SECTION = 5
/** Maximum number of locks in one response. */
const PAGE = 1000

/**
 * @param rows Infinity if the output cannot be redrawn. Everything is then shown, without the key
 *   help.
 */
export function topLines(look: TopLook, columns: number, rows: number, colours: Colours): string[] {
  const { seen, answers } = look
  if (seen.status === undefined || answers === undefined) return [seen.trouble ?? 'Connecting ...']
  const up = seen.status.nodes.filter(({ liveness }) => liveness === 'up').length
  const size = present(seen.status).length
  const says =
    outdated(seen, colours) ?? stateLines(answers, { up, size }, colours, styleFor(look.api))
  const state = says.flatMap((line) => wrap(line, columns))
  const head = [...state.slice(0, Math.ceil(rows / 3)), summary(look, colours), '']
  const isLive = rows !== Infinity
  const foot = isLive ? ['', keysLine(look, colours)] : []
  const most = isLive ? SECTION : Infinity
  const sections = [
    ...moveLines(answers.moves, most, colours),
    ...lockLines(answers, look.now, most, colours),
  ]
  const room = Math.max(rows - head.length - foot.length, 3)
  // Three rows hold the heading, one node and the node count.
  const least = Math.max(3, Math.ceil(room / 2))
  const forNodes = Math.min(present(seen.status).length + 1, least)
  const rest = sections.slice(0, room - forNodes)
  const notes = notesOf(look)
  const nodes = nodeLines(seen.status, { ...look, notes }, room - rest.length, colours)
  const middle = [...nodes, ...rest]
  const blank = isLive ? Array.from({ length: Math.max(0, room - middle.length) }, () => '') : []
  return [...head, ...middle, ...blank, ...foot].map((line) => clip(line, columns))
}

/**
 * Replaces the headline while no agent responds, since a stale headline might claim that all is
 * well.
 */
function outdated({ trouble, from }: WatchedCluster, colours: Colours): string[] | undefined {
  if (trouble === undefined) return undefined
  return [
    colours.red(`Out of date: ${trouble.replace(/\.$/, '')}.`),
    msg`This is the last state from ${from}. To ask another agent, run ${command('top --api HOST')}.`
      .text,
  ]
}

/** The main problem with its impact and first step, and the fault tolerance of the cluster. */
function stateLines(
  { doctor, moves }: TopAnswers,
  { up, size }: Readonly<Record<'up' | 'size', number>>,
  colours: Colours,
  style: MessageStyle,
): string[] {
  const { says, impact, steps, code, grave, findings } = headlineOf(doctor, moves, style)
  const paint = grave ? colours.red : code === '' ? colours.green : colours.yellow
  const hasMore = steps.length > 1 || doctor.findings.length > findings.length
  const more = hasMore ? msg`Run ${command('doctor')} for details.` : ''
  const action = renderMessage(joinMessages([steps[0] ?? '', more]), style)
  const reserve = `${reserveText(doctor, size, style)} ${neededText(doctor, up, style)}`
  return [paint(`${says} ${impact}`.trim()), action, reserve.trim()].filter((line) => line !== '')
}

function summary({ seen }: TopLook, colours: Colours): string {
  const { status, from, trouble } = seen
  if (status === undefined) return ''
  const nodes = present(status)
  const counts = (['up', 'suspect', 'down'] as const)
    .map(
      (liveness) => [nodes.filter((node) => node.liveness === liveness).length, liveness] as const,
    )
    .filter(([count, liveness]) => count > 0 || liveness === 'up')
    .map(([count, liveness]) => `${count} ${liveness}`)
  const ring = status.epoch === null ? 'no ring' : `epoch ${status.epoch}`
  const seenBy = trouble === undefined ? 'as seen by' : 'as last seen by'
  return colours.dim(`${status.cluster}, ${ring}, ${seenBy} ${from}: ${counts.join(', ')}`)
}

/** Lists range movements and pending change requests, each followed by what it is waiting for. */
function moveLines(moves: TopAnswers['moves'], most: number, colours: Colours): string[] {
  const rows = moves.moves.map(({ id, what, copies }) => {
    if (copies.length === 0) return [id, what]
    const fraction = copies.reduce((sum, copy) => sum + copy.fraction, 0) / copies.length
    const bytes = copies.reduce((sum, { bytesLeft }) => sum + (bytesLeft ?? 0), 0)
    const seconds = Math.max(...copies.map(({ secondsLeft }) => secondsLeft ?? 0))
    const left = `${formatBytes(bytes)}, about ${formatSeconds(seconds)} left`
    return [id, what, `${(fraction * 100).toFixed(0)}%`, bytes === 0 ? '' : left]
  })
  const waits = moves.moves.map(({ copies, waitsFor }) => {
    const stuck = copies.flatMap((copy) => copy.waitsFor)
    if (stuck.length > 0) return `waiting for ${stuck.join('; ')}`
    // Waiting for a stream that is making progress is normal, so it is not shown.
    return copies.length > 0 ? null : waitsFor
  })
  const intents = moves.intents.map(({ id, what }) => [id, what])
  const reasons = [...waits, ...moves.intents.map(({ why }) => why)]
  const lines = trimmedLines([...rows, ...intents]).flatMap((line, i) => {
    const why = reasons[i] ?? null
    return why === null ? [line] : [line, `  ${why}`]
  })
  return section(`Ring changes: ${reasons.length}`, lines, most, colours)
}

function lockLines({ locks }: TopAnswers, now: number, most: number, colours: Colours): string[] {
  const rows = locks.map(({ name, holder, since, waiting, note }) => {
    const waits = waiting === 0 ? '' : `${waiting} waiting`
    return [
      name,
      holder.name,
      `for ${formatSeconds((now - Date.parse(since)) / 1000)}`,
      waits,
      note,
    ]
  })
  const count = `${rows.length}${rows.length === PAGE ? ' or more' : ''}`
  return section(`Locks: ${count}`, trimmedLines(rows), most, colours)
}

/**
 * Returns a note per host ID: how long the node has not been up, its streaming progress, or what is
 * pending on it.
 */
function notesOf({ seen, answers, now }: TopLook): ReadonlyMap<string, string> {
  const notes = new Map<string, string[]>()
  const add = (hostId: string, note: string): void => {
    notes.set(hostId, [...(notes.get(hostId) ?? []), note])
  }
  for (const [hostId, since] of answers?.since ?? [])
    if (since !== null) add(hostId, `for ${formatSeconds((now - since) / 1000)}`)
  for (const { copies } of answers?.moves.moves ?? [])
    for (const { hostId = '', fraction } of copies)
      add(hostId, `streaming, ${(fraction * 100).toFixed(0)}%`)
  for (const { hostId, for: reason } of seen.status?.waitingFor ?? [])
    if (!notes.has(hostId)) add(hostId, `pending: ${reason}`)
  return new Map([...notes].map(([hostId, all]) => [hostId, all.join(', ')]))
}

/** Lists the key bindings, with the current sort order highlighted. */
function keysLine({ order, isReversed, now }: TopLook, colours: Colours): string {
  const orders = Object.entries(ORDERS).map(([key, { name }]) => {
    const text = `${key} ${name}`
    return key === order ? colours.inverse(` ${text}${isReversed ? ' \u2191' : ''} `) : text
  })
  return `Sort: ${orders.join('  ')}   \u2191\u2193 scroll   q quit   ${clockTime(now).slice(0, 8)}`
}

function section(
  title: string,
  lines: readonly string[],
  most: number,
  colours: Colours,
): string[] {
  return lines.length === 0 ? [] : ['', colours.dim(title), ...lines.slice(0, most)]
}
