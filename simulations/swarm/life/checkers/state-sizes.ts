/** Measures every collection in an agent's memory and on its disk, without a list of them. */
import type { VirtualHost } from '../../../engine/host.js'
import type { RowStore } from '../../ring/simulated-parts/row-store.js'

/** The number of entries, by the class and field that hold them, or by the kind of key on the disk. */
export type StateSizes = Map<string, number>

/** These fields lead from an agent to the simulator's own records. */
const SIMULATOR_FIELDS = new Set(['dataOptions', 'instruments', 'retirements', 'routes'])
/** Another record of the simulator. It is named in full, because agents have such fields too. */
const OBSERVED_SOURCES = 'RowObserver.sources'

/**
 * Histories and caches, which fill up to a limit that their unit tests check. They are not measured.
 */
const SELF_LIMITED = new Set([
  'BoundedMap.entries',
  'ClusterClock.samples',
  'ClusterView.cachedHistory',
  'ClusterView.cachedSource',
  'Journal.buffer',
  'LockRegisters.idle',
  'RecordLog.records',
  'RecordLog.persistedHistoryEpochs',
  'disk ring/history/*',
  'RowCache.young',
  'RowCache.old',
  // Deleted keys stay until they fill the quota of their member.
  'MemberPage.metadata',
  // The free slots of the member table, which new members fill before it grows.
  'MemberTable.freeIndexes',
  // The streaming journal keeps one movement until the next ends.
  'StreamingJournal.transfers',
  'VirtualWal.records',
])

/** A ring record has a size limit, and its lists are decoded only on demand. */
function isRingRecord(value: object): boolean {
  return 'epoch' in value && 'members' in value && 'settled' in value
}

export function measureState(host: VirtualHost, rows: RowStore): StateSizes {
  const sizes: StateSizes = new Map()
  const add = (name: string, size: number): void =>
    void sizes.set(name, (sizes.get(name) ?? 0) + size)
  const visited = new Set<unknown>([rows])
  const queue: (readonly [name: string, value: unknown])[] = [['agent', host.node]]
  for (const [name, value] of queue) {
    if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) continue
    if (visited.has(value) || SELF_LIMITED.has(name) || name === OBSERVED_SOURCES) continue
    visited.add(value)
    if (isRingRecord(value)) continue
    if (value instanceof Map || value instanceof Set || Array.isArray(value)) {
      const entries = [...value.values()].filter((each) => each !== undefined)
      add(name, entries.length)
      for (const entry of entries) queue.push([`${name}[]`, entry])
      continue
    }
    const isPlain = Object.getPrototypeOf(value) === Object.prototype
    // The bundler puts an underscore before the name of a class that refers to itself.
    const owner = isPlain ? name : value.constructor.name.replace(/^_/, '')
    for (const [field, child] of Object.entries(value))
      if (!SIMULATOR_FIELDS.has(field)) queue.push([`${owner}.${field}`, child])
  }
  for (const key of host.disk.keys()) add(`disk ${key.replace(/[^/]*\d.*/, '*')}`, 1)
  for (const name of SELF_LIMITED) sizes.delete(name)
  return sizes
}
