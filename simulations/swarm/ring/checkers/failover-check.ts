/**
 * Checks that a healthy ring in three datacenters survives the loss of one without an operator.
 * It runs at the end of a scenario, so the voters are wherever the earlier changes have left them.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { ringKeys } from '../../../../src/cluster/changes/wire/durable-ring.ts'
import { getRingVoters, type RingRecord } from '../../../../src/cluster/record/record.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { World } from '../../../engine/world.ts'
import { isHealthy } from '../datacenter-removal/removal-episode.ts'
import type { RingChecks } from './ring-checks.ts'

/** Covers the grace period after a reset of the lock state. */
const FIRST_LOCK_TIMEOUT_MS: Millis = 120_000
/** Restarted lock voters vote again within this time, and voters move to their final places. */
const SETTLE_MS: Millis = 20_000
/** Twice the target on a real network, because links and disks may be very slow here. */
const FAILOVER_TIMEOUT_MS: Millis = 30_000
const POLL_INTERVAL_MS: Millis = 250

export async function checkFailover(world: World, checks: RingChecks): Promise<void> {
  const [first] = listMembersIfHealthy(world, checks)
  if (first === undefined) return
  if (!(await acquireLock(world, first, 1, FIRST_LOCK_TIMEOUT_MS))) {
    checks.reportViolation('failover', first, 'gets no lock although all members are up')
    return
  }
  await world.runAsync(SETTLE_MS)
  const lost = checks.newest && findMostCriticalDatacenter(checks.newest)
  const survivor = listMembersIfHealthy(world, checks).find(({ dc }) => dc !== lost)
  if (lost === undefined || survivor === undefined) return

  checks.count('datacenters lost')
  if (world.live.some(({ isTieBreaker }) => isTieBreaker)) checks.count('ties broken')
  for (const host of world.live.filter(({ dc }) => dc === lost)) world.crash(host)
  const deadline = world.now + FAILOVER_TIMEOUT_MS
  const setting = { name: 'app.lost', value: lost }
  world.sendCommand(survivor, { kind: 'intend', change: { kind: 'configure', ...setting } })
  if (!(await acquireLock(world, survivor, 2, FAILOVER_TIMEOUT_MS))) {
    checks.reportViolation('failover', survivor, `gets no lock without ${lost}`)
    return
  }
  const hasSetting = (): boolean =>
    survivor.node?.record?.record.config.some(({ name }) => name === setting.name) === true
  if ((await world.runAsyncUntil(hasSetting, deadline - world.now, POLL_INTERVAL_MS)) === undefined)
    checks.reportViolation('failover', survivor, `cannot change the ring without ${lost}`)
}

/**
 * Checks that every member is healthy again, some time after the lost datacenter has restarted.
 * All were up before the loss and have kept their disks, so none may need an operator.
 */
export function checkHealthAfterFailover(world: World, checks: RingChecks): void {
  const { counts, exemptions, newest } = checks
  const hadStaleDisk = counts['stale disks restored'] + counts['lost disks found again'] > 0
  for (const host of world.hosts) {
    if (isHealthy(host) || !newest?.members.some(({ hostId }) => hostId === host.hostId)) continue
    const reportsStaleDisk =
      host.disk.has(ringKeys.staleDiskReason) || host.node?.lockVoterStatus?.muted === true
    if (hadStaleDisk && reportsStaleDisk)
      exemptions.allow('a member with a stale disk is not healthy after a failover')
    else
      checks.reportViolation(
        'failover',
        host,
        'is not healthy after the lost datacenter has returned',
      )
  }
}

/** Returns the datacenter with the largest share of the ring voters or of the lock voters. */
function findMostCriticalDatacenter(record: RingRecord): string | undefined {
  const lockVoters = record.members.filter(({ hostId }) => record.locks?.voters.includes(hostId))
  const shares = [getRingVoters(record), lockVoters].flatMap((voters) =>
    [...Map.groupBy(voters, ({ dc }) => dc)].map(([dc, { length }]) => ({
      dc,
      share: length / voters.length,
    })),
  )
  return shares.sort((a, b) => b.share - a.share)[0]?.dc
}

/** Returns the members' hosts if they span three datacenters and all can vote, otherwise none. */
function listMembersIfHealthy(world: World, { newest }: RingChecks): VirtualHost[] {
  if (newest === undefined) return []
  const hosts = world.live.filter(
    ({ hostId, node }) =>
      node?.trusted === true && newest.members.some((member) => member.hostId === hostId),
  )
  const areAllUp = hosts.length === newest.members.length && newest.moves.length === 0
  return areAllUp && new Set(hosts.map(({ dc }) => dc)).size >= 3 ? hosts : []
}

/** Requests a lock that nobody holds, and returns whether it was granted in time. */
export async function acquireLock(
  world: World,
  host: VirtualHost,
  claim: number,
  timeout: Millis,
): Promise<boolean> {
  let isGranted = false
  const { onEvent } = world
  world.onEvent = (emitted) => {
    onEvent(emitted)
    isGranted ||= emitted.event.kind === 'lock.granted' && emitted.event.claim === claim
  }
  world.sendCommand(host, {
    kind: 'lock.acquire',
    claims: [{ claim, name: `lock${claim}`, note: '' }],
  })
  await world.runAsyncUntil(() => isGranted, timeout, POLL_INTERVAL_MS)
  world.onEvent = onEvent
  return isGranted
}
