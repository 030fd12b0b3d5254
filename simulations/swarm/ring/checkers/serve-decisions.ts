/**
 * Decides whether a replica would serve a request, using the production rules. Results are cached,
 * because the checks query them often and they depend only on the replica's immutable ring records.
 */
import { assertDefined } from '../../../../src/base/assert.ts'
import { getOrCompute } from '../../../../src/base/collections/cache.ts'
import {
  hasPlanChangedSince,
  checkEpochFence,
} from '../../../../src/features/kv/core/requests/epoch-fence.ts'
import { decodeRowLocation } from '../../../../src/features/kv/core/row.ts'
import type { RingRecord } from '../../../../src/cluster/record/record.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'

type RecordHistory = readonly RingRecord[]
type RequestKind = 'read' | 'write'
/** By the epoch of the request. */
type Decisions = Map<number, boolean>
type DecisionsByKey = Map<Uint8Array, Record<RequestKind, Decisions>>

export class ServeDecisionCache {
  /**
   * By the records of a replica, its host ID, the key and the request; bounded by the records that
   * replicas hold.
   */
  private readonly decisions = new WeakMap<RecordHistory, Map<HostId, DecisionsByKey>>()
  /** By the key and both epochs; bounded by the keys and epochs of a run. */
  private readonly staleDecisions = new Map<Uint8Array, Map<number, Decisions>>()

  /** Whether a replica with these records serves a request of an epoch. */
  serves(
    history: RecordHistory,
    by: HostId,
    epoch: number,
    kind: RequestKind,
    key: Uint8Array,
  ): boolean {
    const byHost = getOrCompute(this.decisions, history, () => new Map())
    const byKey = getOrCompute(byHost, by, () => new Map())
    const byKind = getOrCompute(byKey, key, () => ({ read: new Map(), write: new Map() }))
    return getOrCompute(byKind[kind], epoch, () => {
      const command =
        kind === 'read' ? ({ kind, key } as const) : { kind, entry: { key, value: key } }
      const decision = checkEpochFence({ epoch, by, to: by, ask: command }, by, history)
      return decision.kind === 'serve' || decision.kind === 'behind'
    })
  }

  /**
   * Whether a replica that has all records up to epoch `applied` rejects a request of the given
   * earlier epoch.
   */
  isEpochStale(records: RecordHistory, applied: number, epoch: number, key: Uint8Array): boolean {
    if (applied <= epoch) return false
    const byApplied = getOrCompute(this.staleDecisions, key, () => new Map())
    const decisions = getOrCompute(byApplied, applied, () => new Map())
    return getOrCompute(decisions, epoch, () => {
      const history = records.filter((record) => record.epoch <= applied)
      return hasPlanChangedSince(
        history,
        assertDefined(decodeRowLocation(key), 'the place of a key'),
        epoch,
      )
    })
  }
}
