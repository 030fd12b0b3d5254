/** Released command lines that need no agent. The recorded outputs are keyed by them. */
import { cpSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** Each scenario at a size that takes a fraction of a second. */
const SCENARIOS = [
  'convergence --nodes 4',
  'bootstrap --nodes 4',
  'detection --nodes 4',
  'loss --nodes 4 --loss 10 --span 2000',
  'stall --nodes 4 --stalled 1 --stop 900 --span 2000',
  'noise --nodes 4 --span 5000',
  'flipflop --nodes 4',
  'partition --nodes 4 --span 20000',
  'churn --nodes 5 --span 3000',
  'rolling --nodes 3 --gap 0',
  'wan --nodes 3',
  'small',
  'rebalance --nodes 3 --joins 1',
  'file gossip.json',
]
const SWEEP = 'simulate detection --nodes 4 --seeds 1-2'
const TOPOLOGY = '--topology two-datacenters.json'

/** They run in this order, in one folder. */
export const OFFLINE_COMMANDS: readonly string[] = [
  'version --json',
  'settings --json',
  'agent --check --json --new --name n1 --bind 127.0.0.1:0 --api 127.0.0.1:0 --data-dir n1',
  'token alice --json',
  'key new keyring --json',
  'key check keyring --json',
  'access new tokens alice --json',
  'access list tokens --json',
  'cluster join-token --first 127.0.0.1:7946 --cluster shop --json',
  ...['replicas', 'ownership', 'failures'].map((view) => `plan ${view} ${TOPOLOGY} --json`),
  `plan change ${TOPOLOGY} --add n99:dc1:r1 --data 1TiB --json`,
  ...SCENARIOS.flatMap((scenario) => [
    `simulate ${scenario} --compare none --json`,
    `simulate ${scenario} --seeds 1 --csv`,
  ]),
  'simulate small --json',
  'simulate small --compare none --csv',
  'simulate convergence --nodes 4,5 --delay 5ms --set probePeriod=900 --protocols push,pull --csv',
  `${SWEEP} --json --data all`,
  `${SWEEP} --measure detectionLastMs --figure plot.svg --data one`,
  `${SWEEP} --measure detectionLastMs --figure plot.svg --json`,
  `${SWEEP} --measure detectionLastMs --figure plot.svg --csv`,
  `${SWEEP} --measure detectionLastMs --against detectionFirstMs --figure plot.svg --json`,
  'simulate rebalance --nodes 3 --joins 1 --size 0.01 --compare none --json',
  'simulate rebalance --nodes 3 --joins 1 --size 0.01 --seeds 1 --csv',
  'simulate file ring.json --json',
  'simulate swarm --runs 1 --workers 1 --json',
]

/** Writes the files that the commands read. */
export function writeInputFiles(folder: string): void {
  cpSync('examples/topologies/two-datacenters.json', join(folder, 'two-datacenters.json'))
  const crash = { at: '1 s', fault: { kind: 'crash', nodes: ['n4'] } }
  const scenarios = {
    'gossip.json': { nodes: 4, settled: true, steps: [crash] },
    'ring.json': {
      initialSize: 2,
      nodes: [{ name: 'n1' }, { name: 'n2' }],
      tokens: 4,
      replicationFactor: 2,
      load: { clients: 1, keys: 2, pause: 500 },
      steps: [],
      faultPhase: '1 s',
    },
  }
  for (const [name, scenario] of Object.entries(scenarios))
    writeFileSync(join(folder, name), JSON.stringify(scenario))
}
