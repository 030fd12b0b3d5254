/**
 * Findings about flapping members, which are suspected repeatedly and refute it each time: their
 * own messages arrive, but messages to them are lost or late. A cause is named only with evidence:
 * a TCP connection to the member's advertised address failed, or the member itself reports process
 * pauses.
 */
import type { Millis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import type { Evidence, GossipView, MemberView } from '../../gossip/view.js'
import { createFinding, type Finding } from './finding.js'
import { findingsIn } from './findings-fact.js'

/** Refutations are counted over five minutes, as the text of the finding states. */
const LATELY: Millis = 300_000
/** One or two refutations can come from a busy moment or a lost packet, and are not reported. */
const REFUTATIONS = 3

/** The result of a test TCP connection to a member's advertised address. */
export type Knock = 'open' | 'refused' | 'silent'

export interface Acquaintance {
  evidence(hostId: HostId): readonly Evidence[]
  /** Returns undefined if no connection was tried recently. */
  knock(hostId: HostId): Knock | undefined
}

// ANCHOR: text
/**
 * @param now epoch milliseconds
 * @returns undefined if the member is not flapping, or already reports its own pauses
 */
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

/** Counts the refutations within `LATELY`. Returns 0 if there are fewer than `REFUTATIONS`. */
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
