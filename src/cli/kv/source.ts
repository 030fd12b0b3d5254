/**
 * Reads the bytes of a file or a pipe; `-` is standard input. A file can be read twice, a pipe
 * cannot.
 */
import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import { resolve } from 'node:path'
import { Readable } from 'node:stream'
import { errorCodes } from '../../base/thrown.js'
import type { CommandContext } from '../command-context.js'
import { CommandFailure, wrongUse } from '../failure.js'

/**
 * The size of the prefix from which encoding and format are guessed. It holds hundreds of typical
 * rows.
 */
const HEAD = 64 * 1024
const PIECE = 256 * 1024

export interface Source {
  /** The name to use in messages. */
  readonly name: string
  /** The first bytes. */
  readonly head: Uint8Array
  /** Whether more bytes follow the head. */
  readonly goesOn: boolean
  /** Whether `bytes` can be called more than once. */
  readonly again: boolean
  /** All bytes, the head included. */
  readonly bytes: () => AsyncIterable<Uint8Array>
}

/** @throws {CommandFailure} when the file cannot be read */
export async function openSource(file: string, context: CommandContext): Promise<Source> {
  if (file === '-') return piped('standard input', context.input ?? Readable.from([]))
  const path = resolve(context.cwd, file)
  const isFile = await stat(path).then(
    (found) => found.isFile(),
    (thrown: unknown) => Promise.reject(unreadable(path, thrown)),
  )
  const bytes = (): AsyncGenerator<Uint8Array, void> =>
    readable(path, createReadStream(path, { highWaterMark: PIECE }))
  if (!isFile) return piped(path, bytes())
  const source = { name: path, again: true, bytes }
  for await (const first of bytes())
    return { ...source, head: first.subarray(0, HEAD), goesOn: first.length > HEAD }
  return { ...source, head: new Uint8Array(), goesOn: false }
}

/**
 * Closes standard input. Unread input would keep the process alive for as long as the writer stays
 * idle.
 */
export function closeSource(file: string, context: CommandContext): void {
  if (file === '-' && context.input instanceof Readable) context.input.destroy()
}

async function piped(name: string, input: AsyncIterable<Uint8Array>): Promise<Source> {
  const pieces = readable(name, input)
  const first: Uint8Array[] = []
  let goesOn = true
  for (let size = 0; goesOn && size < HEAD; size += first.at(-1)?.length ?? 0) {
    const next = await pieces.next()
    if (next.done === true) goesOn = false
    else first.push(next.value)
  }
  async function* bytes(): AsyncGenerator<Uint8Array> {
    yield* first
    yield* pieces
  }
  return { name, head: Buffer.concat(first), goesOn, again: false, bytes }
}

async function* readable(
  name: string,
  bytes: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void> {
  try {
    yield* bytes
  } catch (thrown) {
    throw unreadable(name, thrown)
  }
}

function unreadable(path: string, thrown: unknown): CommandFailure {
  if (thrown instanceof CommandFailure) return thrown
  const [code] = errorCodes(thrown)
  if (code === 'ENOENT') return wrongUse(`File not found: ${path}.`)
  if (code === 'EISDIR') return wrongUse(`${path} is a directory, not a file.`)
  return new CommandFailure(
    `Cannot read ${path} (${code ?? 'unknown error'}). Check its permissions.`,
  )
}
