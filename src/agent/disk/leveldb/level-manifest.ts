/**
 * Reads the manifest of a LevelDB database. It grows with every compaction until the next open, so
 * after a long uptime it may not fit into memory.
 */
import { open, readFile, type FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import {
  applyManifestEdits,
  EMPTY_MANIFEST,
  type LevelManifest,
  type LevelTable,
} from './level-contents.ts'
import { createCorruptStoreError } from './level-errors.ts'
import { readLogInParts } from './log-check.ts'

/** @throws {StorageError} damaged, or the error of a failed read */
export async function readManifestName(directory: string): Promise<string> {
  const current = await readFile(join(directory, 'CURRENT'), 'utf8')
  const [, name] = /^(MANIFEST-\d+)\n$/.exec(current) ?? []
  if (name === undefined) throw createCorruptStoreError(directory, 'CURRENT is malformed')
  return name
}

/**
 * @param onTable called for each table that the manifest adds, even if a later edit deletes it
 * @throws {StorageError} damaged, or the error of a failed read
 */
export async function readManifest(
  directory: string,
  onTable?: (table: LevelTable) => void,
): Promise<LevelManifest> {
  const name = await readManifestName(directory)
  const file = await open(join(directory, name))
  const manifest = await decodeManifest(file, onTable).finally(() => file.close())
  if (manifest === undefined) throw createCorruptStoreError(directory, `${name} is malformed`)
  return manifest
}

/** Returns undefined if the manifest is corrupt. */
async function decodeManifest(
  file: FileHandle,
  onTable?: (table: LevelTable) => void,
): Promise<LevelManifest | undefined> {
  let manifest: LevelManifest | undefined = EMPTY_MANIFEST
  let editCount = 0
  const isIntact = await readLogInParts(
    (await file.stat()).size,
    (from, to) => readRange(file, from, to),
    (edits) => {
      manifest &&= applyManifestEdits(manifest, edits, onTable)
      editCount += edits.length
    },
  )
  return isIntact && editCount > 0 ? manifest : undefined
}

async function readRange(file: FileHandle, from: number, to: number): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(to - from)
  for (let filled = 0; filled < bytes.length;) {
    const { bytesRead } = await file.read(bytes, filled, bytes.length - filled, from + filled)
    if (bytesRead === 0) throw new Error('the manifest became shorter while it was read')
    filled += bytesRead
  }
  return bytes
}
