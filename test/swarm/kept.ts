/**
 * Saves and loads the shrunk scenarios that detect planted bugs, one file per bug.
 * `murmur simulate FILE` can run them too. A scenario's name ends with the seed under which it
 * detects its bug.
 */
import { existsSync, writeFileSync } from 'node:fs'
import { readScenarioFile } from '../../simulations/laboratory/scenario-file.js'
import type { Run } from './planted-task.js'
import type { Planted } from './planted.js'

export const KEPT = 'test/swarm/kept'
/** The file name uses this many leading words of the bug's description, enough to be unique. */
const WORDS = 9

export function fileOf({ bug }: Planted): string {
  const words = bug.toLowerCase().match(/[a-z]+/g) ?? []
  return `${KEPT}/${words.slice(0, WORDS).join('-')}.json`
}

export async function keptFor(bug: Planted): Promise<Run | undefined> {
  if (!existsSync(fileOf(bug))) return undefined
  const read = await readScenarioFile(fileOf(bug), '.')
  if (read.kind === 'ring') return { swarm: 'ring', ...seeded(read.ring) }
  if (read.kind === 'locks') return { swarm: 'locks', ...seeded(read.locks) }
  return { swarm: 'gossip', ...seeded(read.scenarioOf(0)) }
}

function seeded<S extends { readonly name: string }>(scenario: S) {
  return { scenario, seed: Number(/\d+$/.exec(scenario.name)?.[0]) }
}

/** Writes one line for each field and each step. */
export function keep(bug: Planted, { swarm, scenario, seed }: Run): void {
  const { steps, ...rest } = { ...scenario, name: `${swarm}-${seed}` }
  const fields = JSON.parse(JSON.stringify(rest)) as object
  const lines = Object.entries(fields).map(
    ([key, value]) => `  "${key}": ${JSON.stringify(value)},`,
  )
  const listed = steps.map((step) => `\n    ${JSON.stringify(step)}`)
  writeFileSync(fileOf(bug), `{\n${lines.join('\n')}\n  "steps": [${listed.join()}\n  ]\n}\n`)
}
