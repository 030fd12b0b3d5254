/**
 * Cancelling a join bans the joining node. When a node requests that by itself, each voter checks
 * the reason against its own view, so that one node's view is never enough for a ban.
 */
import type { Millis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import { givenUpBy, NOBODY_ASKED, type Intent } from '../intent.js'
import type { Peers } from '../peers.js'
import { acksOf, NO_INPUTS } from '../plan/plan.js'
import { cannotEndWithout, newcomersOf } from '../plan/stages.js'
import { bannedIn, memberOf, nameIn, type RingRecord } from '../record/record.js'
import type { RingSettings } from '../ring-settings.js'
import { cancelOfMove } from './requests.js'

/** Upper bound on how far apart two voters detect the same failure. */
export const DETECTION_SPREAD_MS: Millis = 30_000

interface VoterView {
  readonly peers: Peers
  readonly pending: readonly Intent[]
  readonly settings: Pick<RingSettings, 'silentFor' | 'joinerPatience'>
}

/** The absent members that pending requests would remove or replace. */
export function findDoomedMembers(pending: readonly Intent[], peers: Peers): Set<HostId> {
  const hostIds = pending.flatMap(({ wish }) => givenUpBy(wish))
  return new Set(hostIds.filter((hostId) => !peers.isPresent(hostId)))
}

/** Why this voter objects to the automatic cancellation of a join; undefined for any other request. */
export function findObjectionToCancel(
  intent: Intent,
  record: RingRecord,
  { peers, pending, settings }: VoterView,
  now: Millis,
): string | undefined {
  const { wish } = intent
  const move = wish.kind === 'cancel' ? record.moves.find(({ id }) => id === wish.move) : undefined
  if (move === undefined || move.stage === 'back') return undefined
  const isByVoters = intent.id === cancelOfMove(move.id).id
  if (!isByVoters && !isBySuccessor(intent, record)) return undefined

  const { silentFor, joinerPatience } = settings
  const timeout = Math.max(joinerPatience - DETECTION_SPREAD_MS, joinerPatience / 2)
  const required = isByVoters ? timeout : silentFor
  const joiner = newcomersOf(move).find((hostId) => {
    const absentFor = peers.downtime.absentFor(hostId, now)
    return absentFor === undefined || absentFor < required
  })
  if (joiner === undefined) return undefined

  // The join may also be in the way of a removal. The requester may lack acknowledgements that this
  // voter has, so none are assumed.
  const doomed = findDoomedMembers(pending, peers)
  if (isByVoters && cannotEndWithout(record, move, doomed, acksOf(NO_INPUTS))) return undefined
  return `${nameIn(record, joiner)} has not been down long enough to cancel its join`
}

/**
 * Whether a cancellation comes from a node that was started to replace the joining node. Such a
 * node is not in the ring, and its request, unlike an operator's, has no timestamp.
 */
function isBySuccessor({ author, stamp }: Intent, record: RingRecord): boolean {
  const isInRing = (memberOf(record, author) ?? bannedIn(record, author)) !== undefined
  return stamp === 0 && author !== NOBODY_ASKED && !isInRing
}
