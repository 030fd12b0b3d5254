/** Writes the keyring that `--new` or `--join` asks for, without replacing a key that is still needed. */
import { mkdir } from 'node:fs/promises'
import { msg, remoteCommand, setting, type MessageText } from '../../base/text/message.ts'
import { getManagedKeyringPath } from '../configuration/managed-keyring.ts'
import type { Configuration } from '../configuration/configuration.ts'
import { PRIVATE_DIRECTORY_MODE, repairKeyMode } from '../disk/private-files.ts'
import { readNodeManifest, type NodeManifest } from '../disk/node-manifest.ts'
import type { JoinToken } from '../keys/join-token.ts'
import { openKeyringAsRepaired, writeKeyring } from '../disk/keyring-file.ts'
import { checkTokenIsPrivate } from '../configuration/token-file.ts'
import { MAX_KEYS, generateKey, type Keyring } from '../keys/keyring.ts'
import { errorCodes } from '../../base/text/error-details.ts'
import { OperatorError } from '../failure.ts'
import { createKeylessRingError } from './key-checks.ts'
import type { BootstrapOptions } from './bootstrap-options.ts'

/** Reports keyring changes to the agent's startup sequence. */
interface StartupCallbacks {
  readonly warn: (text: MessageText) => void
  /**
   * Lets a failed start delete the new keyring. Otherwise a later start without `new` would encrypt
   * with a key that no peer has.
   */
  readonly onKeyringCreated: (file: string) => void
  /** Makes every check, but writes nothing. */
  readonly isDryRun?: boolean
}

interface StoredNode {
  /** The ID of the node's ring: null if it has none, and undefined if its ID is unknown. */
  readonly ringId: string | null | undefined
  readonly manifest: NodeManifest | undefined
}

/**
 * Writes the join token's key to the keyring, or generates a key for a new cluster. A keyring is
 * left unchanged if it already has the key, or a newer one from a later rotation.
 *
 * @returns the configuration, without a keyring if the node belongs to an unencrypted ring
 * @throws {OperatorError} join.open, join.other, join.early, ephemeral.directory, keyring.none
 */
export async function ensureKeyring(
  { configuration, joinToken }: BootstrapOptions,
  { ringId, manifest }: StoredNode,
  { warn, onKeyringCreated, isDryRun = false }: StartupCallbacks,
): Promise<Configuration> {
  const { keyring: file, new: isNewCluster, encryption } = configuration
  if (file === '') return configuration
  const isMember = ringId !== null
  if (!isMember) checkTokenIsPrivate(configuration)
  if (!isDryRun && file === getManagedKeyringPath(configuration.dataDir)) await repairKeyMode(file)
  const write = isDryRun ? () => Promise.resolve() : writeKeyring
  // An ephemeral agent has no data directory yet, but needs one for its key.
  if (!isDryRun && configuration.ephemeral && file === getManagedKeyringPath(configuration.dataDir))
    await mkdir(configuration.dataDir, { recursive: true, mode: PRIVATE_DIRECTORY_MODE })
  if (joinToken !== undefined) {
    await storeJoinTokenKey(joinToken, configuration, ringId, warn, write)
    return configuration
  }
  if (!isNewCluster || (await openKeyringIfExists(configuration)) !== undefined)
    return configuration
  const isManaged = file === getManagedKeyringPath(configuration.dataDir)
  const wasManaged = isManaged && manifest?.ownKeys === true
  const isSoleMemberWithLostKey = wasManaged && manifest.others?.length === 0
  // Do not generate a key for an existing member: its peers could no longer decrypt its traffic.
  if (isMember && !isSoleMemberWithLostKey) {
    // `checkHasKey` reports a lost managed keyring.
    if (wasManaged || encryption === 'off') return Object.freeze({ ...configuration, keyring: '' })
    // Keep the path, so that opening it fails with the usual error for a missing keyring.
    if (!isManaged && encryption !== 'auto') return configuration
    throw createKeylessRingError(configuration.dataDir)
  }
  await checkDirectoryNotOwned(configuration)
  await write(file, { keys: [generateKey([])], mode: undefined })
  onKeyringCreated(file)
  if (isSoleMemberWithLostKey)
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
async function checkDirectoryNotOwned({
  ephemeral,
  keyring,
  dataDir,
}: Configuration): Promise<void> {
  if (!ephemeral || keyring !== getManagedKeyringPath(dataDir)) return
  if ((await readNodeManifest(dataDir)) === undefined) return
  throw new OperatorError(
    'ephemeral.directory',
    `The data directory ${dataDir} belongs to another node, which would mistake this agent's key for its own.`,
    msg`Give this agent its own ${setting('dataDir')}: it stores only its key there.`,
  )
}

/** @throws {OperatorError} join.other, join.early */
async function storeJoinTokenKey(
  { key, ring }: JoinToken,
  configuration: Configuration,
  localRingId: StoredNode['ringId'],
  warn: StartupCallbacks['warn'],
  write: typeof writeKeyring,
): Promise<void> {
  const { keyring: file, dataDir } = configuration
  const existing = await openKeyringIfExists(configuration)
  const sameIdKey = existing?.keys.find(({ id }) => id === key.id)
  if (sameIdKey?.bytes.equals(key.bytes)) return
  // The cluster has rotated its key since the token was issued. The keyring is kept, so the token
  // cannot lead to another cluster.
  if (sameIdKey === undefined && existing?.keys.some(({ id }) => id > key.id)) {
    // Without a ring, there is no way to tell which cluster the newer key belongs to.
    if (localRingId === null)
      warn(
        msg`The keyring ${file} has a newer key than the join token and was left unchanged. If it belongs to another cluster, ${adviseOnForeignKeyring(configuration)}.`,
      )
    return
  }
  // All clusters number their keys from 1, so compare ring IDs instead of key IDs.
  const isOtherRing = ring !== undefined && localRingId?.startsWith(ring) === false
  // A member that lost its keyring may restore the key only from a token that names its ring.
  if (localRingId !== null && existing === undefined && ring === undefined)
    throw new OperatorError(
      'join.early',
      `There is no keyring ${file}, and the join token predates the bootstrap of the ring, so it may belong to another cluster.`,
      msg`Run ${remoteCommand('cluster join-token')} on another host of the cluster, and use the new
        token.`,
    )
  if (localRingId !== null && (sameIdKey !== undefined || isOtherRing))
    throw new OperatorError(
      'join.other',
      `The data directory ${dataDir} and the join token belong to different clusters.`,
      msg`Omit ${setting('join')} to keep the node in its cluster. To join the other cluster, use a
        separate ${setting('dataDir')}.`,
    )
  await checkDirectoryNotOwned(configuration)
  // Back up an operator's file, which may hold the only copy of its keys.
  if (
    existing !== undefined &&
    sameIdKey !== undefined &&
    file !== getManagedKeyringPath(dataDir)
  ) {
    const backupPath = `${file}.${sameIdKey.mark}`
    await write(backupPath, existing)
    warn(
      `The keyring ${file} belonged to a different cluster than the join token. It now holds the key from the token; its previous keys are in ${backupPath}.`,
    )
  }
  // A different key with the same ID means that the whole keyring is from another cluster.
  const others = sameIdKey === undefined ? (existing?.keys ?? []) : []
  if (others.length >= MAX_KEYS)
    throw new OperatorError(
      'keyring.unwritable',
      `The keyring ${file} has ${MAX_KEYS} keys, the maximum, so the key from the join token cannot be added.`,
      'Delete the line of a key that no agent uses any more.',
    )
  await write(file, { keys: [key, ...others], mode: existing?.mode })
}

/**
 * Suggests deletion only for a keyring in this agent's locked data directory, because others may
 * use any other file.
 */
function adviseOnForeignKeyring({ keyring, dataDir, ephemeral }: Configuration): MessageText {
  if (keyring !== getManagedKeyringPath(dataDir))
    return msg`give this agent another ${setting('keyring')}`
  return ephemeral
    ? msg`give this agent another ${setting('dataDir')}`
    : 'delete it and restart this agent'
}

async function openKeyringIfExists(configuration: Configuration): Promise<Keyring | undefined> {
  try {
    return await openKeyringAsRepaired(configuration)
  } catch (error) {
    if (errorCodes(error).includes('keyring.missing')) return undefined
    throw error
  }
}
