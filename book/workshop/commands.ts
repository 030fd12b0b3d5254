/** Runs the commands that the book shows. They run in this process, which is much faster. */
import { runCli } from '../../src/cli/run.ts'
import type { Output } from '../../src/cli/command-context.ts'
import { figureOf } from '../course/figure.ts'
import { parseCheckFlags } from '../course/flags.ts'
import { hunt } from '../course/hunt/hunt.ts'
import { explainIncidents } from '../course/incidents.ts'
import { reportOf } from '../course/report.ts'
import { chapters, shownAs, solution } from '../course/subjects.ts'
import { answer, type Answer } from './answer.ts'
import { root } from './book.ts'

export const LESSON = 'node scripts/lesson.mjs'
const MURMUR = 'murmur'
const MINE = 'npm run mine --'

/** Returns a command's output and figure. Throws if the command is not supported. */
export async function perform(line: string): Promise<Answer> {
  if (line.startsWith(`${LESSON} `)) return answer(words(line.slice(LESSON.length)))
  if (line.startsWith(`${MURMUR} `)) return { text: await murmur(words(line.slice(MURMUR.length))) }
  if (line === `${MINE} incidents`) return { text: `${(await explainIncidents()).join('\n')}\n` }
  if (line.startsWith(`${MINE} hunt `)) return hunted(words(line.slice(MINE.length)))
  if (line.startsWith(`${MINE} `)) return checked(words(line.slice(MINE.length)))
  throw new Error(`${line}: the book shows only \`${LESSON} ...\` and \`${MURMUR} ...\``)
}

/**
 * Handles `CHAPTER --as solution`, which also draws the chapter's figure, and `CHAPTER --as naive`
 * or `--as draft-1`, which check an incomplete solution.
 */
async function checked([number, ...how]: readonly string[]): Promise<Answer> {
  const all = await chapters()
  const last = all.find((chapter) => String(chapter.number) === number)
  const { as, seed, show } = parseCheckFlags(how)
  if (last === undefined || !/^(solution|naive|draft-\d+)$/.test(as))
    throw new Error(
      `${MINE} ${String(number)}: record a chapter with --as solution, naive or a draft`,
    )
  const { lines } = await reportOf(last, [last], await shownAs(as, last), { seed, show })
  const text = `${lines.join('\n')}\n`
  if (as !== 'solution') return { text }
  const svg = await figureOf(last, await solution(last.number))
  return { text, figure: { name: `mine-${last.number}.svg`, svg } }
}

/** Handles `hunt NODE SEEDS FIRST --as solution`. */
async function hunted([, name = '', seeds, first]: readonly string[]): Promise<Answer> {
  let text = ''
  const say = (line: string): string => (text += `${line}\n`)
  await hunt(await solution(Infinity), { name, seeds: Number(seeds), first: Number(first), say })
  return { text }
}

function words(text: string): string[] {
  return text.split(' ').filter((word) => word !== '')
}

async function murmur(args: readonly string[]): Promise<string> {
  let text = ''
  const out: Output = {
    write: (more) => {
      text += more
    },
    terminal: false,
    columns: 60,
    rows: 24,
    onResize: () => () => undefined,
  }
  const never = (): (() => void) => () => undefined
  const world = {
    isInputTerminal: false,
    env: {},
    cwd: root,
    wallTime: () => 0,
    onStop: never,
    onKey: never,
  }
  const code = await runCli(args, { out, err: out, ...world })
  if (code !== 0) throw new Error(`murmur ${args.join(' ')} ended with ${code}: ${text}`)
  return text
}
