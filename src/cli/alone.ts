/**
 * Mutual exclusion between processes for commands that read, modify and write a file. Node has no
 * OS file lock, so a lock file next to the target identifies the owner.
 */
import { randomUUID } from 'node:crypto'
import { link, readFile, rename, rm, stat, utimes } from 'node:fs/promises'
import { hostname } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { errorCodes } from '../base/thrown.js'
import { makeFile } from './text.js'

const PAUSE_MS = 25
/**
 * A lock file without a heartbeat for this long is stale. The PID check alone is not enough: the
 * owner may be on another host, or its PID may have been reused, for example after a power failure.
 */
const OLD_MS = 60_000
/** How often the owner updates the modification time of the lock file. */
const SIGN_MS = 10_000

/**
 * Distinguishes this process from an earlier one with the same PID, which is common in a restarted
 * container.
 */
const LIFE = randomUUID()

/**
 * A lock file holds the PID, hostname and nonce. It is empty if its owner exited right after
 * creating it.
 */
const OURS = /^(\d+ \S+( \S+)?)?$/

/**
 * Runs `work` while holding the lock for `path`. Runs it unlocked if the lock file cannot be
 * created, or if a file of that name is foreign or cannot be removed: a user may be allowed to
 * append to the target without write access to its directory.
 */
export async function alone<T>(path: string, work: () => Promise<T>): Promise<T> {
  // Not PATH.lock: scripts use that name with flock(1), and this code would wait for their file and
  // then remove it.
  const lock = `${path}.murmur-lock`
  const isHeld = await take(lock)
  const sign = (): void => void utimes(lock, new Date(), new Date()).catch(() => undefined)
  const signs = isHeld ? setInterval(sign, SIGN_MS) : undefined
  try {
    return await work()
  } finally {
    clearInterval(signs)
    if (isHeld) await rm(lock, { force: true })
  }
}

async function take(lock: string): Promise<boolean> {
  for (;;) {
    try {
      await makeFile(lock, `${process.pid} ${hostname()} ${LIFE}`)
      return true
    } catch (error) {
      if (!errorCodes(error).includes('EEXIST')) return false
    }
    const left = await leftBehind(lock)
    if (left === undefined) await sleep(PAUSE_MS)
    else if (!OURS.test(left) || !(await putAway(lock, left))) return false
  }
}

/** Returns the content of the lock file if the lock is stale, otherwise undefined. */
async function leftBehind(lock: string): Promise<string | undefined> {
  try {
    const { mtimeMs } = await stat(lock)
    const text = await readFile(lock, 'utf8').catch((error: unknown) => {
      if (errorCodes(error).includes('ENOENT')) throw error
      return 'unreadable'
    })
    const [pid, host, life] = text.split(' ')
    const isAtWork = Number(pid) === process.pid ? life === LIFE : isAlive(Number(pid))
    const isGone = Date.now() - mtimeMs > OLD_MS || (host === hostname() && !isAtWork)
    return isGone ? text : undefined
  } catch {
    // The owner has just released the lock.
    return undefined
  }
}

function isAlive(pid: number): boolean {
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
async function putAway(lock: string, left: string): Promise<boolean> {
  const aside = `${lock}.${randomUUID()}`
  try {
    await rename(lock, aside)
    if ((await readFile(aside, 'utf8')) !== left) await link(aside, lock)
    return true
  } catch (error) {
    return errorCodes(error).some((code) => code === 'ENOENT' || code === 'EEXIST')
  } finally {
    await rm(aside, { force: true })
  }
}
