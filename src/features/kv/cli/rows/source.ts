/** Reads the bytes of a file or a pipe; `-` is standard input. */
import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import { resolve } from 'node:path'
import { Readable } from 'node:stream'
import { errorCodes } from '../../../../base/text/error-details.ts'
import type { CommandContext } from '../../../../cli/command-context.ts'
import { CommandFailure, usageError } from '../../../../cli/failure.ts'

/** The size of the prefix that decides the format. It holds hundreds of typical rows. */
const HEAD_BYTES = 64 * 1024
const CHUNK_BYTES = 256 * 1024
/** In characters. Exceeds the largest possible row: its key, its value and any quoting. */
export const MAX_LINE_LENGTH = 4 * 1024 * 1024

export interface ByteSource {
  /** The name to use in messages. */
  readonly name: string
  /** The first bytes: the same number for a file and for a pipe. */
  readonly head: Uint8Array
  /** Whether more bytes follow the head. */
  readonly hasMore: boolean
  readonly isPipe: boolean
  /** All bytes, the head included. A pipe that is longer than its head can be read only once. */
  readonly bytes: () => AsyncIterable<Uint8Array>
}

/**
 * @param givenName what messages call a file, if not its full path
 * @throws {CommandFailure} when the file cannot be read
 */
export async function openSource(
  file: string,
  context: CommandContext,
  givenName?: string,
): Promise<ByteSource> {
  if (file === '-') return openPipe('standard input', context.input ?? Readable.from([]))
  const path = resolve(context.cwd, file)
  const name = givenName ?? path
  const isFile = await stat(path).then(
    (found) => found.isFile(),
    (error: unknown) => Promise.reject(toReadFailure(name, error)),
  )
  const bytes = (): AsyncGenerator<Uint8Array, void> =>
    withReadErrors(name, createReadStream(path, { highWaterMark: CHUNK_BYTES }))
  if (!isFile) return openPipe(name, bytes())
  const source = { name, isPipe: false, bytes }
  for await (const first of bytes())
    return { ...source, head: first.subarray(0, HEAD_BYTES), hasMore: first.length > HEAD_BYTES }
  return { ...source, head: new Uint8Array(), hasMore: false }
}

/**
 * Closes standard input. Unread input would keep the process alive for as long as the writer stays
 * idle.
 */
export function closeSource(file: string, context: CommandContext): void {
  if (file === '-' && context.input instanceof Readable) context.input.destroy()
}

async function openPipe(name: string, input: AsyncIterable<Uint8Array>): Promise<ByteSource> {
  const chunks = withReadErrors(name, input)
  const first: Uint8Array[] = []
  let hasMore = true
  for (let size = 0; hasMore && size <= HEAD_BYTES; size += first.at(-1)?.length ?? 0) {
    const next = await chunks.next()
    if (next.done === true) hasMore = false
    else first.push(next.value)
  }
  async function* bytes(): AsyncGenerator<Uint8Array> {
    yield* first
    yield* chunks
  }
  return { name, head: Buffer.concat(first).subarray(0, HEAD_BYTES), hasMore, isPipe: true, bytes }
}

async function* withReadErrors(
  name: string,
  bytes: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void> {
  try {
    yield* bytes
  } catch (error) {
    throw toReadFailure(name, error)
  }
}

export function toReadFailure(path: string, error: unknown): CommandFailure {
  if (error instanceof CommandFailure) return error
  const [code] = errorCodes(error)
  if (code === 'ENOENT') return usageError(`File not found: ${path}.`)
  if (code === 'EISDIR') return usageError(`${path} is a directory, not a file.`)
  return new CommandFailure(
    `Cannot read ${path} (${code ?? 'unknown error'}). Check its permissions.`,
  )
}
