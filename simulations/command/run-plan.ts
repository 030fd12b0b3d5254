/** Executes simulation runs for the command line, with a progress display and Ctrl-C. */
import { at } from '../../src/base/assert.ts'
import { errorCodes } from '../../src/base/text/error-details.ts'
import type { CommandContext } from '../../src/cli/command-context.ts'
import { CommandFailure, usageError } from '../../src/cli/failure.ts'
import type { ProtocolVariant } from '../protocols/configurations.ts'
import { ProtocolError } from '../protocols/custom/custom-node.ts'
import type { RunScope } from '../scenarios/measures/scope.ts'
import type { Scenario } from '../engine/scenario.ts'
import type { TranscriptFilter } from '../swarm/transcript.ts'
import { estimateMemory, findMemoryProblem, maxConcurrentRuns, shortenToScope } from './memory.ts'
import { warn } from './ignored-input.ts'
import type { SimulationPlan } from './plan.ts'
import { withProgress } from './progress.ts'
import { estimateWork, executeBatch, type RunBatch } from './runner/runner.ts'
import { createRunTask, type RunResult } from './runner/task.ts'

/** The measurements of one protocol variant. */
export interface VariantResult {
  readonly variant: ProtocolVariant
  readonly measured: RunResult
}

/**
 * Runs each variant of a plan. An interrupted run keeps its measurements so far, marked as
 * incomplete.
 *
 * @param transcript selects the messages to record in the run of the first protocol
 * @returns the results in the order of the plan; fewer results than planned if interrupted
 * @throws {CommandFailure} if interrupted before that run has any result
 */
export async function runPlan(
  { scenario, seed, variants }: SimulationPlan,
  scope: RunScope,
  transcript: TranscriptFilter | undefined,
  context: CommandContext,
): Promise<VariantResult[]> {
  const tasks = variants.map((variant, index) => ({
    ...createRunTask(scenario, seed, variant, scope),
    transcript: index === 0 ? transcript : undefined,
  }))
  const results = new Map<number, RunResult>()
  const batch: RunBatch = {
    tasks: tasks.entries(),
    totalWork: tasks.length * estimateWork({ scenario, scope }),
    maxThreads: limitThreadsByMemory([shortenToScope(scenario, scope)], variants),
    onResult: (run, result) => void results.set(run, result),
  }
  await runBatch(batch, () => scenario.name, context)
  if (!results.has(0)) throw new CommandFailure('interrupted.')
  return variants.flatMap((variant, run) => {
    const measured = results.get(run)
    return measured === undefined ? [] : [{ variant, measured }]
  })
}

/**
 * Returns how many runs of the largest scenario fit into memory at once.
 * @throws {CommandFailure} if not even one does
 */
export function limitThreadsByMemory(
  scenarios: Iterable<Scenario>,
  protocols: readonly ProtocolVariant[],
): number {
  let threads = Infinity
  for (const scenario of scenarios) {
    const problem = findMemoryProblem(scenario, protocols)
    if (problem !== undefined) throw usageError(problem)
    threads = Math.min(threads, maxConcurrentRuns(estimateMemory(scenario, protocols)))
  }
  return threads
}

/**
 * Executes a batch until it is complete or interrupted.
 * @param getLabel returns the text beside the progress bar
 * @returns the warnings that it has printed
 */
export async function runBatch(
  batch: RunBatch,
  getLabel: () => string,
  context: CommandContext,
): Promise<string[]> {
  /** The message of the earliest run for each kind, and whether others differ; bounded by the kinds. */
  const warnings = new Map<string, { run: number; message: string; varies: boolean }>()
  const onResult: RunBatch['onResult'] = (run, result) => {
    for (const { code, message } of result.warnings ?? []) {
      const known = warnings.get(code) ?? { run, message, varies: false }
      const varies = known.varies || known.message !== message
      warnings.set(code, { ...(run < known.run ? { run, message } : known), varies })
    }
    return batch.onResult(run, result)
  }
  await withProgress(context, (progress, signal) =>
    executeBatch(
      { ...batch, onResult },
      {
        signal,
        onProgress: (done) => progress.update(done, getLabel()),
      },
    ),
  ).catch((thrown: unknown) => {
    if (thrown instanceof ProtocolError) throw new CommandFailure(thrown.message)
    if (!errorCodes(thrown).includes('ERR_WORKER_OUT_OF_MEMORY')) throw thrown
    throw new CommandFailure(
      'the simulation ran out of memory. Use fewer nodes, or a larger heap ' +
        '(NODE_OPTIONS=--max-old-space-size=MEGABYTES).',
    )
  })
  const messages = [...warnings.values()].map(({ message, varies }) =>
    varies ? `${message} That is one run; the details differ in others.` : message,
  )
  warn(messages, context)
  return messages
}

/** Returns the first message of each kind. */
export function listWarnings(runs: readonly Pick<RunResult, 'warnings'>[]): string[] {
  const all = runs.flatMap(({ warnings = [] }) => warnings)
  return [...Map.groupBy(all, ({ code }) => code).values()].map((alike) => at(alike, 0).message)
}

/** Returns the results of the protocols to which a measure applies. */
export function selectApplicable(
  results: readonly VariantResult[],
  measure: string,
): VariantResult[] {
  return results.filter(({ measured }) => measured.omitted?.includes(measure) !== true)
}
