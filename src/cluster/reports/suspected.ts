/**
 * Members that are suspected again and again and refute it each time: their own messages arrive, but those
 * to them do not, or too late. The finding names a cause only on evidence: a TCP connection to the address
 * that the member advertises failed, or the member reports itself that it stood still.
 */
import type { Millis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import type { Evidence, GossipView, MemberView } from '../../gossip/view.js'
import { createFinding, type Finding } from './finding.js'
import { findingsIn } from './findings-fact.js'

/** The time in which refutations are counted: five minutes, as the sentence says. */
const LATELY: Millis = 300_000
/** Fewest refutations that are reported: one or two come from a busy moment or a lost packet. */
const REFUTATIONS = 3

/** What became of a TCP connection to the address that a member advertises. */
export type Knock = 'open' | 'refused' | 'silent'

export interface Acquaintance {
  evidence(hostId: HostId): readonly Evidence[]
  /** undefined where none was tried lately. */
  knock(hostId: HostId): Knock | undefined
}

// ANCHOR: text
/** @param now epoch milliseconds; undefined where nothing is to be said, or the member says it itself */
export function suspectedFinding(
  member: MemberView,
  known: Acquaintance,
  now: number,
): Finding | undefined {
  const { name: node, hostId, address, rtt } = member
  const times = refutationsOf(known.evidence(hostId), now)
  if (times === 0 || findingsIn(member).some(({ code }) => code === 'node.stalled'))
    return undefined
  const evidence = { node, address, suspicions: times }
  const connection = known.knock(hostId)
  if (connection === 'refused' || connection === 'silent')
    return createFinding('member.unreached', { ...evidence, connection })
  // A measured round trip proves that UDP reaches the member.
  return createFinding('member.suspected', { ...evidence, hasAnsweredUdp: rtt !== null })
}
// ANCHOR_END: text

/** Refutations within LATELY; 0 where they are fewer than REFUTATIONS. */
export function refutationsOf(evidence: readonly Evidence[], now: number): number {
  const lately = evidence.filter(({ kind, time }) => kind === 'refuted' && now - time < LATELY)
  return lately.length < REFUTATIONS ? 0 : lately.length
}

export function suspected(
  { members }: GossipView,
  acquaintance: Acquaintance,
  now: number,
): Finding[] {
  return members
    .filter(({ gone, liveness }) => gone === null && liveness !== 'down')
    .flatMap((member) => suspectedFinding(member, acquaintance, now) ?? [])
}
