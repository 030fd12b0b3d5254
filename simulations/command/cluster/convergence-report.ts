/** The report of `murmur convergence`: the measured curve, beside the simulator's for the same cluster. */
import * as Plot from '@observablehq/plot'
import * as v from 'valibot'
import { parse } from 'yaml'
import { at } from '../../../src/base/assert.ts'
import { formatCount } from '../../../src/base/text/quantity.ts'
import type { CommandContext } from '../../../src/cli/command-context.ts'
import { CommandFailure } from '../../../src/cli/failure.ts'
import { formatMillis } from '../../../src/cli/layout/time.ts'
import { surveyCluster } from '../../../src/cli/queries/cluster-survey.ts'
import type { ConvergenceResponse } from '../../../src/client/api/history-schemas.ts'
import { renderCard } from '../../../src/features/common/core/markup/html.ts'
import { escapeXml } from '../../../src/features/common/core/markup/svg.ts'
import type { InformedSample } from '../../scenarios/measures/informed.ts'
import { sweep } from '../library/simulate.ts'
import type { ScenarioDocument } from '../library/types.ts'
import { writeOutputFile } from '../output-files.ts'
import { withProgress } from '../progress.ts'
import { drawMarkers } from '../report/curve-styles.ts'
import { palette, type Drawing } from '../report/drawing.ts'
import { renderPlotCard, renderReportHtml } from '../report/html.ts'
import { modelCluster } from './model.ts'

const SEEDS = Array.from({ length: 10 }, (_, i) => i + 1)
const NO_CPU_TIME =
  'The model has no CPU time, so real agents are slower where round trips are short.'
const MEASURED = { label: 'measured', colour: palette.ours, shape: 'circle' } as const
const SIMULATED = { label: 'simulated', colour: palette.ablated, shape: 'square' } as const

/** @throws {CommandFailure} if no member was measured, or the cluster cannot be modelled */
export async function writeConvergenceReport(
  probes: readonly ConvergenceResponse[],
  { api, report }: { readonly api?: string | undefined; readonly report: string },
  context: CommandContext,
): Promise<void> {
  const members = probes.flatMap((probe) => probe.members)
  if (members.length === 0)
    throw new CommandFailure('No member was measured, so there is no report.')
  const measuredAt = `${new Date(context.wallTime()).toISOString().slice(0, 16).replace('T', ' ')} UTC`
  const uncertainty = Math.max(...members.map((member) => member.uncertainty ?? 0))
  const measured = members
    .flatMap(({ millis }) => millis ?? [])
    .sort((a, b) => a - b)
    .map((ms, i) => ({ ms, fraction: (i + 1) / members.length }))
  const { text, notes, selfName } = modelCluster(await surveyCluster(api, context), undefined)
  const groups = await withProgress(context, (progress, signal) =>
    sweep({
      // `sweep` validates the document.
      scenario: v.parse(v.custom<ScenarioDocument>(Boolean), parse(text)),
      options: { 'steps.0.fault.node': selfName },
      measures: ['factLastMs'],
      seeds: SEEDS,
      threads: 0,
      signal,
      onProgress: (fraction) => progress.update(fraction, 'simulation'),
    }).catch((error: unknown) => {
      throw signal.aborted ? new CommandFailure('Interrupted, so there is no report.') : error
    }),
  )
  const simulated = at(groups, 0).informed
  const hasFailed = probes.some(({ converged }) => converged === false)
  const describe = (curve: readonly InformedSample[], share: number): string => {
    const reached = curve.find(({ fraction }) => fraction >= share - 1e-9)
    if (reached !== undefined) return `after ${formatMillis(reached.ms)}`
    return curve === measured && members.some(({ why }) => why) ? 'at an unknown time' : 'never'
  }
  const head = {
    title: 'Convergence',
    source: `Measured by Murmuration at ${measuredAt}`,
    question: 'how fast does an update reach every member, in the real cluster and in its model?',
    // The colour stands for this verdict, and not for the agreement with the model.
    answer: [
      hasFailed
        ? 'The cluster has not converged: a member is unreached or differs, or no majority agrees.'
        : 'The cluster has converged.',
      `Half of the members had a probe ${describe(measured, 0.5)}, and in the simulation ${describe(simulated, 0.5)}.`,
      `All had it ${describe(measured, 1)}, and in the simulation ${describe(simulated, 1)}.`,
      `A measured time can be wrong by up to ${formatMillis(uncertainty)}. ${NO_CPU_TIME}`,
    ],
    tone: hasFailed ? 'bad' : 'ok',
  } as const
  const conditions = `${formatCount(probes.length, 'probe')} from ${at(probes, 0).origin}, and ${SEEDS.length} simulated ones`
  const card = renderPlotCard(plotCurves(measured, simulated), conditions)
  const model = renderCard('The model', notes.map((note) => `<p>${escapeXml(note)}</p>`).join(''))
  await writeOutputFile(report, renderReportHtml(head, [card, model]), context)
}

function plotCurves(
  measured: readonly InformedSample[],
  simulated: readonly InformedSample[],
): Drawing {
  const curves = [
    { ...SIMULATED, samples: simulated },
    { ...MEASURED, samples: measured },
  ]
  const channels = { x: 'ms', y: 'fraction' } as const
  return {
    title: 'Members that have the probe',
    caption: '',
    chart: {
      label: 'Fraction of members reached, by time since the probe',
      area: 260,
      x: { label: 'ms since the probe', nice: true },
      y: { label: '% of members reached', percent: true, grid: true, domain: [0, 100] },
      marks: curves.flatMap((curve) => [
        Plot.lineY([{ ms: 0, fraction: 0 }, ...curve.samples], {
          ...channels,
          curve: 'step-after',
          stroke: curve.colour,
          strokeWidth: 2,
        }),
        drawMarkers(curve.samples.slice(-1), channels, curve),
      ]),
      legend: [MEASURED, SIMULATED],
    },
    data: curves.flatMap(({ label, samples }) =>
      samples.map(({ ms, fraction }) => ({ curve: label, ms, fraction })),
    ),
  }
}
