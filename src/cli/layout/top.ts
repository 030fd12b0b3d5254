/**
 * `murmur top`: one sentence on the state with the next step, then the nodes, what moves and what is
 * locked, made for the room there is. The nodes give way last.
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

/** What is asked for beside the status. */
export interface TopAnswers {
  readonly doctor: DoctorAnswer
  readonly moves: Pick<MovesAnswer, 'moves' | 'intents'>
  /** The first thousand, by name. */
  readonly locks: readonly HeldLockAnswer[]
  /** Since when nodes are not up, in epoch milliseconds, by host id; of a few of them. */
  readonly since: readonly (readonly [hostId: string, since: number | null])[]
}

export interface TopLook extends Pick<NodesLook, 'order' | 'isReversed' | 'skipped'> {
  readonly seen: WatchedCluster
  readonly answers: TopAnswers | undefined
  /** The value of --api, which advised commands repeat. */
  readonly api?: string | undefined
  /** Epoch milliseconds. */
  readonly now: number
}

/** Most lines of what moves, and of locks. */
const SECTION = 5
/** Most locks in one answer of an agent. */
const PAGE = 1000

/** @param rows Infinity where nothing can be repainted: all is shown then, and no keys */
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
  // The heading, one node, and how many there are.
  const least = Math.max(3, Math.ceil(room / 2))
  const forNodes = Math.min(present(seen.status).length + 1, least)
  const rest = sections.slice(0, room - forNodes)
  const notes = notesOf(look)
  const nodes = nodeLines(seen.status, { ...look, notes }, room - rest.length, colours)
  const middle = [...nodes, ...rest]
  const blank = isLive ? Array.from({ length: Math.max(0, room - middle.length) }, () => '') : []
  return [...head, ...middle, ...blank, ...foot].map((line) => clip(line, columns))
}

/** What stands in place of the state while nobody answers: the last state may have been that all is well. */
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

/** The movements and intents, each with what it waits for on a line below. */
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
    // A copy that goes on is what a movement usually waits for.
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

/** By host id: for how long it has been away, what it copies, what is waited for there. */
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

/** What the keys do, the present order marked. */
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
