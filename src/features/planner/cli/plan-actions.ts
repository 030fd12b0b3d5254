/**
 * Implements the `murmur plan` commands. Each loads a topology, computes its result, and
 * prints or draws it.
 */
import { resolve } from 'node:path'
import { errorMessage } from '../../../base/text/error-details.ts'
import { escapeDeep } from '../../../base/text/escape-text.ts'
import { toSentence } from '../../../base/text/sentence.ts'
import type { CommandContext } from '../../../cli/command-context.ts'
import { CommandFailure, usageError } from '../../../cli/failure.ts'
import { writeFileAtomically } from '../../../cli/text-files.ts'
import { streamThroughput } from '../../../cluster/stream-throughput.ts'
import { createPlacement, sumMovements, type Plan } from '../../../ring/plan.ts'
import { findBusiestShare } from '../../../ring/streaming-work.ts'
import type { WhatIf } from '../../../ring/what-if.ts'
import { assumeIf, assumeOfNodes, hasInventedTokens, type Assumption } from '../core/assumptions.ts'
import { getPlanner, planMovements, type ChangePlan } from '../core/change-plan.ts'
import { getNewNodeSize } from '../core/node-size.ts'
import { drawPlan } from '../core/plan-diagram.ts'
import { renderPlanPage, type DataSizes } from '../core/plan-report.ts'
import { reportPlan, type ReportedPlan } from '../core/reported-plan.ts'
import { createFailurePlan, formatFailurePlan } from './plan-failures.ts'
import { createPlanInput, type PlanInput } from './plan-input.ts'
import {
  assumptionsToJson,
  formatTopologyFile,
  listRangeRows,
  ownershipToJson,
  planToJson,
  type JsonPlan,
} from './plan-json.ts'
import {
  formatAssumptions,
  formatOwnership,
  formatPlan,
  formatRangeReplicas,
  formatWarnings,
} from './plan-layout.ts'
import type { PlanChangeOptions, PlanFailureOptions, PlanOptions } from './plan-options.ts'
import { loadTopology, type TopologySource } from './topology-source.ts'

/** The agents' default limit for streaming, in bytes per second. */
const DEFAULT_RATE = streamThroughput.default * 1024 * 1024

export async function planReplicas(options: PlanOptions, context: CommandContext): Promise<void> {
  const { input, present } = await loadRing(options, context)
  const ranges = listRangeRows(present.after)
  printView({ ranges }, formatRangeReplicas(ranges), input.assumptions, present, options, context)
}

export async function planOwnership(options: PlanOptions, context: CommandContext): Promise<void> {
  const { input, present } = await loadRing(options, context)
  const shown = reportForPeople(present, input.assumptions)
  await writeDrawings(shown, 'Ring ownership', undefined, options, context)
  const text = options.json
    ? JSON.stringify(ownershipToJson(reportForScripts(present, input.assumptions)))
    : formatOwnership(shown, context.out.columns)
  print(text, context)
}

export async function planFailures(
  options: PlanFailureOptions,
  context: CommandContext,
): Promise<void> {
  const { input, present } = await loadRing(options, context)
  const plan = createFailurePlan(input, escapeForOutput(options, options))
  const text = `${formatFailurePlan(plan).join('\n')}\n`
  printView(plan, text, plan.assumptions, present, options, context)
}

/** Reads the input of any plan. `present` is a plan without changes, which has the ring's warnings. */
async function loadRing(options: PlanOptions, context: CommandContext) {
  const source = await loadTopology(options, context)
  const input = createPlanInput(escapeForOutput(source, options), escapeForOutput(options, options))
  return {
    source,
    input,
    get present(): Plan {
      return sumMovements([createPlacement(input.topology)], getPlanner(input.cluster)).plan
    },
  }
}

/** Prints a result with the warnings of `plan ownership`. In text, they go to standard error. */
function printView(
  fields: object,
  text: string,
  assumptions: readonly Assumption[],
  present: Plan,
  { json }: PlanOptions,
  context: CommandContext,
): void {
  if (json) {
    const { warnings } = reportForScripts(present, assumptions)
    return print(
      JSON.stringify({ ...fields, assumptions: assumptionsToJson(assumptions), warnings }),
      context,
    )
  }
  print(text + formatAssumptions(assumptions), context)
  context.err.write(formatWarnings(reportForPeople(present, assumptions).warnings))
}

/** @param changes in the order in which they are applied */
export async function planChanges(
  changes: readonly WhatIf[],
  options: PlanChangeOptions,
  context: CommandContext,
): Promise<void> {
  if (changes.length === 0)
    throw usageError(
      'no change given: use --add, --remove, --replace, --rf, --rack or --rebalance.',
    )
  const { source, input } = await loadRing(options, context)
  const { data } = options
  const limit = getStreamingLimit(source, options)
  const escaped = escapeForOutput(changes, options)
  const predicted = computePlan(input, escaped, options.tokens)
  const { plan } = predicted
  const sizes =
    data === undefined
      ? undefined
      : {
          data,
          seconds:
            (sumBusiestShares(input, escaped, predicted, limit) * data) / limit.bytesPerSecond,
        }
  const assumptions = listChangeAssumptions(input, predicted, sizes && limit)
  const shown = reportForPeople(plan, assumptions)
  const title = escaped.map(describeChange).join(', ')
  await writeDrawings(shown, title, sizes, options, context)
  if (options.write !== undefined) {
    // The file gets the exact names, even if the text output escapes invisible characters in them.
    const exact = options.json
      ? plan
      : computePlan(createPlanInput(source, options), changes, options.tokens).plan
    await writeOutputFile(options.write, formatTopologyFile(exact.after), context)
  }
  const text = options.json
    ? JSON.stringify(planToJson(reportForScripts(plan, assumptions), sizes))
    : formatPlan(shown, title, context.out.columns, sizes)
  print(text, context)
}

/**
 * @param tokenCount that of each added node, if the user gave one
 * @throws {CommandFailure} if a change is impossible
 */
function computePlan(
  input: PlanInput,
  changes: readonly WhatIf[],
  tokenCount: number | undefined,
): ChangePlan {
  const { topology, cluster } = input
  const sized = changes.map((change): WhatIf => {
    if (change.kind !== 'add') return change
    const isLive = cluster !== undefined
    const { tokens, weight } = getNewNodeSize(change.member, tokenCount, topology.nodes, isLive)
    return {
      ...change,
      tokens,
      member: weight === 1 ? change.member : { ...change.member, weight },
    }
  })
  const result = planMovements(topology, sized, cluster)
  if ('reason' in result) throw usageError(toSentence(result.reason))
  return result
}

interface StreamingLimit {
  readonly bytesPerSecond: number
  /** Whether the rows that a sender reads for their verification count against it too. */
  readonly includesVerification: boolean
}

/** `--rate` is the rate at which rows move, whatever else the store reads. */
function getStreamingLimit(source: TopologySource, { rate }: PlanChangeOptions): StreamingLimit {
  if (rate !== undefined) return { bytesPerSecond: rate, includesVerification: false }
  const includesVerification = source.kind === 'file' || source.ring.assumesBuiltInStore === true
  return { bytesPerSecond: DEFAULT_RATE, includesVerification }
}

/** The movements run one after another, and each waits for its busiest node. Only dead nodes are replaced. */
function sumBusiestShares(
  { members }: PlanInput,
  changes: readonly WhatIf[],
  { movements }: ChangePlan,
  { includesVerification }: StreamingLimit,
): number {
  const down = new Set([
    ...members.filter(({ liveness }) => liveness === 'down').map(({ name }) => name),
    ...changes.flatMap((change) => (change.kind === 'replace' ? change.name : [])),
  ])
  return movements.reduce(
    (sum, tasks) => sum + findBusiestShare(tasks, (name) => down.has(name), includesVerification),
    0,
  )
}

/** @param limit undefined if the plan has no duration */
function listChangeAssumptions(
  input: PlanInput,
  { plan, isBatched, hasSeveralExchanges }: ChangePlan,
  limit?: StreamingLimit,
): Assumption[] {
  const streaming = new Set(
    plan.nodes.filter(({ sends, receives }) => sends + receives > 0).map(({ member }) => member.id),
  )
  const down = input.members.filter(
    ({ name, liveness }) => liveness === 'down' && streaming.has(name),
  )
  return [
    ...input.assumptions,
    ...assumeOfNodes('nodes.down', down),
    ...assumeIf(isBatched, 'changes.together'),
    ...assumeIf(hasSeveralExchanges, 'exchanges.together'),
    ...(limit ? [{ code: 'streaming.rate', bytesPerSecond: limit.bytesPerSecond } as const] : []),
    ...assumeIf(limit?.includesVerification === true, 'streaming.verified'),
  ]
}

function reportForPeople(plan: Plan, assumptions: readonly Assumption[]): ReportedPlan {
  return reportPlan(plan, assumptions, !hasInventedTokens(assumptions))
}

/**
 * The imbalance is a documented field, so it stays a number; `assumptions` says whose tokens it
 * describes. A topology file with token counts asks for allocated tokens, so it keeps its warnings too.
 */
function reportForScripts(plan: Plan, assumptions: readonly Assumption[]): JsonPlan {
  const unasked = assumptions.filter(({ code }) => code !== 'tokens.allocated')
  const { warnings } = reportPlan(plan, assumptions, !hasInventedTokens(unasked))
  return { ...plan, warnings, assumptions }
}

/** With --json the names stay exact; for text output their invisible characters are escaped. */
function escapeForOutput<T>(value: T, { json }: PlanOptions): T {
  return json ? value : escapeDeep(value)
}

/** Writes the SVG drawing and the HTML report, if requested. */
async function writeDrawings(
  plan: ReportedPlan,
  title: string,
  sizes: DataSizes | undefined,
  { svg, html }: PlanOptions,
  context: CommandContext,
): Promise<void> {
  if (svg !== undefined) await writeOutputFile(svg, drawPlan(plan), context)
  if (html !== undefined) await writeOutputFile(html, renderPlanPage(plan, title, sizes), context)
}

async function writeOutputFile(file: string, text: string, { cwd }: CommandContext): Promise<void> {
  await writeFileAtomically(resolve(cwd, file), text).catch((error: unknown) => {
    throw new CommandFailure(`cannot write ${file}: ${errorMessage(error)}.`)
  })
}

function print(text: string, { out }: CommandContext): void {
  out.write(text.endsWith('\n') ? text : `${text}\n`)
}

function describeChange(change: WhatIf): string {
  switch (change.kind) {
    case 'add':
      return `${change.member.id} joins ${change.member.dc}/${change.member.rack}`
    case 'remove':
      return `${change.name} leaves`
    case 'replace':
      return `${change.by} replaces ${change.name}`
    case 'copies':
      return `replication factor ${change.factor.all}${change.dc === '' ? '' : ` in ${change.dc}`}`
    case 'rack':
      return `${change.name} moves to rack ${change.rack}`
    case 'rebalance':
      return 'rebalance'
  }
}
