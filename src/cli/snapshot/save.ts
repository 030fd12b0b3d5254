/**
 * `murmur snapshot save`: writes what an agent gathers to a file. The file gets its name only once it is
 * whole.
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
/** Bytes that are kept for the last two lines, of which one may name all keyspaces. */
const TAIL = 256 * 1024
const LINE_FEED = 0x0a
/**
 * After so long without a piece the agent counts as gone. Between two pieces it reads rows from other
 * nodes, some of which may be slow.
 */
const SILENCE_MS = 60_000

/** @throws {CommandFailure} where not everything could be saved; then there is no file */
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
  // Under a name of its own: another command may save under the same name, and would write into the same file.
  const part = `${target}.${randomUUID()}.part`
  try {
    const rows = await gather(url, part, options, context, stop.signal)
    const { size } = await stat(part)
    if (!(await hasNamed(part, target))) throw taken(file)
    // Not every folder can be synced, such as one of a network share.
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
    // Where it could not be made, it cannot be looked for either.
    await rm(part, { force: true }).catch(() => undefined)
  }
}

function taken(file: string): CommandFailure {
  return wrongUse(`${file} already exists. Choose another file name.`)
}

/** Gives a whole snapshot its name. @returns false where another file got that name meanwhile */
async function hasNamed(part: string, target: string): Promise<boolean> {
  try {
    await link(part, target)
  } catch (error) {
    if (errorCodes(error).includes('EEXIST')) return false
    // Some file systems do not know a second name for a file.
    await rename(part, target)
  }
  return true
}

/** The name of a file that the user did not name, such as `blue-20260301-083212.snapshot` (UTC). */
async function nameFor(url: string, context: CommandContext): Promise<string> {
  const { cluster } = await ask(url, 'GET /v1/cluster', {})
  const time = new Date(context.wall()).toISOString().slice(0, 19).replace(/[-:]/g, '')
  // The name of a cluster may have slashes, and that of a file may not.
  return `${cluster.replace(/[/\\]/g, '-')}-${time.replace('T', '-')}.snapshot`
}

/** Writes the snapshot to `part`. @returns how many rows it has @throws {CommandFailure} where some are missing */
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
      // On the disk before it gets its name: a loss of power would else leave an empty file that looks like a backup.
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
