/** `npm run compare`: runs the same simulated situations on two builds, and lists the differences. */
import { spawnSync } from 'node:child_process'
import { join, resolve } from 'node:path'
import { Command, InvalidArgumentError } from 'commander'
import { buildCommit, LAST_RELEASE } from '../../test/harness/release-builds.ts'
import { ResultCache } from './cache.ts'
import { listGossipSituations } from './gossip-situations.ts'
import { listRingSituations } from './ring-situations.ts'
import { ROOT, runOnBuild } from './run-build.ts'
import type { RunResult } from './situation.ts'
import { chooseExitCode, compareRuns } from './verdicts.ts'
import type { MeasureComparison, SituationComparison } from './verdicts.ts'
import type { RunRequest } from './worker.ts'

interface Options {
  readonly only?: RegExp
  readonly seeds?: readonly number[]
  readonly all?: boolean
}

const WORKING_TREE = 'the working tree'
const PROGRESS_STEP = 100

await new Command('npm run compare --')
  .description('Lists the measures that differ between two builds. Exits with 1 if one is worse.')
  .argument('[old]', 'a commit (default: the last release)', resolveCommit)
  .argument('[new]', `a commit (default: ${WORKING_TREE})`, resolveCommit)
  .option('--only <regex>', 'run only the situations whose title matches', parsePattern)
  .option('--seeds <first-last>', 'the seeds of each situation, at least two', parseSeeds)
  .option('--all', 'also list the measures that do not differ')
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
  .action(compare)
  .parseAsync()

async function compare(
  oldCommit = resolveCommit(LAST_RELEASE),
  newCommit: string | undefined,
  { only, seeds, all = false }: Options,
): Promise<void> {
  const plans = [...listGossipSituations(), ...listRingSituations()]
    .filter(({ title }) => only?.test(title) ?? true)
    .map((situation) => ({
      title: situation.title,
      requests: (seeds ?? listSeeds(1, situation.seedCount)).map((seed) => ({ situation, seed })),
    }))
  const allRequests = plans.flatMap(({ requests }) => requests)
  const before = await collectResults(oldCommit, allRequests)
  const after = await collectResults(newCommit, allRequests)

  console.log(`From ${oldCommit} to ${newCommit ?? WORKING_TREE}, with each build's defaults:`)
  const comparisons = plans.map(({ title, requests }) => {
    const comparison = compareRuns(
      requests.flatMap((request) => before.get(request) ?? []),
      requests.flatMap((request) => after.get(request) ?? []),
    )
    for (const line of formatComparison(title, comparison, all)) console.log(line)
    return comparison
  })
  console.log(formatTotals(comparisons, allRequests.length))
  process.exitCode = chooseExitCode(comparisons)
}

/** Runs what is not cached. The working tree, which has no commit, is never cached. */
async function collectResults(
  commit: string | undefined,
  requests: readonly RunRequest[],
): Promise<Map<RunRequest, RunResult>> {
  const results = new Map<RunRequest, RunResult>()
  const cache =
    commit === undefined ? undefined : new ResultCache(join(ROOT, '.murmur/compare', commit))
  for (const request of requests) {
    const measures = cache?.get(request)
    if (measures !== undefined) results.set(request, { measures })
  }
  const missing = requests.filter((request) => !results.has(request))
  if (missing.length === 0) return results
  try {
    const checkout = commit === undefined ? ROOT : resolve(buildCommit(commit), '../..')
    await runOnBuild(checkout, missing, (request, result) => {
      results.set(request, result)
      if ('measures' in result) cache?.set(request, result.measures)
      if (results.size % PROGRESS_STEP === 0)
        console.error(`${commit ?? WORKING_TREE}: ${results.size} of ${requests.length} runs`)
    })
  } catch (error) {
    console.error(`Cannot run ${commit ?? WORKING_TREE}: ${String(error)}`)
    process.exit(2)
  }
  return results
}

function formatComparison(title: string, comparison: SituationComparison, all: boolean): string[] {
  if (comparison.kind === 'not run')
    return [`NOT RUN ${title}: the ${comparison.by} build fails at ${comparison.error}`]
  return comparison.measures
    .filter(({ verdict }) => all || verdict !== 'same')
    .map((each) => formatMeasure(title, each))
}

function formatMeasure(title: string, comparison: MeasureComparison): string {
  const { measure, of, before, after, verdict } = comparison
  const label = verdict === 'worse' ? 'WORSE' : verdict
  const name = of === 'mean' ? measure : `${of} of ${measure}`
  const round = (value: number): number => Number(value.toFixed(value < 10 ? 1 : 0))
  return `${label.padEnd(7)} ${title}: ${name} ${round(before)} to ${round(after)}`
}

function formatTotals(comparisons: readonly SituationComparison[], runCount: number): string {
  const compared = comparisons.filter((each) => each.kind === 'compared')
  const verdicts = compared.flatMap(({ measures }) => measures.map(({ verdict }) => verdict))
  const count = (verdict: string): number => verdicts.filter((each) => each === verdict).length
  return (
    `${compared.length} of ${comparisons.length} situations compared, ${runCount} runs per build: ` +
    `${count('worse')} measures worse, ${count('better')} better, ${count('same')} the same`
  )
}

/** @returns the abbreviated hash, which unlike a branch always names the same sources */
function resolveCommit(name: string): string {
  const args = ['rev-parse', '--verify', '--quiet', `${name}^{commit}`]
  const git = spawnSync('git', args, { cwd: ROOT, encoding: 'utf8' })
  if (git.status !== 0) throw new InvalidArgumentError(`The git history has no commit ${name}.`)
  return git.stdout.slice(0, LAST_RELEASE.length)
}

function parsePattern(text: string): RegExp {
  try {
    return new RegExp(text)
  } catch (error) {
    throw new InvalidArgumentError(String(error))
  }
}

function parseSeeds(text: string): number[] {
  const [, first, last] = /^(\d+)-(\d+)$/.exec(text) ?? []
  if (!(Number(first) < Number(last))) throw new InvalidArgumentError('Give a range such as 11-30.')
  return listSeeds(Number(first), Number(last))
}

function listSeeds(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, i) => first + i)
}
