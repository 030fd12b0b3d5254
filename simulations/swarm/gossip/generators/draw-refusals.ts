/**
 * Draws faults in which connections are refused, as they are after a process exits: supervised
 * restarts, firewalls, and proxy restarts. A third of the seeds have these in addition to other
 * faults.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import type { Fault, FaultStep } from '../../../engine/fault.ts'
import { getFaultDuration } from '../../../engine/scenario.ts'

const REFUSAL_KINDS = [
  /** Processes crash, and their supervisor starts them again. */
  'supervisor',
  /**
   * New connections to the nodes are refused, and datagrams to them dropped; open connections stay.
   */
  'firewall',
  /**
   * The proxy in front of the nodes restarts: connections to them break, and new ones are refused.
   * Datagrams pass.
   */
  'proxy',
  /** The proxy for one node's outgoing traffic restarts. Other nodes can still reach that node. */
  'sidecar',
] as const

type RefusalKind = (typeof REFUSAL_KINDS)[number]

/** Some of these are shorter than the `crashTimeout` setting. */
const REFUSAL_DURATIONS_MS = [50, 300, 700, 1500, 4000]

/**
 * Faults that must not overlap with a proxy refusing connections. Only direct and relayed probes
 * then show that a process is alive, and these faults delay or drop them.
 */
const PROBE_DISRUPTING_KINDS: readonly Fault['kind'][] = [
  'lossy',
  'link',
  'cut',
  'flipflop',
  'partition',
  'slow',
  'cpu contention',
  'stall',
  'intermittent stall',
]

/** The time after which a fault has no further effect. */
const RECOVERY_MS: Millis = 2000

/**
 * @param others the other faults of the run
 * @param end no fault starts after this time
 */
export function drawRefusals(
  random: Random,
  names: readonly string[],
  others: readonly FaultStep[],
  end: Millis,
): FaultStep[] {
  if (random.int(3) > 0 || names.length < 2) return []
  // Combined with supervised restarts, a stale disk could make a node reuse a generation.
  const hasStaleDisk = others.some(({ fault }) => fault.kind === 'restart' && fault.disk === 'old')
  const steps: FaultStep[] = []
  const meanInterval = random.pick([2000, 8000])
  for (
    let at = random.between(2000, 15_000);
    at < end;
    at += random.between(1000, 2 * meanInterval)
  ) {
    const span = random.pick(REFUSAL_DURATIONS_MS)
    const areProbesDisrupted = others.some((step) => disruptsProbes(step, at, at + span))
    const kinds = REFUSAL_KINDS.filter((kind) =>
      kind === 'supervisor' ? !hasStaleDisk : kind === 'firewall' || !areProbesDisrupted,
    )
    steps.push(...drawRefusal(random, random.pick(kinds), names, { at: Math.round(at), span }))
  }
  return dropOverlappingRefusals(steps)
}

/**
 * A node that is cut off by two refusals at once looks dead to all others, so refusals must not
 * overlap.
 */
function dropOverlappingRefusals(steps: readonly FaultStep[]): FaultStep[] {
  let until = 0
  return steps.filter(({ at, fault }) => {
    if (fault.kind !== 'refuse') return true
    if (at < until) return false
    until = at + fault.span + RECOVERY_MS
    return true
  })
}

function disruptsProbes({ at, fault }: FaultStep, from: Millis, to: Millis): boolean {
  const end = at + getFaultDuration(fault) + RECOVERY_MS
  return PROBE_DISRUPTING_KINDS.includes(fault.kind) && at <= to + RECOVERY_MS && from <= end
}

function drawRefusal(
  random: Random,
  kind: RefusalKind,
  names: readonly string[],
  { at, span }: { readonly at: Millis; readonly span: Millis },
): FaultStep[] {
  // Only one node has a broken sidecar: two would suspect all others, and confirm each other's
  // suspicions.
  const nodes = random.sample(names, kind === 'sidecar' ? 1 : random.pick([1, 1, 1, 2]))
  const others = names.filter((name) => !nodes.includes(name))
  const refuse = { kind: 'refuse', from: others, to: nodes, span } as const
  switch (kind) {
    case 'supervisor':
      return [
        { at, fault: { kind: 'crash', nodes } },
        { at: at + span, fault: { kind: 'start', nodes } },
      ]
    case 'firewall':
      return [{ at, fault: { ...refuse, breaks: false, datagrams: true } }]
    case 'proxy':
      return [{ at, fault: { ...refuse, breaks: true, datagrams: false } }]
    case 'sidecar':
      return [{ at, fault: { ...refuse, from: nodes, to: others, breaks: true, datagrams: true } }]
  }
}
