/**
 * Says when files may have changed: soon after their folder does, every 30 s, since not every file system tells, and
 * when it is asked to. Folders are watched, for a file that is replaced is another one; where the name is a symbolic
 * link, so are the folders that it leads through.
 */
import { readlinkSync, realpathSync, watch, type FSWatcher } from 'node:fs'
import { basename, dirname, resolve } from 'node:path'
import type { Millis } from '../../base/machine.js'

/** Between two looks on file systems that tell of no change, such as NFS. */
const LOOK: Millis = 30_000
/** From the first sign of a change to the look: an editor writes in several steps. */
const SETTLE: Millis = 200
/** Most links that are followed from one name. */
const LINKS_MAX = 8

/** All that are open in this process; an agent has four at most. */
const open = new Set<FileWatch>()

/** Has all watched files read again now. */
export function lookAtFiles(): void {
  for (const watched of open) watched.lookSoon()
}

export class FileWatch {
  /** At most a few files, which settings name. */
  private readonly paths: readonly string[]
  private readonly look: () => void
  private readonly timer: NodeJS.Timeout
  /** Bounded by the files and their links. */
  private watchers: readonly FSWatcher[] = []
  /** The look that follows a change, while it is due. */
  private soon: NodeJS.Timeout | undefined

  /** @param look reads them again, changed or not */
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

  /** Watches the places where the files are now: a link may lead elsewhere than before, and a folder be another one. */
  private follow(): void {
    for (const watcher of this.watchers) watcher.close()
    const places = new Set(this.paths.flatMap(placesOf))
    this.watchers = [...places].flatMap((place) => this.watchFolder(place) ?? [])
  }

  private watchFolder(path: string): FSWatcher | undefined {
    try {
      // A folder that is moved or deleted tells its own name.
      const names = [basename(path), basename(dirname(path))]
      const watcher = watch(dirname(path), { persistent: false }, (_, changed) => {
        // Kubernetes replaces a folder `..data` that the file is a link into.
        if (changed === null || names.includes(changed) || changed.startsWith('..')) this.lookSoon()
      })
      return watcher.on('error', () => watcher.close())
    } catch {
      // The system has no watcher left, or the folder is missing: the timer alone looks.
      return undefined
    }
  }
}

/** A name and where it leads, link by link, and the links among the folders on the way. */
function placesOf(path: string): string[] {
  const places = [resolve(path)]
  try {
    for (let at = places[0] ?? ''; places.length <= LINKS_MAX; places.push(at))
      at = resolve(dirname(at), readlinkSync(at))
  } catch {
    // The last one is no link, or missing.
  }
  try {
    // A folder on the way may be a link too.
    places.push(realpathSync(path))
  } catch {
    // It is missing.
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
    // It is no link, or missing.
    return linksAbove(folder)
  }
}
