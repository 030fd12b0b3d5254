/** Runs the file of chapter 11 as an external program. */
import type { Slos } from '../solution/slos.ts'
import { register, type Recipe } from './program.ts'

const NAMES = ['notice', 'alarms', 'back', 'bytes', 'growth', 'balance'] as const

/** Returns the export of `mine/slos.ts`, in the tuple that its stub expects. */
export function slosProgram(recipe: Recipe): readonly [Slos] {
  const running = register(recipe)
  // Each objective is a getter, because the program is built only after this file has been loaded.
  const properties = NAMES.map((name) => {
    const get = (): number => running.call(['slo', name], '`return NUMBER`', parseLimit)
    return [name, { get, enumerable: true }] as const
  })
  return [Object.defineProperties({}, Object.fromEntries(properties)) as Slos]
}

/** `NaN` is valid: it stands for an objective that the reader has not chosen yet. */
function parseLimit([word = '', ...rest]: readonly string[]): number | undefined {
  const isNumber = word === 'NaN' || (word !== '' && !Number.isNaN(Number(word)))
  return isNumber && rest.length === 0 ? Number(word) : undefined
}
