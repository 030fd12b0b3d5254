/**
 * Reads and writes the user's text files, and formats file errors. A full disk never destroys
 * existing content or leaves a partial file.
 */
import { randomUUID } from 'node:crypto'
import { lstat, open, readFile, rm, writeFile } from 'node:fs/promises'
import { replaceFile } from '../agent/disk/atomic-file.ts'
import { errorCodes, errorMessage } from '../base/text/error-details.ts'
import { readFilePrefix, encodeAppendedLine, decodeTextFile } from '../client/text-encoding.ts'

/**
 * Reads a text file.
 *
 * @param maxBytes the maximum file size in bytes
 * @throws the system error, or the error of `decodeTextFile` if the file is too long or not text
 */
export async function readTextFile(path: string, maxBytes: number): Promise<string> {
  return decodeTextFile(await readFilePrefix(path, maxBytes + 1), maxBytes)
}

/**
 * Appends a line in place, because replacing the file would change its owner. A failed write is
 * rolled back, since a partial line would make the whole file unreadable for agents.
 *
 * @param mode the mode of the file if it has to be created
 */
export async function appendLine(path: string, line: string, mode: number): Promise<void> {
  const existing = await readFile(path).catch((error: unknown) => {
    if (!errorCodes(error).includes('ENOENT')) throw error
  })
  if (existing === undefined) return createNewFile(path, `${line}\n`, mode)
  const file = await open(path, 'a')
  try {
    await file.writeFile(encodeAppendedLine(existing, line))
  } catch (error) {
    await file.truncate(existing.length)
    throw error
  } finally {
    await file.close()
  }
}

/** Creates a file, failing if it already exists. */
export async function createNewFile(path: string, text: string, mode?: number): Promise<void> {
  const file = await open(path, 'wx', mode)
  try {
    await file.writeFile(text).finally(() => file.close())
  } catch (error) {
    await rm(path, { force: true })
    throw error
  }
}

/** The disk is full, or a quota or file size limit is exceeded. */
const DISK_FULL_CODES = ['ENOSPC', 'EDQUOT', 'EFBIG']

/**
 * Creates or replaces a file, atomically if possible, since the target may be the command's own
 * input.
 */
export async function writeFileAtomically(
  path: string,
  content: string | Uint8Array,
): Promise<void> {
  const existing = await lstat(path).catch(() => undefined)
  // Write through a symbolic link or a device such as /dev/stdout instead of replacing it.
  if (existing?.isFile() === false) return writeFile(path, content)
  const tempPath = `${path}.${randomUUID()}`
  try {
    const write = () => writeFile(tempPath, content, { mode: existing?.mode })
    await replaceFile(path, content, { tempPath, write })
  } catch (error) {
    await rm(tempPath, { force: true }).catch(() => undefined)
    if (errorCodes(error).some((code) => DISK_FULL_CODES.includes(code))) throw error
    // The user may have write access to the file but not to its directory.
    await writeFile(path, content)
  }
}

/**
 * Returns an error's message on one line. Some parsers quote the input in it, line breaks included.
 */
export function errorAsOneLine(error: unknown): string {
  return errorMessage(error).replace(/\s+/g, ' ')
}

/** Returns an error's message, ending in a full stop. */
export function errorAsSentence(error: unknown): string {
  const message = errorMessage(error)
  return message.endsWith('.') ? message : `${message}.`
}
