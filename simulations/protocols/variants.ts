/**
 * Settings and switches that turn murmur's protocol into its baselines: SWIM with memberlist's
 * dissemination, and SWIM with parts of Lifeguard (Dadgar, Phillips and Currey, DSN 2018, section V,
 * with their parameters).
 */
import type { BaselineSwitches } from '../../src/gossip/baseline.ts'
import type { ProtocolSettings } from '../../src/gossip/protocol-settings.ts'

type Variant = Partial<ProtocolSettings>

/**
 * Plain SWIM: a protocol period of 1 s with a timeout of 0.5 s, then ping-req to three members for
 * the rest of the period, and a suspicion timeout of 5 log10 N seconds. Everything else is off:
 * phi, Lifeguard, and the detection of local faults.
 */
export const plainSwim: Variant = {
  probePeriod: 1000,
  minProbeTimeout: 500,
  initialProbeTimeout: 500,
  maxProbeTimeout: 500,
  indirectProbeTimeout: 500,
  indirectProbes: 3,
  suspicionFactor: 5,
  confirmations: 0,
  maxHealthScore: 0,
  suspicionHealthFactor: 0,
  monitoredPeers: 0,
  verifyTimeout: 0,
  isolationTimeout: 0,
  slowMemberTimeout: 0,
  crashTimeout: 0,
  viewDebounce: 0,
  failureDebounce: 0,
  // The suspicion timeout is proportional to this, so `--set phiThreshold` must not reach it.
  phiThreshold: 8,
  phiAcceptablePause: 0,
  phiSuspicion: false,
  nacks: false,
  buddy: false,
  // murmur skips suspects when gossiping and pings them instead. Without that ping, skipping would
  // let many suspicions reach every node except the one that could refute them.
  skipSuspects: false,
  implicitRefutation: false,
  tcpPing: false,
}

/** Settings of the features that a baseline lacks. */
export const UNUSED_BY_SWIM: readonly string[] = [
  'syncDelay',
  'reconnectRate',
  'pauseThreshold',
] satisfies (keyof ProtocolSettings)[]

/** Settings that matter only with monitored peers. */
export const MONITORING_SETTINGS: readonly string[] = [
  'monitorPeriod',
  'largeClusterSize',
  'phiMinStdDev',
] satisfies (keyof ProtocolSettings)[]

/** Every baseline has every switch. A new switch that is missing here is a type error. */
export const swimSwitches: Required<BaselineSwitches> = {
  fixedRounds: true,
  noUrgentRounds: true,
  noFeedback: true,
  noSpentRumors: true,
  trustsRumors: true,
  gossipedDeparture: true,
  gossipedRefutation: true,
  noStateNotices: true,
  periodicSync: true,
  slowReconnect: true,
  noLinkTracking: true,
  noPauseDetection: true,
  lifeguardHealth: true,
  allOrNoConfirmations: true,
}

/** The settings that add one part of Lifeguard to plain SWIM. */
export const lifeguardParts = {
  /** Probe timeouts grow as local health degrades, to which missed nacks contribute. */
  probe: { maxHealthScore: 8, nacks: true },
  /** The suspicion timeout starts six times as long, and shrinks with up to three confirmations. */
  suspicion: { confirmations: 3, suspicionMaxFactor: 6 },
  /** A ping to a suspected member carries the suspicion, so that it can refute at once. */
  buddy: { buddy: true },
} as const satisfies Record<string, Variant>
