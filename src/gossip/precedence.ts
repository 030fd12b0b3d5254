/**
 * Precedence between two updates about a member (SWIM section 4.2, extended with leaving and
 * banning). The rules apply within one generation. A higher generation overrides everything except
 * a ban, which is permanent.
 */
import type { Incarnation } from './identity.js'

/** In the order of their wire codes. */
export const states = ['alive', 'suspect', 'down', 'left', 'removed', 'replaced'] as const

/**
 * A member's state. `removed` and `replaced` ban the host ID permanently, `left` ends one
 * generation, and `suspect` and `down` can be refuted.
 */
export type MemberState = (typeof states)[number]

/**
 * Returns the index of a state in `states`. Uses a switch because property lookups with varying
 * keys are slower.
 */
export function codeOf(state: MemberState): number {
  switch (state) {
    case 'alive':
      return 0
    case 'suspect':
      return 1
    case 'down':
      return 2
    case 'left':
      return 3
    case 'removed':
      return 4
    case 'replaced':
      return 5
  }
}

/** How the incoming incarnation must compare with the current one for an update to win. */
type Needs = 'higher' | 'as high' | 'any' | 'never'

// ANCHOR: rule
/** Indexed by the incoming state, then by the current state. */
const rule: Record<MemberState, Record<MemberState, Needs>> = {
  alive: row('higher', 'higher', 'higher', 'never', 'never', 'never'),
  suspect: row('as high', 'higher', 'higher', 'never', 'never', 'never'),
  down: row('as high', 'as high', 'higher', 'never', 'never', 'never'),
  left: row('any', 'any', 'any', 'never', 'never', 'never'),
  removed: row('any', 'any', 'any', 'any', 'never', 'any'),
  replaced: row('any', 'any', 'any', 'any', 'never', 'never'),
}
// ANCHOR_END: rule

function row(
  alive: Needs,
  suspect: Needs,
  down: Needs,
  left: Needs,
  removed: Needs,
  replaced: Needs,
): Record<MemberState, Needs> {
  return { alive, suspect, down, left, removed, replaced }
}

interface Stated {
  readonly state: MemberState
  readonly incarnation: Incarnation
}

// ANCHOR: supersedes
/** Whether an incoming update overrides the current state of the same generation. */
export function supersedes(heard: Stated, held: Stated): boolean {
  switch (rule[heard.state][held.state]) {
    case 'higher':
      return heard.incarnation > held.incarnation
    case 'as high':
      return heard.incarnation >= held.incarnation
    case 'any':
      return true
    case 'never':
      return false
  }
}
// ANCHOR_END: supersedes

/** Whether the member is alive or suspected, and so takes part in probing, gossip and quorums. */
export function isPresent(state: MemberState): boolean {
  return state === 'alive' || state === 'suspect'
}

export function isBanned(state: MemberState): state is 'removed' | 'replaced' {
  return state === 'removed' || state === 'replaced'
}

/** Whether the state is a tombstone, which means that this generation can never come back. */
export function isGone(state: MemberState): state is 'left' | 'removed' | 'replaced' {
  return state === 'left' || isBanned(state)
}
