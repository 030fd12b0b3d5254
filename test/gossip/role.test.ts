/** Records the roles that have each trait, so that every change of the table is deliberate. */
import { expect, test } from '@jest/globals'
import {
  entersRing,
  isExpectedBack,
  isReliedOn,
  learnsRing,
  ownsTokens,
  type MemberRole,
} from '../../src/gossip/role.ts'

const ROLES: readonly MemberRole[] = ['storing', 'tie-breaker', 'application-host', 'gossip-only']

test.each([
  { trait: ownsTokens, roles: ['storing'] },
  { trait: entersRing, roles: ['storing', 'tie-breaker'] },
  { trait: learnsRing, roles: ['storing', 'tie-breaker', 'application-host'] },
  { trait: isExpectedBack, roles: ['storing', 'tie-breaker'] },
  { trait: isReliedOn, roles: ['storing', 'tie-breaker', 'gossip-only'] },
])('$trait.name holds exactly for $roles', ({ trait, roles }) => {
  expect(ROLES.filter((role) => trait({ role }))).toEqual(roles)
})
