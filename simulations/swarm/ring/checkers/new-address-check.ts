/**
 * Checks that requests reach a member within seconds after gossip shows it at a new address. The
 * simulator has no TCP pool; `test/agent/net/stale-connections.test.ts` covers that.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { injectFault } from '../../../engine/fault.ts'
import type { World } from '../../../engine/world.ts'
import type { SimulatedClients } from '../simulated-parts/clients.ts'
import type { RingChecks } from './ring-checks.ts'

const GOSSIP_TIMEOUT_MS: Millis = 30_000
/** Allows for a few slow disk reads and writes. */
const REQUEST_TIMEOUT_MS: Millis = 10_000

/** All members must be running, on a healthy network. */
export async function checkNewAddress(
  world: World,
  checks: RingChecks,
  clients: SimulatedClients,
): Promise<void> {
  const owner = checks.newest?.members.find(({ tokens }) => tokens.length > 0)
  const host = world.live.find(({ hostId }) => hostId === owner?.hostId)
  if (host === undefined) return
  injectFault(world, { kind: 'readdress', nodes: [host.name] })
  const members = world.live.filter(({ hostId }) =>
    checks.newest?.members.some((member) => member.hostId === hostId),
  )
  const isShown = (): boolean =>
    members.every(({ node }) => node?.identityOf(host.hostId)?.address === host.address)
  if ((await world.runAsyncUntil(isShown, GOSSIP_TIMEOUT_MS, 250)) === undefined) {
    checks.reportViolation('waits', host, 'is not shown at its new address')
    return
  }
  const { unread } = clients.readAll('ALL')
  if ((await world.runAsyncUntil(() => unread.size === 0, REQUEST_TIMEOUT_MS, 250)) === undefined)
    checks.reportViolation('waits', host, `has a new address, and ${unread.size} reads at ALL fail`)
}
