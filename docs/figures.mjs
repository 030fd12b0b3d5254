/**
 * Makes docs/figures/*.svg anew by the simulations themselves; the same code gives the same bytes:
 * `npm run build && node docs/figures.mjs`, a few minutes. Each figure carries its command.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('..', import.meta.url))
const only = process.argv.slice(2)

/** What each figure shows: a size at which its point is seen, and the protocols to compare with. */
const figures = [
  'convergence --compare none',
  'bootstrap --nodes 50 --spread 5000 --compare swim',
  'detection --nodes 50 --crash tenth',
  'loss --nodes 30',
  'stall --nodes 48 --stalled 12 --stop 8192 --span 60000',
  'noise --compare swim,lifeguard',
  'flipflop --nodes 50 --faulty 10 --fault egress',
  'partition --nodes 30 --compare swim',
  'churn --nodes 30 --compare swim',
  'rolling --nodes 12 --compare swim',
  'wan --nodes 30 --compare none',
  'small',
  // With a name of its own before the command.
  'fanout: convergence --nodes 10,100,1000 --fanout 1,2,3,6 --seeds 1-5',
  'alarms: loss --nodes 20 --loss 0,10,20,30,40,50 --seeds 1-10 --compare swim,lifeguard,phi-accrual,cassandra,rapid',
  'rounds: convergence --nodes 32,100,320,1000 --protocols push,pull,push-pull --measure rounds --seeds 1-10',
  'lossy-gossip: convergence --nodes 32 --loss 0,10,20,30,40,50 --compare push,pull,push-pull --measure rounds --seeds 1-10',
  'trade-off: loss --nodes 12 --loss 40 --span 30000 --protocols murmur,no-liveness-connections:suspicionFactor=0.2,1.4,4,swim:suspicionMult=1,2,5,lifeguard:suspicionMult=1,5,cassandra:phi_convict_threshold=1,1.5,2,8 --measure detectionLastMs --against falseAlarms --seeds 1-10',
]

mkdirSync(join(root, 'docs/figures'), { recursive: true })
for (const line of figures) {
  const words = line.replace(/^[\w-]+: /, '').split(' ')
  const [name = ''] = line.split(/:? /)
  if (only.length > 0 && !only.includes(name)) continue
  const file = `docs/figures/${name}.svg`
  const murmur = join(root, 'dist/murmur.js')
  const args = [murmur, 'simulate', ...words, '--seed', '7', '--figure', file]
  process.stdout.write(execFileSync(process.execPath, args, { cwd: root }))
}
