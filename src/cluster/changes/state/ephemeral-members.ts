/**
 * Persists which members are ephemeral. Otherwise a dead ephemeral member would remain a voter
 * forever once gossip has forgotten it.
 */
import { encodeHostIds, ringKeys } from '../wire/durable-ring.ts'
import type { RingRecord } from '../../record/record.ts'
import type { RingDeps } from './ring-deps.ts'

export class EphemeralMemberStore {
  private readonly deps: RingDeps
  /**
   * The inputs of the last `persist` call. Lets it skip its scan of all members, which would
   * otherwise run on every gossip update.
   */
  private lastInputs:
    | { readonly members: RingRecord['members']; readonly revision: number }
    | undefined

  constructor(deps: RingDeps) {
    this.deps = deps
  }

  /** Writes the list if it has changed. */
  persist({ members }: RingRecord): void {
    const { peers, outbox } = this.deps
    const { lastInputs } = this
    if (!peers.hasSeenEphemeralNode) return
    if (lastInputs?.members === members && lastInputs.revision === peers.ephemeralRevision) return
    this.lastInputs = { members, revision: peers.ephemeralRevision }
    const hostIds = members.flatMap(({ hostId }) => (peers.isEphemeral(hostId) ? hostId : []))
    if (hostIds.join() === [...peers.ephemeral].join()) return
    peers.ephemeral = new Set(hostIds)
    outbox.persist(ringKeys.ephemeral, encodeHostIds(hostIds))
  }
}
