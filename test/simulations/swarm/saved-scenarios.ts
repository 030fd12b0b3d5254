/**
 * Saves and loads the shrunk scenarios that detect planted bugs, one file per bug.
 * `murmur simulate FILE` can run them too. A scenario's name ends with the seed under which it
 * detects its bug.
 */
import { existsSync, writeFileSync } from 'node:fs'
import { readScenarioFile } from '../../../simulations/command/scenario-file.ts'
import type { SwarmRun } from './planted-task.ts'
import type { PlantedBug } from './planted.ts'

export const SAVED_SCENARIOS_DIR = 'test/simulations/swarm/saved'

/** The file is named after the whole description of the bug. */
export function getScenarioPath({ bug }: PlantedBug): string {
  const text = bug.toLowerCase().replaceAll("'", '')
  const words = text.match(/[a-z0-9]+/g) ?? []
  return `${SAVED_SCENARIOS_DIR}/${words.join('-')}.json`
}

export async function loadSavedRun(bug: PlantedBug): Promise<SwarmRun | undefined> {
  if (!existsSync(getScenarioPath(bug))) return undefined
  const parsed = await readScenarioFile(getScenarioPath(bug), '.')
  if (parsed.kind === 'ring') return { swarm: 'ring', ...withSeedFromName(parsed.ring) }
  if (parsed.kind === 'locks') return { swarm: 'locks', ...withSeedFromName(parsed.locks) }
  return { swarm: 'gossip', ...withSeedFromName(parsed.buildScenario(0)) }
}

function withSeedFromName<S extends { readonly name: string }>(scenario: S) {
  return { scenario, seed: Number(/\d+$/.exec(scenario.name)?.[0]) }
}

/** Writes one line for each field and each step. */
export function saveRun(bug: PlantedBug, { swarm, scenario, seed }: SwarmRun): void {
  const { steps, ...rest } = { ...scenario, name: `${swarm}-${seed}` }
  const fields = JSON.parse(JSON.stringify(rest)) as object
  const lines = Object.entries(fields).map(
    ([key, value]) => `  "${key}": ${JSON.stringify(value)},`,
  )
  const listed = steps.map((step) => `\n    ${JSON.stringify(step)}`)
  writeFileSync(
    getScenarioPath(bug),
    `{\n${lines.join('\n')}\n  "steps": [${listed.join()}\n  ]\n}\n`,
  )
}
