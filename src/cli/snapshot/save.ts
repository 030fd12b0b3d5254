/**
 * Implements `murmur snapshot save`: streams a snapshot from an agent to a temporary file, which
 * gets its final name only when complete.
 */
import { randomUUID } from 'node:crypto'
import { createWriteStream, existsSync } from 'node:fs'
import { link, rename, rm, stat } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { Transform } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { createGzip } from 'node:zlib'
import * as v from 'valibot'
import { syncFolder } from '../../agent/disk/whole-file.js'
import { errorCodes, errorText } from '../../base/thrown.js'
import { parsedJson } from '../../base/json.js'
import { shown } from '../../base/shown.js'
import { bytesOf } from '../../client/open-text.js'
import { questionFor } from '../../client/question.js'
import { ask, reach } from '../client/api.js'
import { snapshotLines } from '../../client/snapshot-lines.js'
import type { CommandContext } from '../command-context.js'
import { CommandFailure, wrongUse } from '../failure.js'
import { loadText } from '../layout/status.js'
import { targetOf } from '../local/target.js'
import { progressFor } from '../terminal/progress.js'
import type { SaveOptions } from './options.js'

/** A snapshot has all rows, so only its owner may read it. */
const PRIVATE = 0o600
/** Enough to hold the last two lines, one of which may list all keyspaces. */
const TAIL = 256 * 1024
const LINE_FEED = 0x0a
/**
 * The agent is considered gone after this long without data. Between chunks it reads rows from
 * other nodes, which may be slow.
 */
const SILENCE_MS = 60_000

/** @throws {CommandFailure} if the snapshot is incomplete, in which case no file is left */
export async function saveSnapshot(
  given: string | undefined,
  options: SaveOptions,
  context: CommandContext,
): Promise<void> {
  const url = targetOf(options.api, context)
  const file = given ?? (await nameFor(url, context))
  const target = resolve(context.cwd, file)
  if (existsSync(target)) throw taken(file)
  const stop = new AbortController()
  const forget = context.onStop(() => stop.abort())
  // A unique temporary name, in case another command is saving to the same target.
  const part = `${target}.${randomUUID()}.part`
  try {
    const rows = await gather(url, part, options, context, stop.signal)
    const { size } = await stat(part)
    if (!(await hasNamed(part, target))) throw taken(file)
    // Some directories cannot be synced, for example on a network share.
    await syncFolder(dirname(target)).catch(() => undefined)
    const none =
      rows > 0
        ? ''
        : ' A snapshot contains only rows of the key-value store; it is not a PostgreSQL backup.'
    const text = `${rows} rows saved to ${shown(file)} (${loadText(size)}).${none}`
    context.out.write(`${options.json ? JSON.stringify({ file, rows, size }, null, 2) : text}\n`)
  } catch (thrown) {
    if (stop.signal.aborted) throw new CommandFailure('Interrupted. Nothing was saved.')
    if (thrown instanceof CommandFailure) throw thrown
    throw new CommandFailure(`Cannot save ${shown(file)}: ${shown(errorText(thrown))}.`)
  } finally {
    forget()
    // If the file could not be created, removing it may fail for the same reason.
    await rm(part, { force: true }).catch(() => undefined)
  }
}

function taken(file: string): CommandFailure {
  return wrongUse(`${file} already exists. Choose another file name.`)
}

/**
 * Gives a complete snapshot its final name.
 * @returns false if another file has taken that name meanwhile
 */
async function hasNamed(part: string, target: string): Promise<boolean> {
  try {
    await link(part, target)
  } catch (error) {
    if (errorCodes(error).includes('EEXIST')) return false
    // Some file systems do not support hard links.
    await rename(part, target)
  }
  return true
}

/** Returns a name such as `blue-20260301-083212.snapshot`, with the time in UTC. */
async function nameFor(url: string, context: CommandContext): Promise<string> {
  const { cluster } = await ask(url, 'GET /v1/cluster', {})
  const time = new Date(context.wall()).toISOString().slice(0, 19).replace(/[-:]/g, '')
  // A cluster name may contain slashes, but a file name may not.
  return `${cluster.replace(/[/\\]/g, '-')}-${time.replace('T', '-')}.snapshot`
}

/**
 * Writes the snapshot to `part`.
 * @returns the number of rows
 * @throws {CommandFailure} if rows are missing
 */
async function gather(
  url: string,
  part: string,
  { partial }: SaveOptions,
  context: CommandContext,
  signal: AbortSignal,
): Promise<number> {
  const { path } = questionFor('GET /v1/snapshot', { partial: partial === true, short: true })
  const response = await reach(url, path, { signal, patience: SILENCE_MS })
  const progress = await progressFor(context, false)
  let lines = 0
  let tail = Buffer.alloc(0)
  const counting = new Transform({
    transform: (piece: Buffer, _, done) => {
      for (let at = piece.indexOf(LINE_FEED); at >= 0; at = piece.indexOf(LINE_FEED, at + 1))
        lines++
      tail = Buffer.concat([tail, piece]).subarray(-TAIL)
      progress.at(undefined, `${lines} rows`)
      done(null, piece)
    },
  })
  try {
    await pipeline(
      bytesOf(response, SILENCE_MS),
      counting,
      createGzip(),
      // Flush before the file gets its final name, or a power loss could leave an empty file that
      // looks like a backup.
      createWriteStream(part, { mode: PRIVATE, flush: true }),
      { signal },
    )
  } finally {
    progress.end()
  }
  const ending = tail
    .toString()
    .trimEnd()
    .split('\n')
    .slice(-2)
    .map((line) => parsedJson(line))
  const last = v.safeParse(
    snapshotLines.end,
    ending.findLast((line) => !v.is(snapshotLines.short, line)),
  )
  if (!last.success)
    throw new CommandFailure(
      'The agent closed the connection before the snapshot was complete. Try again.',
    )
  if ('rows' in last.output) return last.output.rows
  throw new CommandFailure(`Some rows could not be read (${shown(last.output.error)}). Try again.`)
}
