/** Runs the diagnosis of chapter 34 as an external program. */
import type * as solution from '../solution/doctor.ts'
import type { Report } from './counters.ts'
import { register, type Recipe } from './program.ts'

const RESPONSE_FORM = '`return CAUSE NODE...`, or only `return`'

/** Returns the exports of `mine/doctor.ts`. */
export function doctorProgram(recipe: Recipe): Pick<typeof solution, 'diagnose'> {
  const running = register(recipe)
  return {
    diagnose: (reports) => {
      const words = ['diagnose', ...reports.flatMap(formatReport)]
      const [cause, ...nodes] = running.call(words, RESPONSE_FORM, (response) => response)
      // An unknown cause fails the check, which then shows it beside the expected one.
      return cause === undefined ? undefined : { cause: cause as solution.Cause, nodes }
    },
  }
}

function formatReport(report: Report): (string | number)[] {
  const { name, answer, starts, clock, late, sent, received } = report
  return [name, answer, starts, clock, late, formatCounts(sent), formatCounts(received)]
}

function formatCounts(counts: ReadonlyMap<string, number>): string {
  return [...counts].map(([name, count]) => `${name}=${count}`).join(',')
}
