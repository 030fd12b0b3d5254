/** The flags of `npm run mine -- CHAPTER`. */
import { parseArgs } from 'node:util'
import type { Millis } from '../../src/base/machine.ts'
import type { Choice } from './sequences/view.ts'

export class UsageError extends Error {}

export interface CheckFlags {
  /** The code to check: `mine`, or a name for `shownAs`. */
  readonly as: string
  readonly only: boolean
  readonly seed: number | undefined
  /** Undefined if failures are not drawn. */
  readonly show: Choice | undefined
  readonly svg: boolean
}

const OPTIONS = {
  as: { type: 'string', default: 'mine' },
  only: { type: 'boolean', default: false },
  seed: { type: 'string' },
  show: { type: 'boolean', default: false },
  nodes: { type: 'string' },
  from: { type: 'string' },
  to: { type: 'string' },
  svg: { type: 'boolean', default: false },
} as const

/** Every flag that concerns the drawing implies `--show`. */
export function parseCheckFlags(args: readonly string[]): CheckFlags {
  const { as, only, show, svg, ...values } = readFlags(args)
  if (values.seed !== undefined && !/^\d{1,6}$/.test(values.seed))
    throw new UsageError('Specify a seed from 0 to 999999: --seed 8')
  if (values.nodes !== undefined && !/^n\d+(,n\d+)*$/.test(values.nodes))
    throw new UsageError('Specify the names of the nodes, with commas between them: --nodes n1,n4')
  const from = parseSeconds('from', values.from)
  const to = parseSeconds('to', values.to)
  if (from !== undefined && to !== undefined && from > to)
    throw new UsageError('--from must not be later than --to.')
  const choice = { nodes: values.nodes?.split(','), from, to }
  const isDrawn = show || svg || Object.values(choice).some((value) => value !== undefined)
  const seed = values.seed === undefined ? undefined : Number(values.seed)
  return { as, only, seed, show: isDrawn ? choice : undefined, svg }
}

function readFlags(args: readonly string[]) {
  try {
    return parseArgs({ args: [...args], options: OPTIONS }).values
  } catch (thrown) {
    if (!(thrown instanceof Error)) throw thrown
    throw new UsageError(`${thrown.message}\nFor the flags, run: npm run mine -- help`)
  }
}

function parseSeconds(flag: string, text: string | undefined): Millis | undefined {
  if (text === undefined) return undefined
  if (!/^\d+(\.\d+)?s?$/.test(text))
    throw new UsageError(`Specify the seconds since the start of the run: --${flag} 7.5`)
  return Math.round(parseFloat(text) * 1e6) / 1000
}
