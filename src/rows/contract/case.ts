/**
 * A contract as cases that any test runner can run: `for (const { name, run } of cases) test(name,
 * run)`. A case rejects with what was expected and what was found. Randomised ones name their seed.
 */
import { StorageError } from '../storage.js'

/** What a subject must do, to be run by any test runner. */
export interface Case {
  readonly name: string
  readonly run: () => Promise<void>
}

/** One subject under test, fresh for each case. */
export interface Trial<Subject> {
  readonly subject: Subject
  /** Closes it and opens the same again; absent where nothing is kept. */
  readonly reopen?: () => Promise<Subject>
  /** Throws it away. */
  end(): Promise<void>
}

/** Makes a fresh subject for a case. */
export type Make<Subject> = () => Promise<Trial<Subject>>

/** What a subject does that its contract forbids. */
export class ContractError extends Error {
  override readonly name = 'ContractError'
}

export function expectThat(holds: boolean, expected: string): asserts holds {
  if (!holds) throw new ContractError(`expected ${expected}`)
}

/** Compared as text, so that what differs can be read. */
export function expectSame(found: unknown, wanted: unknown, what: string): void {
  const [a, b] = [textOf(found), textOf(wanted)]
  if (a === b) return
  const from = firstDifference(a, b)
  throw new ContractError(`${what}: expected ${shown(b, from)}, found ${shown(a, from)}`)
}

function textOf(value: unknown): string {
  return value === undefined ? 'undefined' : JSON.stringify(value)
}

/** Letters of either that are shown. */
const SHOWN = 100

function firstDifference(a: string, b: string): number {
  let at = 0
  while (at < a.length && a[at] === b[at]) at++
  return at
}

/** All of it where it is short, else where the difference begins. */
function shown(text: string, difference: number): string {
  if (text.length <= SHOWN) return text
  const from = Math.max(0, difference - SHOWN / 4)
  const part = text.slice(from, from + SHOWN)
  return `${from > 0 ? '... ' : ''}${part}${from + SHOWN < text.length ? ' ...' : ''}`
}

export async function failureOf(promise: Promise<unknown>, what: string): Promise<unknown> {
  const outcome = await promise.then(
    () => ({ error: undefined }),
    (error: unknown) => ({ error }),
  )
  if (outcome.error === undefined) throw new ContractError(`expected ${what} to reject`)
  return outcome.error
}

/** What a subject does that is closed has to reject as such. */
export async function expectClosed(
  attempts: Readonly<Record<string, () => Promise<unknown>>>,
): Promise<void> {
  // One after the other: a promise that rejects before somebody waits for it would end the process.
  for (const [what, attempt] of Object.entries(attempts)) {
    const error = await failureOf(attempt(), `${what} after close`)
    expectThat(
      error instanceof StorageError && error.trouble === 'closed',
      `${what} to reject with the code "closed"`,
    )
  }
}

/** A case on a fresh subject, which is thrown away whatever happens. */
export function caseOn<Subject>(
  make: Make<Subject>,
  name: string,
  body: (subject: Subject, trial: Trial<Subject>) => Promise<void>,
): Case {
  return {
    name,
    run: async () => {
      const trial = await make()
      try {
        await body(trial.subject, trial)
      } finally {
        await trial.end()
      }
    },
  }
}
