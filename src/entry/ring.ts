/**
 * Consistent hashing with Cassandra's tokens and replica placement, as pure functions. It needs no
 * agent and no Node API.
 *
 * @module murmuration-cluster/ring
 */
export { Ring } from '../ring/ring.ts'
export { hashRing } from '../ring/hash-ring.ts'
export type { Member, TokenAssignment } from '../ring/member.ts'
export { formatToken, parseToken, tokenOf } from '../ring/token.ts'
export type { Token } from '../ring/token.ts'

export { Placement } from '../ring/placement.ts'
export { networkTopologyStrategy, parseReplication, simpleStrategy } from '../ring/replication.ts'
export type { Replication } from '../ring/replication.ts'
export { getOwnership } from '../ring/ownership.ts'

export { allocateTokens, allocateTokensForAll } from '../ring/allocate.ts'
export type { AllocationRules } from '../ring/rack-mixing.ts'
export { rebalance } from '../ring/rebalance.ts'
export { computeTransfers } from '../ring/transfer.ts'
export { pendingRanges, writeReplicas } from '../ring/pending.ts'
export { planChange } from '../ring/plan.ts'
