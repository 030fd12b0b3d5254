/**
 * Reads a scenario file in YAML or JSON. It validates each field and then the whole, and reports
 * all problems at once.
 */
import { basename, extname, resolve } from 'node:path'
import * as v from 'valibot'
import { errorMessage } from '../../src/base/error-details.js'
import { findClosestName } from '../../src/base/closest-name.js'
import { Random } from '../../src/base/random.js'
import { resolveOverrides } from '../../src/base/settings.js'
import { gossipSettings, type Profile } from '../../src/gossip/settings.js'
import type { RingScenario } from '../data/ring-scenario.js'
import type { LockScenario } from '../locks/lock-scenario.js'
import type { FaultStep } from '../fault.js'
import type { PlannedNode, Scenario } from '../scenario.js'
import { catalogue } from '../scenarios/catalogue.js'
import { nodesOf } from '../scenarios/cluster.js'
import { comings } from '../scenarios/comings.js'
import { describeInvisibleSpace } from '../../src/client/text-file.js'
import { parseYamlDocument, toPlainValue } from '../../src/agent/configuration/bounded-yaml.js'
import { readTextFile, errorAsSentence } from '../../src/cli/text-files.js'
import { usageError } from '../../src/cli/failure.js'
import { listedIn, namesIn, problemOf, strangeNames, type FileProblem } from './file-problems.js'
import { isOfLocks, readLocks, type ReadLocks } from './lock-file.js'
import { isOfRing, readRing, type ReadRing } from './ring-file.js'
import { HAPPENINGS, scenarioShape } from './scenario-shape.js'
import type { ScenarioShape } from './scenario-shape.js'

export type ReadScenario =
  | {
      readonly kind: 'scenario'
      /** Builds the scenario for a seed, which determines the churn. */
      readonly scenarioOf: (seed: number) => Scenario
    }
  | { readonly kind: 'broken'; readonly problems: readonly FileProblem[] }

const MOST_TOLD = 50
/** Twenty times what the swarm writes for a thousand nodes. */
export const SCENARIO_BYTES = 4 * 1024 * 1024
/** Per churn step. All churn events are scheduled before the run starts. */
const COMINGS_MAX = 100_000
const PROFILES: readonly Profile[] = ['lan', 'calm', 'wan']

export type OfFile =
  | Exclude<ReadScenario, { kind: 'broken' }>
  | { readonly kind: 'ring'; readonly ring: RingScenario }
  | { readonly kind: 'locks'; readonly locks: LockScenario }

/** @throws {CommandFailure} with every problem of the file */
export async function readScenarioFile(file: string, cwd: string): Promise<OfFile> {
  if (!/\.(ya?ml|json)$/i.test(file)) throw unknownScenario(file)
  const text = await readTextFile(resolve(cwd, file), SCENARIO_BYTES).catch((thrown: unknown) => {
    throw usageError(`cannot read the scenario: ${errorAsSentence(thrown)}`)
  })
  if (text.trim() === '') throw usageError(`${file} is empty.`)
  const value = parsed(text, file)
  const fallback = basename(file, extname(file))
  const read: ReadScenario | ReadRing | ReadLocks = isOfRing(value)
    ? readRing(value, fallback)
    : isOfLocks(value)
      ? readLocks(value, fallback)
      : readScenario(value, fallback)
  if (read.kind !== 'broken') return read
  const { problems } = read
  const lines = problems.slice(0, MOST_TOLD).map(({ path, says }) => `  ${path}: ${says}`)
  if (problems.length > lines.length) lines.push(`  and ${problems.length - lines.length} more`)
  const count = `${problems.length} problem${problems.length === 1 ? '' : 's'}`
  throw usageError(`${file} has ${count}:\n${lines.join('\n')}`)
}

/** @param fallback the scenario's name if the file gives none */
export function readScenario(value: unknown, fallback: string): ReadScenario {
  const checked = v.safeParse(scenarioShape, value)
  if (!checked.success)
    return { kind: 'broken', problems: checked.issues.map((issue) => problemOf(issue, HAPPENINGS)) }
  const nodes = plansOf(checked.output.nodes)
  const problems = [
    ...strangeNames(nodes, namedIn(checked.output)),
    ...tooMuchChurn(checked.output),
    ...strangeSettings(checked.output),
  ]
  if (problems.length > 0) return { kind: 'broken', problems }
  const scenarioOf = (seed: number): Scenario =>
    scenarioFrom(checked.output, nodes, fallback, Random.from(seed).fork('churn'))
  return { kind: 'scenario', scenarioOf }
}

/** Returns the node names used in steps and links, with their paths. */
function namedIn({ steps, links }: ScenarioShape) {
  const ofSteps = steps.map(({ fault }, i) => ({
    path: `steps.${i}.fault`,
    names: fault.kind === 'churn' ? listedIn('nodes', fault.nodes ?? []) : namesIn(fault),
  }))
  const ofLinks = links.map(({ from = [], to = [] }, i) => ({
    path: `links.${i}`,
    names: [...listedIn('from', from), ...listedIn('to', to)],
  }))
  return [...ofSteps, ...ofLinks]
}

/**
 * Warns about links to datacenters that have no nodes. Released versions accept such files, so this
 * is not an error.
 */
export function strangePlaces({ nodes, links }: Scenario): string[] {
  const dcs = [...new Set(nodes.map(({ dc }) => dc))]
  return links.flatMap(({ between = [] }, i) =>
    between
      .filter((name) => !dcs.includes(name))
      .map((name) => {
        const near = findClosestName(name, dcs)
        const hint = near === undefined ? 'the link has no effect.' : `did you mean ${near}?`
        return `links.${i}.between: no node is in the datacenter ${name}, ${hint}`
      }),
  )
}

function tooMuchChurn({ steps }: ScenarioShape): FileProblem[] {
  return steps.flatMap(({ fault }, i) =>
    fault.kind !== 'churn' || fault.span / fault.every <= COMINGS_MAX
      ? []
      : [
          {
            path: `steps.${i}.fault.every`,
            says: `this gives more than ${COMINGS_MAX} churn events`,
          },
        ],
  )
}

function parsed(text: string, file: string): unknown {
  try {
    // YAML is a superset of JSON.
    const document = parseYamlDocument(text)
    const [error] = document.errors
    if (error !== undefined) throw error
    return toPlainValue(document)
  } catch (thrown) {
    throw usageError(
      `${file} is neither YAML nor JSON: ${errorMessage(thrown).split('\n')[0] ?? ''}${describeInvisibleSpace(text)}`,
    )
  }
}

function unknownScenario(given: string): Error {
  const near = findClosestName(given, [...catalogue.map(({ name }) => name), 'swarm'])
  const next =
    near === undefined
      ? '`murmur simulate --help` lists the scenarios. A scenario file must be named *.yaml or ' +
        '*.json.'
      : `did you mean ${near}?`
  return usageError(`unknown scenario ${given}: ${next}`)
}

function plansOf(nodes: ScenarioShape['nodes']): readonly PlannedNode[] {
  if (typeof nodes === 'number') return nodesOf(nodes)
  return 'count' in nodes ? nodesOf(nodes.count, nodes) : nodes
}

/** Separates the profile from the other settings, which share one field, and validates them. */
function settingsIn({ settings }: ScenarioShape) {
  const { profile = 'lan', ...given } = settings
  const { values: chosen, problems } = resolveOverrides(gossipSettings, given)
  return { profile: PROFILES.find((each) => each === profile), chosen, problems }
}

function strangeSettings(shape: ScenarioShape): FileProblem[] {
  const { profile, problems } = settingsIn(shape)
  const strange = problems.map(({ setting, says }) => ({
    path: `settings.${setting}`,
    says: says.slice(setting.length + 2),
  }))
  if (profile !== undefined) return strange
  return [{ path: 'settings.profile', says: `must be one of ${PROFILES.join(', ')}` }, ...strange]
}

function scenarioFrom(
  shape: ScenarioShape,
  nodes: readonly PlannedNode[],
  fallback: string,
  random: Random,
): Scenario {
  const { name = fallback, settled, links, calm } = shape
  const { profile = 'lan', chosen } = settingsIn(shape)
  const churns = shape.steps.flatMap(({ at, fault }) =>
    fault.kind === 'churn' ? [{ at, churn: fault }] : [],
  )
  const steps = shape.steps.flatMap(({ at, fault }) =>
    fault.kind === 'churn' ? [] : [{ at, fault }],
  )
  const others = participants(nodes, steps)
  // Use the latest possible end of each churn, so that the duration is the same for all seeds.
  const over = churns.map(({ at, churn }) => at + churn.span + churn.away)
  const times = [
    ...nodes.map(({ startAt }) => startAt ?? 0),
    ...shape.steps.map(({ at }) => at),
    ...over,
  ]
  const coming = churns.flatMap(({ at, churn }) =>
    comings(churn.nodes ?? others, churn, at, random),
  )
  const trouble = shape.trouble ?? times.reduce((a, b) => Math.max(a, b), 0)
  const settings = { profile, ...chosen }
  return { name, nodes, settled, links, settings, steps: [...steps, ...coming], trouble, calm }
}

/** A churn without `nodes` affects the nodes that no other step references. */
function participants(nodes: readonly PlannedNode[], steps: readonly FaultStep[]): string[] {
  const named = new Set(steps.flatMap(({ fault }) => namesIn(fault).map(([, name]) => name)))
  return nodes.flatMap(({ name }) => (named.has(name) ? [] : [name]))
}
