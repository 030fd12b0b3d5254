/**
 * Draws a gossip scenario from a seed. Each enables only some kinds of faults, because many bugs
 * need a lot of one kind and little of the others (swarm testing; Groce et al., ISSTA 2012). Over
 * half have the default settings. Those of the others are scaled, so that tombstones expire within a run.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { Random } from '../../../../src/base/random.ts'
import type { ProtocolSettings } from '../../../../src/gossip/protocol-settings.ts'
import type { Profile } from '../../../../src/gossip/settings.ts'
import type { Delay } from '../../../engine/delay.ts'
import type { FaultStep } from '../../../engine/fault.ts'
import type { LinkOverride } from '../../../engine/links.ts'
import { drawOutage, type OutageChoices } from '../../outage.ts'
import type { PlannedNode, Scenario } from '../../../engine/scenario.ts'
import { addChurn } from './draw-churn.ts'
import { addDatagramLimit } from './draw-datagram-limit.ts'
import { makeDnsDeployment } from './draw-dns.ts'
import { makeLasting } from './draw-lasting.ts'
import { planLongSpans } from './draw-long-spans.ts'
import { planOutage } from './draw-outage.ts'
import { makeTimed } from './draw-timed.ts'
import { drawRefusals } from './draw-refusals.ts'
import { FAULT_KINDS, drawFault, type FaultDrawState, type FaultKind } from './draw-fault.ts'

/** Mostly small clusters, because these have more special cases and show most bugs. */
const CLUSTER_SIZES = [1, 2, 2, 3, 3, 3, 4, 4, 5, 5, 6, 6, 7, 8, 8, 10, 12]
const LARGE_CLUSTERS = { share: 0.02, from: 16, to: 32 }

/** Most runs converge far sooner, but many dead members are detected one after another. */
const CONVERGENCE_TIMEOUT_MS: Record<Profile, Millis> = {
  lan: 180_000,
  calm: 180_000,
  wan: 300_000,
}

/** The time after which the sides of a partition have found each other again. */
const PARTITION_RECOVERY_MS: Millis = 45_000

const IDLE_STEPS_PER_SECOND = 5
/**
 * The fraction of one shared core that all idle agents use together. On the worst links they need
 * more than twice that, because a failed probe costs about 14 more steps. Large clusters always get
 * the smallest fraction, because they need the headroom when many members die.
 */
const IDLE_CPU_SHARES = [0.2, 0.4, 0.4]

/** The first hosts are seeds, and so must be running at the end. */
const SEED_COUNT = 4

/** The fraction of scenarios that have gossip-only members. */
const CHURN_SHARE = 0.4
/** The fractions of scenarios whose nodes and faults `makeTimed` and `makeDnsDeployment` replace. */
const TIMED_SHARE = 0.12
const DNS_SHARE = 0.06
/** The fraction of the remaining scenarios whose links lose large datagrams. */
const DATAGRAM_LIMIT_SHARE = 0.15

/** The fraction of the scenarios with the default profile that change no setting. */
const DEFAULT_SETTINGS_SHARE = 0.85

/** Every seed that is a multiple of this has an outage in place of other faults. */
const SEEDS_PER_OUTAGE = 10
/** `makeLasting` replaces the nodes and faults of every seed that ends in this digit. */
const LASTING_DIGIT = 4
/** Every seed that ends in this digit has long spans in place of other faults. */
const LONG_SPANS_DIGIT = 3

export function findOutage(seed: number): OutageChoices | undefined {
  const position = seed / SEEDS_PER_OUTAGE
  return Number.isInteger(position) && position > 0 ? drawOutage(position - 1) : undefined
}

export function drawScenario(seed: number): Scenario {
  const scenario = drawWithScaledSettings(seed)
  const { profile } = scenario.settings
  const mayUseDefaults = profile === 'lan' && findOutage(seed)?.outlasts !== 'tombstones'
  const isDrawn = Random.from(seed).fork('defaults').between(0, 1) < DEFAULT_SETTINGS_SHARE
  return mayUseDefaults && isDrawn ? { ...scenario, settings: { profile } } : scenario
}

function drawWithScaledSettings(seed: number): Scenario {
  const random = Random.from(seed).fork('scenario')
  const profile = random.pick(['lan', 'lan', 'lan', 'lan', 'calm', 'wan'] as const)
  const nodes = drawNodes(random.fork('nodes'))
  const faultPhase = Math.round(random.between(25_000, 80_000))
  const steps = drawSteps(random.fork('steps'), nodes, faultPhase)
  const names = nodes.map(({ name }) => name)
  const refusals = drawRefusals(random.fork('refusals'), names, steps, faultPhase)
  const scenario = {
    name: `swarm-${seed}`,
    nodes,
    links: drawLinks(random.fork('links'), nodes),
    settings: { profile, ...drawSettings(random.fork('settings')) },
    steps: [...steps, ...refusals],
    faultPhase: faultPhase + 1000,
    recoveryPhase: CONVERGENCE_TIMEOUT_MS[profile],
  }
  const outage = findOutage(seed)
  if (outage !== undefined) {
    const plan = planOutage(random.fork('outage'), outage, scenario.settings)
    return { ...scenario, ...plan, links: drawLinks(random.fork('links'), plan.nodes) }
  }
  if (seed % 10 === LASTING_DIGIT) return makeLasting(random.fork('lasting'), scenario)
  if (seed % 10 === LONG_SPANS_DIGIT) {
    const plan = planLongSpans(random.fork('long spans'), scenario.settings)
    return { ...scenario, ...plan, links: drawLinks(random.fork('links'), plan.nodes) }
  }
  const theme = random.fork('theme')
  const drawn = theme.between(0, 1)
  if (drawn < TIMED_SHARE) return makeTimed(theme, scenario)
  if (drawn < TIMED_SHARE + DNS_SHARE) return makeDnsDeployment(theme, scenario)
  const churn = random.fork('churn')
  const hasChurn = churn.between(0, 1) < CHURN_SHARE
  const general = hasChurn ? addChurn(churn, scenario, SEED_COUNT, faultPhase) : scenario
  const limit = random.fork('limit')
  return limit.between(0, 1) < DATAGRAM_LIMIT_SHARE ? addDatagramLimit(limit, general) : general
}

function drawNodes(random: Random): PlannedNode[] {
  const large = random.between(0, 1) < LARGE_CLUSTERS.share
  const size = large
    ? LARGE_CLUSTERS.from + random.int(LARGE_CLUSTERS.to - LARGE_CLUSTERS.from)
    : random.pick(CLUSTER_SIZES)
  const datacenters = random.pick([1, 1, 1, 2, 3])
  const racks = random.pick([1, 2, 3])
  const spread = random.pick([0, 500, 8000])
  return Array.from({ length: size }, (_, index) => ({
    name: `n${index + 1}`,
    dc: `dc${1 + (index % datacenters)}`,
    rack: `rack${1 + random.int(racks)}`,
    startAt: Math.round(random.between(0, spread)),
  }))
}

function drawLinks(random: Random, nodes: readonly PlannedNode[]): LinkOverride[] {
  const delay = random.pick<Delay | null>([
    null,
    null,
    { kind: 'constant', of: 1 },
    { kind: 'exponential', from: 0.2, mean: 3 },
    { kind: 'lognormal', median: 1, sigma: 1 },
  ])
  const base = {
    ...(delay === null ? {} : { delay }),
    loss: random.pick([0, 0, 0.01, 0.05]),
    repeated: random.pick([0, 0, 0.05, 0.2]),
    late: random.pick([0, 0, 0.05]),
    lateMax: random.pick([100, 1000]),
  }
  const datacenters = [...new Set(nodes.map(({ dc }) => dc))]
  const interDatacenterLinks = datacenters.flatMap((one, i) =>
    datacenters.slice(i + 1).map((other): LinkOverride => {
      const link = {
        delay: { kind: 'lognormal', median: random.pick([5, 20]), sigma: 0.2 },
      } as const
      return { between: [one, other], link }
    }),
  )
  return [{ link: base }, ...interDatacenterLinks]
}

function drawSettings(random: Random): Partial<ProtocolSettings> {
  return {
    minTombstoneAge: Math.round(random.between(6000, 25_000)),
    inlineMetadataBytes: random.pick([256, 256, 16]),
    gossipFanout: random.pick([3, 3, 1]),
    retransmitFactor: random.pick([4, 4, 1]),
    syncDelay: random.pick([1000, 1000, 200]),
    bandwidth: random.pick([65536, 65536, 8192]),
    indirectProbes: random.pick([3, 3, 1]),
  }
}

function drawSteps(random: Random, nodes: readonly PlannedNode[], faultPhase: Millis): FaultStep[] {
  const enabled = removeIncompatibleKinds(FAULT_KINDS.filter(() => random.int(3) === 0))
  const state: FaultDrawState = {
    lastGenerationAt: new Map(nodes.map(({ name, startAt }) => [name, startAt ?? 0])),
    names: nodes.map(({ name }) => name),
    datacenters: [...new Set(nodes.map(({ dc }) => dc))],
    down: new Set(),
    banned: new Set(),
  }
  const steps: FaultStep[] = []
  const meanInterval = random.pick([1000, 3000, 8000])
  for (
    let at = random.between(2000, 10_000);
    at < faultPhase;
    at += random.between(0, 2 * meanInterval)
  ) {
    if (enabled.length === 0) break
    const fault = drawFault(random, random.pick(enabled), state, { now: at, end: faultPhase })
    if (fault !== undefined) steps.push({ at: Math.round(at), fault })
  }
  return [
    ...steps,
    ...(enabled.includes('cpu contention') ? [drawSharedCore(random, state, faultPhase)] : []),
    ...restartSeeds(state, faultPhase + 100, enabled.includes('disk')),
    ...drawFinalCrash(random, state, faultPhase + PARTITION_RECOVERY_MS),
  ]
}

/** From this time on, all nodes share one core, of which an idle cluster needs only a fraction. */
function drawSharedCore(random: Random, { names }: FaultDrawState, at: Millis): FaultStep {
  const drawn = random.pick(IDLE_CPU_SHARES)
  const share = names.length < LARGE_CLUSTERS.from ? drawn : 0.2
  const step = (1000 * share) / (IDLE_STEPS_PER_SECOND * names.length)
  return { at, fault: { kind: 'cpu contention', nodes: names, cores: 1, step } }
}

/** Once the cluster has healed, some processes or machines crash permanently. */
function drawFinalCrash(random: Random, { names }: FaultDrawState, at: Millis): FaultStep[] {
  if (names.length < 2 || random.int(2) === 0) return []
  const count = random.pick([1, 1, 1, 2, Math.ceil(names.length / 3), names.length - 1])
  const nodes = random.sample(names, Math.min(count, names.length - 1))
  const kind = random.pick(['crash', 'outage'] as const)
  return [{ at: Math.round(at), fault: { kind, nodes } }]
}

/** Excludes clock jumps if stale disks are enabled: with both, a node could reuse a generation. */
function removeIncompatibleKinds(enabled: readonly FaultKind[]): FaultKind[] {
  return enabled.filter((kind) => kind !== 'clock jump' || !enabled.includes('old disk'))
}

/**
 * Starts the seeds that are down, and gives banned seeds a new identity.
 *
 * @param restartAll whether to restart the running seeds too, because a node whose disk failed
 *   stays silent
 */
function restartSeeds(
  { names, banned }: FaultDrawState,
  at: Millis,
  restartAll: boolean,
): FaultStep[] {
  const seeds = names.slice(0, SEED_COUNT)
  const lost = seeds.filter((name) => banned.has(name))
  const kept = seeds.filter((name) => !banned.has(name))
  const restart = (nodes: readonly string[], disk: 'kept' | 'lost'): FaultStep[] =>
    nodes.length === 0 ? [] : [{ at, fault: { kind: 'restart', nodes, disk } }]
  if (restartAll || kept.length === 0) return [...restart(lost, 'lost'), ...restart(kept, 'kept')]
  return [...restart(lost, 'lost'), { at, fault: { kind: 'start', nodes: kept } }]
}
