/** fast-check generators for tokens, token assignments and replication strategies. */
import * as fc from 'fast-check'
import type { TokenAssignment } from '../../src/ring/member.ts'
import {
  networkTopologyStrategy,
  simpleStrategy,
  type Replication,
} from '../../src/ring/replication.ts'
import { parseToken, type Token } from '../../src/ring/token.ts'

export function token(text: string | number | bigint): Token {
  const parsed = parseToken(String(text))
  if (parsed === undefined) throw new Error(`no token: ${text}`)
  return parsed
}

/** Half of the tokens are near zero, to produce collisions and adjacent tokens. */
export const anyToken: fc.Arbitrary<Token> = fc
  .oneof(fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }), fc.bigInt({ min: -30n, max: 30n }))
  .map(token)

export function anyClaims(
  options: { min?: number; max?: number } = {},
): fc.Arbitrary<TokenAssignment[]> {
  const assignment = fc.record({
    id: fc.integer({ min: 0, max: 99 }).map((n) => `n${String(n).padStart(2, '0')}`),
    dc: fc.constantFrom('dc1', 'dc1', 'dc2'),
    rack: fc.constantFrom('r1', 'r2', 'r3', 'r4'),
    tokens: fc.array(anyToken, { minLength: 1, maxLength: 5 }),
  })
  return fc.uniqueArray(assignment, {
    selector: ({ id }) => id,
    minLength: options.min ?? 0,
    maxLength: options.max ?? 9,
  })
}

export const anyReplication: fc.Arbitrary<Replication> = fc.oneof(
  fc.integer({ min: 1, max: 5 }).map(simpleStrategy),
  fc
    .record({ dc1: fc.integer({ min: 0, max: 4 }), dc2: fc.integer({ min: 0, max: 3 }) })
    .map(networkTopologyStrategy),
)
