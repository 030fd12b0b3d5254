/**
 * `murmur simulate paper`: reproduces a published experiment, and prints both results side by side.
 */
import { papers } from '../scenarios/papers/catalogue.ts'
import type { Paper } from '../scenarios/papers/paper.ts'
import type { Summary } from '../scenarios/measures/summary.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { findClosestName } from '../../src/base/text/closest-name.ts'
import { createColours, type CommandContext } from '../../src/cli/command-context.ts'
import { CommandFailure, usageError } from '../../src/cli/failure.ts'
import { formatPaddedTable } from '../../src/cli/layout/table.ts'
import { wrap } from '../../src/cli/terminal/clip.ts'
import type { SimulateOptions } from './options.ts'
import { prepareOutputFiles } from './output-files.ts'
import { limitThreadsByMemory, runBatch } from './run-plan.ts'
import { estimateWork, type RunBatch } from './runner/runner.ts'

const MAX_LINE_COLUMNS = 100

/** @param name the experiment; if undefined, lists all experiments */
export async function simulatePaper(
  name: string | undefined,
  options: Pick<SimulateOptions, 'json' | 'figure'>,
  context: CommandContext,
): Promise<void> {
  if (name === undefined) {
    if (options.figure !== undefined)
      throw usageError('--figure needs an experiment: murmur simulate paper lists them.')
    const rows = papers.map((each) => [`murmur simulate paper ${each.name}`, each.claim])
    context.out.write(joinLines(formatPaddedTable(rows)))
    return
  }
  const paper = findPaper(name)
  await prepareOutputFiles(options, context)
  const { runs } = paper
  const results = new Map<number, Summary>()
  const batch: RunBatch = {
    tasks: runs.map((run) => ({ ...run, checked: false })).entries(),
    totalWork: runs.reduce((sum, run) => sum + estimateWork(run), 0),
    maxThreads: limitThreadsByMemory(
      runs.map(({ scenario }) => scenario),
      [],
    ),
    onResult: (run, { complete, summary }) => {
      if (complete) results.set(run, summary)
    },
  }
  await runBatch(batch, () => `${results.size} of ${runs.length} runs`, context)
  if (results.size < runs.length) throw new CommandFailure('interrupted.')
  const summaries = runs.map((_, run) => assertDefined(results.get(run), 'a result of each run'))
  const { source, claim, setup, differences } = paper
  const table = paper.table(summaries)
  if (options.figure !== undefined) {
    const { plotPaperComparison } = await import('./report/paper-drawing.ts')
    const { writeFigure } = await import('./report/figure.ts')
    const command = `murmur simulate paper ${name}`
    await writeFigure(options.figure, [plotPaperComparison(paper, table)], { command }, context)
  }
  if (options.json) {
    context.out.write(
      `${JSON.stringify({ paper: name, source, shows: claim, setting: setup, ...table, differs: differences })}\n`,
    )
    return
  }
  const colours = createColours(context)
  const wrapText = (words: string): string[] =>
    wrap(
      words,
      context.out.terminal ? Math.min(MAX_LINE_COLUMNS, context.out.columns) : MAX_LINE_COLUMNS,
    )
  const [head = '', ...rows] = formatPaddedTable([table.head, ...table.rows])
  context.out.write(
    joinLines([
      ...wrapText(claim).map((line) => colours.bold(line)),
      ...wrapText(source).map((line) => colours.dim(line)),
      ...['', ...wrapText(setup), ''],
      ...[`  ${colours.dim(head)}`, ...rows.map((row) => `  ${row}`), ''],
      ...wrapText(differences),
    ]),
  )
}

function findPaper(name: string): Paper {
  const paper = papers.find((each) => each.name === name)
  if (paper !== undefined) return paper
  const names = papers.map((each) => each.name)
  const closest = findClosestName(name, names)
  const hint =
    closest === undefined ? `expected one of ${names.join(', ')}` : `did you mean ${closest}?`
  throw usageError(`unknown experiment ${name}: ${hint}`)
}

function joinLines(lines: readonly string[]): string {
  return lines.map((line) => `${line.trimEnd()}\n`).join('')
}
