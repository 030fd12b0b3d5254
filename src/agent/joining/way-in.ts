/**
 * How an agent comes to its cluster by `--new` or `--join`. A code has the addresses, the name and the key of the cluster,
 * and the agent keeps them in its data directory. So it needs the code only until it has joined; afterwards `murmur
 * agent` is enough.
 */
import { existsSync } from 'node:fs'
import { mkdir, readFile } from 'node:fs/promises'
import { msg, remoteCommand, setting, type MessageText } from '../../base/message.js'
import { ownKeyring } from '../configuration/come-back.js'
import type { Configuration } from '../configuration/configuration.js'
import type { Opened } from '../disk/data-directory.js'
import { PRIVATE_DIRECTORY } from '../disk/private-files.js'
import { readWitness, WITNESS_FORMAT } from '../disk/witness.js'
import { clusterIdOf } from '../../cluster/record/record.js'
import { isCode, readJoinCode, type JoinCode } from '../keys/join-code.js'
import { openKeyring, writeKeyring } from '../encryption/keyring-file.js'
import { MOST_KEYS, newKey, type Keyring } from '../keys/keyring.js'
import { errorCodes } from '../../base/thrown.js'
import { OperatorError } from '../failure.js'
import { isBeyondLoopback } from '../health/open-api.js'
import { isGiven } from '../configuration/origins.js'

/** Where an agent with a key listens by default. It can be open to all hosts, because it refuses those without the key. */
const EVERYWHERE = '0.0.0.0:7946'
/** How much of a file is read as a code, in characters. No code is as long. */
const CODE_BYTES = 4096

/** The code among the sentences that `murmur cluster code` writes around it. */
const CODE = /\bmurmur1-[\w-]+/

/** The settings that follow from `new` or `join`, and the code that was given, if any. */
export interface WayIn {
  readonly configuration: Configuration
  readonly code: JoinCode | undefined
}

/** The start of an agent, which is told what became of its keys. */
interface Start {
  readonly warn: (text: MessageText) => void
  /** The keyring was made for this start: if that fails, a later one without `new` would encrypt with a key of nobody. */
  readonly made: (file: string) => void
}

/** Whether `new`, `join` or the keyring of an earlier start says how the agent comes to its cluster. */
export function hasWayIn({ new: isFirst, join: code, keyring, dataDir }: Configuration): boolean {
  return isFirst || code !== '' || (keyring === '' && existsSync(ownKeyring(dataDir)))
}

/** Derives the other settings from `new` or `join`. @throws {OperatorError} new.join, join.unreadable, join.cluster */
export async function wayInOf(given: Configuration): Promise<WayIn> {
  const { new: isFirst, join: text, dataDir, origins } = given
  const code = text === '' ? undefined : await codeIn(text)
  if (isFirst && (code !== undefined || given.seeds.length > 0))
    throw new OperatorError(
      'new.join',
      msg`${setting('new')} cannot be combined with ${setting('join')} or ${setting('seeds')}.`,
      msg`Give ${setting('new')} only to the first host of a cluster, and ${setting('join')} to all
        others.`,
    )
  if (code !== undefined && isGiven(origins, 'cluster') && given.cluster !== code.cluster)
    throw new OperatorError(
      'join.cluster',
      msg`The join token is for the cluster ${code.cluster}, but ${setting('cluster')} is
        ${given.cluster}.`,
      msg`Omit ${setting('cluster')}: the join token contains the cluster name.`,
    )
  const witness = await readWitness(dataDir)
  const kept = isGiven(origins, 'cluster') ? undefined : witness?.cluster
  const keyring = given.keyring === '' ? ownKeyring(dataDir) : given.keyring
  // A member without keys gets none by `new`, see `keepKey`: other hosts are not let in that did not reach it before.
  const hasRing = witness?.hasRing ?? witness?.format === WITNESS_FORMAT // Only a ring raises the format.
  const isKeyless = code === undefined && hasRing && !existsSync(keyring)
  const staysHome = isKeyless && !isBeyondLoopback(witness?.address ?? '')
  const configuration = Object.freeze({
    ...given,
    cluster: code?.cluster ?? kept ?? given.cluster,
    seeds: [...new Set([...given.seeds, ...(code?.seeds ?? [])])],
    bind: isGiven(origins, 'bind') || staysHome ? given.bind : EVERYWHERE,
    keyring,
    expect: isFirst ? 1 : given.expect,
  })
  return { configuration, code }
}

/**
 * Writes the key of the code into the agent's keyring, or a new key for the first agent of a cluster. A keyring that has
 * the key stays as it is, and so does one with a newer key: the cluster has exchanged its key since the code was made.
 *
 * @returns the configuration, without a keyring if the node belongs to a ring that has none
 * @throws {OperatorError} join.other, join.early, ephemeral.directory
 */
export async function keepKey(
  { configuration, code }: WayIn,
  { restoredRing, witness }: Pick<Opened, 'restoredRing' | 'witness'>,
  { warn, made }: Start,
): Promise<Configuration> {
  const { keyring: file, new: isFirst } = configuration
  const { record } = restoredRing
  const isMember = record !== null
  // One that keeps nothing has no data directory, and yet its key needs a place.
  if (configuration.ephemeral && file === ownKeyring(configuration.dataDir))
    await mkdir(configuration.dataDir, { recursive: true, mode: PRIVATE_DIRECTORY })
  if (code !== undefined) {
    await keepKeyOf(code, configuration, record && clusterIdOf(record.record, record.digest), warn)
    return configuration
  }
  if (!isFirst || (await heldIn(file)) !== undefined) return configuration
  const isOwn = file === ownKeyring(configuration.dataDir)
  const wasOwn = isOwn && witness?.ownKeys === true
  const isLostAlone = wasOwn && witness.others?.length === 0
  // The other members of the ring would not understand this agent any more.
  if (isMember && !isLostAlone) {
    // Opening it fails as for any file that may be there at the next start.
    if (!isOwn && needsKeys(configuration.encryption)) return configuration
    // `checkKeys` tells of keys that were in the data directory.
    if (!wasOwn && configuration.encryption === 'auto') warn(unencrypted(file))
    return Object.freeze({ ...configuration, keyring: '' })
  }
  await checkOwner(configuration)
  await writeKeyring(file, { keys: [newKey([])], mode: undefined })
  made(file)
  if (isLostAlone)
    warn(
      `The keyring ${file} is missing. This agent has generated a new key, so earlier join tokens are no longer valid.`,
    )
  return configuration
}

/** An agent that keeps nothing does not open its data directory, so a node may live there. @throws {OperatorError} ephemeral.directory */
async function checkOwner({ ephemeral, keyring, dataDir }: Configuration): Promise<void> {
  if (!ephemeral || keyring !== ownKeyring(dataDir)) return
  if ((await readWitness(dataDir)) === undefined) return
  throw new OperatorError(
    'ephemeral.directory',
    `The data directory ${dataDir} belongs to another node, which would mistake this agent's key for its own.`,
    msg`Give this agent its own ${setting('dataDir')}: it stores only its key there.`,
  )
}

function needsKeys(encryption: Configuration['encryption']): boolean {
  return encryption !== 'auto' && encryption !== 'off'
}

function unencrypted(file: string): string {
  return `There is no keyring ${file}, so this agent does not encrypt. If its cluster has keys, put the keyring there and restart the agent.`
}

/**
 * A member without its keys would hear nobody, and take all others for dead. One without others goes on, open to all.
 *
 * @throws {OperatorError} keyring.missing
 */
export function checkKeys(
  { keyring, encryption, dataDir }: Configuration,
  { witness }: Pick<Opened, 'witness'>,
  warn: Start['warn'],
): void {
  if (witness?.ownKeys !== true || keyring !== '' || encryption === 'off') return
  const file = ownKeyring(dataDir)
  if (witness.others?.length !== 0)
    throw new OperatorError(
      'keyring.missing',
      `There is no keyring ${file}, and the other members reject this node's messages without it.`,
      msg`Start this agent with ${setting('join', 'TOKEN')}, which contains the key. Run
        ${remoteCommand('cluster join-token')} on another host to get the token.`,
    )
  if (existsSync(file)) return
  if (!needsKeys(encryption)) return warn(unencrypted(file))
  throw new OperatorError(
    'keyring.missing',
    msg`There is no keyring ${file}, which ${setting('encryption', encryption)} needs.`,
    msg`Restore it, or start this agent with ${setting('new')} to generate a new key.`,
  )
}

/** @param own the id of the ring that the node belongs to, null for none @throws {OperatorError} join.other, join.early */
async function keepKeyOf(
  { key, ring }: JoinCode,
  configuration: Configuration,
  own: string | null,
  warn: Start['warn'],
): Promise<void> {
  const { keyring: file, dataDir } = configuration
  const held = await heldIn(file)
  const same = held?.keys.find(({ id }) => id === key.id)
  if (same?.bytes.equals(key.bytes)) return
  // The cluster has exchanged its key since the code was made. The keyring stays, so the code cannot lead elsewhere.
  if (same === undefined && held?.keys.some(({ id }) => id > key.id)) {
    // Without a ring nothing shows whose key that is.
    if (own === null)
      warn(
        msg`The keyring ${file} has a newer key than the join token and was left unchanged. If it belongs to another cluster, ${withoutKeyring(configuration)}.`,
      )
    return
  }
  // Two clusters count their keys alike, so another id does not make a key a later one of the same cluster.
  const isOther = ring !== undefined && own?.startsWith(ring) === false
  // A member that has lost its keyring gets the key again by a code of its own ring.
  if (own !== null && held === undefined && ring === undefined)
    throw new OperatorError(
      'join.early',
      `There is no keyring ${file}, and the join token predates the bootstrap of the ring, so it may belong to another cluster.`,
      msg`Run ${remoteCommand('cluster join-token')} on another host of the cluster, and use the new
        token.`,
    )
  if (own !== null && (same !== undefined || isOther))
    throw new OperatorError(
      'join.other',
      `The data directory ${dataDir} and the join token belong to different clusters.`,
      msg`Omit ${setting('join')} to keep the node in its cluster. To join the other cluster, use a
        separate ${setting('dataDir')}.`,
    )
  await checkOwner(configuration)
  // The file of an operator may have the only copy of its keys.
  if (held !== undefined && same !== undefined && file !== ownKeyring(dataDir)) {
    const kept = `${file}.${same.mark}`
    await writeKeyring(kept, held)
    warn(
      `The keyring ${file} belonged to a different cluster than the join token. It now holds the key from the token; its previous keys are in ${kept}.`,
    )
  }
  // Another key under the same id is that of another cluster, and so are the keys beside it.
  const others = same === undefined ? (held?.keys ?? []) : []
  if (others.length >= MOST_KEYS)
    throw new OperatorError(
      'keyring.unwritable',
      `The keyring ${file} has ${MOST_KEYS} keys, the maximum, so the key from the join token cannot be added.`,
      'Delete the line of a key that no agent uses any more.',
    )
  await writeKeyring(file, { keys: [key, ...others], mode: held?.mode })
}

/** Only a keyring in a data directory that this agent holds is surely of no use to others. */
function withoutKeyring({ keyring, dataDir, ephemeral }: Configuration): MessageText {
  if (keyring !== ownKeyring(dataDir)) return msg`give this agent another ${setting('keyring')}`
  return ephemeral
    ? msg`give this agent another ${setting('dataDir')}`
    : 'delete it and restart this agent'
}

/** Reads a code, or the file that holds one. */
async function codeIn(text: string): Promise<JoinCode> {
  const code = readJoinCode(isCode(text) ? text : await contentOf(text))
  if (code !== undefined) return code
  throw new OperatorError(
    'join.unreadable',
    msg`The join token in ${setting('join')} is incomplete.`,
    msg`Copy it again: ${remoteCommand('cluster join-token')} shows it on any host of the cluster.`,
  )
}

/** Reads the file with a code. The error does not repeat the path, which may be a code that lost its first letter. */
async function contentOf(path: string): Promise<string> {
  try {
    const text = (await readFile(path, 'utf8')).slice(0, CODE_BYTES)
    return CODE.exec(text)?.[0] ?? text
  } catch (error) {
    throw new OperatorError(
      'join.unreadable',
      msg`${setting('join')} is neither a join token nor a readable file
        (${errorCodes(error)[0] ?? 'no text'}).`,
      msg`Pass the output of ${remoteCommand('cluster join-token')} from any host of the cluster, or a
        file that contains it.`,
    )
  }
}

async function heldIn(file: string): Promise<Keyring | undefined> {
  try {
    return await openKeyring(file)
  } catch (error) {
    if (errorCodes(error).includes('keyring.missing')) return undefined
    throw error
  }
}
