/**
 * Variants of a random lock scenario. Each creates a situation that random faults would almost never
 * produce.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import { MAX_TRACKED_WRITERS } from '../../../../src/locks/lock.ts'
import { CLIENT_STOP_MS } from '../../../../src/locks/timing.ts'
import type { LockFault, LockLoad, LockScenario, LockStep } from '../lock-scenario.ts'

/** The lease for which all scenarios are drawn. `withTtl` adapts them to another. */
export const LOCK_TTL_MS: Millis = 2000

const MANY_WRITERS_COUNT = MAX_TRACKED_WRITERS + 8
/**
 * Faults that apply only to agents with a disk. Ephemeral agents never restart with the same
 * identity.
 */
const FAULTS_REQUIRING_DISK: readonly LockFault['kind'][] = [
  'restart',
  'graceful restart',
  'disk',
  'slow disk',
]

/** Changes the lease, and stretches the load and the faults with it, so that as many leases expire. */
export function withTtl(scenario: LockScenario, ttl: Millis): LockScenario {
  const { load, register, steps, faultPhase } = scenario
  const factor = ttl / scenario.ttl
  const stretch = (action: LockFault): LockFault => {
    if (action.kind === 'lag')
      return { ...action, by: action.by * factor, span: action.span * factor }
    return 'span' in action ? { ...action, span: action.span * factor } : action
  }
  return {
    ...scenario,
    ttl,
    load: { ...load, hold: load.hold * factor, pause: load.pause * factor },
    register: { ...register, pause: register.pause * factor },
    steps: steps.map(({ at, action }) => ({ at: at * factor, action: stretch(action) })),
    faultPhase: faultPhase * factor,
  }
}

/** Makes the cluster lose its ring once or twice, along with all Paxos promises. */
export function withRingLoss(random: Random, scenario: LockScenario): LockScenario {
  const ringLosses = Array.from({ length: random.pick([1, 1, 2]) }, (): LockStep => {
    const durationMs = random.pick([0, 1000, 3 * LOCK_TTL_MS]) * random.between(0.5, 1.5)
    const fault = {
      kind: 'lose ring',
      survivor: random.pick(scenario.agents),
      span: durationMs,
    } as const
    return { at: random.between(0, scenario.faultPhase), action: fault }
  })
  const others = scenario.steps.filter(({ action }) => !FAULTS_REQUIRING_DISK.includes(action.kind))
  return { ...scenario, steps: [...others, ...ringLosses].sort((a, b) => a.at - b.at) }
}

/**
 * Loses every host once, and restores the cluster into a ring whose locks are already in use.
 * Further restores raise the fencing floor amid the other faults.
 */
export function withRestores(random: Random, scenario: LockScenario): LockScenario {
  const { faultPhase } = scenario
  const lostAt = random.between(0.2, 0.6) * faultPhase
  const span = random.between(0.25, 1.5) * LOCK_TTL_MS
  const loss: LockStep = { at: lostAt, action: { kind: 'lose cluster', span } }
  // The first one gives the lost cluster tokens that the new ring cannot reach by counting.
  const latestTimes = [lostAt / 2, ...Array<Millis>(random.int(3)).fill(faultPhase)]
  const raises = latestTimes.map((latest): LockStep => {
    return { at: random.between(0, latest), action: { kind: 'raise floor' } }
  })
  // A new host has no backup of its disk to return to.
  const others = scenario.steps.filter(
    ({ at, action }) => at < lostAt || action.kind !== 'restart' || action.disk !== 'old',
  )
  const steps = [...others, loss, ...raises].sort((a, b) => a.at - b.at)
  return { ...scenario, steps, faultPhase: Math.max(faultPhase, lostAt + span) }
}

/**
 * Suspends one host after another, mostly for longer than a lease, and steps their wall clocks, some
 * so as to hide the suspend. One lock is held for long, so that its holder is among them.
 */
export function withSuspends(random: Random, scenario: LockScenario): LockScenario {
  const { agents } = scenario
  const turnMs = 4 * LOCK_TTL_MS
  const faultPhase = Math.max(scenario.faultPhase, agents.length * turnMs)
  const added = agents.flatMap((name, turn): LockStep[] => {
    const at = turn * turnMs + random.between(0, LOCK_TTL_MS)
    const span = random.pick([0.1, 1, 3, 3]) * LOCK_TTL_MS * random.between(0.5, 1)
    const by = random.pick([-1, 1]) * random.pick([2 * span, 3_600_000])
    const anyTime = random.between(0, faultPhase)
    const stepAt = by === -2 * span ? at + span / 2 : anyTime
    return [
      { at, action: { kind: 'suspend', nodes: [name], span } },
      { at: stepAt, action: { kind: 'wall clock step', nodes: [name], by } },
    ]
  })
  const steps = [...scenario.steps, ...added].sort((a, b) => a.at - b.at)
  return { ...scenario, load: createSingleLockLoad(10 * LOCK_TTL_MS), steps, faultPhase }
}

/**
 * Restarts an agent when only n1 has accepted its first grant, which n2 has promised and n3 has not
 * seen. Only n3 then tells the restarted agent the highest ballot, so it picks the same number
 * again. The voters are partitioned from each other meanwhile, so no other ballot intervenes.
 */
export function withMidBallotRestart(random: Random, scenario: LockScenario): LockScenario {
  const voters = ['n1', 'n2', 'n3']
  const nodes = ['n4']
  // A round trip: one for the session, one to learn the highest ballot, and one for the promises.
  const lagMs = random.between(50, 150)
  const restartAt = 4 * lagMs
  const secondSessionAt = restartAt + CLIENT_STOP_MS
  const partitionMs = secondSessionAt + random.between(0.3, 1.3) * LOCK_TTL_MS
  const cutFrom = (voter: string, at: Millis, until: Millis): LockStep => {
    return { at, action: { kind: 'cut', from: nodes, to: [voter], span: until - at } }
  }
  const steps: LockStep[] = [
    { at: 0, action: { kind: 'cut', from: voters, to: voters, span: partitionMs } },
    { at: 0, action: { kind: 'lag', from: voters, to: nodes, by: lagMs, span: partitionMs } },
    cutFrom('n3', 0, restartAt),
    cutFrom('n2', 2.5 * lagMs, restartAt),
    cutFrom('n1', restartAt, partitionMs),
    { at: restartAt, action: { kind: 'restart', nodes, disk: 'kept' } },
    cutFrom('n2', secondSessionAt + lagMs / 2, secondSessionAt + 2 * lagMs),
  ]
  return {
    ...scenario,
    agents: [...voters, ...nodes],
    voters: 3,
    load: createSingleLockLoad(5 * LOCK_TTL_MS),
    link: {},
    maxWriteLatency: 0,
    clockRates: [],
    steps,
    faultPhase: partitionMs + LOCK_TTL_MS,
  }
}

/** Has more writers than a value register tracks in its change history, and no lock clients. */
export function withManyWriters(scenario: LockScenario): LockScenario {
  const agents = Array.from({ length: MANY_WRITERS_COUNT }, (_, index) => `n${index + 1}`)
  const load = { ...createSingleLockLoad(0), clientsPerAgent: 0, pause: 0 }
  return { ...scenario, agents, load, register: { writers: 1, pause: 5000 } }
}

/**
 * One agent holds its lock throughout, while it is cut off from each voter in turn for longer than
 * the TTL. Every voter sees the lease expire at some point, but never a majority at the same time.
 */
export function withRotatingPartition(random: Random, scenario: LockScenario): LockScenario {
  const holder = random.pick(scenario.agents.slice(3))
  const steps: LockStep[] = []
  const faultPhaseMs = 8 * LOCK_TTL_MS
  let voter = 0
  for (let at = random.between(500, LOCK_TTL_MS); at < faultPhaseMs;) {
    const durationMs = Math.min(random.between(1.1, 1.7) * LOCK_TTL_MS, faultPhaseMs - at)
    const to = [`n${1 + (voter++ % 3)}`]
    steps.push({ at, action: { kind: 'cut', from: [holder], to, span: durationMs } })
    at += durationMs * random.between(0.95, 1.2)
    if (random.int(3) === 0)
      steps.push({ at, action: { kind: 'restart', nodes: to, disk: 'kept' } })
  }
  const load = createSingleLockLoad(10 * LOCK_TTL_MS)
  const link = { ...scenario.link, loss: 0, lateMax: 100 }
  return { ...scenario, voters: 3, load, link, clockRates: [], steps, faultPhase: faultPhaseMs }
}

/**
 * Like `withRotatingPartition`, but every second partition affects the same voter, whose replies
 * reach the waiters one period late. The waiters conclude that the lease has expired on a majority,
 * and make the voters revoke the holder's session one after the other.
 */
export function withDelayedReplies(random: Random, scenario: LockScenario): LockScenario {
  const voters = ['n1', 'n2', 'n3']
  const periodMs = random.between(2.5, 3.5) * LOCK_TTL_MS
  const pause = LOCK_TTL_MS / 2
  const cuts = ['n1', 'n2', 'n1', 'n3'].map((voter, index): LockStep => {
    const fault = { kind: 'cut', from: ['n4'], to: [voter], span: periodMs - pause } as const
    return { at: LOCK_TTL_MS + index * periodMs, action: fault }
  })
  const faultPhaseMs = LOCK_TTL_MS + cuts.length * periodMs
  const steps: LockStep[] = [
    // Only n4 can take the lock at first.
    { at: 0, action: { kind: 'cut', from: voters, to: voters, span: pause } },
    {
      at: LOCK_TTL_MS,
      action: {
        kind: 'lag',
        from: ['n1'],
        to: ['n2', 'n3'],
        by: periodMs,
        span: faultPhaseMs - LOCK_TTL_MS,
      },
    },
    ...cuts,
  ]
  const load = createSingleLockLoad(20 * LOCK_TTL_MS)
  const link = { ...scenario.link, loss: 0, lateMax: 100 }
  return {
    ...scenario,
    agents: [...voters, 'n4'],
    voters: 3,
    load,
    link,
    clockRates: [],
    steps,
    // Frames stay in order, so the last delayed one holds up its link for another period.
    faultPhase: faultPhaseMs + periodMs,
  }
}

/** One client per agent, all of which compete for one lock. */
function createSingleLockLoad(hold: Millis): LockLoad {
  return { clientsPerAgent: 1, names: 1, uniqueNameShare: 0, hold, pause: 20, cancelledShare: 0 }
}
