/**
 * Keyring files: `murmur key new`, `murmur key check`, and the keyring of
 * `murmur local up --secure`.
 *
 * In the JSON output, `mark` is a key's fingerprint and `seals` is whether the key encrypts.
 */
import { existsSync, mkdirSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { openKeyring } from '../../../agent/disk/keyring-file.ts'
import { formatKeyLine, generateKey } from '../../../agent/keys/keyring.ts'
import { errorCodes, errorMessage } from '../../../base/text/error-details.ts'
import { PRIVATE_FILE_MODE } from '../../../agent/disk/private-files.ts'
import { withFileLock } from '../../common/cli/file-lock.ts'
import { CommandFailure } from '../../../cli/failure.ts'
import { formatTable } from '../../../cli/layout/table.ts'
import { appendLine, errorAsSentence } from '../../../cli/text-files.ts'

const KEYRING_HEADER = `# murmur keyring: use the same file for all agents of a cluster. The first key encrypts, and all
# keys decrypt. Anyone who can read this file can join the cluster as a full member.
`

const NEW_KEYRING_ADVICE =
  'Copy the file to every host and start each agent with --keyring FILE. If the cluster already ' +
  'runs without encryption, first add the line `encryption accept` to the file, and follow docs/security.md'
const ADDED_KEY_ADVICE =
  'Copy the file to every host. Once murmur key status shows the key on all agents, move ' +
  'it above the other keys'

/**
 * Creates a keyring with one key, or appends a key that only decrypts for now.
 * @returns the text to print
 */
export function addKey(file: string, json: boolean): Promise<string> {
  return withFileLock(file, () => appendKey(file, json))
}

async function appendKey(file: string, json: boolean): Promise<string> {
  const existing = await openKeyring(file).catch((error: unknown) => {
    if (errorCodes(error).includes('keyring.missing')) return undefined
    // An empty file was created in advance to set its owner.
    if (errorCodes(error).includes('keyring.damaged') && statSync(file).size === 0) return undefined
    throw error
  })
  const key = createUniqueKey(existing?.keys.map(({ id }) => id) ?? [], file)
  try {
    const text =
      existing === undefined ? `${KEYRING_HEADER}${formatKeyLine(key)}` : formatKeyLine(key)
    await appendLine(file, text, PRIVATE_FILE_MODE)
  } catch (error) {
    throw new CommandFailure(`Cannot write the keyring ${file}: ${errorAsSentence(error)}`)
  }
  const { id, mark } = key
  const seals = existing === undefined
  if (json) return JSON.stringify({ file, id, mark, seals })
  return `Added key ${id} (${mark}) to ${file}. ${seals ? NEW_KEYRING_ADVICE : ADDED_KEY_ADVICE}.`
}

/**
 * Returns the path of the keyring in a directory, creating it with a single key if it is missing.
 */
export async function ensureKeyring(dir: string): Promise<string> {
  const file = resolve(dir, 'keyring')
  try {
    mkdirSync(dir, { recursive: true })
  } catch (error) {
    throw new CommandFailure(`Cannot write the keyring ${file}: ${errorAsSentence(error)}`)
  }
  await withFileLock(file, async () => {
    if (!existsSync(file)) await appendKey(file, false)
  })
  return file
}

/**
 * Lists the keys of a keyring by fingerprint.
 * @throws {OperatorError} if the keyring is invalid
 */
export async function checkKeyring(file: string, json: boolean): Promise<string> {
  const { keys, mode } = await openKeyring(file)
  const fingerprints = keys.map(({ id, mark }, i) => ({ id, mark, seals: i === 0 }))
  if (json) return JSON.stringify({ file, encryption: mode ?? null, keys: fingerprints })
  const rows = fingerprints.map(({ id, mark, seals }) => [
    `${id}`,
    mark,
    seals ? 'encrypts, decrypts' : 'decrypts',
  ])
  const modeLines = mode === undefined ? [] : [`encryption ${mode}`]
  return [...formatTable([['Key', 'Fingerprint', ''], ...rows]), ...modeLines].join('\n')
}

function createUniqueKey(usedIds: readonly number[], file: string): ReturnType<typeof generateKey> {
  try {
    return generateKey(usedIds)
  } catch (error) {
    throw new CommandFailure(
      `Cannot add a key to ${file}: ${errorMessage(error)}. Delete the keys that no agent ` +
        'encrypts with.',
    )
  }
}
