/** Parses a "Change it" box. The page, its worker and the book's lint rules share this code. */

export interface Change {
  /** The path of the file, relative to the repository. */
  readonly path: string
  /** Whole lines, including their line breaks. */
  readonly before: string
  readonly after: string
}

/** A request from the page to its worker. */
export interface Order extends Change {
  /** The command, as typed in a terminal. */
  readonly command: string
}

export interface Printed {
  readonly kind: 'printed'
  readonly text: string
  readonly measures: Readonly<Record<string, number>>
  readonly figure: string
}

/** An error in the reader's code is reported as a message. */
export type Outcome = Printed | { readonly kind: 'stopped'; readonly why: string }

/** The commands that can test a change: a lesson, or the checks of a chapter. */
export const COMMAND = /node scripts\/lesson\.mjs ([\w -]+)|npm run mine -- ([\d.]+) --as solution/

/** @param difference whose first line names the file, `--- simulations/protocols/epidemic.ts` */
export function changeOf(difference: string): Change {
  const [head = '', ...lines] = difference.trimEnd().split('\n')
  const without = (sign: string): string =>
    lines
      .filter((line) => !line.startsWith(sign))
      .map((line) => `${line.slice(1)}\n`)
      .join('')
  return { path: head.replace(/^--- /, ''), before: without('+'), after: without('-') }
}

/** The checks of a report that fail, counted from 1, and what each saw. */
export function failuresIn(report: string): { readonly check: number; readonly saw: string }[] {
  return [...report.matchAll(/^ {2}(ok|FAIL|later) +.*?: (.*)$/gm)].flatMap(
    ([, verdict, saw = ''], i) => (verdict === 'FAIL' ? [{ check: i + 1, saw }] : []),
  )
}
