/**
 * Decides whether a replica would serve a request, using the production rules. Results are cached,
 * because the checks query them often and they depend only on the replica's immutable ring records.
 */
import { assertDefined } from '../../src/base/assert.js'
import { hasPlanChangedSince, checkEpochFence } from '../../src/rows/requests/epoch-fence.js'
import { decodeRowLocation } from '../../src/rows/row.js'
import type { RingRecord } from '../../src/cluster/record/record.js'
import type { HostId } from '../../src/gossip/identity.js'

type History = readonly RingRecord[]
type ByRequest = Map<string, boolean>

export class Rulings {
  /** By the records of a replica, the key and the request; bounded by the records that replicas hold. */
  private readonly made = new WeakMap<History, Map<Uint8Array, ByRequest>>()
  /** By the key and both epochs; bounded by the keys and epochs of a run. */
  private readonly past = new Map<Uint8Array, ByRequest>()

  /** Whether a replica with these records serves a request of an epoch. */
  serves(
    history: History,
    by: HostId,
    epoch: number,
    kind: 'read' | 'write',
    key: Uint8Array,
  ): boolean {
    const byKey = entryOf(this.made, history, () => new Map<Uint8Array, ByRequest>())
    const rulings = entryOf(byKey, key, (): ByRequest => new Map())
    return entryOf(rulings, `${kind} ${epoch} ${by}`, () => {
      const ask = kind === 'read' ? ({ kind, key } as const) : { kind, entry: { key, value: key } }
      const ruling = checkEpochFence({ epoch, by, to: by, ask }, by, history)
      return ruling.kind === 'serve' || ruling.kind === 'behind'
    })
  }

  /**
   * Whether a replica that has all records up to epoch `applied` rejects a request of the given
   * earlier epoch.
   */
  isPast(records: History, applied: number, epoch: number, key: Uint8Array): boolean {
    if (applied <= epoch) return false
    const rulings = entryOf(this.past, key, (): ByRequest => new Map())
    return entryOf(rulings, `${applied} ${epoch}`, () => {
      const history = records.filter((record) => record.epoch <= applied)
      return hasPlanChangedSince(
        history,
        assertDefined(decodeRowLocation(key), 'the place of a key'),
        epoch,
      )
    })
  }
}

interface Store<K, V> {
  get(key: K): V | undefined
  set(key: K, value: V): unknown
}

function entryOf<K, V>(store: Store<K, V>, key: K, make: () => V): V {
  const held = store.get(key)
  if (held !== undefined) return held
  const made = make()
  store.set(key, made)
  return made
}
