/** The episodes in which an operator works on the agents. */
import { HOUR_MS } from '../draw-life.ts'
import type { LifeOperator } from '../life-operator.ts'
import { holdLock } from './library.ts'

/** Restarts each agent but the observed one, as soon as that is safe. */
export async function restartAll(operator: LifeOperator): Promise<void> {
  const { cluster, random } = operator
  const restartInTurn = async (): Promise<void> => {
    for (const host of operator.stoppable) {
      await operator.awaitStopApproval(host)
      await operator.restart(host, random.between(1000, 15_000))
    }
  }
  await holdLock(operator, () => cluster.underLoad(restartInTurn))
}

/**
 * A host is off for a weekend, or for a long one, which outlasts tombstones. It must stay a member:
 * either it has left, or the operator follows the advice of `node.expiring` in time.
 */
export async function spendWeekend(operator: LifeOperator): Promise<void> {
  const { cluster, random } = operator
  const host = random.pick(operator.stoppable)
  // When systemd shuts a host down, its agent drains.
  const how = random.pick(['drain', 'outage', 'leave'] as const)
  if (how !== 'outage') await operator.awaitStopApproval(host, how)
  const end = await (how === 'outage' ? operator.fail(host, how) : operator.stop(host, how))
  host.isPoweredOff = true
  if (how !== 'leave') {
    await cluster.liveFor(random.between(0.1, 0.7) * cluster.life.autoReplaceAfter)
    await cluster.expectFinding('node.expiring')
    await operator.configure('autoReplace', 'false')
  }
  await operator.runOverlapping()
  await cluster.liveFor(random.pick([60, 60, 84]) * HOUR_MS)
  await cluster.underLoad(() => operator.bringBack(host))
  end()
  if (how !== 'leave') await operator.configure('autoReplace', 'true')
}

/** An agent joins, and hours later one of its rack is decommissioned. */
export async function growAndShrink(operator: LifeOperator): Promise<void> {
  const { cluster, random } = operator
  const { rack } = operator.pickMember()
  await holdLock(operator, () => cluster.underLoad(() => operator.addAgent(rack)))
  await operator.runOverlapping()
  await cluster.liveFor(random.between(1, 8) * HOUR_MS)
  await cluster.settle()
  const leaving = random.pick(operator.stoppable.filter((host) => host.rack === rack))
  await holdLock(operator, () => cluster.underLoad(() => operator.decommission(leaving)))
}
