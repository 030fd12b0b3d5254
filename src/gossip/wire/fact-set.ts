/**
 * One node's metadata as an immutable list in version order. Each key appears once, with the
 * version that last set it. Versions missing between two entries were overwritten, so they are not
 * gaps (Scuttlebutt; van Renesse et al., LADIS 2008).
 */
import { utf8Length } from '../../base/utf8.js'
import type { FactClaim } from './claim.js'
import type { Tag } from '../identity.js'

export interface Fact {
  readonly key: string
  readonly version: number
  /** Null for a deleted key, which is kept so that the deletion propagates. */
  readonly value: Uint8Array | null
}

/** In ascending version order; bounded by the metadata quota. */
export type Facts = readonly Fact[]

export const noFacts: Facts = []

/** Counted against the quota for each entry, in addition to its key and value. */
const OVERHEAD = 16

/** Returns a copy with the entry added or replaced. The entry must have the highest version. */
export function withFact(facts: Facts, fact: Fact): Facts {
  return [...facts.filter((other) => other.key !== fact.key), fact]
}

export function factOf(facts: Facts, key: string): Fact | undefined {
  return facts.find((fact) => fact.key === key)
}

/** Returns the updates that bring a peer from the given version to the latest, oldest first. */
export function factsAfter(about: Tag, facts: Facts, version: number): FactClaim[] {
  const claims: FactClaim[] = []
  let after = 0
  for (const fact of facts) {
    if (fact.version > version) claims.push({ kind: 'fact', about, after, ...fact })
    after = fact.version
  }
  return claims
}

/** The number of bytes that the entries count against the quota. */
export function weigh(facts: Facts): number {
  return facts.reduce((sum, fact) => sum + weighFact(fact), 0)
}

export function weighFact(fact: Fact): number {
  return OVERHEAD + utf8Length(fact.key) + (fact.value?.length ?? 0)
}
