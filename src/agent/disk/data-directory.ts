/**
 * Opens a data directory. Only one agent may hold it at a time, and nothing is written until
 * everything has been read and verified. Each failure is a coded error that names the directory,
 * the cause and the remedy.
 */
import { existsSync } from 'node:fs'
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { userInfo } from 'node:os'
import { join, resolve } from 'node:path'
import { command, msg, setting, type MessageText } from '../../base/text/message.ts'
import { formatStep } from '../../base/text/advice.ts'
import { StorageError, type StorageErrorCode } from '../../base/storage.ts'
import {
  NO_RING_OR_LOCKS,
  restoreRingAndLocks,
  type RestoredRingAndLocks,
} from '../../node/restored-state.ts'
import { describeFinding } from '../../reports/finding.ts'
import { MAX_FEATURE_LEVEL } from '../../cluster/record/features.ts'
import {
  GOSSIP_STORAGE_KEYS,
  encodeStoredNumber,
  restoreGossipState,
  type RestoredGossipState,
} from '../../gossip/table/persisted-state.ts'
import { errorCodes, errorMessage } from '../../base/text/error-details.ts'
import { getManagedKeyringPath } from '../configuration/managed-keyring.ts'
import { adviseFreshStart } from '../configuration/rejoin-advice.ts'
import type { Configuration } from '../configuration/configuration.ts'
import { getNodeName } from '../configuration/ring-placement.ts'
import { OperatorError } from '../failure.ts'
import { API_FILE } from './api-file.ts'
import { describeDiskError, diagnoseDiskFault, DISK_FAULTS } from './disk-fault.ts'
import { CorruptLogError } from './leveldb/level-errors.ts'
import {
  hasStateLossMarker,
  stopVotingAfterLoss,
  writeStateLossMarker,
  STATE_LOG_ZEROED,
  STATE_LOST,
} from './lost-state.ts'
import {
  restrictDataDirPermissions,
  PRIVATE_DIRECTORY_MODE,
  PRIVATE_FILE_MODE,
} from './private-files.ts'
import { StateDatabase, type OpenedState } from './state-database.ts'
import { readStaleDiskMarker } from './rows-directory.ts'
import { repairLog } from './state-repair.ts'
import type { Database } from './state-store.ts'
import { readNodeManifest, NODE_MANIFEST_FORMAT, type NodeManifest } from './node-manifest.ts'

export interface OpenedDataDirectory {
  readonly database: Database
  /** Whether this call created the directory. If so, a failed start removes it again. */
  readonly wasCreated: boolean
  /** null if the directory is new. */
  readonly restored: RestoredGossipState | null
  readonly restoredRing: RestoredRingAndLocks
  /** The node manifest written by the previous start. */
  readonly manifest: NodeManifest | undefined
  /**
   * Whether its acceptor state or its rows were found to be stale, as after a restore from a
   * backup.
   */
  readonly isStale: boolean
  /** Whether the state database has lost acknowledged writes. */
  readonly hasLostWrites: boolean
  /** Whether the state log ended in zeros, which alone is no proof of a loss. */
  readonly hasZeroedTail: boolean
}

/** Returns empty state for an ephemeral agent, whose writes succeed without being stored. */
export function openEphemeralState(): OpenedDataDirectory {
  const succeed = (): Promise<void> => Promise.resolve()
  return {
    database: { write: succeed, close: succeed },
    wasCreated: false,
    restored: null,
    restoredRing: NO_RING_OR_LOCKS,
    manifest: undefined,
    isStale: false,
    hasLostWrites: false,
    hasZeroedTail: false,
  }
}

/** The settings on which the advice for a corrupt directory depends. */
type AdviceSettings = Parameters<typeof adviseFreshStart>[0] & Pick<Configuration, 'name'>

/** Used by callers that open a directory without the agent's settings. */
const DEFAULT_AGENT_SETTINGS = { name: '', seeds: [], join: '', new: false }

/** The directory's contents differ from what an agent wrote. */
class CorruptionError extends Error {}

/**
 * Locks, verifies and loads a data directory, creating it if necessary.
 * @param warn called for problems that were repaired or tolerated
 * @param agentSettings the agent's settings, used for the recovery advice if the directory is corrupt
 * @throws {OperatorError} codes data.locked, data.unwritable, data.damaged, data.foreign,
 *   data.newer
 */
export async function openDataDirectory(
  directory: string,
  cluster: string,
  warn: (text: MessageText) => void = () => undefined,
  agentSettings?: AdviceSettings,
): Promise<OpenedDataDirectory> {
  const stateDirectory = join(directory, 'state')
  const pidFile = join(directory, 'agent.pid')
  const wasCreated = await makeDirectory(directory, stateDirectory)
  const manifest = await readNodeManifest(directory)
  checkOwner(manifest, directory, cluster)
  await restrictDataDirPermissions(directory, warn)
  try {
    const state = await openState(directory, warn)
    const { database, hadZerosInLog: hasZeroedTail } = state
    try {
      const loaded = await loadState(state, directory, cluster, manifest)
      const { restoredRing, hasLostWrites } = loaded
      if (hasLostWrites || hasZeroedTail)
        warn(describeStateLoss(directory, hasLostWrites, restoredRing))
      await writeFile(pidFile, `${process.pid}\n`, { mode: PRIVATE_FILE_MODE })
      return {
        ...loaded,
        database: withCleanup(database, [pidFile, join(directory, API_FILE)]),
        wasCreated,
        manifest,
        isStale: await isKnownStale(directory, restoredRing, warn),
        hasZeroedTail,
      }
    } catch (error) {
      await database.close()
      throw error
    }
  } catch (error) {
    if (error instanceof CorruptionError || hasStorageErrorCode(error, 'damaged'))
      throw createCorruptDirectoryError(error, directory, manifest, agentSettings)
    throw await toOperatorError(error, directory, pidFile)
  }
}

/** Decodes and verifies the stored state. Only then does it persist the consequences of lost writes. */
async function loadState(
  { database, stored }: OpenedState,
  directory: string,
  cluster: string,
  manifest: NodeManifest | undefined,
): Promise<Pick<OpenedDataDirectory, 'restored' | 'restoredRing' | 'hasLostWrites'>> {
  const hasLostWrites = hasStateLossMarker(directory)
  const storedState = restoreNodeState(stored, directory, cluster)
  const restored = hasLostWrites ? recoverGeneration(storedState, manifest) : storedState
  checkStateAgainstManifest(manifest, restored)
  const ringResult = restoreRingAndLocks(stored)
  if (ringResult.kind === 'damaged')
    throw new CorruptionError(`the entry ${ringResult.key} is malformed`)
  checkFeatureLevel(ringResult.ring, directory)
  if (restored !== null && restored !== storedState)
    await database.write([
      { key: GOSSIP_STORAGE_KEYS.generation, bytes: encodeStoredNumber(restored.generation) },
    ])
  const restoredRing = hasLostWrites
    ? await stopVotingAfterLoss(directory, database, ringResult.ring, restored?.hostId, manifest)
    : ringResult.ring
  return { restored, restoredRing, hasLostWrites }
}

/** @param isProven false if the state log merely ended in zeros */
function describeStateLoss(
  directory: string,
  isProven: boolean,
  ring: RestoredRingAndLocks,
): MessageText {
  const finding = isProven ? STATE_LOST : STATE_LOG_ZEROED
  const votingNotice =
    isProven && ring.hasStaleDisk ? ' This node no longer votes on the ring or on locks.' : ''
  return msg`Data directory ${directory}: ${describeFinding(finding)}${votingNotice}`
}

/** An unreadable marker only causes a warning, because the result can stop the agent. */
async function isKnownStale(
  directory: string,
  ring: RestoredRingAndLocks,
  warn: (text: MessageText) => void,
): Promise<boolean> {
  const marker = await readStaleDiskMarker(directory)
  if (marker?.readError !== undefined)
    warn(`${marker.readError} That file marks a stale disk, so any rows here count as stale.`)
  const isMarked = marker !== undefined && marker.readError === undefined
  return isMarked || ring.hasStaleDisk || ring.locks.status.hasStaleDisk
}

export function createCorruptDirectoryError(
  error: unknown,
  directory: string,
  manifest: NodeManifest | undefined,
  agentSettings: AdviceSettings | undefined,
): OperatorError {
  const keyring = manifest?.ownKeys === true ? getManagedKeyringPath(directory) : ''
  const settings = agentSettings ?? { ...DEFAULT_AGENT_SETTINGS, dataDir: directory, keyring }
  const previousMembership = {
    replaces: getNodeName(settings),
    ...(manifest?.others && { peerAddresses: manifest.others }),
  }
  return new OperatorError(
    'data.damaged',
    `The data directory ${directory} is corrupt: ${errorMessage(error)}. No entry in it was modified.`,
    adviseFreshStart(settings, previousMembership),
  )
}

function hasStorageErrorCode(error: unknown, code: StorageErrorCode): boolean {
  return error instanceof StorageError && error.kind === code
}

/**
 * Creates the state directory.
 * @returns whether the data directory had to be created too
 */
async function makeDirectory(directory: string, stateDirectory: string): Promise<boolean> {
  try {
    const first = await mkdir(stateDirectory, { recursive: true, mode: PRIVATE_DIRECTORY_MODE })
    return first !== undefined && resolve(first) !== resolve(stateDirectory)
  } catch (error) {
    throw createUnwritableError(directory, error)
  }
}

/** Opens the state database. If a failed write has left a partial record, removes that first. */
async function openState(directory: string, warn: (text: string) => void): Promise<OpenedState> {
  const stateDirectory = join(directory, 'state')
  const onLoss = (log: string): Promise<void> => writeStateLossMarker(directory, log)
  try {
    return await StateDatabase.open(stateDirectory, { onLoss })
  } catch (error) {
    if (!(error instanceof CorruptLogError)) throw error
    if (!(await repairLog(stateDirectory, error.log)))
      throw new CorruptionError(`state/${error.log} contains a corrupt record`)
    warn(
      `state/${error.log} in the data directory ${directory} contained a partial record from a ` +
        'failed write. The record was removed. ' +
        'No acknowledged write was lost.',
    )
    return StateDatabase.open(stateDirectory, { onLoss })
  }
}

/** Checks the manifest's format and cluster before the database is touched. */
export function checkOwner(
  manifest: NodeManifest | undefined,
  directory: string,
  cluster: string,
): void {
  if (manifest === undefined) return
  if (manifest.format > NODE_MANIFEST_FORMAT)
    throw createNewerVersionError(directory, `format version ${manifest.format}`)
  if (manifest.cluster !== cluster)
    throw createWrongClusterError(directory, manifest.cluster, cluster)
}

/**
 * After a detected loss, takes the last generation from the manifest, so that the node can start.
 */
function recoverGeneration(
  restored: RestoredGossipState | null,
  manifest: NodeManifest | undefined,
): RestoredGossipState | null {
  if (restored === null || manifest?.hostId !== restored.hostId) return restored
  const { generation } = manifest
  return generation > restored.generation ? { ...restored, generation } : restored
}

/**
 * Detects a database that is behind the manifest. A log truncated to nothing makes the directory
 * look new, or older than it was.
 */
function checkStateAgainstManifest(
  manifest: NodeManifest | undefined,
  restored: RestoredGossipState | null,
): void {
  if (manifest === undefined) return
  const highest = Math.max(restored?.generation ?? 0, restored?.outrun ?? 0)
  const isCurrent = restored?.hostId === manifest.hostId && highest >= manifest.generation
  if (!isCurrent)
    throw new CorruptionError(
      `the state database is older than witness.json (generation ${manifest.generation}), or belongs to another node`,
    )
}

/** Rejects a ring whose feature level this version does not support. */
function checkFeatureLevel({ record }: RestoredRingAndLocks, directory: string): void {
  const featureLevel = record?.record.features ?? 0
  if (featureLevel > MAX_FEATURE_LEVEL)
    throw createNewerVersionError(directory, `its ring is at feature level ${featureLevel}`)
}

function restoreNodeState(
  entries: ReadonlyMap<string, Uint8Array>,
  directory: string,
  cluster: string,
): RestoredGossipState | null {
  const result = restoreGossipState(entries, cluster)
  switch (result.kind) {
    case 'fresh':
      return null
    case 'restored':
      return result.restored
    case 'foreign':
      throw createWrongClusterError(directory, result.cluster, cluster)
    case 'newer':
      throw createNewerVersionError(directory, `format version ${result.format}`)
    case 'damaged':
      throw new CorruptionError(`the entry ${result.key} is malformed`)
  }
}

/** Wraps the database so that closing it also removes the PID file. */
function withCleanup(database: Database, files: readonly string[]): Database {
  return {
    write: (entries) => database.write(entries),
    close: async () => {
      for (const file of files) await rm(file, { force: true })
      await database.close()
    },
  }
}

async function toOperatorError(
  error: unknown,
  directory: string,
  pidFile: string,
): Promise<OperatorError> {
  if (error instanceof OperatorError) return error
  if (!hasStorageErrorCode(error, 'locked')) return createUnwritableError(directory, error)
  const pid = (await readFile(pidFile, 'utf8').catch(() => '')).trim()
  const holder = pid === '' ? 'another process' : `process ${pid}`
  return new OperatorError(
    'data.locked',
    `The data directory ${directory} is in use by ${holder}.`,
    msg`If that process is this host's agent, it is already running; kill it only if ${command('info')} gets no response. An additional node needs its own ${setting('dataDir')}.`,
    error,
  )
}

function createWrongClusterError(
  directory: string,
  storedCluster: string,
  cluster: string,
): OperatorError {
  return new OperatorError(
    'data.foreign',
    `The data directory ${directory} belongs to cluster ${storedCluster}, not ${cluster}.`,
    msg`Start the agent with ${setting('cluster', storedCluster)}. To run a node of ${cluster} on this host, give it its own ${setting('dataDir')}.`,
  )
}

function createNewerVersionError(directory: string, reason: string): OperatorError {
  return new OperatorError(
    'data.newer',
    `The data directory ${directory} was written by a newer version of murmur (${reason}).`,
    'Run that version or a later one.',
  )
}

function createUnwritableError(directory: string, error: unknown): OperatorError {
  return new OperatorError(
    'data.unwritable',
    `The data directory ${directory} cannot be used (${describeDiskError(error, directory)}).`,
    describeDataDirRemedy(error, directory),
    error,
  )
}

/**
 * Describes how to make the directory usable. It never suggests another directory, which would make
 * the agent a different node.
 */
export function describeDataDirRemedy(error: unknown, directory: string): string {
  const fault = diagnoseDiskFault(error, directory)
  if (fault !== undefined) return `${DISK_FAULTS[fault].remedy}, then start the agent again.`
  if (
    errorCodes(error).some((code) => code === 'EACCES' || code === 'EPERM') &&
    existsSync(directory)
  )
    return `${formatStep({ do: 'run', argv: ['sudo', 'chown', '-R', getCurrentUser(), directory] })} Then start the agent again.`
  return "Make sure that it is a directory that the agent's user can write to, then start the agent again."
}

/** Returns the process's user name, or its UID if it has no name, as in some containers. */
function getCurrentUser(): string {
  try {
    return userInfo().username
  } catch {
    return String(process.getuid?.())
  }
}
