/**
 * Generates a random lock scenario from a seed. Each scenario enables only some kinds of faults,
 * because some bugs need many faults of one kind and few of the others.
 *
 * `lock-scenario.ts` describes the fields and the fault kinds. The labels passed to `fork`
 * determine the random streams, so changing one changes the scenario of every seed.
 */
import { AGENT_LOCK_TTL_MS } from '../../../../src/cluster/lock-durations.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import { Random } from '../../../../src/base/random.ts'
import { drawLongSpans } from '../../long-spans.ts'
import type { LockFault, LockScenario, LockStep, ValueLoad } from '../lock-scenario.ts'
import {
  LOCK_TTL_MS,
  withDelayedReplies,
  withManyWriters,
  withMidBallotRestart,
  withRestores,
  withRingLoss,
  withRotatingPartition,
  withSuspends,
  withTtl,
} from './lock-scenario-variants.ts'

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

/** The seeds that have each feature, by their remainder. */
const SEED_CLASSES = {
  /** Writers of a value register run too. */
  valueWriters: { modulus: 8, remainder: 4 },
  /** A subset of `valueWriters`. */
  manyWriters: { modulus: 256, remainder: 4 },
  /** The release-on-exit helper releases the locks of most crashed agents. */
  releaseOnExit: { modulus: 8, remainder: 5 },
  ringLoss: { modulus: 16, remainder: 7 },
  restores: { modulus: 16, remainder: 14 },
  suspends: { modulus: 16, remainder: 2 },
  midBallotRestart: { modulus: 32, remainder: 27 },
  delayedReplies: { modulus: 64, remainder: 43 },
} as const

/** Faults that void some of the guarantees of locks. A scenario has at most one. */
const RARE_FAULTS = ['excessive drift', 'stale disk', 'majority loss'] as const
/** Each of them occurs in one in this many scenarios. */
const RARE_FAULT_ONE_IN = 12
type RareFault = (typeof RARE_FAULTS)[number] | 'none'

const NO_VALUE_LOAD: ValueLoad = { writers: 0, pause: 0 }

const LONG_SPANS_ONE_IN = 8
/** The fraction of scenarios with an agent's default lease. The others have the shortest one. */
const DEFAULT_TTL_SHARE = 0.55

export function generateLockScenario(seed: number): LockScenario {
  const scaled = generateFaultPhase(seed)
  const usesDefaults = Random.from(seed).fork('defaults').between(0, 1) < DEFAULT_TTL_SHARE
  const scenario = usesDefaults ? withTtl(scaled, AGENT_LOCK_TTL_MS) : scaled
  const random = Random.from(seed).fork('long spans')
  if (random.int(LONG_SPANS_ONE_IN) > 0) return scenario
  return { ...scenario, longSpans: drawLongSpans(random, scenario.agents) }
}

function generateFaultPhase(seed: number): LockScenario {
  const random = Random.from(seed).fork('lock scenario')
  const profile = random.pick([ALL_FAULTS_PROFILE, LEASE_EXPIRY_PROFILE, RECONFIGURATION_PROFILE])
  const count = random.pick([2, 3, 3, 3, 4, 4, 5, MAX_AGENTS])
  const agents = Array.from({ length: count }, (_, index) => `n${index + 1}`)
  const load = generateLoad(random.fork('load'), profile)
  // Busy clients get a shorter run: it has as many operations as a long one and takes as long to
  // simulate.
  const faultPhaseMs = random.between(4, 14) * (load.hold + load.pause < BUSY_CYCLE_MS ? 200 : 1000)
  const rareFault = RARE_FAULTS[random.int(RARE_FAULT_ONE_IN)] ?? 'none'
  const hasValueWriters = isInClass(seed, 'valueWriters')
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
    releaseOnExitShare: isInClass(seed, 'releaseOnExit') ? 0.8 : 0,
    clockRates: generateClockRates(random.fork('clocks'), count, rareFault === 'excessive drift'),
    steps: generateSteps(random.fork('steps'), profile, agents, faultPhaseMs, rareFault),
    faultPhase: faultPhaseMs,
  }
  if (isInClass(seed, 'manyWriters')) return withManyWriters(scenario)
  if (isInClass(seed, 'ringLoss')) return withRingLoss(random.fork('end'), scenario)
  if (isInClass(seed, 'restores')) return withRestores(random.fork('restores'), scenario)
  if (isInClass(seed, 'suspends')) return withSuspends(random.fork('suspends'), scenario)
  if (isInClass(seed, 'midBallotRestart'))
    return withMidBallotRestart(random.fork('cut short'), scenario)
  if (isInClass(seed, 'delayedReplies')) return withDelayedReplies(random.fork('belated'), scenario)
  const rotationRandom = random.fork('turns')
  return profile === LEASE_EXPIRY_PROFILE && count > 3 && rotationRandom.int(2) === 0
    ? withRotatingPartition(rotationRandom, scenario)
    : scenario
}

function isInClass(seed: number, name: keyof typeof SEED_CLASSES): boolean {
  const { modulus, remainder } = SEED_CLASSES[name]
  return seed % modulus === remainder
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
  rareFault: RareFault,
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
  if (rareFault !== 'stale disk' && rareFault !== 'majority loss') return steps
  const extra =
    rareFault === 'stale disk'
      ? createStaleDiskRestart(random, agents)
      : createMajorityLoss(random, agents)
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
