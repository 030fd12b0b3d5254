/** Reads a scenario file in YAML or JSON, of any kind: gossip, ring changes or locks. */
import { escapeText } from '../../src/base/text/escape-text.ts'
import { basename, dirname, extname, resolve } from 'node:path'
import { errorMessage } from '../../src/base/text/error-details.ts'
import { findClosestName } from '../../src/base/text/closest-name.ts'
import type { RingScenario } from '../swarm/ring/ring-scenario.ts'
import type { LockScenario } from '../swarm/locks/lock-scenario.ts'
import { namedScenarios } from '../scenarios/built-in/catalogue.ts'
import { describePastedText } from '../../src/client/text-encoding.ts'
import { parseYamlDocument, toPlainValue } from '../../src/agent/configuration/bounded-yaml.ts'
import { readTextFile, errorAsSentence } from '../../src/cli/text-files.ts'
import { usageError } from '../../src/cli/failure.ts'
import type { FieldOverrides } from './file-fields.ts'
import type { FileProblem } from './file-problems.ts'
import { parseGossipScenario, type GossipFileResult } from './gossip-file.ts'
import { isLockScenario, parseLockScenario } from './lock-file.ts'
import { isRingScenario, parseRingScenario } from './ring-file.ts'
import { inlineAliases } from './yaml-aliases.ts'

const MAX_PRINTED_PROBLEMS = 50
/** Twenty times what the swarm writes for a thousand nodes. */
export const MAX_SCENARIO_BYTES = 4 * 1024 * 1024

export type GossipFile = Exclude<GossipFileResult, { kind: 'invalid' }>

export type LoadedScenario =
  | (GossipFile & {
      /** @throws {CommandFailure} if the file is invalid with these values */
      readonly withFields: (fields: FieldOverrides) => GossipFile
    })
  | { readonly kind: 'ring'; readonly ring: RingScenario }
  | { readonly kind: 'locks'; readonly locks: LockScenario }

/** @throws {CommandFailure} with every problem of the file */
export async function readScenarioFile(file: string, cwd: string): Promise<LoadedScenario> {
  if (!/\.(ya?ml|json)$/i.test(file)) throw createUnknownScenarioError(file)
  const text = await readTextFile(resolve(cwd, file), MAX_SCENARIO_BYTES).catch(
    (thrown: unknown) => {
      throw usageError(`cannot read the scenario: ${errorAsSentence(thrown)}`)
    },
  )
  if (text.trim() === '') throw usageError(`${file} is empty.`)
  const value = parseDocument(text, file)
  // The name is printed, and becomes a cell of CSV, in which a leading `=` would start a formula.
  const defaultName = basename(file, extname(file)).replace(/^[=+@-]|[\p{C}\p{Zl}\p{Zp}]/gu, '_')
  const parseGossip = (fields: FieldOverrides, subject: string): GossipFile => {
    const parsed = parseGossipScenario(value, defaultName, fields, dirname(resolve(cwd, file)))
    return parsed.kind === 'invalid' ? throwProblems(subject, parsed.problems) : parsed
  }
  if (!isRingScenario(value) && !isLockScenario(value)) {
    const plain = parseGossip({}, file)
    const withFields = (fields: FieldOverrides) =>
      Object.keys(fields).length === 0 ? plain : parseGossip(fields, `with --set, ${file}`)
    return { ...plain, withFields }
  }
  const parsed = (isRingScenario(value) ? parseRingScenario : parseLockScenario)(value, defaultName)
  return parsed.kind === 'invalid' ? throwProblems(file, parsed.problems) : parsed
}

function throwProblems(subject: string, problems: readonly FileProblem[]): never {
  const lines = problems
    .slice(0, MAX_PRINTED_PROBLEMS)
    .map(({ path, message }) => escapeText(`  ${path}: ${message}`))
  if (problems.length > lines.length) lines.push(`  and ${problems.length - lines.length} more`)
  const count = `${problems.length} problem${problems.length === 1 ? '' : 's'}`
  throw usageError(`${escapeText(subject)} has ${count}:\n${lines.join('\n')}`)
}

function parseDocument(text: string, file: string): unknown {
  let problem = 'is neither YAML nor JSON'
  try {
    // YAML is a superset of JSON.
    const document = parseYamlDocument(text)
    const [error] = document.errors
    if (error !== undefined) throw error
    problem = 'cannot be read'
    inlineAliases(document)
    return toPlainValue(document)
  } catch (thrown) {
    throw usageError(
      `${file} ${problem}: ${errorMessage(thrown).split('\n')[0] ?? ''}${describePastedText(text)}`,
    )
  }
}

function createUnknownScenarioError(given: string): Error {
  const closest = findClosestName(given, [
    ...namedScenarios.map(({ name }) => name),
    'cluster',
    'swarm',
  ])
  if (closest === given) return usageError(`write ${given} before its options.`)
  const hint =
    closest === undefined
      ? '`murmur simulate --help` lists the scenarios. A scenario file must be named *.yaml or ' +
        '*.json.'
      : `did you mean ${closest}?`
  return usageError(`unknown scenario ${given}: ${hint}`)
}
