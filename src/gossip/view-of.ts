/** Builds the immutable view of the member table that the API, the CLI and tests read. */
import type { Millis } from '../base/machine.js'
import type { ClockView, GossipView, Liveness, MemberView } from './view.js'
import type { Counters } from './counters.js'
import type { Sync } from './dissemination/sync.js'
import type { Life } from './membership/life.js'
import type { Seeds } from './membership/seeds.js'
import type { Edges } from './probes/edges.js'
import type { Health } from './probes/health.js'
import type { RoundTrips } from './probes/round-trip.js'
import type { Clocks } from './table/clocks.js'
import type { RefusedMembers } from './table/refused-members.js'
import type { WallTime } from './table/wall-time.js'
import { NO_ROW, SELF, type Members, type RowNumber, type Table } from './table/members.js'
import { isGone, type MemberState } from './precedence.js'

/** Views of larger clusters omit the observers. */
const OBSERVERS_UP_TO = 64

interface Parts {
  readonly members: Members
  readonly life: Life
  readonly sync: Sync
  readonly health: Health
  readonly seeds: Seeds
  readonly counters: Counters
  readonly clocks: Clocks
  readonly refused: RefusedMembers
  readonly wall: WallTime
  readonly edges: Edges
  readonly trips: RoundTrips
}

export function viewOf(parts: Parts, cluster: string, now: Millis): GossipView {
  const { members, life, sync, health, seeds, counters } = parts
  const observers = members.present > OBSERVERS_UP_TO ? undefined : parts.edges.observers()
  const views: MemberView[] = []
  for (let row = SELF; row < members.end; row++) {
    if (members.has(row)) views.push(memberView(parts, row, observers?.get(row) ?? [], now))
  }
  views.sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
  return {
    cluster,
    self: members.identity(SELF).hostId,
    started: life.phase === 'running' || life.phase === 'ending',
    members: views,
    digest: members.digest,
    differing: sync.differingNow().map((row) => members.identity(row).hostId),
    health: health.score,
    clocks: clockViews(parts),
    seeds: seeds.views(),
    counters: counters.snapshot(),
  }
}

/** Lists skewed clocks and members rejected for their clock, each member at most once. */
function clockViews({ members, clocks, refused }: Parts): ClockView[] {
  const differing = clocks.views(members.identity(SELF))
  // Skip departed members. They send no more samples, so they would be reported even after their
  // clock was fixed.
  const isNamed = ({ hostId }: ClockView): boolean => {
    const row = members.rowOfHost(hostId)
    return !refused.has(hostId) && (row === NO_ROW || !isGone(members.state(row)))
  }
  const views = differing.filter(isNamed)
  for (const { hostId, name, generation } of refused.list) {
    const ahead = Math.round(generation * 1000 - clocks.time)
    views.push({ hostId, name, ahead, refused: true })
  }
  return views.sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
}

function memberView(
  parts: Parts,
  row: RowNumber,
  observers: readonly RowNumber[],
  now: Millis,
): MemberView {
  const { members, edges, trips, wall } = parts
  const { hostId, name, address, dc, rack, generation, tokenCount } = members.identity(row)
  const { liveness, gone, facts } = hostView(members, row)
  return {
    hostId,
    name,
    address,
    dc,
    rack,
    liveness,
    gone,
    generation,
    incarnation: members.incarnation(row),
    tokenCount,
    phi: edges.of(row)?.phi(now) ?? null,
    rtt: trips.of(row),
    since: wall.at(members.since(row)),
    version: members.version(row),
    facts,
    observers: observers.map((other) => members.identity(other).hostId),
    self: row === SELF,
  }
}

/** The part of a member's view that comes from the member table alone. */
export function hostView(table: Table, row: RowNumber) {
  const { hostId, name, address, dc, rack } = table.identity(row)
  const state = table.state(row)
  const gone = isGone(state) ? state : null
  const facts = table
    .facts(row)
    .flatMap(({ key, version, value }) => (value === null ? [] : [{ key, version, value }]))
  return { hostId, name, address, dc, rack, liveness: livenessOf(state), gone, facts }
}

function livenessOf(state: MemberState): Liveness {
  switch (state) {
    case 'alive':
      return 'up'
    case 'suspect':
      return 'suspect'
    case 'down':
    case 'left':
    case 'removed':
    case 'replaced':
      return 'down'
  }
}
