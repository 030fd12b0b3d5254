/** Property test: a change of metadata is applied completely or rejected without any effect. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { Random } from '../../src/base/random.ts'
import { createGossipSettings } from '../../src/gossip/settings.ts'
import { decodeTags } from '../../src/gossip/tags.ts'
import { MembershipError } from '../../src/membership/error.ts'
import { MemberMachine } from '../../src/membership/member-machine.ts'
import { createTestIdentity } from '../gossip/fixture.ts'

const QUOTA_BYTES = 1024
const LONG_KEYS = Array.from({ length: 20 }, (_, i) => `${'k'.repeat(50)}${i}`)
const value = fc.nat(600).map((length) => 'x'.repeat(length))
const metadata = fc.dictionary(
  fc.constantFrom('a', 'b', 'c', 'ring', '__proto__', ...LONG_KEYS),
  value,
  { maxKeys: 5 },
)

function createMachine(): MemberMachine {
  const settings = createGossipSettings('lan', { maxMetadataBytes: QUOTA_BYTES })
  const environment = { settings, wall: 1e12, random: Random.from(1), cluster: 'test' }
  return new MemberMachine({ ...createTestIdentity(0), ...environment }, 0)
}

function isAccepted(machine: MemberMachine, change: Record<string, string>): boolean {
  try {
    machine.command({ kind: 'set-metadata', metadata: change }, 0)
    return true
  } catch (error) {
    if (!(error instanceof MembershipError)) throw error
    return false
  }
}

test('whether metadata is accepted depends only on itself, and it replaces all earlier tags', async () => {
  const outcomes = { applied: 0, rejected: 0 }
  const property = fc.property(fc.array(metadata, { minLength: 8 }), (changes) => {
    const machine = createMachine()
    let expected = {}
    for (const change of changes) {
      const isApplied = isAccepted(machine, change)
      expect(isApplied).toBe(isAccepted(createMachine(), change))
      outcomes[isApplied ? 'applied' : 'rejected']++
      if (isApplied) expected = change
      const tags = decodeTags(machine.gossip.getMetadata(createTestIdentity(0).hostId))
      expect(new Map(Object.entries(tags))).toEqual(new Map(Object.entries(expected)))
    }
  })
  await fc.assert(property, { seed: 1, numRuns: 40 })
  expect(Math.min(outcomes.applied, outcomes.rejected)).toBeGreaterThan(10)
})
