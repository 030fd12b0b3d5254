/**
 * `npm run figures`: regenerates the simulated figures of the README, the manual and the
 * book, in about ten minutes of CPU time. The same code gives the same bytes. Names select some of
 * them: `npm run figures -- rounds book`.
 */
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('..', import.meta.url))

/** The arguments of `murmur simulate` for each figure, at a size that shows its point. */
const FIGURES = {
  convergence: 'convergence --nodes 50 --seed 3',
  bootstrap: 'bootstrap --nodes 50 --spread 5000 --seed 7',
  detection: 'detection --nodes 50 --crash tenth --seed 7',
  loss: 'loss --nodes 30 --loss 40 --seed 7',
  stall: 'stall --nodes 48 --stalled 12 --stop 16384 --span 60000 --seed 7',
  noise: 'noise --seed 7',
  flipflop: 'flipflop --nodes 50 --faulty 10 --fault egress --seed 7',
  partition: 'partition --nodes 30 --seed 7',
  churn: 'churn --nodes 30 --seed 7',
  rolling: 'rolling --nodes 8 --seed 7',
  wan: 'wan --nodes 30 --seed 7',
  small: 'small --seed 7',
  rebalance: 'rebalance --nodes 20 --leaves 1 --loss 10 --seed 7',
  'agreement-by-size': 'rebalance --nodes 5,10,20,50,100 --measure ringFinalMs',
  'agreement-by-loss':
    'rebalance --nodes 10 --loss 0,10,20,30,40 --seeds 1-10 --measure ringFinalMs',
  alarms:
    'loss --nodes 20 --loss 0,10,20,30,40,50 --seeds 1-10 --compare swim,lifeguard,phi-accrual,cassandra,rapid',
  rounds:
    'convergence --nodes 32,100,320,1000 --protocols push,pull,push-pull --measure rounds --seeds 1-10',
  'lossy-gossip':
    'convergence --nodes 32 --loss 0,10,20,30,40,50 --fanout 3 --compare push,pull,push-pull --measure factLastMs --seeds 1-10',
  'fan-out':
    'convergence --nodes 500 --loss 0,20,40 --fanout 1,3,6 --seeds 1-3 --measure factLastMs',
  cost: 'convergence --nodes 100 --fanout 1,2,3,6 --compare push,pull,push-pull --measure factLastMs --against messages --seeds 1-10',
  'trade-off':
    'loss --nodes 12 --loss 40 --span 30s --protocols murmur,no-liveness-connections:suspicionFactor=0.2,1.4,4,swim:suspicionMult=1,2,5,lifeguard:suspicionMult=1,5,cassandra:phi_convict_threshold=1,1.5,2,8 --measure detectionLastMs --against falseAlarms --seeds 1-10',
}

/** @param {string[]} args */
function runNode(args) {
  return execFileSync(process.execPath, args, {
    cwd: root,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
  })
}

/** @param {string} commandLine the arguments of `murmur simulate` */
function simulate(commandLine) {
  return runNode(['dist/murmur.js', 'simulate', ...commandLine.split(' ')])
}

async function writeSpreadFigure() {
  const { tsImport } = await import('tsx/esm/api')
  /** @type {typeof import('./spread-figure.js')} */
  const { renderSpreadFigure } = await tsImport('./spread-figure.ts', import.meta.url)
  writeFileSync(join(root, 'docs/figures/spread.svg'), await renderSpreadFigure())
}

/** @type {Record<string, () => unknown>} */
const jobs = {
  ...Object.fromEntries(
    Object.entries(FIGURES).map(([name, commandLine]) => [
      name,
      () => process.stdout.write(simulate(`${commandLine} --figure docs/figures/${name}.svg`)),
    ]),
  ),
  spread: writeSpreadFigure,
  book: () => process.stdout.write(runNode(['scripts/record.mjs'])),
}

for (const name of process.argv.length > 2 ? process.argv.slice(2) : Object.keys(jobs)) {
  const job = jobs[name]
  if (job === undefined)
    throw new Error(`unknown name ${name}: expected ${Object.keys(jobs).join(', ')}`)
  await job()
}
