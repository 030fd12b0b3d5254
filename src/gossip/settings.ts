/**
 * Every number of the gossip protocol, with its reason. Times are milliseconds. The defaults are
 * the `lan` profile; `calm` and `wan` replace some of them.
 */
import { type Declarations, type Values, withDefaults } from '../base/settings.js'

/**
 * One switch for each idea that can be taken out of the protocol to see what it is worth. They are
 * for comparison only: every one is on in every profile. What is not here is taken out by a number:
 * `edges`, `relays`, `confirmations`, `healthMax`, `suspicionStretch`, `checkGap`, `isolationCap`,
 * `lagCap` by 0, `stall` by its maximum, and the time-out by phi by `ackFloor`, `ackPrior` and `ackCap` that
 * are the same.
 */
const switches = {
  phiAccuses: {
    kind: 'flag',
    default: true,
    why: 'For comparison. Off: a long silence alone accuses no member, only a failed probe does.',
  },
  nacks: {
    kind: 'flag',
    default: true,
    why:
      'For comparison. Off: a relay that cannot reach the member does not answer, and each ' +
      'failed probe adds one to the health score (Lifeguard section IV-A).',
  },
  buddy: {
    kind: 'flag',
    default: true,
    why:
      'For comparison. Off: nodes that send to a suspected member do not tell it of the ' +
      'suspicion first, and it does not answer its accuser at once; suspicion and refutation ' +
      'spread only as rumors (Lifeguard section IV-C).',
  },
  skipSuspects: {
    kind: 'flag',
    default: true,
    why: 'For comparison. Off: gossip rounds also go to suspected members, as in memberlist.',
  },
  lifeProof: {
    kind: 'flag',
    default: true,
    why:
      'For comparison. Off: only a refutation that arrives as a rumor ends a suspicion (SWIM ' +
      'section 4.2), not an answer or the incarnation in a packet.',
  },
  secondChance: {
    kind: 'flag',
    default: true,
    why:
      "For comparison. Off: one failed probe accuses a member even if this node's own health " +
      'score is above 0.',
  },
  streamPing: {
    kind: 'flag',
    default: true,
    why: 'For comparison. Off: a late probe is repeated only through relays, not over TCP too.',
  },
} as const satisfies Declarations

/** The protocol's numbers, each with unit, default, range and reason. */
export const gossipSettings = {
  probePeriod: {
    kind: 'number',
    unit: 'ms',
    default: 1000,
    min: 50,
    max: 60000,
    why:
      'Each period one member is probed, in round-robin order (SWIM section 3.1). A shorter ' +
      'period finds failures sooner and costs packets.',
  },
  edgePeriod: {
    kind: 'number',
    unit: 'ms',
    default: 3000,
    min: 100,
    max: 60000,
    why:
      'How often each observed member is probed, together with a regular probe if one is due ' +
      'soon. Up to 3230 the interval stays within 3.5 s, which phi needs for its heartbeats.',
  },
  edges: {
    kind: 'number',
    unit: '',
    default: 3,
    min: 0,
    max: 16,
    why:
      'How many members each node observes steadily in clusters smaller than edgesThin. More ' +
      'make the slowest detections faster and cost packets.',
  },
  edgesThin: {
    kind: 'number',
    unit: 'nodes',
    default: 100,
    min: 2,
    max: 100000,
    why:
      'From this size of the cluster on, each node observes one member less, so that steady ' +
      'traffic falls as the cluster grows.',
  },
  relays: {
    kind: 'number',
    unit: '',
    default: 3,
    min: 0,
    max: 16,
    why:
      'How many members are asked to probe for this node before a member is accused (SWIM ' +
      'section 3.1, k).',
  },
  ackFloor: {
    kind: 'number',
    unit: 'ms',
    default: 150,
    min: 1,
    max: 60000,
    why:
      'Shortest wait for a direct answer, however fast the measured round trips are. It leaves ' +
      'time for a garbage collection.',
  },
  ackPrior: {
    kind: 'number',
    unit: 'ms',
    default: 200,
    min: 1,
    max: 60000,
    why: 'Wait for a direct answer before any round trip was measured.',
  },
  ackCap: {
    kind: 'number',
    unit: 'ms',
    default: 500,
    min: 1,
    max: 60000,
    why: 'Longest wait for a direct answer, however slow the measured round trips are.',
  },
  lagCap: {
    kind: 'number',
    unit: 'ms',
    default: 20000,
    min: 0,
    max: 600000,
    why:
      'A member that is behind with its work answers late. Beyond `ackCap`, a failed probe and a ' +
      'verdict wait as long as its answers usually take, but no longer than this. Otherwise an ' +
      'overloaded cluster accuses its busiest members for ever, and that keeps them busy.',
  },
  relayWait: {
    kind: 'number',
    unit: 'ms',
    default: 300,
    min: 1,
    max: 60000,
    why:
      'Wait for an answer through a relay or over TCP after the direct answer failed. A relay ' +
      'answers nack after 0.7 of this time.',
  },
  phiThreshold: {
    kind: 'number',
    unit: '',
    default: 8,
    min: 1,
    max: 16,
    fraction: true,
    why:
      'A silence counts as a failure when the probability that a live member is silent for so ' +
      'long has fallen to 10^-phi (Hayashibara 2004).',
  },
  phiWindow: {
    kind: 'number',
    unit: 'samples',
    default: 64,
    min: 4,
    max: 1024,
    why: 'How many intervals between answers are remembered for each observed member.',
  },
  phiFloor: {
    kind: 'number',
    unit: 'ms',
    default: 200,
    min: 1,
    max: 60000,
    why:
      'Smallest standard deviation assumed for these intervals. Without it, very regular ' +
      'answers would make a small delay look like a failure.',
  },
  phiPause: {
    kind: 'number',
    unit: 'ms',
    default: 500,
    min: 0,
    max: 60000,
    why:
      'Silence beyond the mean interval that is always tolerated. Together with phiFloor it ' +
      'leaves time for the second try over TCP, a second after the first.',
  },
  suspicionFactor: {
    kind: 'number',
    unit: '',
    default: 1.4,
    min: 0.1,
    max: 100,
    fraction: true,
    why:
      'The shortest suspicion lasts this times max(1, log10 N) seconds. It is most of the ' +
      'detection time, and also the longest pause that a member may make without being called ' +
      'down.',
  },
  suspicionRange: {
    kind: 'number',
    unit: '',
    default: 6,
    min: 1,
    max: 100,
    fraction: true,
    why: 'The longest suspicion, as a multiple of the shortest (Lifeguard section IV-B, beta).',
  },
  confirmations: {
    kind: 'number',
    unit: '',
    default: 2,
    min: 0,
    max: 3,
    why:
      'How many further accusers shorten a suspicion to its shortest time (Lifeguard section ' +
      'IV-B, K).',
  },
  healthMax: {
    kind: 'number',
    unit: '',
    default: 8,
    min: 0,
    max: 64,
    why: 'Largest local health score (Lifeguard section IV-A, S). 0 switches local health off.',
  },
  suspicionStretch: {
    kind: 'number',
    unit: '',
    default: 0.25,
    min: 0,
    max: 4,
    fraction: true,
    why:
      'How much longer suspicions last for each point of the health score, as a share of the ' +
      'suspicion. With less, short suspicions raise false alarms.',
  },
  isolationCap: {
    kind: 'number',
    unit: 'ms',
    default: 6000,
    min: 0,
    max: 600000,
    why:
      'If no member answers at all, this node blames its own network for so long and accuses ' +
      'no one. Without an end, the only survivor of three would never find the others dead.',
  },
  checkGap: {
    kind: 'number',
    unit: 'ms',
    default: 120,
    min: 0,
    max: 10000,
    why:
      'Time between the two last pings before this node calls a member down, and the wait for ' +
      'the one ping that verifies the verdict of another node. 0 switches both off.',
  },
  crashWait: {
    kind: 'number',
    unit: 'ms',
    default: 400,
    min: 0,
    max: 10000,
    why:
      'A process is found dead if the connection to it was closed, and new ones are refused at ' +
      'once and again after this time. A quick restart goes unnoticed. 0 holds no such ' +
      'connections.',
  },
  stall: {
    kind: 'number',
    unit: 'ms',
    default: 250,
    min: 10,
    max: 60000,
    why:
      'If a timer of this node is late by this time, the node assumes that its process stood ' +
      'still, and ignores time-outs that ended meanwhile.',
  },
  gossipPeriod: {
    kind: 'number',
    unit: 'ms',
    default: 200,
    min: 10,
    max: 60000,
    why: 'Time between gossip rounds while there is news to spread.',
  },
  gossipFanout: {
    kind: 'number',
    unit: '',
    default: 3,
    min: 1,
    max: 16,
    why: 'How many members are told in each round.',
  },
  retransmits: {
    kind: 'number',
    unit: '',
    default: 4,
    min: 1,
    max: 32,
    why: 'Each rumor is sent this times ceil(log10(N + 1)) times.',
  },
  datagram: {
    kind: 'number',
    unit: 'bytes',
    default: 1400,
    min: 512,
    max: 1400,
    why: 'Largest datagram; 40 bytes of it are reserved for encryption.',
  },
  bandwidth: {
    kind: 'number',
    unit: 'bytes/s',
    default: 65536,
    min: 4096,
    max: 16777216,
    why:
      'Most bytes a second for gossip rounds. Probes, their answers, the comparison of member ' +
      'tables and facts that are fetched do not count. A burst of one second is allowed.',
  },
  syncWait: {
    kind: 'number',
    unit: 'ms',
    default: 1000,
    min: 10,
    max: 600000,
    why:
      'Two nodes with different member tables compare them only after so long without a ' +
      'change, or a minute later if changes go on, so that rumors can settle the difference first.',
  },
  reconnectPace: {
    kind: 'number',
    unit: '1/s',
    default: 4,
    min: 0.01,
    max: 1000,
    fraction: true,
    why:
      'How many attempts a second the whole cluster makes to reach members that are down and ' +
      'seeds that have not joined. These attempts heal partitions.',
  },
  viewQuiet: {
    kind: 'number',
    unit: 'ms',
    default: 1500,
    min: 0,
    max: 600000,
    why: 'A change of the live members is published once they have been the same for so long.',
  },
  cutQuiet: {
    kind: 'number',
    unit: 'ms',
    default: 2500,
    min: 0,
    max: 600000,
    why:
      'Failures are published as one event once the set of failed nodes has been the same for ' +
      'so long.',
  },
  leaveWait: {
    kind: 'number',
    unit: 'ms',
    default: 400,
    min: 0,
    max: 60000,
    why: 'How long a leaving node keeps telling others before it stops.',
  },
  tombstoneFloor: {
    kind: 'number',
    unit: 'ms',
    default: 259200000,
    min: 1000,
    max: 31536000000,
    why:
      'A member that left is forgotten only when all members know that it left, and no sooner ' +
      'than after this time (72 h).',
  },
  membersMax: {
    kind: 'number',
    unit: 'nodes',
    default: 20000,
    min: 1,
    max: 1000000,
    why:
      'Most members that are remembered, including those that left. Further nodes are refused, ' +
      'unless another member has taken them in; no member is dropped for them.',
  },
  factQuota: {
    kind: 'number',
    unit: 'bytes',
    default: 65536,
    min: 1024,
    max: 1048576,
    why:
      'Most bytes of facts that one node may publish, keys included. The key of a deleted fact counts ' +
      'until the next start.',
  },
  factInline: {
    kind: 'number',
    unit: 'bytes',
    default: 256,
    min: 16,
    max: 1024,
    why:
      'Largest fact that is sent in datagrams. For a larger fact only its version is ' +
      'announced, and members fetch it.',
  },
  ...switches,
} as const satisfies Declarations

/** A value for each of the protocol's numbers. */
export type GossipSettings = Values<typeof gossipSettings>
/**
 * How fast failures are declared: `calm` forgives longer pauses than `lan`, `wan` slow links as
 * well.
 */
export type Profile = 'lan' | 'calm' | 'wan'

const profiles: Record<Profile, Partial<GossipSettings>> = {
  lan: {},
  calm: { suspicionFactor: 2 },
  wan: {
    suspicionFactor: 4,
    ackFloor: 400,
    ackPrior: 1000,
    ackCap: 3000,
    relayWait: 2000,
    checkGap: 700,
    gossipPeriod: 400,
    crashWait: 1000,
  },
}

/** The settings of a profile, some of them replaced. @throws {RangeError} naming every problem */
export function settingsFor(profile: Profile, given: Partial<GossipSettings> = {}): GossipSettings {
  return withDefaults(gossipSettings, { ...profiles[profile], ...given })
}
