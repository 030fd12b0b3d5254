/**
 * Runs a script with a V8 code cache that was taken after the script had run for a while. Unlike
 * Node's own compile cache, it includes the functions that V8 compiles on their first call.
 *
 * The cache is executable code. It therefore lies next to the script, only the script's owner writes
 * it, and it is ignored if anyone else could have. V8 does not verify its input, so the cache begins
 * with a checksum of everything that it depends on.
 */
import { accessSync, chmodSync, constants, lstatSync, readFileSync } from 'node:fs'
import { statSync, writeFileSync, type Stats } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { Script } from 'node:vm'
import { crc32 } from 'node:zlib'
import { replaceFileSync } from '../replace-file-sync.ts'

const CHECKSUM_BYTES = 4
const WRITABLE_BY_OTHERS = constants.S_IWGRP | constants.S_IWOTH
const PERMISSION_BITS = 0o777

interface Cache {
  readonly id: number
  readonly data: Buffer
}

export class CachedScript {
  private readonly path: string
  private readonly cachePath: string
  private readonly stats: Stats
  /** Covers the script and the Node.js executable. */
  private readonly sourceChecksum: number
  private readonly script: Script
  /** Whether the script was compiled from its cache. */
  readonly isCached: boolean

  /**
   * Compiles a script.
   * @param mayLoad is asked just before a valid cache is loaded. Each written cache has a new ID.
   * @returns undefined if the script is missing, or has no cache and this process cannot write one
   */
  static open(path: string, mayLoad: (cacheId: number) => boolean): CachedScript | undefined {
    const stats = statSync(path, { throwIfNoEntry: false })
    const runtime = identifyRuntime()
    if (stats === undefined || runtime === undefined) return undefined
    const source = readFileSync(path)
    const sourceChecksum = crc32(source, crc32(runtime))
    const cache = readCache(getCachePath(path), stats, sourceChecksum)
    const cachedData = cache !== undefined && mayLoad(cache.id) ? cache.data : undefined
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
    try {
      replaceFileSync(this.cachePath, (draft) => {
        writeFileSync(draft, Buffer.concat([checksum, data]), { flag: 'wx', mode: 0o600 })
        chmodSync(draft, this.stats.mode & PERMISSION_BITS & ~WRITABLE_BY_OTHERS)
      })
      return true
    } catch {
      return false
    }
  }
}

/**
 * Identifies the executable, because builds of one Node.js version can differ in their bytecode, and
 * V8 does not notice. Hashing the file would take longer than the cache saves.
 * @returns undefined if the executable is no longer accessible
 */
function identifyRuntime(): string | undefined {
  const { execPath, arch, versions } = process
  try {
    const { size, mtimeMs } = statSync(execPath)
    // The layers of a container image store whole seconds.
    return JSON.stringify([execPath, size, Math.floor(mtimeMs / 1000), arch, versions])
  } catch {
    return undefined
  }
}

/** The name begins with a dot, which keeps the cache out of the npm package. */
function getCachePath(scriptPath: string): string {
  return join(dirname(scriptPath), `.${basename(scriptPath)}.cache`)
}

/** Returns undefined if the cache is missing, stale, corrupt or less protected than the script. */
function readCache(path: string, script: Stats, sourceChecksum: number): Cache | undefined {
  try {
    const cache = lstatSync(path)
    const extraWriters = cache.mode & ~script.mode & WRITABLE_BY_OTHERS
    if (!cache.isFile() || cache.uid !== script.uid || extraWriters !== 0) return undefined
    const bytes = readFileSync(path)
    const data = bytes.subarray(CHECKSUM_BYTES)
    const checksum = crc32(data, sourceChecksum)
    if (bytes.readUInt32LE() !== checksum) return undefined
    return { id: crc32(String(cache.mtimeMs), checksum), data }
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
