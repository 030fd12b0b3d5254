/** Implements `murmur convergence`. */
import { escapeDeep } from '../../../base/text/escape-text.ts'
import { formatCount } from '../../../base/text/quantity.ts'
import { callAgent } from '../../../cli/client/api.ts'
import { resolveTargetUrl } from '../../../cli/client/target.ts'
import { printLine, runAbortable, type CommandContext } from '../../../cli/command-context.ts'
import { codedFailure, CommandFailure } from '../../../cli/failure.ts'
import { printResult } from '../../../cli/queries/print-response.ts'
import type { QueryOptions } from '../../../cli/query-options.ts'
import {
  DEFAULT_PROBE_SECONDS,
  type ConvergenceResponse,
} from '../../../client/api/history-schemas.ts'
import { abortableSleep } from '../../../client/when-aborted.ts'
import { formatConvergence, formatProbeLine } from './convergence-layout.ts'

/** The agent's last survey of the members may end this long after the timeout. */
const SURVEY_SECONDS = 40
/** While the rounds for one probe still run, the next would wait for a round, and not start one. */
const REST_MS = 2000

export interface ConvergenceOptions extends QueryOptions {
  readonly count?: number
  readonly timeout?: number
  readonly report?: string
}

/**
 * If the probes end early, the finished ones still get their summary.
 * @throws {CommandFailure} then, or without a message if the cluster has not converged
 */
export async function measureConvergence(
  options: ConvergenceOptions,
  context: CommandContext,
): Promise<void> {
  const url = resolveTargetUrl(options.api, context)
  const { api, report, count = 1 } = options
  if (report !== undefined) {
    const { prepareOutputFiles } = await import('../../../../simulations/command/output-files.ts')
    await prepareOutputFiles({ report }, context)
  }
  const probes: ConvergenceResponse[] = []
  try {
    await runAbortable(context, async (signal) => {
      for await (const probe of sendProbes(url, options, signal)) {
        probes.push(probe)
        if (count > 1 && !options.json)
          printLine(context.out, `Probe ${probes.length}: ${formatProbeLine(escapeDeep(probe))}`)
      }
    })
  } finally {
    if (probes.length > 0) printSummary(probes, options, context)
  }
  if (report !== undefined) {
    const { writeConvergenceReport } =
      await import('../../../../simulations/command/cluster/convergence-report.ts')
    await writeConvergenceReport(probes, { api, report }, context)
  }
  if (probes.some(({ converged }) => converged === false)) throw new CommandFailure('')
}

/** @throws {CommandFailure} if it is interrupted, or the agent fails */
async function* sendProbes(
  url: string,
  { count = 1, timeout: seconds = DEFAULT_PROBE_SECONDS }: ConvergenceOptions,
  signal: AbortSignal,
): AsyncGenerator<ConvergenceResponse> {
  const timeoutMs = (seconds + SURVEY_SECONDS) * 1000
  for (let done = 0; done < count; done++) {
    if (done > 0) await abortableSleep(REST_MS, signal)
    try {
      signal.throwIfAborted()
      yield await callAgent(url, 'POST /v1/convergence', { seconds }, { timeoutMs, signal })
    } catch (error) {
      if (!signal.aborted) throw error
      const message = `Interrupted after ${done} of ${formatCount(count, 'probe')}.`
      throw codedFailure('probe.interrupted', message, '')
    }
  }
}

function printSummary(
  probes: readonly ConvergenceResponse[],
  options: ConvergenceOptions,
  context: CommandContext,
): void {
  const hasFailed = probes.some(({ converged }) => converged === false)
  const converged = probes.every((probe) => probe.converged === null) ? null : !hasFailed
  const lines = [
    ...((options.count ?? 1) > 1 ? [''] : []),
    ...formatConvergence(escapeDeep(probes)),
  ]
  printResult({ converged, probes }, lines, options, context)
}
