/**
 * Implements `--new` and `--join`. A join token holds the cluster's addresses, name and key, which
 * the agent stores in its data directory. The token is needed only for the first join, after which
 * plain `murmur agent` is enough.
 */
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { msg, remoteCommand, setting } from '../../base/text/message.ts'
import type { Address } from '../../base/machine.ts'
import { readByteOrderMark } from '../../client/text-encoding.ts'
import { getManagedKeyringPath } from '../configuration/managed-keyring.ts'
import type { Configuration } from '../configuration/configuration.ts'
import { hasStoredRing, readNodeManifest } from '../disk/node-manifest.ts'
import { isJoinToken, decodeJoinToken, type JoinToken } from '../keys/join-token.ts'
import { errorCodes } from '../../base/text/error-details.ts'
import { OperatorError } from '../failure.ts'
import { isBeyondLoopback } from '../health/unauthenticated-api.ts'
import { isExplicitlySet } from '../configuration/origins.ts'
import { checkApplicationHost } from './application-host.ts'
import { createObservation, findRefusal, type HostObservation } from './observation.ts'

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

export function observeJoinToken(joinToken: JoinToken | undefined): HostObservation[] {
  if (joinToken?.ring === undefined) return []
  const ifLost = msg`Only if that ring is lost for good, restart one agent with ${setting('new')} instead
    of ${setting('join')}, and the others with its new token`
  const what = 'the join token names a ring that this agent has not joined'
  return [createObservation('token', what, 'Make a member of that ring reachable', ifLost)]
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
