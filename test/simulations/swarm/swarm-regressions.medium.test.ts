/**
 * Regression tests: minimized scenarios in which the swarm (randomized simulation) found a bug.
 * Each comment describes the original failure.
 */
import { expect, test } from '@jest/globals'
import { runScenario } from '../../../simulations/scenarios/run.ts'
import type { Scenario } from '../../../simulations/engine/scenario.ts'
import { swarmChecks } from '../../../simulations/swarm/gossip/checks.ts'
import { keepSeeds } from '../../harness/seed-shift.ts'

keepSeeds('each test replays a recorded failure')

interface Regression {
  readonly title: string
  readonly seed: number
  readonly scenario: Scenario
}

function createNodeSpec(name: string, startAt = 0) {
  return { name, dc: 'dc1', rack: 'rack1', startAt }
}

const manyNodeNames = Array.from({ length: 24 }, (_, index) => `n${index + 1}`)

const regressions: readonly Regression[] = [
  {
    // The nacks between n1 and n9 arrived after the probes had ended, so each took itself for
    // isolated. They needed 52 s to mark n7 down.
    title: 'two survivors with a slow link between them detect the deaths in time',
    seed: 2150114,
    scenario: {
      name: 'swarm-2150114',
      nodes: [
        createNodeSpec('n1', 141),
        createNodeSpec('n4', 33),
        createNodeSpec('n6', 122),
        createNodeSpec('n7', 102),
        createNodeSpec('n9', 15),
        createNodeSpec('n12', 99),
      ],
      links: [{ to: ['n4', 'n9'], link: { delay: { kind: 'uniform', from: 343, to: 357 } } }],
      settings: { profile: 'lan' },
      steps: [{ at: 130_622, fault: { kind: 'outage', nodes: ['n12', 'n7', 'n4', 'n6'] } }],
      faultPhase: 131_622,
      recoveryPhase: 180_000,
      swarmChecks: true,
    },
  },
  {
    // A proxy refused the connections of n8, which then started a new generation. It took the crash
    // proof of its former instance for another node's, and marked a running member down.
    title: "a node's own earlier crash proof does not corroborate a crash",
    seed: 2001957,
    scenario: {
      name: 'swarm-2001957',
      nodes: [
        { name: 'n4', dc: 'dc1', rack: 'rack2', startAt: 6579 },
        { name: 'n6', dc: 'dc3', rack: 'rack2', startAt: 2491 },
        { name: 'n7', dc: 'dc1', rack: 'rack2', startAt: 6545 },
        { name: 'n8', dc: 'dc2', rack: 'rack2', startAt: 1753 },
        { name: 'n9', dc: 'dc3', rack: 'rack1', startAt: 4046 },
        { name: 'n10', dc: 'dc1', rack: 'rack1', startAt: 1191 },
        { name: 'n11', dc: 'dc2', rack: 'rack1', startAt: 5411 },
        { name: 'n12', dc: 'dc3', rack: 'rack1', startAt: 3206 },
      ],
      links: [
        { link: { loss: 0.01, repeated: 0, late: 0.05, lateMax: 100 } },
        { between: ['dc1', 'dc2'], link: { delay: { kind: 'lognormal', median: 20, sigma: 0.2 } } },
        { between: ['dc1', 'dc3'], link: { delay: { kind: 'lognormal', median: 5, sigma: 0.2 } } },
        { between: ['dc2', 'dc3'], link: { delay: { kind: 'lognormal', median: 20, sigma: 0.2 } } },
      ],
      settings: {
        profile: 'lan',
        minTombstoneAge: 21673,
        gossipFanout: 1,
        retransmitFactor: 1,
        syncDelay: 200,
      },
      steps: [
        { at: 58767, fault: { kind: 'rejoin', nodes: ['n8'] } },
        {
          at: 14794,
          fault: {
            kind: 'refuse',
            from: ['n4', 'n7', 'n8', 'n9', 'n10', 'n11', 'n12'],
            to: ['n6'],
            span: 4000,
            breaks: false,
            datagrams: true,
          },
        },
        {
          at: 31557,
          fault: {
            kind: 'refuse',
            from: ['n7'],
            to: ['n4', 'n6', 'n8', 'n9', 'n10', 'n11', 'n12'],
            span: 4000,
            breaks: true,
            datagrams: true,
          },
        },
        {
          at: 57405,
          fault: {
            kind: 'refuse',
            from: ['n8'],
            to: ['n4', 'n6', 'n7', 'n9', 'n10', 'n11', 'n12'],
            span: 1000,
            breaks: true,
            datagrams: true,
          },
        },
      ],
      faultPhase: 60000,
      recoveryPhase: 180000,
    },
  },
  {
    // n10 restarted and left while n8 was partitioned from it. When n8 learned of the leave, the
    // tombstone was older than `minTombstoneAge` and was ignored, so n8 kept the earlier generation
    // as down forever.
    title: 'a node that knows an earlier generation accepts a leave of any age',
    seed: 101314,
    scenario: {
      name: 'swarm-101314',
      nodes: [createNodeSpec('n8'), createNodeSpec('n10'), createNodeSpec('n11')],
      links: [],
      settings: { profile: 'lan', minTombstoneAge: 21_311 },
      steps: [
        {
          at: 28_971,
          fault: { kind: 'partition', sides: [['n11', 'n10'], ['n8']], span: 22_835 },
        },
        { at: 29_331, fault: { kind: 'restart', nodes: ['n10'], disk: 'kept' } },
        { at: 39_819, fault: { kind: 'leave', nodes: ['n10'] } },
        { at: 49_815, fault: { kind: 'clock jump', nodes: ['n11'], jump: 60_000 } },
      ],
      faultPhase: 51_000,
      recoveryPhase: 60_000,
    },
  },
  {
    // n1 probed n2 just after n2 had left, and paused so often that the tombstone was dropped
    // before the probe ended. The probe then referred to an empty member slot and failed an
    // assertion.
    title: 'dropping a member while it is being probed is safe',
    seed: 73135,
    scenario: {
      name: 'swarm-73135',
      nodes: [createNodeSpec('n1', 1108), createNodeSpec('n2', 219)],
      links: [],
      settings: { profile: 'lan', minTombstoneAge: 7668 },
      steps: [
        {
          at: 20_604,
          fault: { kind: 'intermittent stall', nodes: ['n1'], stop: 2000, run: 1, span: 25_000 },
        },
        { at: 26_897, fault: { kind: 'rejoin', nodes: ['n1'] } },
        { at: 27_064, fault: { kind: 'leave', nodes: ['n2'] } },
      ],
      faultPhase: 29_000,
      recoveryPhase: 60_000,
    },
  },
  {
    // n2 was partitioned when n3 left, and returned after `minTombstoneAge`. n1 treated n2 as newly
    // started and dropped the tombstone, which n2 had never received.
    title: 'a tombstone is kept for a member that returns after its minimum age',
    seed: 836,
    scenario: {
      name: 'swarm-836',
      nodes: [createNodeSpec('n1', 5163), createNodeSpec('n2', 7604), createNodeSpec('n3', 696)],
      links: [
        {
          link: {
            delay: { kind: 'exponential', from: 0.2, mean: 3 },
            loss: 0.05,
            repeated: 0.05,
            late: 0,
            lateMax: 100,
          },
        },
      ],
      settings: {
        profile: 'wan',
        minTombstoneAge: 18_167,
        inlineMetadataBytes: 16,
        syncDelay: 200,
      },
      steps: [
        { at: 4886, fault: { kind: 'slow', nodes: ['n1'], perInput: 10, span: 625 } },
        { at: 7528, fault: { kind: 'partition', sides: [['n1'], ['n2', 'n3']], span: 1250 } },
        {
          at: 30_363,
          fault: {
            kind: 'link',
            between: ['dc1', 'dc1'],
            link: { loss: 0.5, delay: { kind: 'uniform', from: 1, to: 600 }, capacity: null },
            span: 12_000,
          },
        },
        { at: 34_420, fault: { kind: 'partition', sides: [['n1', 'n3'], ['n2']], span: 12_000 } },
        {
          at: 40_300,
          fault: { kind: 'intermittent stall', nodes: ['n2'], stop: 8000, run: 100, span: 24_344 },
        },
        { at: 43_897, fault: { kind: 'leave', nodes: ['n3'] } },
        { at: 55_172, fault: { kind: 'stall', nodes: ['n1'], span: 9472 } },
      ],
      faultPhase: 57_000,
      recoveryPhase: 60_000,
    },
  },
  {
    // Two nodes recorded the same ban with different generations. Their tables never converged,
    // which stopped all tombstone collection.
    title: 'bans recorded with different generations converge',
    seed: 41,
    scenario: {
      name: 'swarm-41',
      nodes: [createNodeSpec('n1'), createNodeSpec('n3'), createNodeSpec('n4')],
      links: [],
      settings: { profile: 'calm' },
      steps: [
        { at: 53_345, fault: { kind: 'ban', node: 'n1', as: 'replaced', by: 'n3' } },
        {
          at: 54_033,
          fault: { kind: 'intermittent stall', nodes: ['n4'], stop: 2000, run: 100, span: 6231 },
        },
        { at: 59_045, fault: { kind: 'restart', nodes: ['n3'], disk: 'lost' } },
        { at: 59_334, fault: { kind: 'start', nodes: ['n1'] } },
      ],
      faultPhase: 61_000,
      recoveryPhase: 60_000,
    },
  },
  {
    // n7 restarted and had not yet reached n2, n4 and n5. It considered the tombstone of n6
    // acknowledged by all and dropped it, then relearned n6 as down after the partition healed.
    title: 'a tombstone is kept for members not yet reached after a restart',
    seed: 11_403,
    scenario: createLosslessScenario(11_403, {
      nodes: [
        createNodeSpec('n2', 425),
        createNodeSpec('n4', 272),
        createNodeSpec('n5', 116),
        createNodeSpec('n6'),
        createNodeSpec('n7', 340),
      ],
      settings: { profile: 'lan', minTombstoneAge: 16_967 },
      steps: [
        {
          at: 5112,
          fault: {
            kind: 'partition',
            sides: [
              ['n4', 'n5', 'n2'],
              ['n6', 'n7'],
            ],
            span: 25_000,
          },
        },
        { at: 12_644, fault: { kind: 'leave', nodes: ['n6'] } },
        { at: 13_741, fault: { kind: 'restart', nodes: ['n7'], disk: 'kept' } },
      ],
      faultPhase: 15_000,
      recoveryPhase: 60_000,
    }),
  },
  {
    // n2 acknowledged a tombstone that it had failed to write to disk, and then crashed.
    title: 'a node does not acknowledge a tombstone that it failed to persist',
    seed: 15_101,
    scenario: createLosslessScenario(15_101, {
      nodes: [createNodeSpec('n1', 3919), createNodeSpec('n2', 4671), createNodeSpec('n3', 7596)],
      settings: { profile: 'lan', minTombstoneAge: 15_369 },
      steps: [
        { at: 19_316, fault: { kind: 'disk', nodes: ['n2'], storing: 'fails', span: 2500 } },
        { at: 21_784, fault: { kind: 'leave', nodes: ['n1'] } },
        { at: 29_697, fault: { kind: 'crash', nodes: ['n2'] } },
      ],
      faultPhase: 79_542,
      recoveryPhase: 60_000,
    }),
  },
  {
    // n8 acknowledged a tombstone whose disk write never completed, and then crashed.
    title: 'a tombstone write that hangs is retried before it is acknowledged',
    seed: 14_527,
    scenario: createLosslessScenario(14_527, {
      nodes: [createNodeSpec('n6'), createNodeSpec('n7'), createNodeSpec('n8')],
      settings: { profile: 'lan', minTombstoneAge: 21_440 },
      steps: [
        { at: 13_332, fault: { kind: 'disk', nodes: ['n8'], storing: 'hangs', span: 3000 } },
        { at: 16_284, fault: { kind: 'leave', nodes: ['n7'] } },
        { at: 18_467, fault: { kind: 'crash', nodes: ['n8'] } },
      ],
      faultPhase: 56_591,
      recoveryPhase: 60_000,
    }),
  },
  {
    title: 'a node whose disk fails until it drains does not acknowledge a tombstone',
    seed: 11_324,
    scenario: createLosslessScenario(11_324, {
      nodes: [createNodeSpec('n2', 275), createNodeSpec('n7', 36), createNodeSpec('n8', 157)],
      settings: { profile: 'calm', minTombstoneAge: 21_297 },
      steps: [
        { at: 23_489, fault: { kind: 'disk', nodes: ['n8'], storing: 'fails', span: 12_000 } },
        { at: 29_901, fault: { kind: 'leave', nodes: ['n2'] } },
        { at: 39_224, fault: { kind: 'drain', nodes: ['n8'] } },
      ],
      faultPhase: 75_517,
      recoveryPhase: 60_000,
    }),
  },
  {
    // n8 had forgotten n4 after being out of contact for longer than `minTombstoneAge`. Once n7 was
    // removed, n8 knew of no member whose acknowledgement it had to wait for.
    title: 'a tombstone is kept for a member known only from gossip',
    seed: 42_319,
    scenario: createLosslessScenario(42_319, {
      nodes: [
        createNodeSpec('n4', 471),
        createNodeSpec('n6', 2624),
        createNodeSpec('n7', 5658),
        createNodeSpec('n8', 4617),
      ],
      settings: { profile: 'wan', minTombstoneAge: 7856 },
      steps: [
        {
          at: 13_666,
          fault: { kind: 'partition', sides: [['n6', 'n7', 'n8'], ['n4']], span: 19_442 },
        },
        { at: 15_662, fault: { kind: 'leave', nodes: ['n6'] } },
        { at: 16_173, fault: { kind: 'restart', nodes: ['n8'], disk: 'kept' } },
        { at: 22_688, fault: { kind: 'ban', node: 'n7', as: 'removed', by: 'n8' } },
      ],
      faultPhase: 24_000,
      recoveryPhase: 300_000,
    }),
  },
  {
    // With no relays left, the survivor's local health degraded until it probed only one member
    // every nine seconds. Detection took three minutes in clusters of 24 to 28 nodes.
    title: 'the only survivor of 24 nodes marks all others down in time',
    seed: 10_364,
    scenario: createLosslessScenario(10_364, {
      nodes: manyNodeNames.map((name) => createNodeSpec(name)),
      settings: { profile: 'lan' },
      steps: [{ at: 15_000, fault: { kind: 'crash', nodes: manyNodeNames.slice(1) } }],
      faultPhase: 16_000,
      recoveryPhase: 60_000,
    }),
  },
]

/** Builds a scenario with default, lossless links. */
function createLosslessScenario(
  seed: number,
  scenario: Omit<Scenario, 'name' | 'links'>,
): Scenario {
  return { name: `swarm-${seed}`, links: [], ...scenario }
}

test.each(regressions)('$title (seed $seed)', ({ scenario, seed }) => {
  const extraChecks = scenario.swarmChecks === true ? swarmChecks : []
  expect(runScenario(scenario, seed, { extraChecks }).violations).toEqual([])
})
