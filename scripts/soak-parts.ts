/** The parts of `npm run soak`, and the command of each round. */
import { readFileSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './run.ts'

interface Options {
  runs: number
  seed: number
  rounds: number
}

export interface Part {
  rounds: number
  what: (round: number) => string
  args: (round: number) => string[]
  env?: (round: number) => Record<string, string>
  needs?: string[]
  program?: string
}

/** `murmur simulate swarm` requires every kind of event only of a run with this many seeds. */
const SEEDS_PER_ROUND = 5000
const JEST = 'node_modules/jest/bin/jest.js'
const STALLS = './scripts/jest/stalls.ts'
const STALLED_TESTS = ['agent', 'cli', 'client', 'compose', 'features', 'membership', 'smoke']

const TESTS = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
  .filter((path) => path.endsWith('.test.ts'))
  .map((path) => ({ path: `test/${path}`, text: readFileSync(join(root, 'test', path), 'utf8') }))
/**
 * Property tests, and tests that scale their size with `sample` from test/harness/soak.ts. Decoders, seeds
 * and planted bugs have their own parts.
 */
const SAMPLED_TESTS = TESTS.filter(
  ({ path, text }) =>
    !/swarm\/(seeds|planted)|decoders/.test(path) && /soak\.ts|fast-check/.test(text),
).map(({ path }) => path)
/** The tests in the folders `simulated`, and the portable tests that import a simulator. */
const SIMULATED_TESTS = TESTS.filter(
  ({ path, text }) =>
    path.includes('/simulated/') ||
    (!/\.(slow|release)\./.test(path) &&
      /from '.*\/(simulations|simulated|data-cluster)\b/.test(text)),
).map(({ path }) => path)

export function listParts(options: Options): Record<string, Part> {
  const env = () => ({ TESTS_PROPERTY_SEED: String(options.seed) })
  return {
    gossip: swarmPart(options, []),
    ring: swarmPart(options, ['--ring']),
    locks: swarmPart(options, ['--locks']),
    lives: lifePart(options, 2, 20),
    months: lifePart(options, 30, 1),
    planted: {
      rounds: 1,
      what: () => 'every bug',
      args: () => [JEST, 'test/simulations/swarm/planted'],
    },
    wiring: singleRunPart('test/wiring/run.ts'),
    decoders: { rounds: 1, what: () => 'all', args: () => [JEST, 'test/decoders'], env },
    long: { rounds: 1, what: () => 'all', args: () => [JEST, '[.]soak[.]ts$'] },
    samples: { rounds: 1, what: () => 'all', args: () => [JEST, ...SAMPLED_TESTS], env },
    shifted: shiftedPart(options),
    stalls: {
      rounds: 1,
      what: () => 'all',
      args: () => ['--import', STALLS, 'scripts/test.ts', '--platform', ...STALLED_TESTS],
      env,
    },
    processes: seededScriptPart(options, 'test/end-to-end/durability.ts'),
    deployments: seededScriptPart(options, 'test/compose/deployments/run.ts'),
    judge: judgePart(options),
    datacenters: {
      ...singleRunPart('bench/datacenters/procedures.ts'),
      needs: ['root', 'ip', 'vde_switch', 'wirefilter'],
    },
    ansible: {
      rounds: 1,
      what: () => 'test/deploy/ansible.sh',
      args: () => ['test/deploy/ansible.sh'],
      needs: ['root', 'ip', 'ansible-playbook'],
      program: 'bash',
    },
    deploy: deployPart(),
    upgrade: seededScriptPart(options, 'test/end-to-end/rolling-upgrade.ts'),
    deaths: seededScriptPart(options, 'test/end-to-end/mixed-version-crashes.ts'),
    encryption: seededScriptPart(options, 'test/end-to-end/encryption-rollout.ts'),
    exchange: seededScriptPart(options, 'test/end-to-end/host-exchange.ts'),
    missed: singleRunPart('bench/missed-writes.ts'),
    bytes: singleRunPart('bench/repair-bytes.ts'),
    hints: singleRunPart('bench/repair.ts', '--what', 'hints'),
    comparing: singleRunPart('bench/repair.ts', '--what', 'compare'),
  }
}

function seededScriptPart({ seed, rounds }: Options, file: string): Part {
  return {
    rounds,
    what: (round) => `seed ${seed + round}`,
    args: (round) => [file, '--seed', String(seed + round)],
  }
}

/**
 * @returns every workload at both request rates, --rounds times, with a new seed for each
 *   run
 */
function judgePart({ seed, rounds }: Options): Part {
  const kinds = ['rows', 'locks', 'texts', 'shares', 'holders']
  const judgeArgs = (round: number) => [
    ...['--kind', kinds[round % 5] ?? '', '--rate', round % 10 < 5 ? '10' : '500'],
    ...['--seed', String(seed + round)],
  ]
  return {
    rounds: 10 * rounds,
    what: (round) => judgeArgs(round).join(' '),
    args: (round) => ['test/linearizability/run.ts', ...judgeArgs(round)],
    needs: ['root', 'go', 'cc', 'ip', 'nft'],
  }
}

/** @returns the simulated tests at the sizes of CI, with another shift in each round */
function shiftedPart({ seed, rounds }: Options): Part {
  const shift = (round: number) => String(seed + round * SEEDS_PER_ROUND)
  return {
    rounds,
    what: (round) => `TESTS_SEED_SHIFT=${shift(round)}`,
    args: () => [JEST, '--runTestsByPath', ...SIMULATED_TESTS],
    env: (round) => ({ MURMUR_SOAK: '0', TESTS_SEED_SHIFT: shift(round) }),
  }
}

function deployPart(): Part {
  const steps = [
    ...['tools.sh', 'bases.sh', 'release.sh', 'image.sh --build', 'image.sh'],
    ...['chart.sh', 'cases.sh', 'compose.sh', 'hosts.sh', 'bare.sh bookworm', 'bare.sh trixie'],
    ...['redhat.sh', 'arm64.sh', 'checkout.sh'],
    ...['postgresql.sh bookworm', 'postgresql.sh trixie'],
  ]
  return {
    rounds: steps.length,
    what: (round) => steps[round] ?? '',
    args: (round) => `test/deploy/${steps[round]}`.split(' '),
    needs: ['root', 'micromamba', 'apt-get'],
    program: 'bash',
  }
}

function singleRunPart(file: string, ...flags: readonly string[]): Part {
  return { rounds: 1, what: () => 'all', args: () => [file, ...flags] }
}

function swarmPart({ runs, seed }: Options, flags: readonly string[]): Part {
  const first = (round: number) => seed + round * SEEDS_PER_ROUND
  const size = (round: number) => Math.min(SEEDS_PER_ROUND, runs - round * SEEDS_PER_ROUND)
  return {
    rounds: Math.ceil(runs / SEEDS_PER_ROUND),
    what: (round) => `seeds ${first(round)} to ${first(round) + size(round) - 1}`,
    args: (round) => [
      ...['dist/murmur.js', 'simulate', 'swarm', ...flags],
      ...['--runs', String(size(round)), '--seed', String(first(round))],
    ],
  }
}

/** @param size the number of lives in a round */
function lifePart({ seed, rounds }: Options, days: number, size: number): Part {
  const first = (round: number) => seed + round * size
  return {
    rounds,
    what: (round) => `seeds ${first(round)} to ${first(round) + size - 1}`,
    args: (round) => [
      ...['test/simulations/life/run.ts', '--days', String(days)],
      ...['--runs', String(size), '--seed', String(first(round))],
    ],
  }
}
