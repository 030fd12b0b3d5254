/**
 * Decides whether a replica would serve a request, using the production rules. Results are cached,
 * because the checks query them often and they depend only on the replica's immutable ring records.
 */
import { assertDefined } from '../../../../src/base/assert.js'
import {
  hasPlanChangedSince,
  checkEpochFence,
} from '../../../../src/features/kv/core/requests/epoch-fence.js'
import { decodeRowLocation } from '../../../../src/features/kv/core/row.js'
import type { RingRecord } from '../../../../src/cluster/record/record.js'
import type { HostId } from '../../../../src/gossip/identity.js'

type RecordHistory = readonly RingRecord[]
type DecisionsByRequest = Map<string, boolean>

export class ServeDecisionCache {
  /**
   * By the records of a replica, the key and the request; bounded by the records that replicas
   * hold.
   */
  private readonly decisions = new WeakMap<RecordHistory, Map<Uint8Array, DecisionsByRequest>>()
  /** By the key and both epochs; bounded by the keys and epochs of a run. */
  private readonly staleDecisions = new Map<Uint8Array, DecisionsByRequest>()

  /** Whether a replica with these records serves a request of an epoch. */
  serves(
    history: RecordHistory,
    by: HostId,
    epoch: number,
    kind: 'read' | 'write',
    key: Uint8Array,
  ): boolean {
    const byKey = getOrCreate(
      this.decisions,
      history,
      () => new Map<Uint8Array, DecisionsByRequest>(),
    )
    const decisions = getOrCreate(byKey, key, (): DecisionsByRequest => new Map())
    return getOrCreate(decisions, `${kind} ${epoch} ${by}`, () => {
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
    const decisions = getOrCreate(this.staleDecisions, key, (): DecisionsByRequest => new Map())
    return getOrCreate(decisions, `${applied} ${epoch}`, () => {
      const history = records.filter((record) => record.epoch <= applied)
      return hasPlanChangedSince(
        history,
        assertDefined(decodeRowLocation(key), 'the place of a key'),
        epoch,
      )
    })
  }
}

interface MapLike<K, V> {
  get(key: K): V | undefined
  set(key: K, value: V): unknown
}

function getOrCreate<K, V>(store: MapLike<K, V>, key: K, create: () => V): V {
  const existing = store.get(key)
  if (existing !== undefined) return existing
  const created = create()
  store.set(key, created)
  return created
}
