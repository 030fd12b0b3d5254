/**
 * Decides which members own keys, and with how many tokens. The result depends only on the set of
 * members, so that all agree on it, and it fits into a ring whatever their metadata says.
 */
import { memoize } from '../../base/collections/cache.ts'
import { describeValue } from '../../base/text/describe-value.ts'
import { errorMessage } from '../../base/text/error-details.ts'
import { hasLoneSurrogate } from '../../base/utf8.ts'
import { TOKENS_PER_MEMBER } from '../../ring/hash-ring.ts'
import { compareIds } from '../../ring/member.ts'
import { MAX_RING_MEMBERS } from '../../ring/ring.ts'
import { MAX_RING_TOKENS } from '../../ring/sorted-tokens.ts'
import type { ClusterMember } from '../member-list.ts'
import type { MembershipWarning } from '../warnings.ts'
import type { MemberRingOptions } from './member-ring.ts'

/** Bounds the work that one member's metadata can cause for all others. */
const MAX_WEIGHT = 100

/** A member that owns keys. */
export interface RingEntry {
  /** The name from which the tokens are hashed. */
  readonly id: string
  readonly member: ClusterMember
  readonly tokenCount: number
}

/** The entries of a ring, by their IDs. */
export type Selection = ReadonlyMap<string, RingEntry>

type WarnOfMember = (member: ClusterMember, warning: MembershipWarning) => void

/** The function that it returns calls the application once for each snapshot of a member. */
export function createSelector(options: MemberRingOptions, warn: WarnOfMember) {
  const getEntry = memoize((member: ClusterMember) => evaluate(member, options, warn))
  return (members: readonly ClusterMember[]): Selection => {
    const selection = new Map<string, RingEntry>()
    for (const member of members) {
      const entry = getEntry(member)
      if (entry === null) continue
      const rival = selection.get(entry.id)
      selection.set(entry.id, rival === undefined ? entry : chooseEntry(entry, rival, warn))
    }
    return fitIntoRing(selection, warn)
  }
}

/** Returns null if the member owns no keys. */
function evaluate(
  member: ClusterMember,
  { filter, id: getId, weight: getWeight }: MemberRingOptions,
  warn: WarnOfMember,
): RingEntry | null {
  const reject = (code: string, reason: string): null => {
    warn(member, describeExclusion(member, code, reason))
    return null
  }
  let id: unknown = member.address
  let weight: unknown = 1
  try {
    if (filter !== undefined && !filter(member)) return null
    if (getId !== undefined) id = getId(member)
    if (getWeight !== undefined) weight = getWeight(member)
  } catch (error) {
    return reject('ring.callback-failed', `filter, id or weight threw: ${errorMessage(error)}`)
  }
  if (typeof id !== 'string' || id === '' || hasLoneSurrogate(id))
    return reject('ring.id-invalid', `its id is ${describeValue(id)}, which is no name`)
  if (typeof weight !== 'number' || !(weight > 0))
    return reject(
      'ring.weight-invalid',
      `its weight is ${describeValue(weight)}, which is no positive number`,
    )
  if (weight > MAX_WEIGHT) {
    const message = `The weight of ${member.name} is ${weight}, and counts as ${MAX_WEIGHT}.`
    warn(member, { code: 'ring.weight-capped', message })
  }
  const tokenCount = Math.round(Math.min(weight, MAX_WEIGHT) * TOKENS_PER_MEMBER)
  return { id, member, tokenCount: Math.max(tokenCount, 1) }
}

/** Chooses by host ID, because the order of `members()` differs between members. */
function chooseEntry(a: RingEntry, b: RingEntry, warn: WarnOfMember): RingEntry {
  const [winner, { member }] = a.member.id < b.member.id ? [a, b] : [b, a]
  const reason = `${winner.member.name} has the same id, ${JSON.stringify(a.id)}`
  warn(member, describeExclusion(member, 'ring.id-repeated', reason))
  return winner
}

/** Halves the limit on each member's tokens until all fit, so that the heaviest members lose first. */
function fitIntoRing(selection: Selection, warn: WarnOfMember): Selection {
  const entries = [...selection.values()]
  const countTokens = (limit: number): number =>
    entries.reduce((sum, { tokenCount }) => sum + Math.min(tokenCount, limit), 0)
  if (entries.length <= MAX_RING_MEMBERS && countTokens(Infinity) <= MAX_RING_TOKENS)
    return selection

  for (const { member } of entries.sort(compareIds).splice(MAX_RING_MEMBERS))
    warn(member, describeExclusion(member, 'ring.full', `the ring has ${MAX_RING_MEMBERS} members`))
  let limit = MAX_WEIGHT * TOKENS_PER_MEMBER
  while (countTokens(limit) > MAX_RING_TOKENS) limit >>= 1
  const fitted = new Map<string, RingEntry>()
  for (const { id, member, tokenCount } of entries) {
    fitted.set(id, { id, member, tokenCount: Math.min(tokenCount, limit) })
    if (tokenCount <= limit) continue
    const message =
      `The weight of ${member.name} counts as ${limit / TOKENS_PER_MEMBER}, because the ring ` +
      'is full. Divide all weights by the same number.'
    warn(member, { code: 'ring.full', message })
  }
  return fitted
}

function describeExclusion(member: ClusterMember, code: string, reason: string): MembershipWarning {
  return { code, message: `${member.name} owns no keys, because ${reason}.` }
}
