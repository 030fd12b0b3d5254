/** Small files that are read and replaced whole, so that they are never half written. */
import { open, readFile, rename } from 'node:fs/promises'
import * as v from 'valibot'
import { parsedJson } from '../../base/json.js'
import { PRIVATE_FILE } from './private-files.js'

/** @param fresh where the content is written first: each of several writers needs a place of its own */
export async function replaceFile(
  path: string,
  content: string | Uint8Array,
  fresh = `${path}.new`,
): Promise<void> {
  await writeSynced(fresh, content)
  await rename(fresh, path)
}

/** The content is on the disk when this returns. */
export async function writeSynced(path: string, content: string | Uint8Array): Promise<void> {
  const file = await open(path, 'w', PRIVATE_FILE)
  try {
    await file.writeFile(content)
    await file.sync()
  } finally {
    await file.close()
  }
}

/** What a file says in JSON; undefined where there is none, or it says something else. */
export async function readShape<Shape extends v.GenericSchema>(
  path: string,
  shape: Shape,
): Promise<v.InferOutput<Shape> | undefined> {
  const read = v.safeParse(shape, parsedJson(await readFile(path, 'utf8').catch(() => '')))
  return read.success ? read.output : undefined
}

/** Has the names of the files in a folder on the disk: without that a crash may take a new file away. */
export async function syncFolder(path: string): Promise<void> {
  // Windows cannot open a folder as a file.
  if (process.platform === 'win32') return
  const folder = await open(path)
  try {
    await folder.sync()
  } finally {
    await folder.close()
  }
}
