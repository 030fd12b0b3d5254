/**
 * Reads long-lived responses with an idle timeout, since an agent may vanish without closing the
 * connection.
 */
import { ClientError } from './client-error.js'

type Read = Awaited<ReturnType<ReadableStreamDefaultReader<Uint8Array>['read']>>

/** Yields the response body as text chunks. See `bytesOf`. */
export async function* textOf(response: Response, silence: number): AsyncGenerator<string> {
  const decoder = new TextDecoder()
  for await (const bytes of bytesOf(response, silence))
    yield decoder.decode(bytes, { stream: true })
}

/** Yields the complete lines of the response body. See `bytesOf`. */
export async function* linesOf(response: Response, silence: number): AsyncGenerator<string> {
  let rest = ''
  for await (const text of textOf(response, silence)) {
    const lines = (rest + text).split('\n')
    rest = lines.pop() ?? ''
    yield* lines
  }
}

/**
 * Yields the response body in chunks until the agent ends it.
 *
 * @param silence milliseconds without data after which the agent is considered gone
 * @throws {ClientError} `agent.silent` if the connection breaks or times out
 */
export async function* bytesOf(response: Response, silence: number): AsyncGenerator<Uint8Array> {
  const body: ReadableStream<Uint8Array> | null = response.body
  const reader = body?.getReader()
  try {
    while (reader !== undefined) {
      const { done, value } = await within(reader.read(), silence)
      if (done) return
      yield value
    }
  } catch (error) {
    if (error instanceof ClientError) throw error
    throw broken('The connection to the agent broke.', error)
  } finally {
    reader?.cancel().catch(() => undefined)
  }
}

function within(read: Promise<Read>, silence: number): Promise<Read> {
  return new Promise((resolve, reject) => {
    const giveUp = (): void => reject(broken(`The agent sent no data for ${silence} ms.`))
    // After a process pause, timers run before I/O. The second timer lets data that has already
    // arrived be read first.
    const doubt = setTimeout(() => setTimeout(giveUp), silence)
    read.then(resolve, reject).finally(() => clearTimeout(doubt))
  })
}

function broken(message: string, cause?: unknown): ClientError {
  return new ClientError({ code: 'agent.silent', message }, 0, cause)
}
