/** Tests that the default gossip settings and every profile are valid and consistent. */
import { describe, expect, test } from '@jest/globals'
import { resolveSettings } from '../../src/base/settings/settings.ts'
import { findSettingConflicts } from '../../src/gossip/setting-conflicts.ts'
import { gossipSettings, createGossipSettings } from '../../src/gossip/settings.ts'

const declared = Object.entries(gossipSettings)

describe('gossip settings', () => {
  test.each(declared)(
    '%s has a valid default and a description in full sentences',
    (key, declaration) => {
      if (declaration.kind === 'number') {
        expect(declaration.default).toBeGreaterThanOrEqual(declaration.min)
        expect(declaration.default).toBeLessThanOrEqual(declaration.max)
      }
      expect(resolveSettings(gossipSettings, { [key]: declaration.default }).problems).toEqual([])
      expect(declaration.why).toMatch(/^[A-Z0-9].*\.$/)
    },
  )
})

describe('gossip profiles', () => {
  test('lan equals the defaults, and calm and wan have longer suspicion timeouts', () => {
    expect(createGossipSettings('lan')).toEqual(resolveSettings(gossipSettings, {}).values)
    expect(createGossipSettings('calm').suspicionFactor).toBe(2)
    expect(createGossipSettings('wan').suspicionFactor).toBe(4)
  })

  test.each(['lan', 'calm', 'wan'] as const)('%s has mutually consistent timeouts', (profile) => {
    const settings = createGossipSettings(profile)
    expect(settings.minProbeTimeout).toBeLessThanOrEqual(settings.initialProbeTimeout)
    expect(settings.initialProbeTimeout).toBeLessThanOrEqual(settings.maxProbeTimeout)
    expect(2 * settings.verifyTimeout).toBeLessThan(settings.suspicionFactor * 1000)
    expect(settings.monitorPeriod).toBeLessThanOrEqual(3500)
    expect(settings.gossipPeriod).toBeLessThanOrEqual(settings.probePeriod)
    expect(settings.indirectProbeTimeout).toBeGreaterThan(0)
  })

  test('accept overrides and report every invalid one', () => {
    expect(createGossipSettings('calm', { monitoredPeers: 2 })).toMatchObject({
      monitoredPeers: 2,
      suspicionFactor: 2,
    })
    expect(() => createGossipSettings('lan', { monitoredPeers: 99, indirectProbes: -1 })).toThrow(
      /monitoredPeers: 99.*indirectProbes: -1/,
    )
  })
})

describe('contradicting gossip settings', () => {
  test.each(['lan', 'calm', 'wan'] as const)(
    'do not occur in %s with a threshold of 4 to 16',
    (profile) => {
      for (const phiThreshold of [4, 8, 16])
        expect(findSettingConflicts(createGossipSettings(profile, { phiThreshold }))).toEqual([])
    },
  )

  test.each([
    [
      { minProbeTimeout: 600, initialProbeTimeout: 600 },
      ['minProbeTimeout maxProbeTimeout', 'initialProbeTimeout maxProbeTimeout'],
    ],
    [{ initialProbeTimeout: 100 }, ['minProbeTimeout initialProbeTimeout']],
    [
      { inlineMetadataBytes: 1024, maxDatagramBytes: 512 },
      ['inlineMetadataBytes maxDatagramBytes'],
    ],
    [{ verifyTimeout: 701 }, ['verifyTimeout phiThreshold suspicionFactor']],
    [{ gossipPeriod: 1000, phiThreshold: 4 }, ['gossipPeriod phiThreshold suspicionFactor']],
  ])('%j are accepted and reported', (overrides, expected) => {
    const conflicts = findSettingConflicts(createGossipSettings('lan', overrides))
    expect(conflicts.map(({ settings }) => settings.join(' '))).toEqual(expected)
  })
})
