/** The episodes that nobody has planned. */
import { at } from '../../../../src/base/assert.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import { injectFault } from '../../../engine/fault.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { LifeOperator } from '../life-operator.ts'
import type { LivingCluster } from '../living-cluster.ts'

const CABLE_FAULTS = 3
const STALLS = 3
/** Each interval is a fraction of `autoReplaceAfter`, so a majority of the voters restarts within one countdown. */
const RESTART_INTERVALS = { from: 0.2, to: 0.3 }
const RESTART_DOWNTIME_MS: Millis = 3000
/** The documented time that a restart may cost a countdown, besides the time for which the node is off. */
const MAX_RESTART_SETBACK_MS: Millis = 60_000

/** A process freezes, as in a garbage collection or a live migration. */
export async function pauseProcess(operator: LifeOperator): Promise<void> {
  const { cluster, random } = operator
  await cluster.underLoad(() => pause(cluster, operator.pickMember(), random.between(300, 3000)))
}

/** A host swaps, and its process freezes again and again. The doctor must say so. */
export async function stallProcess(operator: LifeOperator): Promise<void> {
  const { cluster, random } = operator
  const host = operator.pickMember()
  for (let i = 0; i < STALLS; i++) {
    await pause(cluster, host, random.between(2000, 3000))
    await cluster.advance(random.between(3000, 8000))
  }
  await cluster.expectFinding('node.stalled')
}

async function pause(cluster: LivingCluster, host: VirtualHost, span: Millis): Promise<void> {
  const end = cluster.causes.begin('pause', host.name)
  cluster.world.stall(host, span)
  await cluster.advance(span)
  end()
}

/** The link between two agents comes and goes for a minute or two. */
export async function flakeLink({ cluster, random }: LifeOperator): Promise<void> {
  const ends = random.sample(cluster.ring.members, 2).map(({ name }) => name)
  const span = random.between(60_000, 120_000)
  const times = { on: random.between(1000, 30_000), off: random.between(1000, 10_000), span }
  await cluster.underLoad(async () => {
    const end = cluster.causes.begin('flaky link', ...ends)
    injectFault(cluster.world, { kind: 'flipflop', from: ends, to: ends, ...times })
    await cluster.advance(span)
    end()
  })
}

/** One host's cable is out three times. The operator then stops that host, to replace the cable. */
export async function loosenCable(operator: LifeOperator): Promise<void> {
  const { cluster, random } = operator
  const host = random.pick(operator.stoppable)
  await cluster.underLoad(async () => {
    for (let i = 0; i < CABLE_FAULTS; i++) {
      const span = random.between(12_000, 40_000)
      const end = cluster.causes.begin('cut', host.name)
      injectFault(cluster.world, { kind: 'partition', sides: [[host.name]], span })
      await cluster.advance(span)
      end()
      await cluster.settle()
      await cluster.advance(random.between(2000, 20_000))
    }
    await operator.awaitStopApproval(host)
    await operator.restart(host, random.between(5000, 30_000))
  })
}

/**
 * A host dies for good, while the others restart in turn and a setting of the application keeps
 * changing the ring's record. After `autoReplace`, a new host joins.
 */
export async function loseHost(operator: LifeOperator): Promise<void> {
  const { cluster, random } = operator
  const { world, ring, bounds, life } = cluster
  const [dead, ...others] = random.sample(operator.stoppable, operator.stoppable.length)
  if (dead === undefined) return
  const end = await operator.fail(dead, 'outage')
  const interval =
    life.autoReplaceAfter * random.between(RESTART_INTERVALS.from, RESTART_INTERVALS.to)
  const detectedAt = world.now
  let bound = life.autoReplaceAfter
  const getTimeLeft = (): Millis => detectedAt + bound - world.now
  await operator.runOverlapping()
  // The countdown may run backwards while another node or a link is faulty.
  bound += 2 * (world.now - detectedAt)
  for (let i = 0; interval < getTimeLeft(); i++) {
    await cluster.liveFor(interval)
    if (!operator.isInRing(dead) || ring.checks.newest?.moves.length !== 0) break
    await operator.configure('app.release', String(operator.takeNumber()))
    const stoppedAt = world.now
    await operator.restart(at(others, i % others.length), RESTART_DOWNTIME_MS)
    // The countdown runs backwards while a node is off.
    bound += 2 * (world.now - stoppedAt) + MAX_RESTART_SETBACK_MS
  }
  await cluster.liveFor(getTimeLeft())
  bound += bounds.change
  await ring.waitFor(() => !operator.isInRing(dead), getTimeLeft())
  if (operator.isInRing(dead)) cluster.failWait(bound, `the removal of ${dead.name}`)
  end()
  await cluster.underLoad(() => operator.addAgent(dead.rack))
}
