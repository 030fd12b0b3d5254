/**
 * Implements the `murmur plan` commands. Each reads a topology file, computes its result, and
 * prints or draws it.
 */
import { sentence } from '../../base/sentence.js'
import { isTooDeep, TOO_DEEP } from '../../base/json.js'
import { allShown, shown } from '../../base/shown.js'
import { basename, resolve } from 'node:path'
import { errorText } from '../../base/thrown.js'
import { groupsOf, imbalanceOf } from '../../ring/ownership.js'
import { pageOf, type Sizes } from '../../ring/page.js'
import { drawPlan } from '../../ring/picture.js'
import { compare, placementOf, planChange, type Plan, type WhatIf } from '../../ring/plan.js'
import { readTopology, type Topology } from '../../ring/topology.js'
import { warningsOf } from '../../ring/warnings.js'
import { CommandFailure, wrongUse } from '../failure.js'
import { invisibleIn } from '../../client/text-file.js'
import { complaintOf, readText, sentenceOf, writeWhole } from '../text.js'
import { changeText, ownershipText, replicasText } from '../layout/plan.js'
import type { PlanChangeOptions, PlanOptions } from './plan-options.js'
import { changeJson, holdingsJson, rangesOf, topologyJson } from '../layout/plan-shapes.js'
import type { CommandContext } from '../command-context.js'

/** Problems beyond this number are only counted. */
const MOST_PROBLEMS = 100
/** Four times the size of a topology with the maximum number of tokens. */
export const TOPOLOGY_BYTES = 64 * 1024 * 1024

export async function planReplicas(options: PlanOptions, context: CommandContext): Promise<void> {
  const topology = topologyIn(await parsed(options.topology, context), options)
  const ranges = rangesOf(placementOf(topology))
  print(options.json ? JSON.stringify({ ranges }) : replicasText(ranges), context)
}

export async function planOwnership(options: PlanOptions, context: CommandContext): Promise<void> {
  const placement = placementOf(topologyIn(await parsed(options.topology, context), options))
  await draw(compare(placement, placement), 'Ring ownership', undefined, options, context)
  const warnings = warningsOf(placement)
  if (!options.json) {
    print(ownershipText(placement, context.out.columns), context)
    return
  }
  const groups = groupsOf(placement).map(({ fullest, ...group }) => ({
    ...group,
    fullest: fullest.id,
  }))
  const imbalance = imbalanceOf(placement)
  const answer = { imbalance, nodes: holdingsJson(placement), groups, warnings }
  print(JSON.stringify(answer), context)
}

/** @param changes in the order in which they are applied */
export async function planChanges(
  changes: readonly WhatIf[],
  options: PlanChangeOptions,
  context: CommandContext,
): Promise<void> {
  if (changes.length === 0)
    throw wrongUse('no change given: use --add, --remove, --replace, --rf, --rack or --rebalance.')
  const file = await parsed(options.topology, context)
  const { tokens, data, rate } = options
  const sized = tokens === undefined ? changes : changes.map((one) => ({ ...one, tokens }))
  // Escape the names as `topologyIn` does, so that they match.
  const named = options.json ? sized : allShown(sized)
  const plan = planned(topologyIn(file, options), named, options)
  const sizes = data === undefined ? undefined : { data, rate }
  const title = named.map(titleOf).join(', ')
  await draw(plan, title, sizes, options, context)
  if (options.write !== undefined) {
    // The file gets the exact names, even if the text output escapes invisible characters in them.
    const exact = planned(topologyIn(file, { ...options, json: true }), sized, options)
    await write(options.write, topologyJson(exact.after), context)
  }
  const text = options.json
    ? JSON.stringify(changeJson(plan, sizes))
    : changeText(plan, title, context.out.columns, sizes)
  print(text, context)
}

/** @throws {CommandFailure} if a change is impossible */
function planned(from: Topology, changes: readonly WhatIf[], { topology }: PlanOptions): Plan {
  const found = planChange(from, changes, basename(topology))
  if (found.kind === 'refused') throw wrongUse(sentence(found.says))
  return found.plan
}

async function parsed(file: string, { cwd }: CommandContext): Promise<unknown> {
  const text = await readText(resolve(cwd, file), TOPOLOGY_BYTES).catch((thrown: unknown) => {
    throw wrongUse(`cannot read the topology: ${sentenceOf(thrown)}`)
  })
  let found: unknown
  try {
    found = JSON.parse(text)
  } catch (thrown) {
    throw wrongUse(`${file} is not JSON: ${complaintOf(thrown)}${invisibleIn(text)}.`)
  }
  if (isTooDeep(found)) throw wrongUse(`${file} is not a valid topology: ${TOO_DEEP}.`)
  return found
}

/** Writes the SVG drawing and the HTML report, if requested. */
async function draw(
  plan: Plan,
  title: string,
  sizes: Sizes | undefined,
  { svg, html }: PlanOptions,
  context: CommandContext,
): Promise<void> {
  if (svg !== undefined) await write(svg, drawPlan(plan), context)
  if (html !== undefined) await write(html, pageOf(plan, title, sizes), context)
}

async function write(file: string, text: string, { cwd }: CommandContext): Promise<void> {
  await writeWhole(resolve(cwd, file), text).catch((thrown: unknown) => {
    throw new CommandFailure(`cannot write ${file}: ${errorText(thrown)}.`)
  })
}

function print(text: string, { out }: CommandContext): void {
  out.write(text.endsWith('\n') ? text : `${text}\n`)
}

/**
 * Validates a parsed topology file. With --json the names stay exact; for text output their
 * invisible characters are escaped.
 *
 * @throws {CommandFailure} listing the problems of the file
 */
function topologyIn(file: unknown, { topology: name, json }: PlanOptions): Topology {
  const read = readTopology(json ? file : allShown(file))
  if (read.kind === 'topology') return read.topology
  const { problems } = read
  const lines = problems
    .slice(0, MOST_PROBLEMS)
    .map(({ place, says }) => `  ${shown(place === '' ? says : `${place}: ${says}`)}`)
  const more = problems.length - lines.length
  if (more > 0) lines.push(`  and ${more} more`)
  const count = `${problems.length} problem${problems.length === 1 ? '' : 's'}`
  throw wrongUse(`${name} has ${count}:\n${lines.join('\n')}`)
}

function titleOf(change: WhatIf): string {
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
