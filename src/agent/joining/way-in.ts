/**
 * Implements `--new` and `--join`. A join token holds the cluster's addresses, name and key, which
 * the agent stores in its data directory. The token is needed only for the first join, after which
 * plain `murmur agent` is enough.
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

/**
 * The default for an agent with a key. Listening on all interfaces is safe, because traffic without
 * the key is rejected.
 */
const EVERYWHERE = '0.0.0.0:7946'
/** Longer than any join token. */
const CODE_BYTES = 4096

/** Finds the token in the surrounding text that `murmur cluster join-token` prints. */
const CODE = /\bmurmur1-[\w-]+/

/** The configuration derived from `new` or `join`, and the join token if there is one. */
export interface WayIn {
  readonly configuration: Configuration
  readonly code: JoinCode | undefined
}

/** Reports keyring changes to the agent's startup sequence. */
interface Start {
  readonly warn: (text: MessageText) => void
  /**
   * Lets a failed start delete the new keyring. Otherwise a later start without `new` would encrypt
   * with a key that no peer has.
   */
  readonly made: (file: string) => void
}

/** Whether `new` or `join` is set, or an earlier start left a managed keyring. */
export function hasWayIn({ new: isFirst, join: code, keyring, dataDir }: Configuration): boolean {
  return isFirst || code !== '' || (keyring === '' && existsSync(ownKeyring(dataDir)))
}

/**
 * Derives the other settings from `new` or `join`.
 *
 * @throws {OperatorError} new.join, join.unreadable, join.cluster
 */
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
  // `new` gives an existing keyless member no key (see `keepKey`), so it must not expose that
  // member beyond loopback.
  const hasRing = witness?.hasRing ?? witness?.format === WITNESS_FORMAT // Only joining a ring upgrades the format.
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
 * Writes the join token's key to the keyring, or generates a key for a new cluster. A keyring is
 * left unchanged if it already has the key, or a newer one from a later rotation.
 *
 * @returns the configuration, without a keyring if the node belongs to an unencrypted ring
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
  // An ephemeral agent has no data directory yet, but needs one for its key.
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
  // Do not generate a key for an existing member: its peers could no longer decrypt its traffic.
  if (isMember && !isLostAlone) {
    // Keep the path, so that opening it fails with the usual error for a missing keyring.
    if (!isOwn && needsKeys(configuration.encryption)) return configuration
    // `checkKeys` reports a lost managed keyring.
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

/**
 * An ephemeral agent does not lock its data directory, so check that no other node owns it.
 *
 * @throws {OperatorError} ephemeral.directory
 */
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
 * Stops a member that has lost its keyring, because it would consider all peers dead. A sole member
 * may continue unencrypted.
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

/**
 * @param own the ID of this node's ring, or null if it has none
 * @throws {OperatorError} join.other, join.early
 */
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
  // The cluster has rotated its key since the token was issued. The keyring is kept, so the token
  // cannot lead to another cluster.
  if (same === undefined && held?.keys.some(({ id }) => id > key.id)) {
    // Without a ring, there is no way to tell which cluster the newer key belongs to.
    if (own === null)
      warn(
        msg`The keyring ${file} has a newer key than the join token and was left unchanged. If it belongs to another cluster, ${withoutKeyring(configuration)}.`,
      )
    return
  }
  // All clusters number their keys from 1, so compare ring IDs instead of key IDs.
  const isOther = ring !== undefined && own?.startsWith(ring) === false
  // A member that lost its keyring may restore the key only from a token that names its ring.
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
  // Back up an operator's file, which may hold the only copy of its keys.
  if (held !== undefined && same !== undefined && file !== ownKeyring(dataDir)) {
    const kept = `${file}.${same.mark}`
    await writeKeyring(kept, held)
    warn(
      `The keyring ${file} belonged to a different cluster than the join token. It now holds the key from the token; its previous keys are in ${kept}.`,
    )
  }
  // A different key with the same ID means that the whole keyring is from another cluster.
  const others = same === undefined ? (held?.keys ?? []) : []
  if (others.length >= MOST_KEYS)
    throw new OperatorError(
      'keyring.unwritable',
      `The keyring ${file} has ${MOST_KEYS} keys, the maximum, so the key from the join token cannot be added.`,
      'Delete the line of a key that no agent uses any more.',
    )
  await writeKeyring(file, { keys: [key, ...others], mode: held?.mode })
}

/**
 * Suggests deletion only for a keyring in this agent's locked data directory, because others may
 * use any other file.
 */
function withoutKeyring({ keyring, dataDir, ephemeral }: Configuration): MessageText {
  if (keyring !== ownKeyring(dataDir)) return msg`give this agent another ${setting('keyring')}`
  return ephemeral
    ? msg`give this agent another ${setting('dataDir')}`
    : 'delete it and restart this agent'
}

/** Parses a join token, given directly or as the path of a file. */
async function codeIn(text: string): Promise<JoinCode> {
  const code = readJoinCode(isCode(text) ? text : await contentOf(text))
  if (code !== undefined) return code
  throw new OperatorError(
    'join.unreadable',
    msg`The join token in ${setting('join')} is incomplete.`,
    msg`Copy it again: ${remoteCommand('cluster join-token')} shows it on any host of the cluster.`,
  )
}

/** The error omits the path, which may be a secret token with its first character missing. */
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
