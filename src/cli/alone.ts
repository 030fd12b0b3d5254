/**
 * One process after the other: for commands that read a file, change what it says, and write it. Node has no lock of
 * the system for that, so a file beside it says who is at work.
 */
import { randomUUID } from 'node:crypto'
import { link, readFile, rename, rm, stat, utimes } from 'node:fs/promises'
import { hostname } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { errorCodes } from '../base/thrown.js'
import { makeFile } from './text.js'

/** Between two looks at whether the other process is done. */
const PAUSE_MS = 25
/**
 * After so long without a sign the process that made the lock file is taken to be gone: another host cannot know, and on this
 * one another process may have got its number since, as after a power failure.
 */
const OLD_MS = 60_000
/** Between two signs. */
const SIGN_MS = 10_000

/** Tells this process from an earlier one with its number: in a container that is started again, that is the usual case. */
const LIFE = randomUUID()

/** What a lock file says; nothing where its process ended right after it made it. */
const OURS = /^(\d+ \S+( \S+)?)?$/

/**
 * Does the work while no other process does its own on the same path. Where no file can be made beside it, or what has
 * its name is not ours to remove, the work is done all the same: to add to the file itself a user needs no right to its folder.
 */
export async function alone<T>(path: string, work: () => Promise<T>): Promise<T> {
  // Not PATH.lock: scripts give that name to flock(1), whose file would be waited for, and then removed.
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

/** What the lock file of a process says that has ended; undefined while its process is at work. */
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
    // Its process has just finished.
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
 * Removes a lock file that was left behind. Another process may have done so a moment before, and have made its own.
 * @returns false where this user may not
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
