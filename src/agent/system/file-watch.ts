/**
 * Calls back when files may have changed: shortly after a change in their directory, on request,
 * and every 30 s for file systems without notifications. It watches directories, because replacing
 * a file creates a new inode. For a symlink, it watches every directory along the chain.
 */
import { readlinkSync, realpathSync, watch, type FSWatcher } from 'node:fs'
import { basename, dirname, resolve } from 'node:path'
import type { Millis } from '../../base/machine.js'

/** The fallback for file systems without change notifications, such as NFS. */
const LOOK: Millis = 30_000
/** Editors write a file in several steps. */
const SETTLE: Millis = 200
const LINKS_MAX = 8

/** All watches in this process. Bounded: four per agent. */
const open = new Set<FileWatch>()

/** Triggers a reload of all watched files, as on SIGHUP. */
export function lookAtFiles(): void {
  for (const watched of open) watched.lookSoon()
}

export class FileWatch {
  /** Bounded: a few files named in the settings. */
  private readonly paths: readonly string[]
  private readonly look: () => void
  private readonly timer: NodeJS.Timeout
  /** Bounded by the files and their links. */
  private watchers: readonly FSWatcher[] = []
  private soon: NodeJS.Timeout | undefined

  /** @param look reloads the files. It may be called when nothing has changed. */
  constructor(paths: readonly string[], look: () => void) {
    this.paths = paths
    this.look = look
    this.timer = setInterval(() => {
      this.follow()
      look()
    }, LOOK).unref()
    this.follow()
    open.add(this)
  }

  close(): void {
    open.delete(this)
    clearInterval(this.timer)
    clearTimeout(this.soon)
    for (const watcher of this.watchers) watcher.close()
  }

  lookSoon(): void {
    this.soon ??= setTimeout(() => {
      this.soon = undefined
      this.follow()
      this.look()
    }, SETTLE).unref()
  }

  /**
   * Recreates the watchers, because a symlink may have a new target or a directory may have been
   * replaced.
   */
  private follow(): void {
    for (const watcher of this.watchers) watcher.close()
    const places = new Set(this.paths.flatMap(placesOf))
    this.watchers = [...places].flatMap((place) => this.watchFolder(place) ?? [])
  }

  private watchFolder(path: string): FSWatcher | undefined {
    try {
      // If the directory itself is moved or deleted, the event carries its own name.
      const names = [basename(path), basename(dirname(path))]
      const watcher = watch(dirname(path), { persistent: false }, (_, changed) => {
        // Kubernetes updates a mounted file by swapping the `..data` link that it points into.
        if (changed === null || names.includes(changed) || changed.startsWith('..')) this.lookSoon()
      })
      return watcher.on('error', () => watcher.close())
    } catch {
      // No watchers are left, or the directory is missing. Polling still works.
      return undefined
    }
  }
}

/**
 * Returns the path, each target along its symlink chain, and any symlinks among their parent
 * directories.
 */
function placesOf(path: string): string[] {
  const places = [resolve(path)]
  try {
    for (let at = places[0] ?? ''; places.length <= LINKS_MAX; places.push(at))
      at = resolve(dirname(at), readlinkSync(at))
  } catch {
    // The chain ends at a path that is missing or is not a symlink.
  }
  try {
    // A parent directory may be a symlink too.
    places.push(realpathSync(path))
  } catch {
    // The file is missing.
  }
  return [...places, ...places.flatMap(linksAbove)]
}

function linksAbove(path: string): string[] {
  const folder = dirname(path)
  if (folder === path) return []
  try {
    readlinkSync(folder)
    return [folder, ...linksAbove(folder)]
  } catch {
    // The directory is missing or is not a symlink.
    return linksAbove(folder)
  }
}
