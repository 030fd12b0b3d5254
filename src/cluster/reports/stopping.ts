/**
 * Decides whether a node can stop safely, by finding what the cluster could not do until the node
 * is back. Majorities are counted per datacenter, for LOCAL_QUORUM. A suspected member counts as
 * absent, and so does one that was suspected recently; otherwise a flapping member could be counted
 * at a lucky moment. A member that rejects writes, or whose database is not up, does not count as a
 * replica. A lock voter that has just restarted does not count for locks.
 */
import { at } from '../../base/assert.js'
import { grouped } from '../../base/grouped.js'
import { listed } from '../../base/listed.js'
import type { Millis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import type { Evidence, GossipView } from '../../gossip/view.js'
import { placed } from '../../ring/placement.js'
import { keptIn } from '../changes/copy-fact.js'
import { quietFor } from '../locks/times.js'
import { describe } from '../plan/stages.js'
import { footprintOf } from '../plan/footprint.js'
import { ringOf } from '../plan/layout.js'
import {
  majority,
  memberOf,
  votersOf,
  type RecordKeyspace,
  type RingRecord,
} from '../record/record.js'
import { muteOnLocks, refusing } from './findings-fact.js'
import { muteIn } from './lacking.js'
import type { RingView } from './ring-view.js'
import { servicesIn, type ServiceInstance } from './service-facts.js'

export interface Objection {
  readonly code:
    | 'service.last'
    | 'rows.unavailable'
    | 'ring.frozen'
    | 'locks.frozen'
    | 'movement.waits'
    | 'ring.founding'
  readonly what: string
}

/** How many node failures a ring tolerates, and which nodes it cannot lose. */
export interface Reserve {
  /** How many more nodes, whichever they are, may fail without the loss of a majority. */
  readonly mayFail: number
  /**
   * The nodes that must not stop, each with the reasons; bounded by the nodes of the ring record.
   */
  readonly needed: ReadonlyMap<HostId, readonly Objection[]>
}

/** What the responding agent has observed about the members in the last few minutes. */
export interface Lately {
  readonly now: number
  readonly evidence: (hostId: HostId) => readonly Evidence[]
  /** The responding agent's lock TTL, which the other agents are assumed to share. */
  readonly lockTtl: Millis
}

/**
 * A member counts as absent for this long after its last suspicion, which covers several rounds in
 * which it could be suspected again.
 */
const STEADY: Millis = 15_000

/** Returns the reasons why this node should not stop now. Empty if it is safe to stop. */
export function objectionsTo(
  view: GossipView,
  ring: RingView,
  lately?: Lately,
): readonly Objection[] {
  const record = ring.current?.record
  if (record === undefined) return founding(ring)
  return reserveOf(record, view, ring, lately).needed.get(view.self) ?? []
}

export function reserveOf(
  record: RingRecord,
  view: GossipView,
  ring: RingView,
  lately?: Lately,
): Reserve {
  const up = view.members.filter(
    ({ liveness, gone, hostId, self }) =>
      liveness === 'up' && gone === null && (self || isSteady(hostId, lately)),
  )
  const there = new Set(up.map(({ hostId }) => hostId))
  const mute = muteIn(ring)
  const ailing = ailingIn(view)
  const refuse = new Set([...refusing(view), ...mute, ...ailing.map(({ hostId }) => hostId)])
  const ailments = listed(ailing.map(({ name, node, state }) => `${name} on ${node} is ${state}`))
  const serving = new Set([...there].filter((hostId) => !refuse.has(hostId)))
  const voting = new Set([...there].filter((hostId) => !mute.has(hostId)))
  const heard = up.filter(({ since }) => !lately || lately.now - since >= quietFor(lately.lockTtl))
  const granting = new Set(heard.map(({ hostId }) => hostId).filter((id) => voting.has(id)))
  for (const hostId of muteOnLocks(view)) granting.delete(hostId)
  const parts = [
    ...record.keyspaces.map((keyspace) => rows(record, keyspace, serving, ailments)),
    votes(record, voting),
    locks(record, record.locks?.voters, granting),
    locks(record, record.locks?.before, granting),
    moving(record, serving),
    services(record, view, there),
  ]
  const needed = new Map<HostId, Objection[]>()
  for (const part of parts)
    for (const [hostId, reasons] of part.needed)
      needed.set(hostId, [...(needed.get(hostId) ?? []), ...reasons])
  const mayFail = parts.reduce((least, part) => Math.min(least, part.mayFail), Infinity)
  return { mayFail: Math.max(0, mayFail), needed }
}

/**
 * Returns the services that are not up on agents without the built-in store. On such agents, the
 * ring's data is held by those services.
 */
function ailingIn(view: GossipView): readonly ServiceInstance[] {
  const kept = keptIn(view)
  return servicesIn(view).filter(
    ({ state, hostId }) => state !== 'up' && state !== 'down' && kept.get(hostId) !== 'kv',
  )
}

function isSteady(hostId: HostId, lately: Lately | undefined): boolean {
  if (lately === undefined) return true
  const { evidence, now } = lately
  return evidence(hostId).every(({ kind, time }) => kind !== 'refuted' || now - time >= STEADY)
}

function founding({ pledged }: RingView): Objection[] {
  if (pledged === '') return []
  return [{ code: 'ring.founding', what: 'the bootstrap of the ring would have to wait for it' }]
}

/**
 * Finds the ranges that would lose their majority without one of their replicas, per datacenter.
 * @param ailments explains why some nodes that are up do not count
 */
function rows(
  record: RingRecord,
  { name, replication }: RecordKeyspace,
  there: ReadonlySet<HostId>,
  ailments: string,
): Reserve {
  const placement = placed(ringOf(record), replication)
  const { size, members } = placement.ring
  const isThere = Uint8Array.from(members, ({ id }) => (there.has(id) ? 1 : 0))
  const needed = new Map<HostId, Objection[]>()
  const group: number[] = []
  let mayFail = Infinity
  placement.quotas.forEach(({ dc }, quota) => {
    /** For each member, the number of ranges that would have no majority without it. */
    const short = new Uint32Array(members.length)
    for (let i = 0; i < size; i++) {
      group.length = placement.groupInto(group, i, quota)
      let spare = -majority(group.length)
      for (const member of group) spare += at(isThere, member)
      mayFail = Math.min(mayFail, spare)
      for (const member of group)
        if (spare < at(isThere, member)) short[member] = at(short, member) + 1
    }
    members.forEach(({ id }, member) => {
      const count = at(short, member)
      if (count === 0) return
      const ranges = `${count} of ${size} ranges of keyspace ${name} would have no quorum`
      const what = ranges + (dc === '' ? '' : ` in ${dc}`) + (ailments && `, while ${ailments}`)
      needed.set(id, [...(needed.get(id) ?? []), { code: 'rows.unavailable', what }])
    })
  })
  return { mayFail, needed }
}

/** @param able the members that are up and voting */
function votes(record: RingRecord, able: ReadonlySet<HostId>): Reserve {
  const voters = votersOf(record).map(({ hostId }) => hostId)
  const needed = majority(voters.length)
  const says = (left: number): Objection => ({
    code: 'ring.frozen',
    what: `the ring would have no quorum: ${left} of ${voters.length} voters left, ${needed} needed`,
  })
  const reserve = committee(record, voters, able, says)
  if (reserve.mayFail >= 0 || record.members.length < 2) return reserve
  // A restarted node serves no rows until a majority of the voters has confirmed that its disk is
  // not stale.
  const frozen: Objection = {
    code: 'ring.frozen',
    what: 'the ring has no quorum, and a restarted node serves no rows until the quorum is restored',
  }
  return { ...reserve, needed: new Map(record.members.map(({ hostId }) => [hostId, [frozen]])) }
}

/**
 * The lock voters also store Patroni's keys.
 *
 * @param voters the current lock voters, or the previous ones: new voters grant nothing until they
 *   have the state from a majority of those
 */
function locks(
  record: RingRecord,
  voters: readonly HostId[] = [],
  able: ReadonlySet<HostId>,
): Reserve {
  const says = (left: number): Objection => ({
    code: 'locks.frozen',
    what: `no lock could be granted: ${left} of ${voters.length} lock voters left, ${majority(voters.length)} needed`,
  })
  // `mayFail` covers only ranges and the ring, which can install new lock voters by removing the
  // failed ones.
  return { ...committee(record, voters, able, says), mayFail: Infinity }
}

/**
 * Finds the voters without which there would be no majority. A single-node ring is exempt, because
 * no other node depends on its vote.
 */
function committee(
  { members }: RingRecord,
  voters: readonly HostId[],
  able: ReadonlySet<HostId>,
  says: (left: number) => Objection,
): Reserve {
  const count = voters.filter((hostId) => able.has(hostId)).length
  const without = (hostId: HostId): number => count - (able.has(hostId) ? 1 : 0)
  const needed = majority(voters.length)
  const missed = voters.filter((hostId) => members.length > 1 && without(hostId) < needed)
  return {
    mayFail: count - needed,
    needed: new Map(missed.map((hostId) => [hostId, [says(without(hostId))]])),
  }
}

/**
 * Finds nodes that run the only healthy instance of a service that has several. A service that runs
 * nowhere else is expected to stop with its node.
 */
function services(record: RingRecord, view: GossipView, there: ReadonlySet<HostId>): Reserve {
  const needed = new Map<HostId, Objection[]>()
  // A member that was drained has left gossip, and comes back with its services.
  const members = view.members.map((each) =>
    memberOf(record, each.hostId) === undefined ? each : { ...each, gone: null },
  )
  for (const [name, instances] of grouped(servicesIn({ members }), (service) => service.name)) {
    const up = instances.filter(({ state, hostId }) => state === 'up' && there.has(hostId))
    const [hostId, ...more] = new Set(up.map((service) => service.hostId))
    const others = new Set(
      instances.filter((each) => each.hostId !== hostId).map(({ node }) => node),
    )
    if (hostId === undefined || more.length > 0 || others.size === 0) continue
    const what = `it runs the only healthy instance of ${name} (check ${listed([...others])})`
    needed.set(hostId, [...(needed.get(hostId) ?? []), { code: 'service.last', what }])
  }
  return { mayFail: Infinity, needed }
}

/**
 * Finds the nodes that a range movement needs. While it runs, requests also need a majority of the
 * new replicas.
 */
function moving(record: RingRecord, there: ReadonlySet<HostId>): Reserve {
  const needed = new Map<HostId, Objection[]>()
  let mayFail = Infinity
  for (const move of record.moves) {
    const { targets, olds, news } = footprintOf(record, move)
    for (const group of news) {
      const left = group.filter((hostId) => there.has(hostId))
      mayFail = Math.min(mayFail, left.length - majority(group.length))
    }
    const what = `a range movement (${describe(record, move)}) would have to wait for it`
    for (const hostId of new Set([...targets, ...olds.flat()]))
      needed.set(hostId, [...(needed.get(hostId) ?? []), { code: 'movement.waits', what }])
  }
  return { mayFail, needed }
}
