/**
 * Reads, writes and watches the keyring file, which must be private to its owner. If a reload
 * fails, the previous keys stay in use.
 */
import { randomUUID } from 'node:crypto'
import { open, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { command, msg, setting } from '../../base/text/message.ts'
import { shellQuote } from '../../base/text/shell-quote.ts'
import { errorCodes, errorMessage } from '../../base/text/error-details.ts'
import type { Configuration } from '../configuration/configuration.ts'
import { getManagedKeyringPath } from '../configuration/managed-keyring.ts'
import { OperatorError } from '../failure.ts'
import { replaceFile, syncDirectory } from './atomic-file.ts'
import { adviseOnPermissionModel } from './disk-fault.ts'
import { isKeyRepairable } from './private-files.ts'
import { FileWatch } from '../system/file-watch.ts'
import { decodeTextFile } from '../../client/text-encoding.ts'
import { formatKeyLine, parseKeyring, type Keyring } from '../keys/keyring.ts'
import type { Scope } from '../system/scope.ts'

/** Far more than a keyring with the maximum number of keys needs. */
const MAX_KEYRING_BYTES = 65_536
/** Permission bits that a keyring must not have. */
const GROUP_AND_OTHER_BITS = 0o077
/**
 * A file owned by root may be group-readable, because Kubernetes mounts secrets that way for
 * non-root containers.
 */
const FORBIDDEN_BITS_IF_ROOT_OWNED = 0o037

/**
 * @throws {OperatorError} keyring.missing, keyring.open (other users can access the file),
 *   keyring.unreadable or keyring.damaged
 */
export async function openKeyring(path: string): Promise<Keyring> {
  return decodeKeyring(path, await readPrivateFile(path))
}

/** Like `openKeyring`, but accepts a managed keyring whose mode a start repairs. */
export async function openKeyringAsRepaired({
  keyring,
  dataDir,
}: Pick<Configuration, 'keyring' | 'dataDir'>): Promise<Keyring> {
  const isRepaired = keyring === getManagedKeyringPath(dataDir) && (await isKeyRepairable(keyring))
  return decodeKeyring(keyring, await readPrivateFile(keyring, isRepaired))
}

function decodeKeyring(path: string, bytes: Buffer): Keyring {
  try {
    return parseKeyring(decodeTextFile(bytes))
  } catch (error) {
    throw new OperatorError(
      'keyring.damaged',
      `Invalid keyring ${path}: ${errorMessage(error)}.`,
      msg`Fix the file, and verify it with ${command('key check FILE')}.`,
    )
  }
}

const FILE_HEADER =
  '# The first key encrypts; all keys decrypt. Anyone who ' +
  'can read this file can join the cluster.\n'

/**
 * Replaces the file atomically.
 *
 * @throws {OperatorError} keyring.unwritable
 */
export async function writeKeyring(path: string, { keys, mode }: Keyring): Promise<void> {
  const lines = [...(mode === undefined ? [] : [`encryption ${mode}`]), ...keys.map(formatKeyLine)]
  // A unique name, because ephemeral agents lock no directory and may write the same keyring
  // concurrently.
  const tempPath = `${path}.${randomUUID()}.new`
  try {
    await replaceFile(path, `${FILE_HEADER}${lines.join('\n')}\n`, { tempPath })
    // Must be durable: peers delete the old key once this agent advertises the new one. Not every
    // directory supports fsync.
    await syncDirectory(dirname(path)).catch(() => undefined)
  } catch (error) {
    await rm(tempPath, { force: true }).catch(() => undefined)
    throw new OperatorError(
      'keyring.unwritable',
      `Cannot write the keyring ${path}: ${errorMessage(error)}.`,
      adviseOnPermissionModel(error) ??
        msg`Let the agent's user write to the file and its directory, or remove
        ${setting('keyring')}.`,
      error,
    )
  }
}

async function readPrivateFile(path: string, acceptsMode = false): Promise<Buffer> {
  await using file = await open(path, 'r').catch((error: unknown) => {
    throw createReadError(path, error)
  })
  try {
    const stats = await file.stat()
    if (stats.isDirectory())
      throw new OperatorError(
        'keyring.unreadable',
        `The keyring ${path} is a directory.`,
        'Specify the path of a keyring file.',
      )
    const { mode, uid } = stats
    const forbiddenBits =
      uid === 0 && process.getuid?.() !== 0 ? FORBIDDEN_BITS_IF_ROOT_OWNED : GROUP_AND_OTHER_BITS
    if (!acceptsMode && (mode & forbiddenBits) !== 0)
      throw new OperatorError(
        'keyring.open',
        `The keyring ${path} is accessible to other users (mode ${(mode & 0o777).toString(8)}).`,
        `Run \`chmod 600 ${shellQuote(path)}\`. Rotate the keys if someone else may have read them.`,
      )
    const { buffer, bytesRead } = await file.read(
      Buffer.alloc(MAX_KEYRING_BYTES),
      0,
      MAX_KEYRING_BYTES,
      0,
    )
    return buffer.subarray(0, bytesRead)
  } catch (error) {
    throw error instanceof OperatorError ? error : createReadError(path, error)
  }
}

function createReadError(path: string, error: unknown): OperatorError {
  const createCommand = command('key new', path)
  return errorCodes(error).includes('ENOENT')
    ? new OperatorError(
        'keyring.missing',
        `The keyring ${path} does not exist.`,
        msg`For an existing cluster, copy the keyring from another host. For a new cluster,
          create it with ${createCommand} and copy it to every host.`,
      )
    : new OperatorError(
        'keyring.unreadable',
        `Cannot read the keyring ${path}: ${errorMessage(error)}.`,
        "Check that the agent's user owns the file and that its mode is 0600.",
        error,
      )
}

export interface KeyringListener {
  /** Called after every successful read, even if nothing changed. */
  onRead(keyring: Keyring): void
  onError(error: OperatorError): void
}

/**
 * Reads the file again whenever it may have changed, until the scope closes.
 * @returns a function that reads it now
 */
export function watchKeyring(
  scope: Scope,
  path: string,
  listener: KeyringListener,
): () => Promise<void> {
  const reload = async (): Promise<void> => {
    try {
      const keyring = await openKeyring(path)
      if (!scope.isClosed) listener.onRead(keyring)
    } catch (error) {
      const failure = error instanceof OperatorError ? error : createReadError(path, error)
      if (!scope.isClosed) listener.onError(failure)
    }
  }
  new FileWatch(scope, [path], reload)
  return reload
}
