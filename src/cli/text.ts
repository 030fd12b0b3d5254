/**
 * Reads and writes the user's text files, and formats file errors. A full disk never destroys
 * existing content or leaves a partial file.
 */
import { randomUUID } from 'node:crypto'
import { lstat, open, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { errorCodes, errorText } from '../base/thrown.js'
import { beginningOf, lineFor, textOf } from '../client/text-file.js'

/**
 * Reads a text file.
 *
 * @param most the maximum file size in bytes
 * @throws the system error, or the error of `textOf` if the file is too long or not text
 */
export async function readText(path: string, most: number): Promise<string> {
  return textOf(await beginningOf(path, most + 1), most)
}

/**
 * Appends a line in place, because replacing the file would change its owner. A failed write is
 * rolled back, since a partial line would make the whole file unreadable for agents.
 *
 * @param mode the mode of the file if it has to be created
 */
export async function addLine(path: string, line: string, mode: number): Promise<void> {
  const held = await readFile(path).catch((error: unknown) => {
    if (!errorCodes(error).includes('ENOENT')) throw error
  })
  if (held === undefined) return makeFile(path, `${line}\n`, mode)
  const file = await open(path, 'a')
  try {
    await file.writeFile(lineFor(held, line))
  } catch (error) {
    await file.truncate(held.length)
    throw error
  } finally {
    await file.close()
  }
}

/** Creates a file, failing if it already exists. */
export async function makeFile(path: string, text: string, mode?: number): Promise<void> {
  const file = await open(path, 'wx', mode)
  try {
    await file.writeFile(text).finally(() => file.close())
  } catch (error) {
    await rm(path, { force: true })
    throw error
  }
}

/** The disk is full, or a quota or file size limit is exceeded. */
const FULL = ['ENOSPC', 'EDQUOT', 'EFBIG']

/**
 * Creates or replaces a file, atomically if possible, since the target may be the command's own
 * input.
 */
export async function writeWhole(path: string, content: string | Uint8Array): Promise<void> {
  const held = await lstat(path).catch(() => undefined)
  // Write through a symbolic link or a device such as /dev/stdout instead of replacing it.
  if (held?.isFile() === false) return writeFile(path, content)
  const fresh = `${path}.${randomUUID()}`
  try {
    await writeFile(fresh, content, { mode: held?.mode })
    await rename(fresh, path)
  } catch (error) {
    await rm(fresh, { force: true }).catch(() => undefined)
    if (errorCodes(error).some((code) => FULL.includes(code))) throw error
    // The user may have write access to the file but not to its directory.
    await writeFile(path, content)
  }
}

/**
 * Returns an error's message on one line. Some parsers quote the input in it, line breaks included.
 */
export function complaintOf(thrown: unknown): string {
  return errorText(thrown).replace(/\s+/g, ' ')
}

/** Returns an error's message, ending in a full stop. */
export function sentenceOf(thrown: unknown): string {
  const words = errorText(thrown)
  return words.endsWith('.') ? words : `${words}.`
}
