/**
 * Keeps a bad code cache from stopping an agent twice. V8 does not verify a cache, so a bad one can
 * end the process before any handler runs. An agent therefore creates an empty file before it loads
 * a cache, and deletes it once it has started. A cache with an abandoned marker is not loaded again.
 *
 * Markers lie in the home directory, because the agent's user often cannot write to the installation,
 * and systemd gives each start a new temporary directory.
 */
import { accessSync, constants, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { START_MARKER_PREFIX } from '../../agent/disk/private-files.ts'

/** An older marker is abandoned even if its process ID is in use: the start hangs, or the ID was reused. */
const MAX_START_MS = 60_000

export class StartMarker {
  private readonly directory: string
  /** A marker's name is this prefix, which stands for the script, the cache's ID and the process ID. */
  private readonly prefix: string
  private path: string | undefined

  /** @returns undefined if this user has no writable home directory */
  static prepare(scriptPath: string): StartMarker | undefined {
    try {
      const directory = homedir()
      accessSync(directory, constants.W_OK)
      return new StartMarker(directory, scriptPath)
    } catch {
      return undefined
    }
  }

  constructor(directory: string, scriptPath: string) {
    this.directory = directory
    this.prefix = `${START_MARKER_PREFIX}${crc32(scriptPath)}-`
  }

  /**
   * Records that this process is about to load a cache, and deletes the markers of earlier caches.
   * @returns false if the cache must not be loaded: a start from it has failed, or this one cannot
   *   be recorded
   */
  create(cacheId: number): boolean {
    const cachePrefix = `${this.prefix}${cacheId}-`
    try {
      for (const name of readdirSync(this.directory)) {
        if (!name.startsWith(this.prefix)) continue
        const path = join(this.directory, name)
        if (!name.startsWith(cachePrefix)) rmSync(path, { force: true })
        else if (isAbandoned(path, Number(name.slice(cachePrefix.length)))) return false
      }
      const path = join(this.directory, `${cachePrefix}${process.pid}`)
      writeFileSync(path, '', { flag: 'wx', mode: 0o600 })
      this.path = path
      return true
    } catch {
      return false
    }
  }

  /** Records that the cache has done no harm. */
  remove(): void {
    try {
      if (this.path !== undefined) rmSync(this.path)
    } catch {
      // A marker that remains costs only speed.
    }
    this.path = undefined
  }
}

function isAbandoned(path: string, pid: number): boolean {
  // In a container, every start has the same process ID.
  const isStarting = pid !== process.pid && isRunning(pid)
  // This comes second, because a healthy process deletes its marker before it exits.
  const stats = statSync(path, { throwIfNoEntry: false })
  return stats !== undefined && (!isStarting || Date.now() - stats.mtimeMs > MAX_START_MS)
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}
