/**
 * Implements `--new` and `--join`. A join token holds the cluster's addresses, name and key, which
 * the agent stores in its data directory. The token is needed only for the first join, after which
 * plain `murmur agent` is enough.
 */
import { existsSync } from 'node:fs'
import { mkdir, readFile } from 'node:fs/promises'
import { msg, remoteCommand, setting, type MessageText } from '../../base/message.ts'
import type { Address } from '../../base/machine.ts'
import { readByteOrderMark } from '../../client/text-encoding.ts'
import { getManagedKeyringPath } from '../configuration/managed-keyring.ts'
import type { Configuration } from '../configuration/configuration.ts'
import { PRIVATE_DIRECTORY_MODE, repairKeyMode } from '../disk/private-files.ts'
import { hasStoredRing, readNodeManifest, type NodeManifest } from '../disk/node-manifest.ts'
import { isJoinToken, decodeJoinToken, type JoinToken } from '../keys/join-token.ts'
import { openKeyringAsRepaired, writeKeyring } from '../disk/keyring-file.ts'
import { checkTokenIsPrivate } from '../configuration/token-file.ts'
import { MAX_KEYS, generateKey, type Keyring } from '../keys/keyring.ts'
import { errorCodes } from '../../base/error-details.ts'
import { OperatorError } from '../failure.ts'
import { isBeyondLoopback } from '../health/unauthenticated-api.ts'
import { isExplicitlySet } from '../configuration/origins.ts'
import { createKeylessRingError } from './key-checks.ts'
import { checkApplicationHost } from './application-host.ts'
import { createObstacle, findRefusal, type Obstacle } from './obstacle.ts'

/**
 * The default for an agent with a key. Listening on all interfaces is safe, because traffic without
 * the key is rejected.
 */
const ALL_INTERFACES_BIND = '0.0.0.0:7946'
/** Longer than any join token. */
const MAX_TOKEN_FILE_CHARS = 4096

/** Finds the token in the surrounding text that `murmur cluster join-token` prints. */
const JOIN_TOKEN_PATTERN = /\bmurmur1-[\w-]+/

/** The configuration derived from `new` or `join`, and the join token if there is one. */
export interface BootstrapOptions {
  readonly configuration: Configuration
  readonly joinToken: JoinToken | undefined
}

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

/** @throws {OperatorError} tokens.bootstrap, if a tie-breaker is told to bootstrap a ring */
export function checkBootstrapHasTokens(configuration: Configuration): void {
  if (configuration.tokens > 0 || !findRefusal(configuration, [{ kind: 'tie-breaker' }])) return
  throw new OperatorError(
    'tokens.bootstrap',
    msg`A tie-breaker (${setting('tokens', 0)}) cannot bootstrap a ring.`,
    msg`Start it without ${setting('new')} and ${setting('expect')}, and do not count it in the
      other agents' ${setting('expect')}. It joins once the ring exists.`,
  )
}

/**
 * @param address see `checkApplicationHost`
 * @throws {OperatorError} standby.conflict, if another setting needs the agent to enter a ring; data.member
 */
export async function checkStandby(configuration: Configuration, address?: Address): Promise<void> {
  const { standby, ephemeral, dataDir } = configuration
  if (!standby) return
  if (ephemeral) await checkApplicationHost(configuration, address)
  if (!findRefusal(configuration, [{ kind: 'standby' }])) return
  if (hasStoredRing(await readNodeManifest(dataDir))) return
  throw new OperatorError(
    'standby.conflict',
    msg`${setting('standby')} keeps this agent out of the ring, but with
      ${setting('new')} it must enter one by itself.`,
    'Remove one of the two settings.',
  )
}

/** Whether `new` or `join` is set, or an earlier start left a managed keyring. */
export function hasBootstrapOptions({
  new: isNewCluster,
  join: joinToken,
  keyring,
  dataDir,
}: Configuration): boolean {
  return (
    isNewCluster ||
    joinToken !== '' ||
    (keyring === '' && existsSync(getManagedKeyringPath(dataDir)))
  )
}

/**
 * Derives the other settings from `new` or `join`.
 *
 * @throws {OperatorError} new.join, join.unreadable, join.cluster
 */
export async function resolveBootstrapOptions(requested: Configuration): Promise<BootstrapOptions> {
  const { new: isNewCluster, join: text, dataDir, origins } = requested
  const joinToken = text === '' ? undefined : await loadJoinToken(text)
  if (isNewCluster && (joinToken !== undefined || requested.seeds.length > 0))
    throw new OperatorError(
      'new.join',
      msg`${setting('new')} cannot be combined with ${setting('join')} or ${setting('seeds')}.`,
      msg`Give ${setting('new')} only to the first host of a cluster, and ${setting('join')} to all
        others.`,
    )
  if (
    joinToken !== undefined &&
    isExplicitlySet(origins, 'cluster') &&
    requested.cluster !== joinToken.cluster
  )
    throw new OperatorError(
      'join.cluster',
      msg`The join token is for the cluster ${joinToken.cluster}, but ${setting('cluster')} is
        ${requested.cluster}.`,
      msg`Omit ${setting('cluster')}: the join token contains the cluster name.`,
    )
  const manifest = await readNodeManifest(dataDir)
  const storedCluster = isExplicitlySet(origins, 'cluster') ? undefined : manifest?.cluster
  const keyring = requested.keyring === '' ? getManagedKeyringPath(dataDir) : requested.keyring
  // `new` gives an existing member no keyring (see `ensureKeyring`), so it must not expose that
  // member beyond loopback.
  const hasRing = hasStoredRing(manifest)
  const isKeyless = joinToken === undefined && hasRing && !existsSync(keyring)
  const staysOnLoopback = isKeyless && !isBeyondLoopback(manifest?.address ?? '')
  const keepsLoopbackKey = isKeyless && requested.keyring === '' && manifest?.loopbackKey === true
  const configuration = Object.freeze({
    ...requested,
    cluster: joinToken?.cluster ?? storedCluster ?? requested.cluster,
    seeds: [...new Set([...requested.seeds, ...(joinToken?.seeds ?? [])])],
    bind:
      isExplicitlySet(origins, 'bind') || staysOnLoopback ? requested.bind : ALL_INTERFACES_BIND,
    keyring: keepsLoopbackKey ? '' : keyring,
    kv: mayInheritStore(requested)
      ? manifest?.keepsRows === true || (!hasRing && joinToken?.kv === true)
      : requested.kv,
    expect: isNewCluster ? 1 : requested.expect,
  })
  return { configuration, joinToken }
}

export function observeJoinToken(joinToken: JoinToken | undefined): Obstacle[] {
  if (joinToken?.ring === undefined) return []
  const ifLost = msg`Only if that ring is lost for good, restart one agent with ${setting('new')} instead
    of ${setting('join')}, and the others with its new token`
  const what = 'the join token names a ring that this agent has not joined'
  return [createObstacle('token', what, 'Make a member of that ring reachable', ifLost)]
}

/**
 * Whether a join token names a ring, but leads only to this agent. A token from before the bootstrap
 * does not count, because the first host of a new cluster is its own seed.
 */
export function isSelfAddressed(
  joinToken: JoinToken | undefined,
  ownAddresses: readonly (string | undefined)[],
): boolean {
  return (
    joinToken?.ring !== undefined && joinToken.seeds.every((seed) => ownAddresses.includes(seed))
  )
}

/**
 * Whether the settings leave the built-in store open. A new node then follows its join token. A node
 * with a ring continues as before, because a store that is turned on later would lack its rows.
 */
function mayInheritStore({ origins, kv, externalData, ephemeral }: Configuration): boolean {
  return !kv && !isExplicitlySet(origins, 'kv') && !externalData && !ephemeral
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

/** Parses a join token, given directly or as the path of a file. */
async function loadJoinToken(text: string): Promise<JoinToken> {
  const joinToken = decodeJoinToken(isJoinToken(text) ? text : await readJoinTokenFile(text))
  if (joinToken !== undefined) return joinToken
  throw new OperatorError(
    'join.unreadable',
    msg`The join token in ${setting('join')} is incomplete.`,
    msg`Copy it again: ${remoteCommand('cluster join-token')} shows it on any host of the cluster.`,
  )
}

/** The error omits the path, which may be a secret token with its first character missing. */
async function readJoinTokenFile(path: string): Promise<string> {
  try {
    const bytes = await readFile(path)
    const text = new TextDecoder(readByteOrderMark(bytes))
      .decode(bytes)
      .slice(0, MAX_TOKEN_FILE_CHARS)
    return JOIN_TOKEN_PATTERN.exec(text)?.[0] ?? text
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

async function openKeyringIfExists(configuration: Configuration): Promise<Keyring | undefined> {
  try {
    return await openKeyringAsRepaired(configuration)
  } catch (error) {
    if (errorCodes(error).includes('keyring.missing')) return undefined
    throw error
  }
}
