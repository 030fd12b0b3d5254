/** Fault scenarios for Paxos, used by the checks of chapters 16 and 23. */
import { Random } from '../../src/base/random.ts'
import type { Cluster, MakeCluster } from './given/cluster.ts'

/** A nearly constant delay lets a scenario cut a link between two rounds. */
const NEARLY_STEADY = { delay: { kind: 'uniform', from: 9, to: 11 } } as const

function ringOf(nodes: Cluster, random: Random): string {
  const names = [...nodes.names]
  random.shuffle(names)
  return names.map((name) => nodes.addressOf(name)).join(',')
}

/** Five nodes propose rings under random restarts and partitions. */
export function randomFaults(cluster: MakeCluster, seed: number): Cluster {
  const random = Random.from(seed)
  const nodes = cluster(5, seed, { link: { loss: 0.2 } })
  for (let step = 0; step < 100; step++) {
    const name = random.pick(nodes.names)
    const other = random.pick(nodes.names)
    const what = random.int(5)
    if (what < 3) nodes.ask(name, 'ballot', 'change', ringOf(nodes, random))
    else if (what === 3) nodes.fault({ kind: 'restart', nodes: [name], disk: 'kept' })
    else nodes.fault({ kind: 'partition', sides: [[name, other]], span: 800 })
    nodes.run(random.between(1, 150))
  }
  return nodes
}

/**
 * n1 proposes a ring and is partitioned during its ballot. An acceptor restarts, and n3 proposes
 * another ring. Random faults would need thousands of runs to produce this sequence.
 */
export function acceptorRestart(cluster: MakeCluster, seed: number): Cluster {
  const random = Random.from(seed)
  const nodes = cluster(3, seed)
  nodes.fault({ kind: 'partition', sides: [['n1', 'n2'], ['n3']], span: 20 })
  nodes.ask('n1', 'ballot', 'change', ringOf(nodes, random))
  nodes.run(random.between(0, 12))
  nodes.fault({ kind: 'partition', sides: [['n1'], ['n2', 'n3']], span: 4000 })
  nodes.fault({ kind: 'restart', nodes: ['n2'], disk: 'kept' })
  nodes.run(30)
  nodes.ask('n3', 'ballot', 'change', ringOf(nodes, random))
  nodes.run(3000)
  return nodes
}

/** All nodes propose different rings at once, so that their ballots compete. */
export function race(cluster: MakeCluster, seed: number): Cluster {
  const random = Random.from(seed)
  const nodes = cluster(5, seed)
  for (const name of nodes.names) nodes.ask(name, 'ballot', 'change', ringOf(nodes, random))
  nodes.run(3000)
  return nodes
}

/**
 * n1 proposes a ring while its disk hangs, and only n2 learns the result. n1 restarts before its
 * own vote is durable, proposes another ring, and receives duplicates of the replies of n3.
 */
export function proposerRestart(cluster: MakeCluster, seed: number): Cluster {
  const random = Random.from(seed)
  const nodes = cluster(3, seed, { link: { ...NEARLY_STEADY, repeated: 1, lateMax: 200 } })
  nodes.fault({ kind: 'disk', nodes: ['n1'], storing: 'hangs', span: 60 })
  nodes.ask('n1', 'ballot', 'change', ringOf(nodes, random))
  nodes.run(30)
  nodes.fault({ kind: 'cut', from: ['n1'], to: ['n3'], span: 45 })
  nodes.run(35)
  nodes.fault({ kind: 'partition', sides: [['n1', 'n3'], ['n2']], span: 2000 })
  nodes.fault({ kind: 'restart', nodes: ['n1'], disk: 'kept' })
  nodes.ask('n1', 'ballot', 'change', ringOf(nodes, random))
  nodes.run(2000)
  return nodes
}

/**
 * The replies of n2 to n1 are delayed. Meanwhile the ring of n3 is chosen, and n3 is partitioned
 * before n2 learns of that.
 */
export function late(cluster: MakeCluster, seed: number): Cluster {
  const random = Random.from(seed)
  const nodes = cluster(3, seed)
  nodes.fault({ kind: 'lag', from: ['n2'], to: ['n1'], by: 600, span: 4000 })
  nodes.fault({ kind: 'partition', sides: [['n1', 'n2'], ['n3']], span: 10 })
  nodes.ask('n1', 'ballot', 'change', ringOf(nodes, random))
  nodes.run(10)
  nodes.fault({ kind: 'partition', sides: [['n1'], ['n2', 'n3']], span: 30 })
  nodes.ask('n3', 'ballot', 'change', ringOf(nodes, random))
  nodes.run(random.between(2, 12))
  nodes.fault({ kind: 'partition', sides: [['n1', 'n2'], ['n3']], span: 4000 })
  nodes.run(4000)
  return nodes
}

/**
 * Only n1 accepts its own ring. Then n2 and n3 choose another, which only n3 learns. When n1
 * retries, its two promises report different rings, in either order.
 */
export function twoAccepted(cluster: MakeCluster, seed: number): Cluster {
  const random = Random.from(seed)
  const nodes = cluster(3, seed, { link: NEARLY_STEADY })
  const ask = (by: string): void => nodes.ask(by, 'ballot', 'change', nodes.addressOf(by))
  nodes.fault({ kind: 'partition', sides: [['n3']], span: 15 })
  ask('n1')
  nodes.run(15)
  nodes.fault({ kind: 'cut', from: ['n1'], to: ['n2', 'n3'], span: 200 })
  nodes.fault({ kind: 'cut', from: ['n3'], to: ['n1'], span: 200 })
  ask('n3')
  nodes.run(random.between(28, 40))
  nodes.fault({ kind: 'cut', from: ['n3'], to: ['n1', 'n2'], span: 4000 })
  nodes.fault({ kind: 'lag', from: [random.pick(['n1', 'n2'])], to: ['n1'], by: 30, span: 4000 })
  nodes.run(2500)
  return nodes
}
