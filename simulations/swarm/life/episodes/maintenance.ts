/** The episodes in which an operator works on the agents. */
import { HOUR_MS } from '../draw-life.js'
import type { LifeOperator } from '../life-operator.js'

/** Restarts each agent as soon as that is safe. */
export async function restartAll(operator: LifeOperator): Promise<void> {
  const { cluster, random } = operator
  await cluster.underLoad(async () => {
    for (const host of cluster.ring.members) {
      await operator.awaitStopApproval(host)
      await operator.restart(host, random.between(1000, 15_000))
    }
  })
}

/** A host is off for a weekend, or for a long one, which outlasts tombstones. It must stay a member. */
export async function spendWeekend(operator: LifeOperator): Promise<void> {
  const { cluster, random } = operator
  const host = operator.pickMember()
  const isShutDown = random.int(2) === 0
  if (isShutDown) await operator.awaitStopApproval(host)
  else await operator.setAutoReplace(false)
  const end = await (isShutDown ? operator.stop(host, 'leave') : operator.fail(host, 'outage'))
  await cluster.liveFor(random.pick([60, 60, 84]) * HOUR_MS)
  await cluster.underLoad(() => operator.bringBack(host))
  end()
  if (!isShutDown) await operator.setAutoReplace(true)
}

/** An agent joins, and hours later one of its rack is decommissioned. */
export async function growAndShrink(operator: LifeOperator): Promise<void> {
  const { cluster, random } = operator
  const { rack } = operator.pickMember()
  await cluster.underLoad(() => operator.addAgent(rack))
  await cluster.liveFor(random.between(1, 8) * HOUR_MS)
  await cluster.settle()
  const leaving = random.pick(cluster.ring.members.filter((host) => host.rack === rack))
  await cluster.underLoad(() => operator.decommission(leaving))
}
