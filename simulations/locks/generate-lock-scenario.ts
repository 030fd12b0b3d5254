/**
 * Generates a random lock scenario from a seed. Each scenario enables only some kinds of faults,
 * because some bugs need many faults of one kind and few of the others.
 *
 * `lock-scenario.ts` describes the fields and the fault kinds. The labels passed to `fork`
 * determine the random streams, so changing one changes the scenario of every seed.
 */
import type { Millis } from '../../src/base/machine.js'
import { Random } from '../../src/base/random.js'
import { MAX_TRACKED_WRITERS } from '../../src/cluster/locks/lock.js'
import { CLIENT_STOP_MS } from '../../src/cluster/locks/timing.js'
import type { LockFault, LockScenario, LockStep, ValueLoad } from './lock-scenario.js'

const FAULT_KINDS = [
  'restart',
  'restart',
  'stall',
  'graceful restart',
  'new generation',
  'disk',
  'slow disk',
  'cut',
  'cut',
  'partition',
  'lag',
  'duplicate',
  'slow',
  'reconfigure',
  'reconfigure',
] as const

/** 'sever' cuts the same agent off again and again. All other kinds are those of `LockFault`. */
type FaultKind = (typeof FAULT_KINDS)[number] | 'sever'

interface FaultProfile {
  readonly kinds: readonly FaultKind[]
  /** Candidates for the longest time that a lock is held. */
  readonly hold: readonly Millis[]
  /** Candidates for the longest pause between two requests. */
  readonly pause: readonly Millis[]
  /** Candidates for the mean time between two steps. */
  readonly meanStepIntervals: readonly Millis[]
}

const LOCK_TTL_MS: Millis = 2000
const MAX_AGENTS = 7
/** Clients count as busy if one cycle of holding a lock and pausing is shorter than this. */
const BUSY_CYCLE_MS: Millis = 250

const ALL_FAULTS_PROFILE: FaultProfile = {
  kinds: FAULT_KINDS,
  hold: [20, 100, 1000, 5000],
  pause: [20, 200, 2000],
  meanStepIntervals: [200, 800, 3000],
}
/**
 * Makes leases expire, or nearly expire: one agent intermittently loses contact with some voters.
 */
const LEASE_EXPIRY_PROFILE: FaultProfile = {
  kinds: ['sever', 'sever', 'sever', 'sever', 'restart', 'stall', 'slow disk'],
  hold: [5000, 20_000],
  pause: [20],
  meanStepIntervals: [300, 700],
}
/** Makes leases expire while the voters are being reconfigured. */
const RECONFIGURATION_PROFILE: FaultProfile = {
  kinds: ['sever', 'sever', 'reconfigure', 'reconfigure', 'restart', 'cut'],
  hold: [200, 5000],
  pause: [20, 200],
  meanStepIntervals: [300, 700],
}

/** Seeds with this modulus and remainder also run writers of a value register. */
const VALUE_SEED_MODULUS = 8
const VALUE_SEED_REMAINDER = 4
/** In these seeds, most crashed agents have their locks released by the release-on-exit helper. */
const EXIT_RELEASE_SEED_MODULUS = 8
const EXIT_RELEASE_SEED_REMAINDER = 5
/** In these seeds, the agents are ephemeral and lose their ring. */
const RING_LOSS_SEED_MODULUS = 16
const RING_LOSS_SEED_REMAINDER = 7
/** In these seeds, an agent restarts in the middle of its first ballot. */
const MID_BALLOT_RESTART_SEED_MODULUS = 32
const MID_BALLOT_RESTART_SEED_REMAINDER = 27
/**
 * In these seeds, one voter's replies are delayed so long that waiters consider a live holder's
 * lease expired.
 */
const DELAYED_REPLIES_SEED_MODULUS = 64
const DELAYED_REPLIES_SEED_REMAINDER = 43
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
const NO_VALUE_LOAD: ValueLoad = { writers: 0, pause: 0 }
/**
 * These seeds have more writers than a value register tracks in its change history, and no lock
 * clients.
 */
const MANY_WRITERS_SEED_MODULUS = VALUE_SEED_MODULUS * 32
const MANY_WRITERS_COUNT = MAX_TRACKED_WRITERS + 8

export function generateLockScenario(seed: number): LockScenario {
  const random = Random.from(seed).fork('lock scenario')
  const profile = random.pick([ALL_FAULTS_PROFILE, LEASE_EXPIRY_PROFILE, RECONFIGURATION_PROFILE])
  const count = random.pick([2, 3, 3, 3, 4, 4, 5, MAX_AGENTS])
  const agents = Array.from({ length: count }, (_, index) => `n${index + 1}`)
  const load = generateLoad(random.fork('load'), profile)
  // Busy clients get a shorter run: it has as many operations as a long one and takes as long to
  // simulate.
  const faultPhaseMs = random.between(4, 14) * (load.hold + load.pause < BUSY_CYCLE_MS ? 200 : 1000)
  const rareCase = random.int(12)
  const hasValueWriters = seed % VALUE_SEED_MODULUS === VALUE_SEED_REMAINDER
  const scenario: LockScenario = {
    name: `locks-${seed}`,
    agents,
    voters: random.pick([1, 3, 3, 3, 5].filter((voterCount) => voterCount <= count)),
    load: hasValueWriters ? { ...load, clientsPerAgent: 1 } : load,
    register: hasValueWriters ? generateValueLoad(random.fork('texts')) : NO_VALUE_LOAD,
    ttl: LOCK_TTL_MS,
    ...generateNetwork(random.fork('network')),
    maxWriteLatency: random.pick([0, 0, 5, 50, 300]),
    maxConfigurationDelay: random.pick([20, 500, 3000]),
    releaseOnExitShare: seed % EXIT_RELEASE_SEED_MODULUS === EXIT_RELEASE_SEED_REMAINDER ? 0.8 : 0,
    clockRates: generateClockRates(random.fork('clocks'), count, rareCase === 0),
    steps: generateSteps(random.fork('steps'), profile, agents, faultPhaseMs, rareCase),
    faultPhase: faultPhaseMs,
  }
  if (seed % MANY_WRITERS_SEED_MODULUS === VALUE_SEED_REMAINDER) return withManyWriters(scenario)
  if (seed % RING_LOSS_SEED_MODULUS === RING_LOSS_SEED_REMAINDER)
    return withRingLoss(random.fork('end'), scenario)
  if (seed % MID_BALLOT_RESTART_SEED_MODULUS === MID_BALLOT_RESTART_SEED_REMAINDER)
    return withMidBallotRestart(random.fork('cut short'), scenario)
  if (seed % DELAYED_REPLIES_SEED_MODULUS === DELAYED_REPLIES_SEED_REMAINDER)
    return withDelayedReplies(random.fork('belated'), scenario)
  const rotationRandom = random.fork('turns')
  return profile === LEASE_EXPIRY_PROFILE && count > 3 && rotationRandom.int(2) === 0
    ? withRotatingPartition(rotationRandom, scenario)
    : scenario
}

/** Makes the cluster lose its ring once or twice, along with all Paxos promises. */
function withRingLoss(random: Random, scenario: LockScenario): LockScenario {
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
 * Restarts an agent when only one voter has received the last message of its first ballot. The
 * voters are partitioned from each other until the restarted agent has sent its request, so no
 * other ballot intervenes, and the agent picks the same ballot number before and after the restart.
 */
function withMidBallotRestart(random: Random, scenario: LockScenario): LockScenario {
  const voters = ['n1', 'n2', 'n3']
  const nodes = ['n4']
  const lagMs = random.between(50, 150)
  const cutAt = random.between(0.5, 2.5) * lagMs
  const durationMs = random.between(1, 2) * lagMs
  const partitionMs = cutAt + durationMs + CLIENT_STOP_MS + random.between(0, LOCK_TTL_MS)
  const steps: LockStep[] = [
    { at: 0, action: { kind: 'cut', from: voters, to: voters, span: partitionMs } },
    {
      at: 0,
      action: { kind: 'lag', from: voters, to: nodes, by: lagMs, span: cutAt + durationMs },
    },
    {
      at: cutAt,
      action: { kind: 'cut', from: nodes, to: random.sample(voters, 2), span: durationMs },
    },
    { at: cutAt + durationMs, action: { kind: 'restart', nodes, disk: 'kept' } },
  ]
  const load = {
    clientsPerAgent: 1,
    names: 1,
    uniqueNameShare: 0,
    hold: 5 * LOCK_TTL_MS,
    pause: 20,
    cancelledShare: 0,
  }
  const agents = [...voters, ...nodes]
  return {
    ...scenario,
    agents,
    voters: 3,
    load,
    clockRates: [],
    steps,
    faultPhase: partitionMs + LOCK_TTL_MS,
  }
}

function withManyWriters(scenario: LockScenario): LockScenario {
  const agents = Array.from({ length: MANY_WRITERS_COUNT }, (_, index) => `n${index + 1}`)
  const load = {
    clientsPerAgent: 0,
    names: 1,
    uniqueNameShare: 0,
    hold: 0,
    pause: 0,
    cancelledShare: 0,
  }
  return { ...scenario, agents, load, register: { writers: 1, pause: 5000 } }
}

/**
 * One agent holds its lock throughout, while it is cut off from each voter in turn for longer than
 * the TTL. Every voter sees the lease expire at some point, but never a majority at the same time.
 */
function withRotatingPartition(random: Random, scenario: LockScenario): LockScenario {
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
  const load = {
    clientsPerAgent: 1,
    names: 1,
    uniqueNameShare: 0,
    hold: 10 * LOCK_TTL_MS,
    pause: 20,
    cancelledShare: 0,
  }
  const link = { ...scenario.link, loss: 0, lateMax: 100 }
  return { ...scenario, voters: 3, load, link, clockRates: [], steps, faultPhase: faultPhaseMs }
}

/**
 * Like `withRotatingPartition`, but every second partition affects the same voter, whose replies
 * reach the waiters one period late. The waiters conclude that the lease has expired on a majority,
 * and make the voters revoke the holder's session one after the other.
 */
function withDelayedReplies(random: Random, scenario: LockScenario): LockScenario {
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
  const load = {
    clientsPerAgent: 1,
    names: 1,
    uniqueNameShare: 0,
    hold: 20 * LOCK_TTL_MS,
    pause: 20,
    cancelledShare: 0,
  }
  const link = { ...scenario.link, loss: 0, lateMax: 100 }
  return {
    ...scenario,
    agents: [...voters, 'n4'],
    voters: 3,
    load,
    link,
    clockRates: [],
    steps,
    faultPhase: faultPhaseMs,
  }
}

function generateLoad(random: Random, { hold, pause }: FaultProfile): LockScenario['load'] {
  return {
    clientsPerAgent: random.pick([1, 1, 2, 3]),
    names: random.pick([1, 1, 2, 4]),
    uniqueNameShare: random.pick([0, 0, 0.3]),
    hold: random.pick(hold),
    pause: random.pick(pause),
    cancelledShare: random.pick([0, 0, 0.3, 0.8]),
  }
}

function generateValueLoad(random: Random): ValueLoad {
  return { writers: random.pick([1, 1, 2]), pause: random.pick([5, 50, 500]) }
}

function generateNetwork(random: Random): Pick<LockScenario, 'link' | 'usesDatagrams'> {
  const delay = random.pick([
    { kind: 'uniform', from: 0.2, to: 0.8 },
    { kind: 'uniform', from: 1, to: 40 },
    { kind: 'exponential', from: 0.2, mean: 20 },
    { kind: 'lognormal', median: 2, sigma: 1.5 },
  ] as const)
  const late = random.pick([0, 0.02, 0.2])
  return {
    link: {
      delay,
      loss: random.pick([0, 0.02, 0.2]),
      repeated: random.pick([0, 0.1]),
      late,
      lateMax: random.pick([100, 3000, 15_000]),
    },
    usesDatagrams: random.int(2) === 0,
  }
}

/** Generates clock rates, either within the drift that locks tolerate or far beyond it. */
function generateClockRates(random: Random, count: number, exceedsMaxDrift: boolean): number[] {
  const drift = exceedsMaxDrift ? 0.3 : random.pick([0, 0, 0.0099])
  if (drift === 0) return []
  return Array.from({ length: count }, () => 1 + random.pick([-drift, 0, drift]))
}

function generateSteps(
  random: Random,
  { kinds, meanStepIntervals }: FaultProfile,
  agents: readonly string[],
  faultPhaseMs: Millis,
  rareCase: number,
): LockStep[] {
  const enabled = kinds.filter(() => random.int(2) === 0)
  const mean = random.pick(meanStepIntervals)
  const victim = random.pick(agents)
  const steps: LockStep[] = []
  for (let at = random.between(0, 2000); at < faultPhaseMs; at += random.between(0, 2 * mean)) {
    if (enabled.length === 0) break
    const kind = random.pick(enabled)
    const remainingMs = faultPhaseMs - at
    const fault =
      kind === 'sever'
        ? createOneWayPartition(random, victim, agents, remainingMs)
        : generateFault(random, kind, agents, remainingMs)
    steps.push({ at, action: fault })
  }
  const extra =
    rareCase === 1
      ? createStaleDiskRestart(random, agents)
      : rareCase === 2
        ? createMajorityLoss(random, agents)
        : undefined
  if (extra === undefined) return steps
  const at = random.between(faultPhaseMs / 4, faultPhaseMs)
  return [...steps, { at, action: extra }].sort((a, b) => a.at - b.at)
}

/**
 * Restarts one agent with a stale disk. The voters will probably detect that, but not necessarily
 * in time.
 */
function createStaleDiskRestart(random: Random, agents: readonly string[]): LockFault {
  return { kind: 'restart', nodes: [random.pick(agents)], disk: 'old' }
}

function createMajorityLoss(random: Random, agents: readonly string[]): LockFault {
  return { kind: 'force voters', nodes: random.sample(agents, random.pick([1, 3, 5])) }
}

/** Cuts one agent off from some others, in one direction. */
function createOneWayPartition(
  random: Random,
  victim: string,
  agents: readonly string[],
  remainingMs: Millis,
): LockFault {
  const durationMs = Math.min(remainingMs, random.between(0.2, 2) * LOCK_TTL_MS)
  const others = agents.filter((name) => name !== victim)
  const some = random.sample(others, random.int(others.length) + 1)
  return random.int(3) > 0
    ? { kind: 'cut', from: [victim], to: some, span: durationMs }
    : { kind: 'cut', from: some, to: [victim], span: durationMs }
}

function generateFault(
  random: Random,
  kind: Exclude<FaultKind, 'sever'>,
  agents: readonly string[],
  remainingMs: Millis,
): LockFault {
  const durationMs = Math.min(
    remainingMs,
    random.pick([50, 600, LOCK_TTL_MS, 2.5 * LOCK_TTL_MS]) * random.between(0.5, 1.5),
  )
  const nodes = random.sample(agents, agents.length === 2 ? 1 : random.pick([1, 1, 1, 2]))
  const others = agents.filter((name) => !nodes.includes(name))
  switch (kind) {
    case 'restart':
      return { kind, nodes, disk: 'kept' }
    case 'stall':
    case 'graceful restart':
      return { kind, nodes, span: durationMs }
    case 'new generation':
      return { kind, nodes }
    case 'disk':
      return { kind, nodes, storing: random.pick(['fails', 'hangs']), span: durationMs }
    case 'slow disk':
      return { kind, nodes, maxLatency: random.pick([50, 1000]), span: durationMs }
    case 'cut':
      return random.int(2) === 0
        ? { kind, from: nodes, to: random.sample(others, others.length), span: durationMs }
        : {
            kind,
            from: random.sample(others, random.int(others.length) + 1),
            to: nodes,
            span: durationMs,
          }
    case 'partition':
      return {
        kind,
        sides: [random.sample(agents, random.int(agents.length) + 1)],
        span: durationMs,
      }
    case 'lag':
      return { kind, from: nodes, to: others, by: random.pick([30, 400]), span: durationMs }
    case 'duplicate':
      return { kind, nodes, share: 0.3, late: random.pick([50, 3000]), span: durationMs }
    case 'slow':
      return { kind, nodes, perInput: random.pick([1, 10]), span: durationMs }
    case 'reconfigure':
      return { kind, nodes: random.sample(agents, random.pick([1, 3, 3, 5])) }
  }
}
