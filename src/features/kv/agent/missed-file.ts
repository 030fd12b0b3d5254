/**
 * Persists the agent's `MissedLog`, which records the writes that other replicas missed, in a JSON
 * file.
 */
import { join } from 'node:path'
import * as v from 'valibot'
import { readJsonFile, replaceFile } from '../../../agent/disk/atomic-file.ts'
import type { StoredMisses } from '../core/requests/missed-log.ts'

const FILE_NAME = 'missed.json'

const MissedFileSchema = v.object({
  stopped: v.optional(v.boolean(), false),
  missed: v.array(
    v.object({
      hostId: v.string(),
      keyspace: v.string(),
      epoch: v.number(),
      from: v.number(),
      away: v.number(),
      since: v.number(),
      hinted: v.optional(v.boolean(), false),
    }),
  ),
})

/** An unreadable file counts as empty, because it only informs operators and holds no rows. */
export async function readMissedFile(directory: string): Promise<StoredMisses> {
  return (await readJsonFile(join(directory, FILE_NAME), MissedFileSchema)) ?? { missed: [] }
}

export function writeMissedFile(directory: string, stored: StoredMisses): Promise<void> {
  return replaceFile(join(directory, FILE_NAME), `${JSON.stringify(stored)}\n`)
}
