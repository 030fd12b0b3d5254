/** An answer that stays open, and whose agent may vanish without a word. */
import { ClientError } from './client-error.js'

type Read = Awaited<ReturnType<ReadableStreamDefaultReader<Uint8Array>['read']>>

/** The text of an answer, piece by piece. @see bytesOf */
export async function* textOf(response: Response, silence: number): AsyncGenerator<string> {
  const decoder = new TextDecoder()
  for await (const bytes of bytesOf(response, silence))
    yield decoder.decode(bytes, { stream: true })
}

/** The lines of an answer, each once it is whole. @see bytesOf */
export async function* linesOf(response: Response, silence: number): AsyncGenerator<string> {
  let rest = ''
  for await (const text of textOf(response, silence)) {
    const lines = (rest + text).split('\n')
    rest = lines.pop() ?? ''
    yield* lines
  }
}

/**
 * The bytes of an answer, piece by piece until the agent ends it.
 *
 * @param silence milliseconds without a piece after which the agent is taken to be gone
 * @throws {ClientError} agent.silent where the connection breaks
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
    // After this process stood still its timers are the first to run: what had come is read before.
    const doubt = setTimeout(() => setTimeout(giveUp), silence)
    read.then(resolve, reject).finally(() => clearTimeout(doubt))
  })
}

function broken(message: string, cause?: unknown): ClientError {
  return new ClientError({ code: 'agent.silent', message }, 0, cause)
}
