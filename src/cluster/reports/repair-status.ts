/** Summarizes the repair progress of each keyspace, and which nodes lack writes. */
import type { Millis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import type { GossipView, MemberView } from '../../gossip/view.js'
import { keyspaceLabelled, labelOf, memberOf, nameIn, type RingRecord } from '../record/record.js'
import { hasFeature } from '../record/features.js'
import { CURRENT_FACT, readCurrentFact } from './current-fact.js'
import type { Proof } from './proof.js'
import { PROOFS, readRepairFact, REPAIR_FACT } from './repair-fact.js'

/** The repair progress of a keyspace, which is that of its least recently repaired node. */
export interface ProvedKeyspace {
  readonly keyspace: string
  /**
   * Writes up to this time, in epoch ms, are on all replicas. Null if the first full repair has not
   * completed.
   */
  readonly provedTo: Millis | null
  /** Since when the first full repair has been outstanding, in epoch ms. */
  readonly since: Millis
  /** Tombstones that are still stored, summed over all replicas. */
  readonly marks: number
  /** Names of the nodes that must respond before repair can continue. */
  readonly waitsFor: readonly string[]
}

export interface BehindNode {
  readonly name: string
  readonly hostId: HostId
  readonly liveness: MemberView['liveness']
  /** Number of rows that coordinators store as hints for the node. */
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
 * Returns one node's progress for a keyspace. A node reports only its least recently repaired
 * keyspaces, so if its list is full, an unlisted keyspace is at least as far as the last entry.
 */
function proofOf(keyspace: string, proofs: readonly Proof[]): Proof | readonly [] {
  const named = proofs.find((proof) => proof.keyspace === keyspace)
  const last = proofs.length < PROOFS ? undefined : proofs.at(-1)
  return named ?? (last && { ...last, keyspace, marks: 0, waitsFor: [] }) ?? []
}

/**
 * Whether a node stores rows and has not yet announced that they are up to date since it started.
 */
function isBehind(member: MemberView, { features }: RingRecord): boolean {
  if (!hasFeature(features, 'replicaFreshness') || factOf(member, REPAIR_FACT) === null)
    return false
  return readCurrentFact(factOf(member, CURRENT_FACT)) !== member.generation
}

function factOf({ facts }: MemberView, key: string): Uint8Array | null {
  return facts.find((fact) => fact.key === key)?.value ?? null
}
