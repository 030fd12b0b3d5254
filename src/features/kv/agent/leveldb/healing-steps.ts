/** Divides the work of `StoreHealer` into short steps, by the bounds of LevelDB's tables. */
import { readManifest } from '../../../../agent/disk/leveldb/level-manifest.ts'
import { at } from '../../../../base/assert.ts'
import type { Span } from '../../../../base/storage.ts'
import type { HealingProgress } from './healing-record.ts'

const KEYS_PER_STEP = 16

export type HealingStep = Pick<HealingProgress, 'from'> &
  (
    | { readonly phase: 'split-keys' | 'table-bounds'; readonly keys: readonly Uint8Array[] }
    | { readonly phase: 'rows'; readonly span: Span }
  )

/** Keys are in hexadecimal, which sorts as they do. */
interface TableBounds {
  /** The first and last key of each table. */
  readonly all: readonly string[]
  /** The keys at which one table ends and another begins. */
  readonly shared: readonly string[]
}

const fromHex = (key: string): Uint8Array => Buffer.from(key, 'hex')

/** Returns the steps that remain. */
export async function planHealing(
  directory: string,
  { phase, from }: HealingProgress,
): Promise<HealingStep[]> {
  const { all, shared } = await readTableBounds(directory)
  const remaining = (keys: readonly string[]) => keys.filter((key) => key >= from)
  switch (phase) {
    case 'split-keys':
      return [
        ...groupKeys(phase, remaining(shared)),
        ...groupKeys('table-bounds', all),
        ...listSpans(all),
      ]
    case 'table-bounds':
      return [...groupKeys(phase, remaining(all)), ...listSpans(all)]
    case 'rows':
      return listSpans([...new Set([from, ...remaining(all)])])
    case 'done':
      return []
  }
}

/** Includes the tables that compaction has replaced since the store was opened. */
async function readTableBounds(directory: string): Promise<TableBounds> {
  const tables = new Map<number, { readonly first: string; readonly last: string }>()
  await readManifest(directory, ({ number, firstKey, lastKey }) => {
    const first = Buffer.from(firstKey).toString('hex')
    tables.set(number, { first, last: Buffer.from(lastKey).toString('hex') })
  })
  const bounds = [...tables.values()]
  const firstKeys = new Set(bounds.map(({ first }) => first))
  const lastKeys = new Set(bounds.map(({ last }) => last))
  const all = [...new Set([...firstKeys, ...lastKeys])].sort()
  // A table with a single key counts as well. To rewrite a key without need does no harm.
  return { all, shared: all.filter((key) => firstKeys.has(key) && lastKeys.has(key)) }
}

function groupKeys(phase: 'split-keys' | 'table-bounds', keys: readonly string[]): HealingStep[] {
  return Array.from({ length: Math.ceil(keys.length / KEYS_PER_STEP) }, (_, i) => {
    const group = keys.slice(i * KEYS_PER_STEP, (i + 1) * KEYS_PER_STEP)
    return { phase, from: at(group, 0), keys: group.map(fromHex) }
  })
}

/** Each span lies between two neighbouring bounds, so it holds at most a table of each level. */
function listSpans(bounds: readonly string[]): HealingStep[] {
  return bounds.slice(1).map((to, i) => {
    const from = at(bounds, i)
    return { phase: 'rows', from, span: { from: fromHex(from), to: fromHex(to) } }
  })
}
