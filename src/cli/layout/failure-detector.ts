/**
 * The output of `failuredetector`: a table for people, and nodetool's two columns for scripts.
 * Both show the phi that decides, which `gossip/detector/suspicions.ts` defines.
 */
import { at } from '../../base/assert.js'
import { compareNatural } from '../../base/natural-order.js'
import type { GossipMember, GossipTable } from '../../client/response-schemas.js'
import type { Colours } from '../command-context.js'
import { wrapParagraph } from '../terminal/clip.js'
import { formatNameList } from './names.js'
import { formatPhi } from './phi.js'
import { formatTable } from './table.js'
import { formatElapsed } from './time.js'

/** The values of phi that a watch has seen during each member's latest suspicion, by host ID. */
export type PhiTrails = ReadonlyMap<string, readonly number[]>

const BAR_WIDTH = 10
const MAX_TRAIL_LENGTH = 8
const DOWN_NOTE = 'A down member needs no monitor: it is marked up as soon as it is heard again.'
/** Rising phi comes first, so that a screen that cannot hold all members still shows it. */
const LIVENESS_ORDER = { suspect: 0, down: 1, up: 2 } as const

export function formatDetectorTable(
  table: GossipTable,
  columns: number,
  colours: Colours,
  trails: PhiTrails = new Map(),
): string[] {
  const { phiThreshold } = table
  const names = new Map(table.members.map(({ hostId, name }) => [hostId, name]))
  const members = [...listOthers(table), ...table.members.filter(isStoppedRingMember)].sort(
    (a, b) =>
      LIVENESS_ORDER[a.liveness] - LIVENESS_ORDER[b.liveness] || compareNatural(a.name, b.name),
  )
  const hasMonitors = members.some(({ observers = [] }) => observers.length > 0)
  // Agents before 0.5.0 report neither their threshold nor when they last heard from a member.
  const hasSilences = phiThreshold !== undefined
  const paint = { up: colours.green, suspect: colours.yellow, down: colours.red }
  const rows = members.map((member) => {
    const { name, liveness, silence, observers = [] } = member
    const monitors = formatNameList(observers.flatMap((hostId) => names.get(hostId) ?? []))
    const lastHeard = silence === undefined ? 'not yet' : `${formatElapsed(silence)} ago`
    return [
      name,
      paint[liveness](liveness),
      ...(hasSilences ? [lastHeard] : []),
      formatPhiCell(member, phiThreshold),
      ...(hasMonitors ? [monitors || (liveness === 'down' ? '-' : 'nobody')] : []),
    ]
  })
  const self = table.members.find((member) => member.self)?.name ?? 'this agent'
  const limit = phiThreshold === undefined ? 'the threshold' : `${phiThreshold}`
  const notes = [
    `As seen by ${self}. Phi is 0 until a silent member is suspected. It then rises, and at ${limit} the member is marked down.`,
    ...members.flatMap((member) => describeTrail(member, trails.get(member.hostId))),
    ...formatDetectorNotes(table),
    ...(hasMonitors && members.some(({ liveness }) => liveness === 'down') ? [DOWN_NOTE] : []),
  ]
  const headings = [
    'Member',
    'State',
    ...(hasSilences ? ['Last heard'] : []),
    'Phi',
    ...(hasMonitors ? ['Monitored by'] : []),
  ]
  return [
    ...notes.slice(0, 1).flatMap((note) => wrapParagraph(note, columns)),
    '',
    ...formatTable([headings, ...rows]),
    ...(notes.length > 1 ? [''] : []),
    ...notes.slice(1).flatMap((note) => wrapParagraph(note, columns)),
  ]
}

/** `[####......] 3.1 of 8`. Agents before 0.5.0 do not report their threshold. */
function formatPhiCell(member: GossipMember, threshold: number | undefined): string {
  const { liveness, phi } = member
  if (isStoppedRingMember(member)) return 'stopped'
  if (liveness === 'down') return 'marked down'
  // An agent reports no phi for a member that it neither monitors nor suspects.
  const value = phi ?? 0
  if (threshold === undefined) return formatPhi(value)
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

/** One line for each node that is down, suspected, or tolerated for longer than the others. */
export function formatDetectorNotes(table: GossipTable): string[] {
  return listOthers(table).flatMap(({ name, liveness, downReason, extraTolerance }) => {
    if (liveness === 'down') return [`${name} is down${downReason ? `: ${downReason}` : ''}.`]
    if (liveness === 'suspect')
      return [`${name} is suspected, and will be marked down if its phi reaches the threshold.`]
    if (extraTolerance === undefined) return []
    const seconds = (extraTolerance / 1000).toFixed(1)
    return [`${name} has been irregular, and may be silent for ${seconds} s longer than others.`]
  })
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
