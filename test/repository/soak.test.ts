/** Tests the commands of `npm run soak` without running them. */
import { expect, test } from '@jest/globals'
import { listParts, type Part } from '../../scripts/soak-parts.ts'
import { MIN_RUNS_FOR_COVERAGE } from '../../simulations/command/swarm/swarm.ts'
import { readSources } from '../harness/sources.ts'

const OPTIONS = { runs: 20_000, seed: 5_000_000, rounds: 3 }
/** These follow a fixed procedure, or replay recorded seeds. */
const PARTS_WITHOUT_SEEDS = [
  ...['planted', 'wiring', 'long', 'datacenters', 'ansible', 'deploy'],
  ...['missed', 'bytes', 'hints', 'comparing'],
]

function listCommands({ rounds, args, env }: Part): string[] {
  return Array.from({ length: rounds }, (_, round) => JSON.stringify([args(round), env?.(round)]))
}

test('with another --seed, no part of the soak that draws anything repeats a round', () => {
  const commands = new Set(Object.values(listParts(OPTIONS)).flatMap(listCommands))
  const repeating = Object.entries(listParts({ ...OPTIONS, seed: 7_000_000 }))
    .filter(([, part]) => listCommands(part).some((command) => commands.has(command)))
    .map(([name]) => name)
  expect(repeating.toSorted()).toEqual(PARTS_WITHOUT_SEEDS.toSorted())
})

test.each(Object.entries(MIN_RUNS_FOR_COVERAGE))(
  "a round of the soak's %s swarm has enough seeds to require every kind of event",
  (swarm, minimum) => {
    const args = listParts(OPTIONS)[swarm]?.args(0) ?? []
    expect(Number(args[args.indexOf('--runs') + 1])).toBeGreaterThanOrEqual(minimum)
  },
)

test('the soak runs every test file that has checks for it', () => {
  const patterns = Object.values(listParts(OPTIONS))
    .filter(({ env }) => env?.(0)['MURMUR_SOAK'] !== '0')
    .map(({ args }) => args(0))
    .flatMap(([program = '', ...rest]) => (program.endsWith('jest.js') ? rest : []))
  const omitted = readSources('test')
    .filter(({ path, text }) => path.endsWith('.test.ts') && /^import .*\bsoaking\b/m.test(text))
    .map(({ path }) => path)
    .filter((path) => !patterns.some((pattern) => path.startsWith(pattern)))
  expect(omitted).toEqual([])
})
