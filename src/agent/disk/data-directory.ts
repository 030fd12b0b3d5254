/**
 * Opens a data directory. Only one agent may hold it at a time, and nothing is written until
 * everything has been read and verified. Each failure is a coded error that names the directory,
 * the cause and the remedy.
 */
import { existsSync } from 'node:fs'
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { userInfo } from 'node:os'
import { join, resolve } from 'node:path'
import { command, msg, setting, type MessageText } from '../../base/message.js'
import { say } from '../../base/advice.js'
import { StorageError, type StorageTrouble } from '../../rows/storage.js'
import { NOTHING_RESTORED, restoreRing, type RestoredRing } from '../../cluster/durable-ring.js'
import { describeFinding } from '../../cluster/reports/finding.js'
import { FEATURES } from '../../cluster/record/features.js'
import { keys, numberBytes, restore, type Restored } from '../../gossip/table/durable.js'
import { errorCodes, errorText } from '../../base/thrown.js'
import { ownKeyring, startAnew } from '../configuration/come-back.js'
import type { Configuration } from '../configuration/configuration.js'
import { nameOf } from '../configuration/ring-place.js'
import { OperatorError } from '../failure.js'
import { describeDiskError, diagnoseDiskFault, DISK_FAULTS } from './disk-fault.js'
import { damagedLog, lacksCurrent } from './log-check.js'
import { COMMIT_COUNTER_FILE } from './commit-counter.js'
import {
  checkLogTail,
  isLossNoted,
  muteAfterLoss,
  noteLoss,
  STATE_LOG_ZEROED,
  STATE_LOST,
} from './lost-state.js'
import { closeToOthers, PRIVATE_DIRECTORY, PRIVATE_FILE } from './private-files.js'
import { StateDatabase } from './state-database.js'
import { earlierIn } from './rows-directory.js'
import { repairLog } from './state-repair.js'
import type { Database } from './store.js'
import { readWitness, WITNESS_FORMAT, type Witness } from './witness.js'

export interface Opened {
  readonly database: Database
  /** Whether this call created the directory. If so, a failed start removes it again. */
  readonly isMade: boolean
  /** null if the directory is new. */
  readonly restored: Restored | null
  readonly restoredRing: RestoredRing
  /** The node manifest written by the previous start. */
  readonly witness: Witness | undefined
  /**
   * Whether its acceptor state or its rows were found to be stale, as after a restore from a
   * backup.
   */
  readonly isEarlier: boolean
  /** Whether the state database has lost acknowledged writes. */
  readonly hasLost: boolean
  /** Whether the state log ended in zeros, which alone is no proof of a loss. */
  readonly hasZeroedTail: boolean
}

/** Returns empty state for an ephemeral agent, whose writes succeed without being stored. */
export function openNothing(): Opened {
  const written = (): Promise<void> => Promise.resolve()
  return {
    database: { write: written, close: written },
    isMade: false,
    restored: null,
    restoredRing: NOTHING_RESTORED,
    witness: undefined,
    isEarlier: false,
    hasLost: false,
    hasZeroedTail: false,
  }
}

/** Used by callers that open a directory without the agent's settings. */
const UNTOLD = { name: '', seeds: [], join: '', new: false }

/** The directory's contents differ from what an agent wrote. */
class Damage extends Error {}

/**
 * Locks, verifies and loads a data directory, creating it if necessary.
 * @param warn called for problems that were repaired or tolerated
 * @param given the agent's settings, used for the recovery advice if the directory is corrupt
 * @throws {OperatorError} codes data.locked, data.unwritable, data.damaged, data.foreign,
 *   data.newer
 */
export async function openDataDirectory(
  directory: string,
  cluster: string,
  warn: (text: MessageText) => void = () => undefined,
  given?: Parameters<typeof startAnew>[0] & Pick<Configuration, 'name'>,
): Promise<Opened> {
  const state = join(directory, 'state')
  const holder = join(directory, 'agent.pid')
  const isMade = await makeDirectory(directory, state)
  const witness = await readWitness(directory)
  checkOwner(witness, directory, cluster)
  await closeToOthers(directory, warn)
  try {
    await checkFiles(directory, state, warn)
    const hasZeroedTail = await checkLogTail(directory, state)
    const onLoss = (log: string): Promise<void> => noteLoss(directory, log)
    const { database, stored, isRolledBack } = await StateDatabase.open(state, { onLoss })
    try {
      const hasLost = isRolledBack || isLossNoted(directory)
      const found = restoredFrom(stored, directory, cluster)
      const restored = hasLost ? recoverGeneration(found, witness) : found
      checkMemory(witness, restored)
      const read = restoreRing(stored)
      if (read.kind === 'damaged') throw new Damage(`the entry ${read.key} is malformed`)
      checkFeatures(read.ring, directory)
      if (isRolledBack) await noteLoss(directory, COMMIT_COUNTER_FILE)
      if (restored !== null && restored !== found)
        await database.write([{ key: keys.generation, bytes: numberBytes(restored.generation) }])
      const ring = hasLost
        ? await muteAfterLoss(directory, database, read.ring, restored?.hostId, witness)
        : read.ring
      const voting =
        hasLost && ring.muted ? ' This node no longer votes on the ring or on locks.' : ''
      const finding = hasLost ? STATE_LOST : STATE_LOG_ZEROED
      if (hasLost || hasZeroedTail)
        warn(msg`Data directory ${directory}: ${describeFinding(finding)}${voting}`)
      await writeFile(holder, `${process.pid}\n`, { mode: PRIVATE_FILE })
      return {
        database: heldBy(database, holder),
        isMade,
        restored,
        restoredRing: ring,
        witness,
        isEarlier:
          ring.muted || ring.locks.status.muted || (await earlierIn(directory)) !== undefined,
        hasLost,
        hasZeroedTail,
      }
    } catch (error) {
      await database.close()
      throw error
    }
  } catch (error) {
    if (error instanceof Damage || isTrouble(error, 'damaged')) {
      const keyring = witness?.ownKeys === true ? ownKeyring(directory) : ''
      const told = given ?? { ...UNTOLD, dataDir: directory, keyring }
      const former = { as: nameOf(told), ...(witness?.others && { others: witness.others }) }
      const what = `is corrupt: ${errorText(error)}. No entry in it was modified.`
      const anew = startAnew(told, former)
      throw new OperatorError('data.damaged', `The data directory ${directory} ${what}`, anew)
    }
    throw await known(error, directory, holder)
  }
}

function isTrouble(error: unknown, trouble: StorageTrouble): boolean {
  return error instanceof StorageError && error.trouble === trouble
}

/**
 * Creates the state directory.
 * @returns whether the data directory had to be created too
 */
async function makeDirectory(directory: string, state: string): Promise<boolean> {
  try {
    const first = await mkdir(state, { recursive: true, mode: PRIVATE_DIRECTORY })
    return first !== undefined && resolve(first) !== resolve(state)
  } catch (error) {
    throw unwritable(directory, error)
  }
}

/**
 * Detects corruption that LevelDB would hide by dropping entries, and removes a partial record left
 * by a failed write.
 */
async function checkFiles(
  directory: string,
  state: string,
  warn: (text: string) => void,
): Promise<void> {
  if (await lacksCurrent(state)) throw new Damage('state/CURRENT is missing')
  const log = await damagedLog(state, true)
  if (log === undefined) return
  if (!(await repairLog(state, log))) throw new Damage(`state/${log} contains a corrupt record`)
  warn(
    `state/${log} in the data directory ${directory} contained a partial record from a ` +
      'failed write. The record was removed. ' +
      'No acknowledged write was lost.',
  )
}

/** Checks the manifest's format and cluster before the database is touched. */
function checkOwner(witness: Witness | undefined, directory: string, cluster: string): void {
  if (witness === undefined) return
  if (witness.format > WITNESS_FORMAT) throw newer(directory, `format version ${witness.format}`)
  if (witness.cluster !== cluster) throw foreign(directory, witness.cluster, cluster)
}

/**
 * After a detected loss, takes the last generation from the manifest, so that the node can start.
 */
function recoverGeneration(
  restored: Restored | null,
  witness: Witness | undefined,
): Restored | null {
  if (restored === null || witness?.hostId !== restored.hostId) return restored
  const { generation } = witness
  return generation > restored.generation ? { ...restored, generation } : restored
}

/**
 * Detects a database that is behind the manifest. A log truncated to nothing makes the directory
 * look new, or older than it was.
 */
function checkMemory(witness: Witness | undefined, restored: Restored | null): void {
  if (witness === undefined) return
  const highest = Math.max(restored?.generation ?? 0, restored?.outrun ?? 0)
  const same = restored?.hostId === witness.hostId && highest >= witness.generation
  if (!same)
    throw new Damage(
      `the state database is older than witness.json (generation ${witness.generation}), or belongs to another node`,
    )
}

/** Rejects a ring whose feature level this version does not support. */
function checkFeatures({ record }: RestoredRing, directory: string): void {
  const used = record?.record.features ?? 0
  if (used > FEATURES) throw newer(directory, `its ring is at feature level ${used}`)
}

function restoredFrom(
  found: ReadonlyMap<string, Uint8Array>,
  directory: string,
  cluster: string,
): Restored | null {
  const answer = restore(found, cluster)
  switch (answer.kind) {
    case 'fresh':
      return null
    case 'restored':
      return answer.restored
    case 'foreign':
      throw foreign(directory, answer.cluster, cluster)
    case 'newer':
      throw newer(directory, `format version ${answer.format}`)
    case 'damaged':
      throw new Damage(`the entry ${answer.key} is malformed`)
  }
}

/** Wraps the database so that closing it also removes the PID file. */
function heldBy(database: Database, holder: string): Database {
  return {
    write: (entries) => database.write(entries),
    close: async () => {
      await rm(holder, { force: true })
      await database.close()
    },
  }
}

async function known(error: unknown, directory: string, holder: string): Promise<OperatorError> {
  if (error instanceof OperatorError) return error
  if (!isTrouble(error, 'locked')) return unwritable(directory, error)
  const pid = (await readFile(holder, 'utf8').catch(() => '')).trim()
  const who = pid === '' ? 'another process' : `process ${pid}`
  return new OperatorError(
    'data.locked',
    `The data directory ${directory} is in use by ${who}.`,
    msg`If that process is this host's agent, it is already running; kill it only if ${command('info')} gets no response. An additional node needs its own ${setting('dataDir')}.`,
    error,
  )
}

function foreign(directory: string, theirs: string, cluster: string): OperatorError {
  return new OperatorError(
    'data.foreign',
    `The data directory ${directory} belongs to cluster ${theirs}, not ${cluster}.`,
    msg`Start the agent with ${setting('cluster', theirs)}. To run a node of ${cluster} on this host, give it its own ${setting('dataDir')}.`,
  )
}

function newer(directory: string, why: string): OperatorError {
  return new OperatorError(
    'data.newer',
    `The data directory ${directory} was written by a newer version of murmur (${why}).`,
    'Run that version or a later one.',
  )
}

function unwritable(directory: string, error: unknown): OperatorError {
  return new OperatorError(
    'data.unwritable',
    `The data directory ${directory} cannot be used (${describeDiskError(error, directory)}).`,
    cureFor(error, directory),
    error,
  )
}

/**
 * Describes how to make the directory usable. It never suggests another directory, which would make
 * the agent a different node.
 */
export function cureFor(error: unknown, directory: string): string {
  const fault = diagnoseDiskFault(error, directory)
  if (fault !== undefined) return `${DISK_FAULTS[fault].remedy}, then start the agent again.`
  if (
    errorCodes(error).some((code) => code === 'EACCES' || code === 'EPERM') &&
    existsSync(directory)
  )
    return `${say({ do: 'run', argv: ['sudo', 'chown', '-R', userHere(), directory] })} Then start the agent again.`
  return "Make sure that it is a directory that the agent's user can write to, then start the agent again."
}

/** Returns the process's user name, or its UID if it has no name, as in some containers. */
function userHere(): string {
  try {
    return userInfo().username
  } catch {
    return String(process.getuid?.())
  }
}
