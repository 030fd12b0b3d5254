/**
 * Shows that no gossip setting is accepted and ignored. For each one, an experiment gives a clearly
 * different outcome, in the documented direction, when only that setting changes.
 */
import { expect, test } from '@jest/globals'
import type { Fault } from '../../../simulations/engine/fault.ts'
import { protocolSettings, type ProtocolSettings } from '../../../src/gossip/protocol-settings.ts'
import {
  countEvents,
  countMembers,
  delayLinks,
  doubleCluster,
  dropDatagrams,
  experiment,
  isKind,
  muteLastNode,
  OUTAGE,
  publish,
  sumMessages,
  suspicionLength,
  timeToConverge,
  timeUntil,
  type Experiment,
  type Settings,
} from './setting-effects.ts'

/** The value that raises or lowers the outcome of an experiment, compared with the default. */
type Effect<Value> = ({ readonly raises: Experiment } | { readonly lowers: Experiment }) & {
  readonly value: Value
  /** Other settings of both runs, which keep other mechanisms from hiding the effect. */
  readonly given?: Settings
}

const SEEDS = [1, 2, 3]
/** Any change of a setting alters the course of a run, so a small difference would prove nothing. */
const MIN_RATIO = 1.25

const LEAVE: Fault = { kind: 'leave', nodes: ['n8'] }
const RECURRING_PAUSES: Fault = {
  kind: 'intermittent stall',
  nodes: ['n8'],
  stop: 4000,
  run: 6000,
  span: 120_000,
}
const BROKEN_LINK: Fault = { kind: 'cut', from: ['n1'], to: ['n2'], span: 60_000 }
const PARTITION: Fault = { kind: 'partition', sides: [['n1', 'n2', 'n3', 'n4']], span: 30_000 }

const idlePackets = experiment(
  [],
  sumMessages(30_000, () => 1),
)
const timeToSuspect = experiment([OUTAGE], timeUntil('member.suspect'))
const timeSuspected = experiment([OUTAGE], suspicionLength)
const falseAlarmsUnderPauses = experiment([RECURRING_PAUSES], countEvents('member.down', 120_000))
const suspicionsUnderLoss = experiment([dropDatagrams(0.4)], countEvents('member.suspect'))
const timeUntilMutedNodeBlamesOthers = experiment([muteLastNode()], timeUntil('member.down', 'n8'))
const indirectProbes = (span: number) => sumMessages(span, (sent) => isKind('ping-req', sent))
const gossipMessages = (span: number) => sumMessages(span, (sent) => isKind('gossip', sent))

const ONLY_PROBES: Settings = { phiSuspicion: false }
const ONLY_HEARTBEATS: Settings = { indirectProbeTimeout: 60_000 }
const RARE_CONFIRMATIONS: Settings = { monitoredPeers: 0, probePeriod: 10_000 }

const effects: { readonly [Key in keyof ProtocolSettings]: Effect<ProtocolSettings[Key]> } = {
  probePeriod: { value: 200, raises: idlePackets },
  monitorPeriod: { value: 500, raises: idlePackets },
  monitoredPeers: { value: 0, lowers: idlePackets },
  largeClusterSize: {
    value: 2,
    lowers: idlePackets,
    given: { monitoredPeers: 2, monitorPeriod: 200 },
  },
  indirectProbes: { value: 0, raises: experiment([BROKEN_LINK], countEvents('member.suspect')) },
  minProbeTimeout: {
    value: 3000,
    raises: timeToSuspect,
    given: { ...ONLY_PROBES, maxProbeTimeout: 3000 },
  },
  initialProbeTimeout: {
    value: 500,
    lowers: experiment([delayLinks(150)], indirectProbes(2000), 0),
  },
  maxProbeTimeout: {
    value: 2000,
    lowers: experiment([delayLinks(400)], indirectProbes(30_000)),
    // Otherwise the delay of all acks counts as an overload, which also postpones indirect probes.
    given: { slowMemberTimeout: 0 },
  },
  slowMemberTimeout: { value: 0, raises: falseAlarmsUnderPauses },
  indirectProbeTimeout: { value: 3000, raises: timeToSuspect, given: ONLY_PROBES },
  phiThreshold: { value: 16, raises: experiment([OUTAGE], timeUntil('member.down')) },
  phiWindow: { value: 1024, raises: falseAlarmsUnderPauses },
  phiMinStdDev: { value: 2000, raises: timeToSuspect, given: ONLY_HEARTBEATS },
  phiAcceptablePause: { value: 5000, raises: timeToSuspect, given: ONLY_HEARTBEATS },
  suspicionFactor: { value: 4, raises: timeSuspected },
  suspicionMaxFactor: { value: 1, lowers: timeSuspected, given: RARE_CONFIRMATIONS },
  confirmations: { value: 0, lowers: timeSuspected, given: RARE_CONFIRMATIONS },
  maxHealthScore: { value: 0, lowers: timeUntilMutedNodeBlamesOthers },
  suspicionHealthFactor: { value: 2, raises: timeUntilMutedNodeBlamesOthers },
  isolationTimeout: {
    value: 60_000,
    raises: experiment([muteLastNode()], timeUntil('member.suspect', 'n8')),
  },
  verifyTimeout: { value: 3000, raises: timeSuspected },
  crashTimeout: {
    value: 0,
    raises: experiment([{ kind: 'crash', nodes: ['n8'] }], timeUntil('member.down')),
  },
  pauseThreshold: {
    value: 60_000,
    lowers: experiment([RECURRING_PAUSES], countEvents('node.stalled')),
  },
  gossipPeriod: {
    value: 2000,
    lowers: experiment(publish(1, 10), gossipMessages(2000)),
    given: { retransmitFactor: 32 },
  },
  gossipFanout: {
    value: 1,
    lowers: experiment(publish(1, 10), gossipMessages(500)),
    given: { retransmitFactor: 32 },
  },
  retransmitFactor: { value: 16, raises: experiment(publish(1, 10), gossipMessages(10_000)) },
  maxDatagramBytes: {
    value: 512,
    lowers: experiment(
      publish(8, 100),
      sumMessages(5000, ({ via, bytes }) => via === 'datagram' && bytes.length > 512),
    ),
  },
  bandwidth: {
    value: 4096,
    lowers: experiment(publish(8, 100), gossipMessages(2000)),
    given: { retransmitFactor: 32 },
  },
  syncDelay: {
    value: 30_000,
    raises: experiment(
      [{ kind: 'partition', sides: [['n8']], span: 3000 }, ...publish(1, 10)],
      timeToConverge(3000),
    ),
    given: { monitoredPeers: 0, indirectProbeTimeout: 60_000 },
  },
  reconnectRate: { value: 0.02, raises: experiment([PARTITION], timeToConverge(30_000)) },
  viewDebounce: { value: 10_000, raises: experiment([OUTAGE], timeUntil('view.changed')) },
  failureDebounce: { value: 10_000, raises: experiment([OUTAGE], timeUntil('cut.detected')) },
  leaveTimeout: { value: 3000, raises: experiment([LEAVE], timeUntil('self.left')) },
  minTombstoneAge: {
    value: 1000,
    lowers: experiment([{ kind: 'leave', nodes: ['n6', 'n7', 'n8'] }], countMembers),
  },
  maxMembers: { value: 8, lowers: experiment([], (world) => countMembers(doubleCluster(world))) },
  maxMetadataBytes: {
    value: 1024,
    lowers: experiment(publish(1, 2000), countEvents('member.facts', 5000)),
  },
  inlineMetadataBytes: {
    value: 16,
    raises: experiment(
      publish(4, 200),
      sumMessages(3000, ({ via }) => via === 'stream'),
    ),
  },
  phiSuspicion: { value: false, raises: timeToSuspect, given: ONLY_HEARTBEATS },
  nacks: { value: false, raises: experiment([OUTAGE], countEvents('health.changed', 10_000)) },
  buddy: {
    value: false,
    raises: experiment([dropDatagrams(0.4)], countEvents('member.down')),
    given: { tcpPing: false },
  },
  skipSuspects: {
    value: false,
    raises: experiment([OUTAGE], (world) =>
      sumMessages(
        10_000,
        (sent) => sent.to === world.host('n8').address && isKind('gossip', sent),
      )(world),
    ),
  },
  implicitRefutation: {
    value: false,
    raises: experiment([dropDatagrams(0.55)], countEvents('member.down')),
    given: { tcpPing: false },
  },
  tcpPing: { value: false, raises: suspicionsUnderLoss },
}

test('every gossip setting has an experiment', () => {
  expect(Object.keys(effects).sort()).toEqual(Object.keys(protocolSettings).sort())
})

test.each(Object.entries(effects))('%s changes the outcome of its experiment', (key, effect) => {
  const run = 'raises' in effect ? effect.raises : effect.lowers
  const sum = (settings: Settings = {}) =>
    SEEDS.reduce((total, seed) => total + run(settings, seed), 0)
  const before = sum(effect.given)
  const after = sum({ ...effect.given, [key]: effect.value })
  const [lower, higher] = 'raises' in effect ? [before, after] : [after, before]
  expect(higher).toBeGreaterThan(MIN_RATIO * lower)
})
