/**
 * Mutual exclusion between processes for commands that read, modify and write a file. Node has no
 * OS file lock, so a lock file next to the target identifies the owner.
 */
import { randomUUID } from 'node:crypto'
import { link, readFile, rename, rm, stat, utimes } from 'node:fs/promises'
import { hostname } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { errorCodes } from '../../../base/text/error-details.ts'
import { createNewFile } from '../../../cli/text-files.ts'

const POLL_INTERVAL_MS = 25
/**
 * A lock file without a heartbeat for this long is stale. The PID check alone is not enough: the
 * owner may be on another host, or its PID may have been reused, for example after a power failure.
 */
const STALE_AFTER_MS = 60_000
/** How often the owner updates the modification time of the lock file. */
const HEARTBEAT_INTERVAL_MS = 10_000

/**
 * Distinguishes this process from an earlier one with the same PID, which is common in a restarted
 * container.
 */
const PROCESS_NONCE = randomUUID()

/**
 * A lock file holds the PID, hostname and nonce. It is empty if its owner exited right after
 * creating it.
 */
const LOCK_CONTENT_PATTERN = /^(\d+ \S+( \S+)?)?$/

/**
 * Runs `work` while holding the lock for `path`. Runs it unlocked if the lock file cannot be
 * created, or if a file of that name is foreign or cannot be removed: a user may be allowed to
 * append to the target without write access to its directory.
 */
export async function withFileLock<T>(path: string, work: () => Promise<T>): Promise<T> {
  // Not PATH.lock: scripts use that name with flock(1), and this code would wait for their file and
  // then remove it.
  const lock = `${path}.murmur-lock`
  const isHeld = await acquireLock(lock)
  const heartbeat = (): void => void utimes(lock, new Date(), new Date()).catch(() => undefined)
  const heartbeatTimer = isHeld ? setInterval(heartbeat, HEARTBEAT_INTERVAL_MS) : undefined
  try {
    return await work()
  } finally {
    clearInterval(heartbeatTimer)
    if (isHeld) await rm(lock, { force: true })
  }
}

async function acquireLock(lock: string): Promise<boolean> {
  for (;;) {
    try {
      await createNewFile(lock, `${process.pid} ${hostname()} ${PROCESS_NONCE}`)
      return true
    } catch (error) {
      if (!errorCodes(error).includes('EEXIST')) return false
    }
    const staleContent = await readStaleLock(lock)
    if (staleContent === undefined) await sleep(POLL_INTERVAL_MS)
    else if (
      !LOCK_CONTENT_PATTERN.test(staleContent) ||
      !(await removeStaleLock(lock, staleContent))
    )
      return false
  }
}

/** Returns the content of the lock file if the lock is stale, otherwise undefined. */
async function readStaleLock(lock: string): Promise<string | undefined> {
  try {
    const { mtimeMs } = await stat(lock)
    const text = await readFile(lock, 'utf8').catch((error: unknown) => {
      if (errorCodes(error).includes('ENOENT')) throw error
      return 'unreadable'
    })
    const [pid, host, nonce] = text.split(' ')
    const isOwnerRunning =
      Number(pid) === process.pid ? nonce === PROCESS_NONCE : isProcessAlive(Number(pid))
    const isStale =
      Date.now() - mtimeMs > STALE_AFTER_MS || (host === hostname() && !isOwnerRunning)
    return isStale ? text : undefined
  } catch {
    // The owner has just released the lock.
    return undefined
  }
}

function isProcessAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch (error) {
    return !errorCodes(error).includes('ESRCH')
  }
}

/**
 * Removes a stale lock file. If another process has meanwhile replaced it with a live lock, that
 * lock is restored.
 * @returns false if this user is not allowed to remove the file
 */
async function removeStaleLock(lock: string, staleContent: string): Promise<boolean> {
  const aside = `${lock}.${randomUUID()}`
  try {
    await rename(lock, aside)
    if ((await readFile(aside, 'utf8')) !== staleContent) await link(aside, lock)
    return true
  } catch (error) {
    return errorCodes(error).some((code) => code === 'ENOENT' || code === 'EEXIST')
  } finally {
    await rm(aside, { force: true })
  }
}
