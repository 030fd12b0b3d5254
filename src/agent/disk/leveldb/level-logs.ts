/**
 * The write-ahead logs in the directory of a LevelDB database. LevelDB deletes a log when it opens,
 * even if it could not read it. A second name therefore keeps each log until the open is verified.
 */
import { link, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { replaceFile, syncDirectory } from '../atomic-file.ts'
import { decodeBatch, type LoggedBatch } from './level-contents.ts'
import { CorruptLogError } from './level-errors.ts'
import { readLog, type LogContents } from './log-check.ts'

/** `000012.log`, or `000012.log.kept-345`, which LevelDB and older versions ignore. */
const LOG_NAME = /^(\d+)\.log(?:\.kept-(\d+))?$/

export interface LevelLog {
  readonly name: string
  readonly number: number
  /** Set for a kept log: the last sequence number of the database when the log was kept. */
  readonly keptAt: number | undefined
}

export interface LoadedLog extends LevelLog, Omit<LogContents, 'records'> {
  readonly bytes: Buffer
  readonly batches: readonly LoggedBatch[]
}

/** Returns the logs among the file names, oldest first. */
export function listLogs(names: readonly string[]): LevelLog[] {
  const logs = names.flatMap((name) => {
    const [, number, keptAt] = LOG_NAME.exec(name) ?? []
    if (number === undefined) return []
    return { name, number: Number(number), keptAt: keptAt === undefined ? keptAt : Number(keptAt) }
  })
  return logs.sort((a, b) => a.number - b.number)
}

export function getLogName(number: number): string {
  return `${String(number).padStart(6, '0')}.log`
}

/** @throws {CorruptLogError} or the error of a failed read */
export async function loadLog(directory: string, file: LevelLog): Promise<LoadedLog> {
  const bytes = await readFile(join(directory, file.name))
  const { records, ...damage } = readLog(bytes)
  const batches = records.flatMap((record) => decodeBatch(record) ?? [])
  if (damage.isCorrupt || batches.length < records.length)
    throw new CorruptLogError(directory, file.name)
  return { ...file, ...damage, bytes, batches }
}

/**
 * Gives a log its second name. LevelDB syncs the directory before it deletes the first.
 * @param sequence the last sequence number of the database
 */
export async function keepLog(
  directory: string,
  { name, number, bytes }: LoadedLog,
  sequence: number,
): Promise<LevelLog> {
  const kept = { name: `${name}.kept-${sequence}`, number, keptAt: sequence }
  const path = join(directory, kept.name)
  // Some file systems have no hard links.
  await link(join(directory, name), path).catch(() => replaceFile(path, bytes))
  return kept
}

/**
 * Deletes logs durably, oldest first. An older log that outlived a newer one would bring back
 * overwritten values.
 */
export async function deleteLogs(directory: string, logs: readonly LevelLog[]): Promise<void> {
  for (const { name } of logs.toSorted((a, b) => a.number - b.number)) {
    await rm(join(directory, name), { force: true })
    await syncDirectory(directory)
  }
}
