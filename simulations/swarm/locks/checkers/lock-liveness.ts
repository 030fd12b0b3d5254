/**
 * The second phase of a lock run, which checks liveness once the faults have ended: crashed waiters
 * do not block a queue, every agent acquires every lock in turn with a minority down, and a list
 * query gets a response. In the end, no agent reports any more that too few voters respond.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { majority } from '../../../../src/cluster/record/record.ts'
import { FAULT_FREE_LINK } from '../../../engine/links.ts'
import { DRAIN_MS } from '../simulated-parts/lock-faults.ts'
import { GRACE_PERIOD_MS, type LockHarness } from '../lock-harness.ts'
import type { VirtualLockHost } from '../simulated-parts/lock-world.ts'

/** An upper bound on the leases that must expire in sequence before all agents are served. */
const MAX_LEASE_EXPIRIES = 20
const POLL_INTERVAL_MS: Millis = 100
/** No other query uses this ID. */
const LIST_QUERY_ID = 2 ** 40
/** After this time, a list query has either got a response or timed out. */
const LIST_TIMEOUT_MS: Millis = 1100
/** The lock whose queue has crashed waiters, and how long its first holder keeps it. */
const QUEUE_LOCK_NAME = 'line'
const QUEUE_HOLD_MS: Millis = 4000
/** All surviving waiters must get the lock this soon after its release, plus a time per agent. */
const QUEUE_DEADLINE_MS: Millis = 1000
const QUEUE_DEADLINE_PER_AGENT_MS: Millis = 50
/** A ballot that a fault has lost times out after at most this long, and that is reported. */
const MAX_BALLOT_TIMEOUT_MS: Millis = 19_200

/** @returns the time until every agent had acquired every lock; null if that did not happen */
export function checkLockLiveness(harness: LockHarness): Millis | null {
  const { world, checks, scenario } = harness
  endFaults(harness)
  if (harness.findEligibleVoters(scenario.agents).length === 0) return null
  const timeout = GRACE_PERIOD_MS + MAX_LEASE_EXPIRIES * scenario.ttl
  const startedAt = world.now
  if (world.until(() => stabilizeVoters(harness), timeout, POLL_INTERVAL_MS) === undefined) {
    const configuration = JSON.stringify(world.configurations.newest)
    checks.reportViolation('settling', 'all', `no voters: ${configuration}`)
    return null
  }
  checkQueueProgress(harness, timeout)
  if (harness.hasViolations) return null
  crashMinority(harness)
  if (!checkAllAgentsServed(harness, startedAt, timeout)) return null
  const servedAfter = world.now - startedAt
  checkListQuery(harness)
  checkWarningsEnd(harness, startedAt, timeout)
  return servedAfter
}

/** Stops the load, repairs links, disks and clocks, and restarts the agents that are down. */
function endFaults(harness: LockHarness): void {
  const { world } = harness
  harness.clients.stop()
  harness.writers.stop()
  // Let draining agents exit.
  world.run(DRAIN_MS + 1)
  harness.joinNewestRing()
  world.network.links.link = FAULT_FREE_LINK
  for (const host of world.hosts) {
    host.maxExtraWriteLatency = 0
    world.setClockRate(host, 1)
    if (host.node === undefined) harness.start(host)
  }
  world.deliverRecordToAll()
}

/**
 * Resets the lock state with new voters if the majority is lost.
 * @returns whether state transfer is complete and all live voters are voting
 */
function stabilizeVoters(harness: LockHarness): boolean {
  const { world, scenario } = harness
  const { voters, before: previousVoters } = world.configurations.newest
  if (harness.lacksMajority(voters) || harness.lacksMajority(previousVoters)) {
    harness.resetLockState(scenario.agents)
    world.deliverRecordToAll()
    return false
  }
  const isVoting = ({ node }: VirtualLockHost): boolean => node?.locks.voterStatus.votes === true
  return previousVoters.length === 0 && harness.findActiveVoters(voters).every(isVoting)
}

/**
 * Queues the other agents behind one holder and crashes some of the waiters. The dead waiters are
 * not removed from the cluster, yet the survivors must get the lock soon after its release.
 */
function checkQueueProgress(harness: LockHarness, timeout: Millis): void {
  const { world, clients, checks, scenario } = harness
  const random = harness.random.fork('line')
  const [holder, ...waiters] = random.sample(world.live, world.live.length)
  if (holder === undefined || waiters.length < 2) return
  // A session whose renewals were lost in the first phase may expire only now, which would make
  // its agent reacquire the lock.
  world.run(scenario.ttl)
  clients.requestFinalLocks(holder, [QUEUE_LOCK_NAME], QUEUE_HOLD_MS)
  if (world.until(() => clients.hasLock(QUEUE_LOCK_NAME), timeout, 1) === undefined) return
  const releasedAt = world.now + QUEUE_HOLD_MS
  for (const host of waiters) clients.requestFinalLocks(host, [QUEUE_LOCK_NAME])
  world.run(QUEUE_HOLD_MS - 2 * POLL_INTERVAL_MS)
  for (const host of waiters.slice(1)) {
    const isVoter = world.configurations.newest.voters.includes(host.hostId)
    if ((isVoter && !hasSpareVoter(harness)) || random.int(4) === 0) continue
    checks.count('waiters crashed')
    harness.kill(host)
  }

  const allowance = QUEUE_DEADLINE_MS + world.live.length * QUEUE_DEADLINE_PER_AGENT_MS
  const listWaiting = (): readonly string[] => clients.hostsRequesting(QUEUE_LOCK_NAME)
  const isDone = (): boolean => listWaiting().length === 0 || harness.hasViolations
  if (world.until(isDone, releasedAt + allowance - world.now, POLL_INTERVAL_MS) !== undefined)
    return
  // A voter may detect its stale disk only when it receives these requests.
  if (harness.hasLostMajority) return
  const waiting = listWaiting().join(', ')
  checks.reportViolation('progress', 'all', `a free lock is not granted to ${waiting}`)
}

/** Crashes one voter if the others still form a majority, and sometimes a non-voter too. */
function crashMinority(harness: LockHarness): void {
  const { world, random } = harness
  const { voters } = world.configurations.newest
  const nonVoters = world.live.filter(({ hostId }) => !voters.includes(hostId))
  if (hasSpareVoter(harness)) harness.kill(random.pick(harness.findActiveVoters(voters)))
  if (nonVoters.length > 1 && random.int(2) === 0) harness.kill(random.pick(nonVoters))
}

/**
 * Lets every agent acquire every lock and write the value register.
 *
 * @param phaseStart when the liveness phase started
 * @returns false on timeout
 */
function checkAllAgentsServed(harness: LockHarness, phaseStart: Millis, timeout: Millis): boolean {
  const { world, checks, clients, writers, scenario } = harness
  // Requests to the value register may fail while restarted or new voters are in a grace period.
  const isInGracePeriod =
    phaseStart < harness.gracePeriodEnd ||
    world.live.some(({ node }) => node?.locks.isInStartupGrace(world.now) === true)
  const names = Array.from({ length: scenario.load.names }, (_, index) => `lock ${index + 1}`)
  for (const host of world.live) {
    clients.requestFinalLocks(host, names)
    writers.requestFinalWrite(host)
  }
  const listWaiting = (): readonly string[] => [...clients.waiting, ...writers.waiting]
  const isDone = (): boolean => listWaiting().length === 0 || harness.hasViolations
  const isServed = world.until(isDone, timeout, POLL_INTERVAL_MS) !== undefined
  // The majority may be lost if a voter has only now detected that its disk is stale.
  if (harness.hasLostMajority) return isServed
  if (writers.noQuorumCount > 0 && !isInGracePeriod) {
    const violation = 'no quorum is reported, though a majority of the voters responds'
    checks.reportViolation('texts', 'all', violation)
  }
  if (!isServed) checks.reportViolation('stuck', 'all', listWaiting().join(', '))
  return isServed
}

/** Lists locks with a cursor and a prefix of random length. The query must get a response. */
function checkListQuery(harness: LockHarness): void {
  const { world, checks } = harness
  const random = harness.random.fork('list')
  const drawName = (): string => 'x'.repeat(random.pick([0, 1, 255, 256, 5000]))
  const query = {
    kind: 'lock.list',
    query: LIST_QUERY_ID,
    after: drawName(),
    prefix: drawName(),
  } as const
  world.sendCommand(random.pick(world.live), { ...query, most: 10 })
  world.run(LIST_TIMEOUT_MS)
  if (harness.unansweredQueries.has(LIST_QUERY_ID))
    checks.reportViolation('list', 'all', `no response to ${JSON.stringify(query)}`)
}

/** Once nothing of the faults is left, every agent gets a lock without a loss or a word of a missing quorum. */
function checkWarningsEnd(harness: LockHarness, phaseStart: Millis, timeout: Millis): void {
  const { world, checks, clients, scenario } = harness
  const faultsEnd = phaseStart + (scenario.link.lateMax ?? 0) + MAX_BALLOT_TIMEOUT_MS
  world.run(Math.max(0, Math.max(faultsEnd, harness.gracePeriodEnd) - world.now))
  const isInGrace = ({ node }: VirtualLockHost): boolean =>
    node?.locks.isInStartupGrace(world.now) === true
  world.until(() => !world.live.some(isInGrace), timeout, POLL_INTERVAL_MS)
  const requestedAt = world.now
  for (const host of world.live) clients.requestFinalLocks(host, ['last'])
  world.until(() => clients.waiting.length === 0, timeout, POLL_INTERVAL_MS)
  if (harness.hasLostMajority) return
  const warning = harness.lastQuorumWarning
  if (warning !== undefined && warning.at >= requestedAt) {
    const violation = `emits ${warning.kind}, though a majority of the voters responds`
    checks.reportViolation('warnings', warning.by, violation)
  }
  if (clients.waiting.length > 0) checks.reportViolation('stuck', 'all', clients.waiting.join(', '))
}

/** Whether the voters keep their majority if one more crashes. */
function hasSpareVoter(harness: LockHarness): boolean {
  const { voters } = harness.world.configurations.newest
  return harness.findActiveVoters(voters).length > majority(voters.length)
}
