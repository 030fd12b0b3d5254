/**
 * Consistent hashing with Cassandra's tokens and replica placement, as pure functions. It needs no
 * agent and no Node API.
 *
 * @module murmuration-cluster/ring
 */
export { Ring } from '../ring/ring.js'
export { hashRing } from '../ring/hash-ring.js'
export type { Member, TokenAssignment } from '../ring/member.js'
export { formatToken, parseToken, tokenOf } from '../ring/token.js'
export type { Token } from '../ring/token.js'

export { Placement } from '../ring/placement.js'
export { networkTopologyStrategy, parseReplication, simpleStrategy } from '../ring/replication.js'
export type { Replication } from '../ring/replication.js'
export { getOwnership } from '../ring/ownership.js'

export { allocateTokens, allocateTokensForAll } from '../ring/allocate.js'
export type { AllocationRules } from '../ring/rack-mixing.js'
export { rebalance } from '../ring/rebalance.js'
export { computeTransfers } from '../ring/transfer.js'
export { pendingRanges, writeReplicas } from '../ring/pending.js'
export { planChange } from '../ring/plan.js'
