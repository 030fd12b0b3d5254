/**
 * Building blocks for contract tests that any test runner can run:
 * `for (const { name, run } of cases) test(name, run)`. A failing case rejects with the expected
 * and actual values. Randomised cases include their seed in their name.
 */
import { StorageError } from '../../../../base/storage.ts'

/** One requirement of a contract, as a test that is independent of the test runner. */
export interface ContractCase {
  readonly name: string
  readonly run: () => Promise<void>
}

/** The implementation under test, created afresh for each case. */
export interface ContractFixture<Subject> {
  readonly subject: Subject
  /**
   * Closes the subject and reopens it on the same data. Absent if the subject is not persistent.
   */
  readonly reopen?: () => Promise<Subject>
  /** Disposes of the subject. */
  end(): Promise<void>
}

/** Makes a fresh subject for a case. */
export type ContractFixtureFactory<Subject> = () => Promise<ContractFixture<Subject>>

/** Thrown when a subject violates its contract. */
export class ContractError extends Error {
  override readonly name = 'ContractError'
}

export function expectThat(condition: boolean, expected: string): asserts condition {
  if (!condition) throw new ContractError(`expected ${expected}`)
}

/** Compares the values as JSON, so that the error can show where they differ. */
export function expectSame(actual: unknown, expected: unknown, what: string): void {
  const a = serialize(actual)
  const b = serialize(expected)
  if (a === b) return
  const from = findFirstDifference(a, b)
  throw new ContractError(
    `${what}: expected ${formatExcerpt(b, from)}, found ${formatExcerpt(a, from)}`,
  )
}

function serialize(value: unknown): string {
  return value === undefined ? 'undefined' : JSON.stringify(value)
}

const MAX_EXCERPT_CHARS = 100

function findFirstDifference(a: string, b: string): number {
  let at = 0
  while (at < a.length && a[at] === b[at]) at++
  return at
}

/** Returns a short text in full, or else an excerpt around the first difference. */
function formatExcerpt(text: string, difference: number): string {
  if (text.length <= MAX_EXCERPT_CHARS) return text
  const from = Math.max(0, difference - MAX_EXCERPT_CHARS / 4)
  const part = text.slice(from, from + MAX_EXCERPT_CHARS)
  return `${from > 0 ? '... ' : ''}${part}${from + MAX_EXCERPT_CHARS < text.length ? ' ...' : ''}`
}

export async function expectRejection(promise: Promise<unknown>, what: string): Promise<unknown> {
  const outcome = await promise.then(
    () => ({ error: undefined }),
    (error: unknown) => ({ error }),
  )
  if (outcome.error === undefined) throw new ContractError(`expected ${what} to reject`)
  return outcome.error
}

/** Expects each operation on a closed subject to reject with the code `closed`. */
export async function expectClosed(
  attempts: Readonly<Record<string, () => Promise<unknown>>>,
): Promise<void> {
  // Run them sequentially, because a promise that rejects before it is awaited would crash the
  // process.
  for (const [what, attempt] of Object.entries(attempts)) {
    const error = await expectRejection(attempt(), `${what} after close`)
    expectThat(
      error instanceof StorageError && error.kind === 'closed',
      `${what} to reject with the code "closed"`,
    )
  }
}

type CaseBody<Subject> = (subject: Subject, fixture: ContractFixture<Subject>) => Promise<void>

/**
 * Defines cases that each run on a fresh subject and always dispose of it.
 * @param bodies by the name of the case
 */
export function defineCases<Subject>(
  createFixture: ContractFixtureFactory<Subject>,
  bodies: Readonly<Record<string, CaseBody<Subject>>>,
): ContractCase[] {
  return Object.entries(bodies).map(([name, body]) => ({
    name,
    run: async () => {
      const fixture = await createFixture()
      try {
        await body(fixture.subject, fixture)
      } finally {
        await fixture.end()
      }
    },
  }))
}
