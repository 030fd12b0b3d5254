/** Chapter 13: the contract of a write-ahead log, the admin API, and the design of a remote call. */
import * as v from 'valibot'
import type * as solution from '../solution/interfaces.ts'
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'
import {
  respondsHonestly,
  storesEachAppend,
  survivesLostReply,
  survivesLostRequest,
} from '../appends.ts'
import { chapterOf, type Check, type Draft, type Verdict } from '../chapter.ts'
import { keepsContract } from '../contract.ts'
import type { Cluster } from '../given/cluster.ts'
import { StorageError } from '../given/log.ts'
import type { NodeEvent } from '../given/node.ts'
import { answerOf } from '../waiting.ts'

/** More records than any contract test reads. */
const MAX_RECORDS_READ = 10_000

/**
 * Wraps the log to report two bugs that the contract tests cannot: a `read` that never ends and
 * would block all timers, and an error that is thrown synchronously instead of rejecting.
 */
function watched({ Log }: typeof solution): Pick<typeof solution, 'Log'> {
  return {
    Log: class extends Log {
      override append(records: readonly Uint8Array[]): Promise<number> {
        return expectPromise('append', () => super.append(records))
      }

      override trim(before: number): Promise<void> {
        return expectPromise('trim', () => super.trim(before))
      }

      override async *read(from: number): ReturnType<solution.Log['read']> {
        let count = 0
        for await (const logged of super.read(from)) {
          if (++count > MAX_RECORDS_READ) throw new Error('`read` does not end')
          yield logged
        }
      }
    },
  }
}

function expectPromise<T>(what: string, call: () => Promise<T>): Promise<T> {
  try {
    return call()
  } catch (thrown) {
    const text = thrown instanceof Error ? thrown.message : String(thrown)
    throw new Error(`\`${what}\` throws "${text}" instead of returning a rejected promise`)
  }
}

const passesContract: Check<Promise<Verdict>> = {
  promise: 'the log passes the WAL contract tests',
  question: 'Read the name of the failing case. What does a caller of the log rely on there?',
  shipped: false,
  run: async ({ file }, seed) => {
    const { Log } = watched(file('interfaces') as typeof solution)
    const make = async (): Promise<{ subject: solution.Log; end: () => Promise<void> }> => {
      const subject = await Promise.resolve(new Log())
      return { subject, end: () => subject.close() }
    }
    // An in-memory log cannot be reopened.
    return keepsContract(make, seed, (name) => !name.includes('reopened'))
  },
}

const continuesPositions: Check<Promise<Verdict>> = {
  promise: 'a log that starts with recovered records continues at their positions',
  question:
    'Chapter 30 passes in records from a file. What are their positions, and which is next?',
  shipped: false,
  run: async ({ file }) => {
    const { Log } = file('interfaces') as typeof solution
    const log = new Log(7, [Uint8Array.of(1), Uint8Array.of(2)])
    const position = await answerOf(log.append([Uint8Array.of(3)]), 'append')
    const found: string[] = []
    for await (const logged of log.read(8)) found.push(`${logged.position}:${logged.record.join()}`)
    const isRight = log.first === 7 && position === 9 && found.join(' ') === '8:2 9:3'
    const saw = `appended at ${position}, and reading from 8 gives ${found.join(' ') || 'none'}`
    return { ok: isRight, saw }
  },
}

const Answer = v.pipe(
  v.string(),
  v.parseJson(),
  v.union([
    v.object({
      members: v.array(v.object({ address: v.string(), state: v.picklist(['up', 'down']) })),
    }),
    v.object({ error: v.pipe(v.string(), v.nonEmpty()) }),
  ]),
)

interface Response {
  /** Undefined unless there was exactly one response, in the expected JSON format. */
  readonly answer: v.InferOutput<typeof Answer> | undefined
  readonly raw: string
}

/** Sends an admin command to a node, and returns its response. */
function sendCommand(nodes: Cluster, name: string, question: string): Response {
  const before = nodes.told.length
  nodes.ask(name, 'operator', question)
  const isAnswer = (told: NodeEvent): told is Extract<NodeEvent, { kind: 'answer' }> =>
    told.kind === 'answer'
  const texts = nodes.told
    .slice(before)
    .filter(({ by }) => by === name)
    .map(({ event }) => event)
    .filter(isAnswer)
    .map(({ text }) => text)
  const parsed = v.safeParse(Answer, texts[0])
  const answer = parsed.success && texts.length === 1 ? parsed.output : undefined
  return { answer, raw: texts.join(' and then ') || 'nothing' }
}

const reportsStatus: Check = {
  promise: 'each node answers `status` with all members, and their states',
  question: 'Which module knows who is down, and how does the operator module learn of it?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(5, seed)
    nodes.run(5000)
    nodes.fault({ kind: 'crash', nodes: ['n4'] })
    nodes.run(20_000)
    const wanted = nodes.names
      .map((name) => ({ address: nodes.addressOf(name), state: name === 'n4' ? 'down' : 'up' }))
      .sort((a, b) => (a.address < b.address ? -1 : 1))
    const text = JSON.stringify({ members: wanted })
    const living = nodes.names.filter((name) => name !== 'n4')
    const wrong = living
      .map((name) => ({ name, ...sendCommand(nodes, name, 'status') }))
      .filter(({ answer }) => JSON.stringify(answer) !== text)
    const saw = `${4 - wrong.length} of 4 are right`
    const [first] = wrong
    if (first === undefined) return { ok: true, saw }
    return { ok: false, saw: `${saw}; ${first.name} answers ${first.raw}, expected ${text}` }
  },
}

const rejectsUnknownCommand: Check = {
  promise: 'an unknown command gets an error response',
  question: 'A script sends a misspelled command. How long does it wait for the response?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(1, seed)
    const { answer, raw } = sendCommand(nodes, 'n1', 'statsu')
    const saw =
      answer === undefined ? `expected one JSON response, got ${raw}` : JSON.stringify(answer)
    return { ok: answer !== undefined && 'error' in answer, saw }
  },
}

const drafts: readonly Draft<typeof solution>[] = [
  {
    bug: 'a request is sent once',
    section: 'A lost request',
    breaks: survivesLostRequest.promise,
    sees: /appended tea, and n1 has nothing/,
    plant: (file) => ({
      ...file,
      Operator: class extends file.Operator {
        override command(words: readonly string[], now: Millis): void {
          this.call = undefined
          super.command(words, now)
        }

        override due(now: Millis): void {
          super.due(now)
          this.wakeAt = NEVER
        }
      },
    }),
  },
  {
    bug: 'the server takes a retry for a new request',
    violates: 'At most once',
    section: 'A lost reply',
    breaks: survivesLostReply.promise,
    sees: /appended tea, and n1 has tea tea tea tea tea tea/,
    plant: (file) => ({
      ...file,
      Operator: class extends file.Operator {
        override receive(from: Address, words: readonly string[]): void {
          this.positions.clear()
          super.receive(from, words)
        }
      },
    }),
  },
  {
    bug: 'a client numbers its requests from 1 after each start',
    section: 'Two requests that look alike',
    breaks: storesEachAppend.promise,
    sees: /appended tea tea tea tea milk, and n1 has tea tea tea/,
    plant: (file) => ({
      ...file,
      Operator: class extends file.Operator {
        private count = 0

        protected override createId(): string {
          return String(++this.count)
        }
      },
    }),
  },
  {
    bug: 'a timeout is reported as an error',
    violates: 'True responses',
    section: 'No reply at all',
    breaks: respondsHonestly.promise,
    sees: /the response is an error, but n1 has tea/,
    plant: (file) => ({
      ...file,
      Operator: class extends file.Operator {
        protected override finish(response: object): void {
          super.finish('position' in response ? response : { error: 'The append timed out.' })
        }
      },
    }),
  },
]

export const chapter = chapterOf<typeof solution>({
  number: 13,
  title: 'Interfaces: WAL, storage, RPC, admin API',
  file: 'interfaces',
  part: {
    name: 'operator',
    line: 'operator: new Operator(start)',
    make: ({ Operator }, start) => new Operator(start),
  },
  checks: [
    passesContract,
    continuesPositions,
    reportsStatus,
    rejectsUnknownCommand,
    storesEachAppend,
    survivesLostRequest,
    survivesLostReply,
    respondsHonestly,
  ],
  drafts,
  omission: {
    idea: 'callers rely on the contract of an interface, not only on its types',
    section: 'The write-ahead log',
    bug: 'the log is a plain array, whose indexes are the positions',
    violates: 'Stable positions',
    breaks: 'the log passes',
    plant: (file) => ({
      ...file,
      Log: class extends file.Log {
        override async trim(before: number): Promise<void> {
          await super.trim(before)
          this.first = 0
        }
      },
    }),
  },
  planted: [
    {
      bug: 'the records of one call are appended one by one',
      violates: 'Atomic appends',
      breaks: 'the log passes',
      plant: (file) => ({
        ...file,
        Log: class extends file.Log {
          override async append(records: readonly Uint8Array[]): Promise<number> {
            const first = await super.append(records.slice(0, 1))
            for (const record of records.slice(1)) await super.append([record])
            return first
          }
        },
      }),
    },
    {
      bug: 'an unknown command gets no response',
      violates: 'One response per request',
      breaks: 'an unknown command',
      plant: (file) => ({
        ...file,
        Operator: class extends file.Operator {
          override command(words: readonly string[], now: Millis): void {
            if (words[0] === 'status') super.command(words, now)
          }
        },
      }),
    },
    {
      bug: 'a closed log throws instead of rejecting',
      breaks: 'the log passes',
      plant: (file) => ({
        ...file,
        Log: class extends file.Log {
          private isOver = false

          override append(records: readonly Uint8Array[]): Promise<number> {
            if (this.isOver)
              throw new StorageError('closed', 'The log is closed.', 'Open it again.')
            return super.append(records)
          }

          override close(): Promise<void> {
            this.isOver = true
            return super.close()
          }
        },
      }),
    },
    {
      bug: 'a command gets two responses',
      violates: 'One response per request',
      breaks: 'each node answers',
      plant: (file) => ({
        ...file,
        Operator: class extends file.Operator {
          override command(words: readonly string[], now: Millis): void {
            super.command(words, now)
            super.command(words, now)
          }
        },
      }),
    },
    {
      bug: 'a late reply is taken for the reply to the next append',
      breaks: survivesLostReply.promise,
      plant: (file) => ({
        ...file,
        Operator: class extends file.Operator {
          override receive(
            from: Address,
            [kind = '', id = '', value = '']: readonly string[],
          ): void {
            super.receive(from, [kind, kind === 'append' ? id : (this.call?.id ?? id), value])
          }
        },
      }),
    },
    {
      bug: 'the server remembers only its last request',
      breaks: survivesLostReply.promise,
      plant: (file) => ({
        ...file,
        Operator: class extends file.Operator {
          override receive(from: Address, words: readonly string[]): void {
            if (!this.positions.has(`${from} ${words[1]}`)) this.positions.clear()
            super.receive(from, words)
          }
        },
      }),
    },
    {
      bug: 'the operator module ignores failure events',
      breaks: 'each node answers',
      plant: (file) => ({
        ...file,
        Operator: class extends file.Operator {
          override noticed(): void {
            // Every member stays up.
          }
        },
      }),
    },
  ],
})
