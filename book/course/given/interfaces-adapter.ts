/** Runs the file of chapter 13 as an external program, which serves both the log and the module. */
import { StorageError, type Logged, type Position, type Wal } from './log.ts'
import type { NodeEvent, Part, Start } from './node.ts'
import { ExternalModule, register, type Recipe } from './program.ts'
import { parseInteger, parseSingleInteger } from './protocol.ts'

interface InterfacesFile {
  readonly Log: new (first?: Position, records?: readonly Uint8Array[]) => Wal
  readonly Operator: new (start: Start) => Part
}

type Parser<T> = (words: readonly string[]) => T | undefined

/** Returns the exports of `mine/interfaces.ts`. */
export function interfacesProgram(recipe: Recipe): InterfacesFile {
  const running = register(recipe)

  /** Calls a method that rejects if the log is closed. */
  function callIfOpen<T>(words: (string | number)[], form: string, parse: Parser<T>): Promise<T> {
    return new Promise((resolve) => {
      const result = running.call(words, `${form} or \`return closed\``, (response) =>
        response.join(' ') === 'closed' ? ('closed' as const) : parse(response),
      )
      if (result === 'closed')
        throw new StorageError('closed', 'The log is closed.', 'Open it again.')
      resolve(result)
    })
  }

  class Log implements Wal {
    readonly #id: number

    constructor(first: Position = 0, records: readonly Uint8Array[] = []) {
      const words = ['open', first, ...records.map(toHex)]
      this.#id = running.call(words, '`return LOG`, an integer', parseSingleInteger)
    }

    get first(): Position {
      return running.call(['first', this.#id], '`return POSITION`', parseSingleInteger)
    }

    get next(): Position {
      return running.call(['next', this.#id], '`return POSITION`', parseSingleInteger)
    }

    append(records: readonly Uint8Array[]): Promise<Position> {
      const words = ['append', this.#id, ...records.map(toHex)]
      return callIfOpen(words, '`return POSITION`', parseSingleInteger)
    }

    async *read(from: Position): AsyncIterable<Logged> {
      yield* await callIfOpen(['read', this.#id, from], '`return POSITION RECORD...`', parseLogged)
    }

    async trim(before: Position): Promise<void> {
      await callIfOpen(['trim', this.#id, before], '`return`', parseEmpty)
    }

    async close(): Promise<void> {
      await callIfOpen(['close', this.#id], '`return`', parseEmpty)
    }
  }

  class Operator extends ExternalModule {
    constructor(start: Start) {
      super(running, start, {})
    }

    override noticed(event: NodeEvent): void {
      if (event.kind === 'up' || event.kind === 'down') this.reportEvent([event.kind, event.peer])
    }
  }

  return { Log, Operator }
}

function toHex(record: Uint8Array): string {
  return Buffer.from(record).toString('hex')
}

function parseLogged(words: readonly string[]): Logged[] | undefined {
  const logged: Logged[] = []
  for (let i = 0; i < words.length; i += 2) {
    const position = parseInteger(words[i] ?? '')
    const hex = words[i + 1]
    if (position === undefined || hex === undefined) return undefined
    // Decoding stops at the first invalid digit.
    const record = Buffer.from(hex, 'hex')
    if (record.length * 2 !== hex.length) return undefined
    logged.push({ position, record })
  }
  return logged
}

function parseEmpty(words: readonly string[]): true | undefined {
  return words.length === 0 ? true : undefined
}
