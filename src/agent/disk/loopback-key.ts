/**
 * The loopback key: the generated key that the agents of one user share if they have no keyring, and
 * reach no other host. It serves all such clusters of that user, so nothing exports or rotates it.
 * Gossip-only members use it too, so this file imports no package.
 */
import { randomBytes, randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import { link, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { LOOPBACK_KEY_ID } from '../../reports/metadata/encryption-metadata.ts'
import { OperatorError } from '../failure.ts'
import { createKey, KEY_BYTES, type Keyring } from '../keys/keyring.ts'
import type { Scope } from '../system/scope.ts'
import { PRIVATE_FILE_MODE, repairKeyMode } from './private-files.ts'
import { keepUserFile, openUserDirectory } from './user-directory.ts'

/** Holds the bytes of the key. */
const KEY_FILE = 'loopback-key'

/** The key of a process that can store none. */
let keyInMemory: Buffer | undefined

/**
 * Reads the key, and creates it if there is none.
 *
 * @param scope keeps the key's file in place until it closes
 * @throws {OperatorError} keyring.damaged
 */
export async function openLoopbackKey(scope: Scope): Promise<Keyring> {
  const key = (await openStoredKey(scope)) ?? (keyInMemory ??= randomBytes(KEY_BYTES))
  return { keys: [createKey(LOOPBACK_KEY_ID, key)], mode: undefined }
}

async function openStoredKey(scope: Scope): Promise<Buffer | undefined> {
  const directory = await openUserDirectory()
  if (directory === undefined) return undefined
  const path = join(directory, KEY_FILE)
  if (!existsSync(path)) await createKeyFile(path, randomBytes(KEY_BYTES)).catch(() => undefined)
  if (!existsSync(path)) return undefined
  await repairKeyMode(path)
  const key = await readPrivateKey(path).catch(() => undefined)
  if (key?.length !== KEY_BYTES)
    throw new OperatorError(
      'keyring.damaged',
      `The loopback key ${path} is corrupt, or not private to this user.`,
      'Stop the agents of this user, and delete that file. The next agent generates a new key.',
    )
  keepUserFile(scope, directory, path, () => createKeyFile(path, key))
  return key
}

async function readPrivateKey(path: string): Promise<Buffer | undefined> {
  const { uid, mode } = await stat(path)
  return uid === process.geteuid?.() && (mode & 0o077) === 0 ? readFile(path) : undefined
}

/** Fails if the file exists, so that agents that start together all use the first one's key. */
async function createKeyFile(path: string, key: Buffer): Promise<void> {
  const draft = `${path}.${randomUUID()}`
  try {
    await writeFile(draft, key, { mode: PRIVATE_FILE_MODE, flag: 'wx', flush: true })
    await link(draft, path)
  } finally {
    await rm(draft, { force: true })
  }
}
