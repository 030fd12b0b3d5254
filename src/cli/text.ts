/**
 * Files of people: reading text, adding a line, writing an answer, and saying what is wrong. A disk that is full takes
 * nothing away, and leaves no half of a file.
 */
import { randomUUID } from 'node:crypto'
import { lstat, open, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { errorCodes, errorText } from '../base/thrown.js'
import { beginningOf, lineFor, textOf } from '../client/text-file.js'

/**
 * The text of a file.
 *
 * @param most bytes that the file may have
 * @throws the error of the system, or that of `textOf` where the file is longer or no text
 */
export async function readText(path: string, most: number): Promise<string> {
  return textOf(await beginningOf(path, most + 1), most)
}

/**
 * Adds a line at the end of a file, in place: a new file in its stead would have another owner. Where there is no room
 * for all of the line the file stays as it was: half a line would keep agents from reading the others.
 *
 * @param mode of the file, where there is none yet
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

/** Makes a file that is not there yet. */
export async function makeFile(path: string, text: string, mode?: number): Promise<void> {
  const file = await open(path, 'wx', mode)
  try {
    await file.writeFile(text).finally(() => file.close())
  } catch (error) {
    await rm(path, { force: true })
    throw error
  }
}

/** The system has no room, or this user may not take more of it. */
const FULL = ['ENOSPC', 'EDQUOT', 'EFBIG']

/** Writes a file that may be there already, and may be what the command has read. */
export async function writeWhole(path: string, content: string | Uint8Array): Promise<void> {
  const held = await lstat(path).catch(() => undefined)
  // In place of a link, or of /dev/stdout, no file of its own can stand.
  if (held?.isFile() === false) return writeFile(path, content)
  const fresh = `${path}.${randomUUID()}`
  try {
    await writeFile(fresh, content, { mode: held?.mode })
    await rename(fresh, path)
  } catch (error) {
    await rm(fresh, { force: true }).catch(() => undefined)
    if (errorCodes(error).some((code) => FULL.includes(code))) throw error
    // The user may have a right to the file, and none to its folder.
    await writeFile(path, content)
  }
}

/** The words of a parser's error in one line. Some parsers quote the text with the error, line ends included. */
export function complaintOf(thrown: unknown): string {
  return errorText(thrown).replace(/\s+/g, ' ')
}

/** The words of an error with a full stop. */
export function sentenceOf(thrown: unknown): string {
  const words = errorText(thrown)
  return words.endsWith('.') ? words : `${words}.`
}
