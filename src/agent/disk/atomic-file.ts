/** Helpers for small files that are replaced atomically, so that they are never half written. */
import { open, readFile, rename } from 'node:fs/promises'
import * as v from 'valibot'
import { errorCodes } from '../../base/text/error-details.ts'
import { tryParseJson } from '../../base/wire/json.ts'
import { PRIVATE_FILE_MODE } from './private-files.ts'

// ANCHOR: replace
/**
 * Replaces a file atomically, through a temporary file. Concurrent writers must each use their own
 * `tempPath`. Unless `write` says otherwise, the file is private and its content is synced.
 */
export async function replaceFile(
  path: string,
  content: string | Uint8Array,
  { tempPath = `${path}.new`, write = writeSynced } = {},
): Promise<void> {
  await write(tempPath, content)
  await rename(tempPath, path)
}
// ANCHOR_END: replace

/** Writes a file and syncs it to disk. */
export async function writeSynced(path: string, content: string | Uint8Array): Promise<void> {
  const file = await open(path, 'w', PRIVATE_FILE_MODE)
  try {
    await file.writeFile(content)
    await file.sync()
  } finally {
    await file.close()
  }
}

/** Returns undefined if the file does not exist, and throws if it cannot be read. */
export function readFileIfExists(path: string): Promise<Buffer | undefined> {
  return readFile(path).catch((error: unknown) => {
    if (errorCodes(error).includes('ENOENT')) return undefined
    throw error
  })
}

/**
 * Reads and validates a JSON file. Returns undefined if it is unreadable or does not match the
 * schema.
 */
export async function readJsonFile<Shape extends v.GenericSchema>(
  path: string,
  schema: Shape,
): Promise<v.InferOutput<Shape> | undefined> {
  const parsed = v.safeParse(schema, tryParseJson(await readFile(path, 'utf8').catch(() => '')))
  return parsed.success ? parsed.output : undefined
}

/**
 * Syncs a directory's entries to disk. Without this, a newly created file may disappear in a crash.
 */
export async function syncDirectory(path: string): Promise<void> {
  await using folder = await open(path)
  await folder.sync()
}
