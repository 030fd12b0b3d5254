/**
 * Records how far `StoreHealer` has come. The record names LevelDB's manifest, which every open
 * replaces. So it becomes invalid once an earlier build has opened the store, as after a downgrade.
 *
 * Nothing is synced, and no error is reported: without a valid record, healing starts over.
 */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import * as v from 'valibot'
import { readManifestName } from '../../../../agent/disk/leveldb/level-manifest.ts'
import { PRIVATE_FILE_MODE } from '../../../../agent/disk/private-files.ts'

export const HEALING_RECORD_FILE = 'HEALING'

/** In the order in which they run. */
export const HEALING_PHASES = ['split-keys', 'table-bounds', 'rows', 'done'] as const

const HealingProgress = v.object({
  phase: v.picklist(HEALING_PHASES),
  /** The first key of the next step, in hexadecimal. */
  from: v.string(),
  /** How many processes have ended in the middle of that step. */
  crashes: v.number(),
})
export type HealingProgress = v.InferOutput<typeof HealingProgress>

const HealingRecord = v.object({ manifest: v.string(), progress: HealingProgress })

export const HEALED: HealingProgress = { phase: 'done', from: '', crashes: 0 }
const NOT_STARTED: HealingProgress = { phase: 'split-keys', from: '', crashes: 0 }

/** Must be called before the store is opened. */
export async function readHealingProgress(directory: string): Promise<HealingProgress> {
  try {
    const text = await readFile(join(directory, HEALING_RECORD_FILE), 'utf8')
    const { manifest, progress } = v.parse(HealingRecord, JSON.parse(text))
    return manifest === (await readManifestName(directory)) ? progress : NOT_STARTED
  } catch {
    return NOT_STARTED
  }
}

export async function writeHealingProgress(
  directory: string,
  progress: HealingProgress,
): Promise<void> {
  try {
    const text = JSON.stringify({ manifest: await readManifestName(directory), progress })
    await writeFile(join(directory, HEALING_RECORD_FILE), text, { mode: PRIVATE_FILE_MODE })
  } catch {
    // Writes of rows report a faulty disk.
  }
}
