/** The episodes that nobody has planned. */
import { at } from '../../../../src/base/assert.js'
import type { Millis } from '../../../../src/base/machine.js'
import { injectFault } from '../../../engine/fault.js'
import type { LifeOperator } from '../life-operator.js'

const CABLE_FAULTS = 3
/** Each interval is a fraction of `autoReplaceAfter`, so at most one voter has just restarted at times. */
const RESTART_INTERVALS = { from: 0.6, to: 0.95 }
const RESTART_DOWNTIME_MS: Millis = 3000

/** A process freezes, as in a garbage collection or a live migration. */
export async function pauseProcess(operator: LifeOperator): Promise<void> {
  const { cluster, random } = operator
  const host = operator.pickMember()
  const span = random.between(300, 3000)
  await cluster.underLoad(async () => {
    const end = cluster.causes.begin('pause', host.name)
    cluster.world.stall(host, span)
    await cluster.advance(span)
    end()
  })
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
  const host = operator.pickMember()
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

/** A host dies for good while the others restart in turn. After `autoReplace`, a new host joins. */
export async function loseHost(operator: LifeOperator): Promise<void> {
  const { cluster, random } = operator
  const { world, ring, bounds, life } = cluster
  const [dead, ...others] = random.sample(ring.members, ring.members.length)
  if (dead === undefined) return
  const end = await operator.fail(dead, 'outage')
  const interval =
    life.autoReplaceAfter * random.between(RESTART_INTERVALS.from, RESTART_INTERVALS.to)
  // Each restart sets the countdown back, so the removal may need a second period.
  const bound = 2 * life.autoReplaceAfter
  const deadline = world.now + bound
  for (let i = 0; operator.isInRing(dead) && world.now < deadline; i++) {
    await cluster.liveFor(Math.min(interval, deadline - world.now))
    if (world.now < deadline - bounds.change)
      await operator.restart(at(others, i % others.length), RESTART_DOWNTIME_MS)
    else await cluster.advance(deadline - world.now + 1)
  }
  await ring.waitFor(() => !operator.isInRing(dead), bounds.change)
  if (operator.isInRing(dead))
    cluster.failWait(bound + bounds.change, `the removal of ${dead.name}`)
  end()
  operator.updateSeeds()
  await cluster.underLoad(() => operator.addAgent(dead.rack))
}
