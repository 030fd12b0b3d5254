/**
 * The arguments of `murmur simulate` for each figure of the README and the manual, at a size that
 * shows its point. `npm run regenerate -- figures` runs them. The same code gives the same bytes.
 */
export const FIGURES = {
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
  averaging: `${study('averaging')} --set links.0.link.loss=0,0.1,0.3 --measure variance,factor`,
  rumor: `${study('rumor')}:k=1,2,3,4,5 --seeds 1-8 --measure missed --against k`,
  'rumor-traffic': `${study('rumor')}:k=1,2,3,4,5 --seeds 1-8 --measure missed --against traffic`,
  cyclon: `${study('cyclon')} --seeds 1-3`,
  hyparview: `${study('hyparview')} --set steps.0.fault.nodes=10%,30%,50%,70%,90% --seeds 1-3 --measure factCoverage --x-scale linear`,
  'free-riders': `${study('free-riders')} --set groups.rider=0%,20%,40%,60%,70%,80% --seeds 1-5 --measure factCoverage`,
  'trade-off':
    'loss --nodes 12 --loss 40 --span 30s --protocols murmur,no-liveness-connections:suspicionFactor=0.2,1.4,4,swim:suspicionMult=1,2,5,lifeguard:suspicionMult=1,5,cassandra:phi_convict_threshold=1,1.5,2,8 --measure detectionLastMs --against falseAlarms --seeds 1-10',
}

/** @param {string} name */
function study(name) {
  return `examples/studies/${name}.yaml --protocols examples/studies/${name}.mjs`
}
