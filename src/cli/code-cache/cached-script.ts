/**
 * Runs a script with a V8 code cache that was taken after the script had run for a while. Unlike
 * Node's own compile cache, it includes the functions that V8 compiles on their first call.
 *
 * The cache is executable code. It therefore lies next to the script, only the script's owner writes
 * it, and it is ignored if anyone else could have. V8 does not verify its input, so the cache begins
 * with a checksum of everything that it depends on.
 */
import { accessSync, chmodSync, constants, lstatSync, readFileSync, renameSync } from 'node:fs'
import { rmSync, statSync, writeFileSync, type Stats } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { Script } from 'node:vm'
import { crc32 } from 'node:zlib'

const CHECKSUM_BYTES = 4
const WRITABLE_BY_OTHERS = constants.S_IWGRP | constants.S_IWOTH
const PERMISSION_BITS = 0o777

export class CachedScript {
  private readonly path: string
  private readonly cachePath: string
  private readonly stats: Stats
  /** Covers the script and the Node build. */
  private readonly sourceChecksum: number
  private readonly script: Script
  /** Whether the script was compiled from its cache. */
  readonly isCached: boolean

  /**
   * Compiles a script.
   * @returns undefined if the script is missing, or has no cache and this process cannot write one
   */
  static open(path: string): CachedScript | undefined {
    const stats = statSync(path, { throwIfNoEntry: false })
    if (stats === undefined) return undefined
    const source = readFileSync(path)
    const sourceChecksum = crc32(source, crc32(`${process.version} ${process.arch}`))
    const cachedData = readCache(getCachePath(path), stats, sourceChecksum)
    if (cachedData === undefined && !canWriteCache(path, stats)) return undefined
    const script = new Script(source.toString(), {
      filename: path,
      ...(cachedData && { cachedData }),
    })
    return new CachedScript(path, stats, sourceChecksum, script)
  }

  private constructor(path: string, stats: Stats, sourceChecksum: number, script: Script) {
    this.path = path
    this.cachePath = getCachePath(path)
    this.stats = stats
    this.sourceChecksum = sourceChecksum
    this.script = script
    this.isCached = script.cachedDataRejected === false
  }

  /** Returns the value of the script's last expression. */
  run(): unknown {
    return this.script.runInThisContext()
  }

  /**
   * Writes all that V8 has compiled so far to the cache.
   * @returns whether that succeeded
   */
  saveCache(): boolean {
    if (!canWriteCache(this.path, this.stats)) return false
    const data = this.script.createCachedData()
    const checksum = Buffer.alloc(CHECKSUM_BYTES)
    checksum.writeUInt32LE(crc32(data, this.sourceChecksum))
    const draft = `${this.cachePath}.${process.pid}`
    try {
      try {
        writeFileSync(draft, Buffer.concat([checksum, data]), { flag: 'wx', mode: 0o600 })
        chmodSync(draft, this.stats.mode & PERMISSION_BITS & ~WRITABLE_BY_OTHERS)
        renameSync(draft, this.cachePath)
        return true
      } finally {
        rmSync(draft, { force: true })
      }
    } catch {
      return false
    }
  }
}

/** The name begins with a dot, which keeps the cache out of the npm package. */
function getCachePath(scriptPath: string): string {
  return join(dirname(scriptPath), `.${basename(scriptPath)}.cache`)
}

/** Returns undefined if the cache is missing, stale, corrupt or less protected than the script. */
function readCache(path: string, script: Stats, sourceChecksum: number): Buffer | undefined {
  try {
    const cache = lstatSync(path)
    const extraWriters = cache.mode & ~script.mode & WRITABLE_BY_OTHERS
    if (!cache.isFile() || cache.uid !== script.uid || extraWriters !== 0) return undefined
    const bytes = readFileSync(path)
    const data = bytes.subarray(CHECKSUM_BYTES)
    return bytes.readUInt32LE() === crc32(data, sourceChecksum) ? data : undefined
  } catch {
    return undefined
  }
}

function canWriteCache(scriptPath: string, { uid }: Stats): boolean {
  if ((process.geteuid?.() ?? uid) !== uid) return false
  try {
    accessSync(dirname(scriptPath), constants.W_OK)
    return true
  } catch {
    return false
  }
}
