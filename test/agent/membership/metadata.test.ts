/** Property test: a change of metadata is applied completely or rejected without any effect. */
import { expect, test } from '@jest/globals'
import fc from 'fast-check'
import { Random } from '../../../src/base/random.js'
import { Gossip } from '../../../src/gossip/gossip.js'
import { createGossipSettings } from '../../../src/gossip/settings.js'
import { decodeTags } from '../../../src/gossip/tags.js'
import { MembershipError } from '../../../src/membership/error.js'
import { planMetadataUpdates } from '../../../src/membership/metadata.js'
import { createTestIdentity } from '../../gossip/fixture.js'

const QUOTA_BYTES = 1024
const value = fc.nat(600).map((length) => 'x'.repeat(length))
const metadata = fc.dictionary(fc.constantFrom('a', 'b', 'c', 'ring', '__proto__'), value)

test('gossip accepts every planned metadata update, and ends with exactly the new tags', () => {
  const outcomes = { applied: 0, rejected: 0 }
  const property = fc.property(fc.array(metadata, { maxLength: 8 }), (changes) => {
    const identity = createTestIdentity(0)
    const settings = createGossipSettings('lan', { maxMetadataBytes: QUOTA_BYTES })
    const environment = { settings, restored: null, wall: 1e12, random: Random.from(1) }
    const gossip = new Gossip({ ...identity, ...environment, cluster: 'test' }, 0)
    const read = () => gossip.getMetadata(identity.hostId)
    for (const change of changes) {
      try {
        for (const update of planMetadataUpdates(read(), change, QUOTA_BYTES))
          gossip.command({ kind: 'publish', ...update }, 0)
      } catch (error) {
        if (!(error instanceof MembershipError)) throw error
        outcomes.rejected++
        continue
      }
      outcomes.applied++
      expect(new Map(Object.entries(decodeTags(read())))).toEqual(new Map(Object.entries(change)))
    }
  })
  fc.assert(property, { seed: 1 })
  expect(Math.min(outcomes.applied, outcomes.rejected)).toBeGreaterThan(10)
})
