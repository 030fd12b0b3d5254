/** Tests that each swarm runs the settings that ship in at least half of its seeds. */
import { expect, test } from '@jest/globals'
import { isDeepStrictEqual } from 'node:util'
import { drawScenario } from '../../../simulations/swarm/gossip/generators/draw.ts'
import { generateLockScenario } from '../../../simulations/swarm/locks/generators/generate-lock-scenario.ts'
import { drawRingScenario } from '../../../simulations/swarm/ring/generators/draw-ring.ts'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { MAX_FEATURE_LEVEL } from '../../../src/cluster/record/features.ts'
import { createGossipSettings } from '../../../src/gossip/settings.ts'
import { AssembledRing } from '../../features/kv/agent/assembled-ring.ts'
import { SEEDS_PER_SWARM } from './seed-counts.ts'

const DEFAULTS = configurationOf({ dataDir: '/simulated/agents' })

const HAS_DEFAULTS = {
  gossip(seed: number): boolean {
    const { profile, ...changes } = drawScenario(seed).settings
    return isDeepStrictEqual(createGossipSettings(profile, changes), DEFAULTS.gossip)
  },
  ring(seed: number): boolean {
    const scenario = drawRingScenario(seed)
    const { features = MAX_FEATURE_LEVEL, olderBuilds = [] } = scenario
    const { usesDefaults, thresholds, policies, repairInterval } = scenario
    return (
      usesDefaults === true &&
      [thresholds, policies, repairInterval].every((override) => override === undefined) &&
      features === MAX_FEATURE_LEVEL &&
      olderBuilds.length === 0
    )
  },
  locks: (seed: number): boolean => generateLockScenario(seed).ttl === DEFAULTS.lockTtl,
}

test.each(['gossip', 'ring', 'locks'] as const)(
  'at least half of the seeds of the %s swarm have the default settings',
  (swarm) => {
    const seeds = Array.from({ length: SEEDS_PER_SWARM[swarm] }, (_, index) => index + 1)
    const count = seeds.filter((seed) => HAS_DEFAULTS[swarm](seed)).length
    expect(count / seeds.length).toBeGreaterThanOrEqual(0.5)
  },
)

test('the agents of a ring scenario that uses the defaults are configured like a real one', async () => {
  const ring = await AssembledRing.start({ usesDefaults: true })
  const {
    gossip,
    ring: ringSettings,
    lockTtl,
    streamThroughput,
    streamInterDcThroughput,
  } = DEFAULTS
  expect(ring.agent('n1').configuration).toMatchObject({
    gossip,
    ring: ringSettings,
    lockTtl,
    streamThroughput,
    streamInterDcThroughput,
  })
})
