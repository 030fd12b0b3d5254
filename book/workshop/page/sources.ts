/** The files that a reader may change are sent as TypeScript, and compiled in the browser. */
import { transform } from 'sucrase'
import type { Change } from '../../interactive/change.ts'
import { counted, turn } from './bounds.ts'

/** The reader's code has a syntax error. The message gives its position. */
export class Misspelt extends Error {}

let change: Change | undefined

/** Must be called before any of these files is loaded. */
export function use(wanted: Change): void {
  change = wanted
}

/**
 * What a file exports. scripts/toys.ts puts a call of this in its place.
 *
 * @param imports what the file may ask for, by the name that it uses
 * @public
 */
export function load(
  path: string,
  source: string,
  imports: Readonly<Record<string, unknown>>,
): object {
  const exports = {}
  const program = path === change?.path ? changed(source, change) : compiled(source)
  program(exports, (name: string) => imports[name], turn)
  return exports
}

type Program = (exports: object, require: (name: string) => unknown, turn: () => void) => void

function compiled(source: string): Program {
  const { code } = transform(source, {
    transforms: ['typescript', 'imports'],
    disableESTransforms: true,
  })
  // oxlint-disable-next-line typescript/no-implied-eval -- to run what the reader typed is the purpose
  return new Function('exports', 'require', '$turn', code) as Program
}

function changed(source: string, { before, after }: Change): Program {
  const [above = '', below = ''] = source.split(before)
  try {
    // Compile the original text first, so that errors refer to what the reader typed.
    compiled(above + after + below)
    return compiled(above + counted(after) + below)
  } catch (thrown) {
    const [, what = String(thrown), place] =
      /^\w*Error: (.*?)\.?(?: \((\d+):\d+\))?$/.exec(String(thrown)) ?? []
    const line = Number(place) - above.split('\n').length + 1
    const isTheirs = line >= 1 && line < after.split('\n').length
    const where = isTheirs ? ` in line ${line} of yours` : ''
    throw new Misspelt(
      `This cannot be read as TypeScript${where}: ${what}. Is a bracket, a quote or a word missing, or one too many?`,
    )
  }
}
