/**
 * Calls back when files may have changed: shortly after a change in their directory, on request,
 * and every 30 s for file systems without notifications. It watches directories, because replacing
 * a file creates a new inode. For a symlink, it watches every directory along the chain.
 */
import { readlinkSync, realpathSync, watch, type FSWatcher } from 'node:fs'
import { basename, dirname, resolve } from 'node:path'
import type { Millis } from '../../base/machine.ts'
import { NO_WAIT, type Scope, type Timer } from './scope.ts'

/** The fallback for file systems without change notifications, such as NFS. */
const POLL_INTERVAL_MS: Millis = 30_000
/** Editors write a file in several steps. */
const DEBOUNCE_MS: Millis = 200
const MAX_SYMLINK_DEPTH = 8

/** All watches in this process. Bounded: four per agent. */
const activeWatches = new Set<FileWatch>()

/** Triggers a reload of all watched files, as on SIGHUP. */
export function reloadWatchedFiles(): void {
  for (const watched of activeWatches) watched.scheduleReload()
}

export class FileWatch {
  /** Bounded: a few files named in the settings. */
  private readonly paths: readonly string[]
  private readonly scope: Scope
  private readonly debounceTimer: Timer
  /** Bounded by the files and their links. */
  private watchers: readonly FSWatcher[] = []

  /** @param onChange reloads the files. It may be called when nothing has changed. */
  constructor(parent: Scope, paths: readonly string[], onChange: () => unknown) {
    this.paths = paths
    this.scope = parent.child(NO_WAIT)
    const reload = (): unknown => {
      this.rewatch()
      return onChange()
    }
    this.debounceTimer = this.scope.timer(reload)
    this.scope.every(POLL_INTERVAL_MS, reload)
    this.rewatch()
    activeWatches.add(this)
    this.scope.defer(() => {
      activeWatches.delete(this)
      for (const watcher of this.watchers) watcher.close()
    })
  }

  /** Ends the watch before its parent scope closes. */
  close(): void {
    void this.scope.close()
  }

  scheduleReload(): void {
    this.debounceTimer.start(DEBOUNCE_MS)
  }

  /**
   * Recreates the watchers, because a symlink may have a new target or a directory may have been
   * replaced.
   */
  private rewatch(): void {
    for (const watcher of this.watchers) watcher.close()
    const targets = new Set(this.paths.flatMap(listWatchedPaths))
    this.watchers = [...targets].flatMap((target) => this.watchFolder(target) ?? [])
  }

  private watchFolder(path: string): FSWatcher | undefined {
    try {
      // If the directory itself is moved or deleted, the event carries its own name.
      const names = [basename(path), basename(dirname(path))]
      const watcher = watch(dirname(path), { persistent: false }, (_, changed) => {
        // Kubernetes updates a mounted file by swapping the `..data` link that it points into.
        if (changed === null || names.includes(changed) || changed.startsWith('..'))
          this.scheduleReload()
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
function listWatchedPaths(path: string): string[] {
  const targets = [resolve(path)]
  try {
    for (let at = targets[0] ?? ''; targets.length <= MAX_SYMLINK_DEPTH; targets.push(at))
      at = resolve(dirname(at), readlinkSync(at))
  } catch {
    // The chain ends at a path that is missing or is not a symlink.
  }
  try {
    // A parent directory may be a symlink too.
    targets.push(realpathSync(path))
  } catch {
    // The file is missing.
  }
  return [...targets, ...targets.flatMap(findSymlinkAncestors)]
}

function findSymlinkAncestors(path: string): string[] {
  const folder = dirname(path)
  if (folder === path) return []
  try {
    readlinkSync(folder)
    return [folder, ...findSymlinkAncestors(folder)]
  } catch {
    // The directory is missing or is not a symlink.
    return findSymlinkAncestors(folder)
  }
}
