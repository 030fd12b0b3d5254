/** `npm run regenerate [-- PART...]`: rewrites the committed files that derive from the source. */
import { spawnSync } from 'node:child_process'
import { FIGURES } from '../docs/figures.mjs'
import { build } from './build.ts'
import { root, runTypeScript } from './run.ts'

const HELP = `npm run regenerate -- [PART...]

  references    the reference pages of the manual and the book
  golden        the protocol traces, the monitoring files and the README's picture of a ring
  book          the book's outputs, figures and figure scripts
  tables        the benchmark tables, from the saved results
  tutorial      the outputs in docs/tour.md that no longer match
  planted       the saved runs that no longer find their planted bug
  figures       the simulated figures of the README and the manual
  figures/NAME  one of them: docs/figures/NAME.svg

Without a PART, all run. The parts planted and figures take minutes, and the others seconds.`

/**
 * Each step returns whether it succeeded. They run in this order, because the book quotes what the
 * first two write.
 */
const STEPS: Record<string, () => boolean | Promise<boolean>> = {
  references: () => runTypeScript('book/workshop/references.ts', []) === 0,
  golden: () => runJest('test/golden', { GOLDEN: 'rewrite' }),
  book: () => runTypeScript('book/workshop/record.ts', []) === 0,
  tables: () => runTypeScript('bench/write-tables.ts', []) === 0,
  tutorial: () => runJest('test/end-to-end/tutorial.slow.test.ts', { TUTORIAL: 'rewrite' }),
  planted: () => runJest('test/simulations/swarm/planted', { MURMUR_SOAK: '1' }),
  ...Object.fromEntries(
    Object.entries(FIGURES).map(([name, commandLine]) => [
      `figures/${name}`,
      () => simulate([...commandLine.split(' '), '--figure', `docs/figures/${name}.svg`]),
    ]),
  ),
  'figures/spread': () => runTypeScript('docs/write-spread-figure.ts', []) === 0,
}

const parts = process.argv.slice(2)
if (parts.includes('--help')) {
  console.log(HELP)
  process.exit(0)
}
const unknownPart = parts.find((part) => !Object.keys(STEPS).some((step) => isIn(step, part)))
if (unknownPart !== undefined) {
  console.error(`regenerate: there is no part ${unknownPart}\n\n${HELP}`)
  process.exit(2)
}

process.chdir(root)
const failedSteps = []
for (const [step, run] of Object.entries(STEPS)) {
  if (parts.length > 0 && !parts.some((part) => isIn(step, part))) continue
  console.log(`== ${step}`)
  if (!(await run())) failedSteps.push(step)
}
for (const step of failedSteps) console.error(`FAILED ${step}`)
process.exitCode = failedSteps.length === 0 ? 0 : 1

function isIn(step: string, part: string) {
  return `${step}/`.startsWith(`${part}/`)
}

/**
 * @param pattern selects the test files
 * @param variables make those tests write their files
 */
function runJest(pattern: string, variables: Record<string, string>) {
  return runNode(['node_modules/jest/bin/jest.js', pattern], variables)
}

/** @param args those of `murmur simulate` */
async function simulate(args: readonly string[]) {
  return (await build({ library: false })) && runNode(['dist/murmur.js', 'simulate', ...args])
}

function runNode(args: readonly string[], variables: Record<string, string> = {}) {
  const env = { ...process.env, ...variables }
  return spawnSync(process.execPath, args, { env, stdio: 'inherit' }).status === 0
}
