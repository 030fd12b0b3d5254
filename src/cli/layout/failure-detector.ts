/**
 * The output of `failuredetector`: a table for people, and nodetool's two columns for scripts.
 * Both show the phi that decides, which `gossip/detector/silence-estimate.ts` defines.
 */
import { at } from '../../base/assert.ts'
import { compareNatural } from '../../base/text/natural-order.ts'
import type { GossipMember, GossipTable } from '../../client/api/response-schemas.ts'
import { formatSeconds } from '../../gossip/detector/tolerated-silence.ts'
import type { Colours } from '../command-context.ts'
import { wrapParagraph } from '../terminal/clip.ts'
import { formatNameList } from './names.ts'
import { formatPhi } from './phi.ts'
import { formatTable } from './table.ts'
import { formatElapsed } from './time.ts'
import { formatWait } from './tolerated-silence.ts'

/** The values of phi that a watch has seen during each member's latest suspicion, by host ID. */
export type PhiTrails = ReadonlyMap<string, readonly number[]>

const BAR_WIDTH = 10
const MAX_TRAIL_LENGTH = 8
const DOWN_NOTE = 'A down member needs no monitor: it is marked up as soon as it is heard again.'
/** Rising phi comes first, so that a screen that cannot hold all members still shows it. */
const LIVENESS_ORDER = { suspect: 0, down: 1, up: 2 } as const

interface Column {
  readonly heading: string
  readonly isShown: boolean
  readonly formatCell: (member: GossipMember) => string
}

export function formatDetectorTable(
  table: GossipTable,
  width: number,
  colours: Colours,
  trails: PhiTrails = new Map(),
): string[] {
  const members = [...listOthers(table), ...table.members.filter(isStoppedRingMember)].sort(
    (a, b) =>
      LIVENESS_ORDER[a.liveness] - LIVENESS_ORDER[b.liveness] || compareNatural(a.name, b.name),
  )
  const hasMonitors = members.some(({ observers }) => observers.length > 0)
  const columns = declareColumns(table, colours, hasMonitors).filter(({ isShown }) => isShown)
  const notes = [
    ...members.flatMap((member) => describeTrail(member, trails.get(member.hostId))),
    ...formatDetectorNotes(table),
    ...(hasMonitors && members.some(({ liveness }) => liveness === 'down') ? [DOWN_NOTE] : []),
  ]
  return [
    ...wrapParagraph(formatIntroduction(table), width),
    '',
    ...formatTable([
      columns.map(({ heading }) => heading),
      ...members.map((member) => columns.map(({ formatCell }) => formatCell(member))),
    ]),
    ...(notes.length > 0 ? [''] : []),
    ...notes.flatMap((note) => wrapParagraph(note, width)),
  ]
}

function declareColumns(table: GossipTable, colours: Colours, hasMonitors: boolean): Column[] {
  const { phiThreshold } = table
  const names = new Map(table.members.map(({ hostId, name }) => [hostId, name]))
  const paint = { up: colours.green, suspect: colours.yellow, down: colours.red }
  return [
    { heading: 'Member', isShown: true, formatCell: ({ name }) => name },
    { heading: 'State', isShown: true, formatCell: ({ liveness }) => paint[liveness](liveness) },
    {
      heading: 'Last heard',
      isShown: true,
      formatCell: ({ silence }) =>
        silence === undefined ? 'not yet' : `${formatElapsed(silence)} ago`,
    },
    { heading: 'Phi', isShown: true, formatCell: (member) => formatPhiCell(member, phiThreshold) },
    {
      heading: 'Monitored by',
      isShown: hasMonitors,
      formatCell: ({ liveness, observers }) =>
        formatNameList(observers.flatMap((hostId) => names.get(hostId) ?? [])) ||
        (liveness === 'down' ? '-' : 'nobody'),
    },
  ]
}

function formatIntroduction({ members, phiThreshold, toleratedSilence }: GossipTable): string {
  const self = members.find((member) => member.self)?.name ?? 'this agent'
  const usualWait =
    toleratedSilence === undefined
      ? ''
      : `, normally after ${formatSeconds(toleratedSilence.total)}`
  return `As seen by ${self}. Phi is 0 until a silent member is suspected. It then rises, and at ${phiThreshold} the member is marked down${usualWait}.`
}

/** `[####......] 3.1 of 8`. */
function formatPhiCell(member: GossipMember, threshold: number): string {
  const { liveness, phi } = member
  if (isStoppedRingMember(member)) return 'stopped'
  if (liveness === 'down') return 'marked down'
  // An agent reports no phi for a member that it neither monitors nor suspects.
  const value = phi ?? 0
  const filled = Math.min(BAR_WIDTH, Math.ceil((value / threshold) * BAR_WIDTH))
  return `[${'#'.repeat(filled).padEnd(BAR_WIDTH, '.')}] ${formatPhi(value)} of ${threshold}`
}

/** Adds the phi of each suspect to its trail. A member that is up again has no trail. */
export function extendTrails(trails: PhiTrails, table: GossipTable): PhiTrails {
  return new Map(
    listOthers(table).flatMap(({ hostId, liveness, phi }) => {
      const trail = trails.get(hostId) ?? []
      const kept = liveness === 'suspect' && phi !== null ? appendToTrail(trail, phi) : trail
      return liveness === 'up' || kept.length === 0 ? [] : [[hostId, kept] as const]
    }),
  )
}

/** A full trail loses the value whose neighbours are closest, so that it spans the whole rise. */
function appendToTrail(trail: readonly number[], phi: number): number[] {
  const values = [...trail, phi]
  if (values.length <= MAX_TRAIL_LENGTH) return values
  const gaps = values.slice(2).map((next, i) => next - at(values, i))
  return values.toSpliced(gaps.indexOf(Math.min(...gaps)) + 1, 1)
}

function describeTrail({ name, liveness }: GossipMember, trail: readonly number[] = []): string[] {
  if (trail.length === 0) return []
  const steps = [...trail.map(formatPhi), ...(liveness === 'down' ? ['down'] : [])]
  return [`Phi of ${name} so far: ${steps.join(' > ')}`]
}

/** One line for each other node. Phi is `?` for nodes that this agent does not monitor. */
export function formatNodetoolFailureDetector(table: GossipTable): string[] {
  const line = (endpoint: string, phi: string): string =>
    `${endpoint.padStart(10)},${phi.padStart(16)}`
  return [
    line('Endpoint', 'Phi'),
    ...listOthers(table).map(({ address, phi }) =>
      line(address, phi === null ? '?' : phi.toFixed(8)),
    ),
  ]
}

/** Names what lengthens the wait for all members, and each that is down, suspected or irregular. */
export function formatDetectorNotes(table: GossipTable): string[] {
  return [...describeSharedWait(table), ...listOthers(table).flatMap(describeMember)]
}

function describeSharedWait({ toleratedSilence }: GossipTable): string[] {
  if (toleratedSilence === undefined) return []
  const { overload, health, acceptablePause } = toleratedSilence
  if (overload + health + acceptablePause === 0) return []
  return [
    `Every wait is longer now. A regular member would be marked down ${formatWait(toleratedSilence)}.`,
  ]
}

function describeMember(member: GossipMember): string[] {
  const { name, liveness, downReason, toleratedSilence } = member
  if (liveness === 'down') return [`${name} is down${downReason ? `: ${downReason}` : ''}.`]
  if (toleratedSilence === undefined) return []
  const wait = formatWait(toleratedSilence)
  return [
    liveness === 'suspect'
      ? `${name} is suspected, and will be marked down ${wait}.`
      : `${name} has been irregular, and would be marked down ${wait}.`,
  ]
}

/** Such a member has left gossip, but `status` shows it as down. */
function isStoppedRingMember({ self, gone, status }: GossipMember): boolean {
  return !self && gone === 'left' && (status?.state ?? 'left') !== 'left'
}

/** The other members that have not gone, by address. */
function listOthers({ members }: GossipTable): GossipMember[] {
  return members
    .filter(({ self, gone }) => !self && gone === null)
    .sort((a, b) => compareNatural(a.address, b.address))
}
