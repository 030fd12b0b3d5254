/** Doors: what the data ask of a log, and an operator of a node. */
import * as v from 'valibot'
import type * as solution from '../solution/doors.js'
import { chapterOf, type Check, type Verdict } from '../chapter.js'
import { keepsContract } from '../contract.js'
import type { Cluster } from '../given/cluster.js'
import { StorageError } from '../given/log.js'
import type { Told } from '../given/node.js'
import { answerOf } from '../waiting.js'

/** Most records that a case of the contract reads, and some. */
const MOST_READ = 10_000

/**
 * Names two mistakes that no case can name: a `read` that follows its own writer never ends, and no timer of this
 * process would fire; and an error that is thrown at once reaches nobody who waits for a promise.
 */
function watched({ Log }: typeof solution): Pick<typeof solution, 'Log'> {
  return {
    Log: class extends Log {
      override append(records: readonly Uint8Array[]): Promise<number> {
        return promised('append', () => super.append(records))
      }

      override trim(before: number): Promise<void> {
        return promised('trim', () => super.trim(before))
      }

      override async *read(from: number): ReturnType<solution.Log['read']> {
        let count = 0
        for await (const logged of super.read(from)) {
          if (++count > MOST_READ) throw new Error('`read` does not end')
          yield logged
        }
      }
    },
  }
}

function promised<T>(what: string, call: () => Promise<T>): Promise<T> {
  try {
    return call()
  } catch (thrown) {
    const text = thrown instanceof Error ? thrown.message : String(thrown)
    throw new Error(`\`${what}\` throws "${text}" at once, and returns no promise that is rejected`)
  }
}

const likeTheShipped: Check<Promise<Verdict>> = {
  promise: 'the log keeps the contract of the shipped one',
  question: 'Read the name of the case: what does a user of the log count on there?',
  shipped: false,
  run: async ({ file }, seed) => {
    const { Log } = watched(file('doors') as typeof solution)
    const make = async (): Promise<{ subject: solution.Log; end: () => Promise<void> }> => {
      const subject = await Promise.resolve(new Log())
      return { subject, end: () => subject.close() }
    }
    // A log in memory has nothing to open again.
    return keepsContract(make, seed, (name) => !name.includes('reopened'))
  },
}

const takesOver: Check<Promise<Verdict>> = {
  promise: 'a log that begins with the records of an earlier one goes on at their positions',
  question:
    'Chapter 30 gives it what a file holds. Where do those records stand, and where the next?',
  shipped: false,
  run: async ({ file }) => {
    const { Log } = file('doors') as typeof solution
    const log = new Log(7, [Uint8Array.of(1), Uint8Array.of(2)])
    const position = await answerOf(log.append([Uint8Array.of(3)]), 'append')
    const found: string[] = []
    for await (const logged of log.read(8)) found.push(`${logged.position}:${logged.record.join()}`)
    const isRight = log.first === 7 && position === 9 && found.join(' ') === '8:2 9:3'
    const saw = `the next stands at ${position}, and from 8 on there are ${found.join(' ') || 'none'}`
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

interface Asked {
  /** Undefined where it is no JSON of the form that was agreed, or not one answer. */
  readonly answer: v.InferOutput<typeof Answer> | undefined
  readonly said: string
}

/** What a node answers to an operator. */
function asked(nodes: Cluster, name: string, question: string): Asked {
  const before = nodes.told.length
  nodes.ask(name, 'operator', question)
  const isAnswer = (told: Told): told is Extract<Told, { kind: 'answer' }> => told.kind === 'answer'
  const texts = nodes.told
    .slice(before)
    .filter(({ by }) => by === name)
    .map(({ event }) => event)
    .filter(isAnswer)
    .map(({ text }) => text)
  const parsed = v.safeParse(Answer, texts[0])
  const answer = parsed.success && texts.length === 1 ? parsed.output : undefined
  return { answer, said: texts.join(' and then ') || 'nothing' }
}

const tellsStatus: Check = {
  promise: 'each node answers `status` with all members, and says who is down',
  question: 'Which part of the node knows it, and how does the operator’s part hear of it?',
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
      .map((name) => ({ name, ...asked(nodes, name, 'status') }))
      .filter(({ answer }) => JSON.stringify(answer) !== text)
    const saw = `${4 - wrong.length} of 4 are right`
    const [first] = wrong
    if (first === undefined) return { ok: true, saw }
    return { ok: false, saw: `${saw}; ${first.name} answers ${first.said}, and right is ${text}` }
  },
}

const refuses: Check = {
  promise: 'a question that no node knows is answered with an error',
  question: 'A script asks with a typing error. How long does it wait for its answer?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(1, seed)
    const { answer, said } = asked(nodes, 'n1', 'statsu')
    const saw =
      answer === undefined ? `no answer of the agreed form, but ${said}` : JSON.stringify(answer)
    return { ok: answer !== undefined && 'error' in answer, saw }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 13,
  title: 'Interfaces: WAL, storage, RPC, admin API',
  file: 'doors',
  part: {
    name: 'operator',
    line: 'operator: new Operator(start)',
    make: ({ Operator }, start) => new Operator(start),
  },
  checks: [likeTheShipped, takesOver, tellsStatus, refuses],
  planted: [
    {
      bug: 'a log that was trimmed counts from 0 again',
      breaks: 'the log keeps',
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
    {
      bug: 'a closed log throws at once, and rejects no promise',
      breaks: 'the log keeps',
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
      bug: 'a question is answered twice',
      breaks: 'each node answers',
      plant: (file) => ({
        ...file,
        Operator: class extends file.Operator {
          override command(words: readonly string[]): void {
            super.command(words)
            super.command(words)
          }
        },
      }),
    },
    {
      bug: 'an operator hears of deaths from nobody',
      breaks: 'each node answers',
      plant: (file) => ({
        ...file,
        Operator: class extends file.Operator {
          override noticed(): void {
            // Whoever was there at the start stays up.
          }
        },
      }),
    },
  ],
})
