/** Keyring files: `murmur key new`, `murmur key check`, and the keyring of `murmur local up --secure`. */
import { existsSync, mkdirSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { openKeyring } from '../../agent/encryption/keyring-file.js'
import { keyLine, newKey } from '../../agent/keys/keyring.js'
import { errorCodes, errorText } from '../../base/thrown.js'
import { PRIVATE_FILE } from '../../agent/disk/private-files.js'
import { alone } from '../alone.js'
import { CommandFailure } from '../failure.js'
import { trimmedLines } from '../layout/table.js'
import { addLine, sentenceOf } from '../text.js'

const HEAD = `# murmur keyring: use the same file for all agents of a cluster. The first key encrypts, and all
# keys decrypt. Anyone who can read this file can join the cluster as a full member.
`

const MADE = 'Copy the file to every host and start each agent with --keyring FILE'
const ADDED =
  'Copy the file to every host. Once murmur key status shows the key on all agents, move ' +
  'it above the other keys'

/**
 * Creates a keyring with one key, or appends a key that only decrypts for now.
 * @returns the text to print
 */
export function addKey(file: string, json: boolean): Promise<string> {
  return alone(file, () => addKeyTo(file, json))
}

async function addKeyTo(file: string, json: boolean): Promise<string> {
  const held = await openKeyring(file).catch((error: unknown) => {
    if (errorCodes(error).includes('keyring.missing')) return undefined
    // An empty file was created in advance to set its owner.
    if (errorCodes(error).includes('keyring.damaged') && statSync(file).size === 0) return undefined
    throw error
  })
  const key = keyBeside(held?.keys.map(({ id }) => id) ?? [], file)
  try {
    const text = held === undefined ? `${HEAD}${keyLine(key)}` : keyLine(key)
    await addLine(file, text, PRIVATE_FILE)
  } catch (error) {
    throw new CommandFailure(`Cannot write the keyring ${file}: ${sentenceOf(error)}`)
  }
  const { id, mark } = key
  const seals = held === undefined
  if (json) return JSON.stringify({ file, id, mark, seals })
  return `Added key ${id} (${mark}) to ${file}. ${seals ? MADE : ADDED}.`
}

/**
 * Returns the path of the keyring in a directory, creating it with a single key if it is missing.
 */
export async function keyringIn(dir: string): Promise<string> {
  const file = resolve(dir, 'keyring')
  try {
    mkdirSync(dir, { recursive: true })
  } catch (error) {
    throw new CommandFailure(`Cannot write the keyring ${file}: ${sentenceOf(error)}`)
  }
  await alone(file, async () => {
    if (!existsSync(file)) await addKeyTo(file, false)
  })
  return file
}

/**
 * Lists the keys of a keyring by fingerprint.
 * @throws {OperatorError} if the keyring is invalid
 */
export async function checkKeyring(file: string, json: boolean): Promise<string> {
  const { keys, mode } = await openKeyring(file)
  const marks = keys.map(({ id, mark }, i) => ({ id, mark, seals: i === 0 }))
  if (json) return JSON.stringify({ file, encryption: mode ?? null, keys: marks })
  const rows = marks.map(({ id, mark, seals }) => [
    `${id}`,
    mark,
    seals ? 'encrypts, decrypts' : 'decrypts',
  ])
  const says = mode === undefined ? [] : [`encryption ${mode}`]
  return [...trimmedLines([['Key', 'Fingerprint', ''], ...rows]), ...says].join('\n')
}

function keyBeside(taken: readonly number[], file: string): ReturnType<typeof newKey> {
  try {
    return newKey(taken)
  } catch (error) {
    throw new CommandFailure(
      `Cannot add a key to ${file}: ${errorText(error)}. Delete the keys that no agent ` +
        'encrypts with.',
    )
  }
}
