/** How far the replicas of each keyspace are proved equal, and which nodes lack writes. */
import type { Millis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import type { GossipView, MemberView } from '../../gossip/view.js'
import { keyspaceLabelled, labelOf, memberOf, nameIn, type RingRecord } from '../record/record.js'
import { hasFeature } from '../record/features.js'
import { CURRENT_FACT, readCurrentFact } from './current-fact.js'
import type { Proof } from './proof.js'
import { PROOFS, readRepairFact, REPAIR_FACT } from './repair-fact.js'

/** How far a keyspace is proved equal: as far as the node whose copies are proved least. */
export interface ProvedKeyspace {
  readonly keyspace: string
  /** Writes up to this time, in epoch ms, are equal on all replicas; null: not all was compared yet. */
  readonly provedTo: Millis | null
  /** Since when a first proof has been missing, in epoch ms. */
  readonly since: Millis
  /** Tombstones that the replicas still keep, counted on each. */
  readonly marks: number
  /** Names of the nodes that have to answer before the proof can go on. */
  readonly waitsFor: readonly string[]
}

export interface BehindNode {
  readonly name: string
  readonly hostId: HostId
  readonly liveness: MemberView['liveness']
  /** Rows that coordinators keep as hints for the node. */
  readonly rows: number
  /** Whether the node missed further rows, whose keys no coordinator kept. */
  readonly more: boolean
}

export interface RepairStatus {
  readonly keyspaces: readonly ProvedKeyspace[]
  readonly behind: readonly BehindNode[]
}

export function repairStatus({ members }: GossipView, record: RingRecord): RepairStatus {
  const told = members
    .filter(({ hostId }) => memberOf(record, hostId) !== undefined)
    .map((member) => {
      const fact = factOf(member, REPAIR_FACT)
      return fact === null ? { proofs: [], hints: [] } : readRepairFact(fact)
    })
  const hints = told.flatMap((each) => each.hints)
  const met = new Map(members.map((member) => [member.hostId, member]))
  const labels = record.keyspaces.map(labelOf).sort()
  return {
    keyspaces: labels.flatMap((label) => {
      const keyspace = keyspaceLabelled(record, label)?.name
      const own = told.flatMap((each) => proofOf(label, each.proofs))
      const [least] = [...own].sort((a, b) => (a.upTo ?? 0) - (b.upTo ?? 0) || a.since - b.since)
      if (keyspace === undefined || least === undefined) return []
      const waitsFor = least.waitsFor.map((hostId) => nameIn(record, hostId))
      const marks = own.reduce((sum, proof) => sum + proof.marks, 0)
      return [{ keyspace, provedTo: least.upTo, since: least.since, marks, waitsFor }]
    }),
    behind: record.members.flatMap(({ hostId, name: joinedAs }) => {
      // Gossip does not know a member that went down before all others started.
      const member = met.get(hostId)
      const { name = joinedAs, liveness = 'down' } = member ?? {}
      const missed = hints.filter((each) => each.hostId === hostId)
      if (missed.length === 0 && !(member && isBehind(member, record))) return []
      const rows = missed.reduce((sum, { count }) => sum + count, 0)
      return [{ name, hostId, liveness, rows, more: missed.some(({ more }) => more > 0) }]
    }),
  }
}

/**
 * What a node tells of a keyspace. It names the keyspaces that are proved least: if its list is full, one that is
 * not there is proved as far as the last in the list, or farther.
 */
function proofOf(keyspace: string, proofs: readonly Proof[]): Proof | readonly [] {
  const named = proofs.find((proof) => proof.keyspace === keyspace)
  const last = proofs.length < PROOFS ? undefined : proofs.at(-1)
  return named ?? (last && { ...last, keyspace, marks: 0, waitsFor: [] }) ?? []
}

/** Whether a node has rows and does not say yet that they are up to date since its start. */
function isBehind(member: MemberView, { features }: RingRecord): boolean {
  if (!hasFeature(features, 'replicaFreshness') || factOf(member, REPAIR_FACT) === null)
    return false
  return readCurrentFact(factOf(member, CURRENT_FACT)) !== member.generation
}

function factOf({ facts }: MemberView, key: string): Uint8Array | null {
  return facts.find((fact) => fact.key === key)?.value ?? null
}
