/**
 * Persists the agent's `MissedLog`, which records the writes that other replicas missed, in a JSON
 * file.
 */
import { join } from 'node:path'
import * as v from 'valibot'
import { startTimer, wallTime } from '../../../agent/system/clock.js'
import { readJsonFile, replaceFile } from '../../../agent/disk/atomic-file.js'
import { MissedLog } from '../core/requests/missed-log.js'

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

/**
 * Opens the log. An unreadable file counts as empty, because it only informs operators and holds no
 * rows.
 */
export async function openMissedLog(directory: string): Promise<MissedLog> {
  const path = join(directory, FILE_NAME)
  const log = new MissedLog((await readJsonFile(path, MissedFileSchema)) ?? { missed: [] }, {
    write: (stored) => replaceFile(path, `${JSON.stringify(stored)}\n`),
    after: startTimer,
    wallTime,
  })
  await log.waitForWrite()
  return log
}
