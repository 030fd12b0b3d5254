/**
 * Reads, writes and watches the keyring file, which must be private to its owner. If a reload
 * fails, the previous keys stay in use.
 */
import { randomUUID } from 'node:crypto'
import { open, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { command, msg, setting } from '../../base/message.js'
import { shellWord } from '../../base/shell-word.js'
import { errorCodes, errorText } from '../../base/thrown.js'
import { OperatorError } from '../failure.js'
import { replaceFile, syncFolder } from '../disk/whole-file.js'
import { FileWatch } from '../system/file-watch.js'
import { textOf } from '../../client/text-file.js'
import { keyLine, readKeyring, type Keyring } from '../keys/keyring.js'

/** Far more than a keyring with the maximum number of keys needs. */
const LARGEST = 65_536
/** Permission bits that a keyring must not have. */
const OTHERS = 0o077
/**
 * A file owned by root may be group-readable, because Kubernetes mounts secrets that way for
 * non-root containers.
 */
const OTHERS_THAN_GROUP = 0o037

/** @throws {OperatorError} keyring.missing, keyring.open, keyring.unreadable or keyring.damaged */
export async function openKeyring(path: string): Promise<Keyring> {
  const bytes = await contentOf(path)
  try {
    return readKeyring(textOf(bytes))
  } catch (error) {
    throw new OperatorError(
      'keyring.damaged',
      `Invalid keyring ${path}: ${errorText(error)}.`,
      msg`Fix the file, and verify it with ${command('key check FILE')}.`,
    )
  }
}

const HEAD =
  '# The first key encrypts; all keys decrypt. Anyone who ' +
  'can read this file can join the cluster.\n'

/**
 * Replaces the file atomically.
 *
 * @throws {OperatorError} keyring.unwritable
 */
export async function writeKeyring(path: string, { keys, mode }: Keyring): Promise<void> {
  const lines = [...(mode === undefined ? [] : [`encryption ${mode}`]), ...keys.map(keyLine)]
  // A unique name, because ephemeral agents lock no directory and may write the same keyring
  // concurrently.
  const fresh = `${path}.${randomUUID()}.new`
  try {
    await replaceFile(path, `${HEAD}${lines.join('\n')}\n`, fresh)
    // Must be durable: peers delete the old key once this agent advertises the new one. Not every
    // directory supports fsync.
    await syncFolder(dirname(path)).catch(() => undefined)
  } catch (error) {
    await rm(fresh, { force: true }).catch(() => undefined)
    throw new OperatorError(
      'keyring.unwritable',
      `Cannot write the keyring ${path}: ${errorText(error)}.`,
      msg`Let the agent's user write to the file and its directory, or remove
        ${setting('keyring')}.`,
      error,
    )
  }
}

async function contentOf(path: string): Promise<Buffer> {
  const file = await open(path, 'r').catch((error: unknown) => {
    throw unreadable(path, error)
  })
  try {
    const found = await file.stat()
    if (found.isDirectory())
      throw new OperatorError(
        'keyring.unreadable',
        `The keyring ${path} is a directory.`,
        'Specify the path of a keyring file.',
      )
    const { mode, uid } = found
    const others = uid === 0 && process.getuid?.() !== 0 ? OTHERS_THAN_GROUP : OTHERS
    // Windows has no such permission bits, so the directory must protect the file.
    if (process.platform !== 'win32' && (mode & others) !== 0)
      throw new OperatorError(
        'keyring.open',
        `The keyring ${path} is accessible to other users (mode ${(mode & 0o777).toString(8)}).`,
        `Run \`chmod 600 ${shellWord(path)}\`. Rotate the keys if someone else may have read them.`,
      )
    const { buffer, bytesRead } = await file.read(Buffer.alloc(LARGEST), 0, LARGEST, 0)
    return buffer.subarray(0, bytesRead)
  } catch (error) {
    throw error instanceof OperatorError ? error : unreadable(path, error)
  } finally {
    await file.close()
  }
}

function unreadable(path: string, error: unknown): OperatorError {
  const make = command('key new', path)
  return errorCodes(error).includes('ENOENT')
    ? new OperatorError(
        'keyring.missing',
        `The keyring ${path} does not exist.`,
        msg`For an existing cluster, copy the keyring from another host. For a new cluster,
          create it with ${make} and copy it to every host.`,
      )
    : new OperatorError(
        'keyring.unreadable',
        `Cannot read the keyring ${path}: ${errorText(error)}.`,
        "Check that the agent's user owns the file and that its mode is 0600.",
        error,
      )
}

export interface KeyringListener {
  /** Called after every successful read, even if nothing changed. */
  read(keyring: Keyring): void
  failed(error: OperatorError): void
}

/** Reads the file again whenever it may have changed. */
export class KeyringWatch {
  private readonly path: string
  private readonly listener: KeyringListener
  private readonly watch: FileWatch
  private closed = false

  constructor(path: string, listener: KeyringListener) {
    this.path = path
    this.listener = listener
    this.watch = new FileWatch([path], () => void this.look())
  }

  async look(): Promise<void> {
    try {
      const keyring = await openKeyring(this.path)
      if (!this.closed) this.listener.read(keyring)
    } catch (error) {
      const told = error instanceof OperatorError ? error : unreadable(this.path, error)
      if (!this.closed) this.listener.failed(told)
    }
  }

  close(): void {
    this.closed = true
    this.watch.close()
  }
}
