/**
 * Precedence between two updates about a member (SWIM section 4.2, extended with leaving and
 * banning). The rules apply within one generation. A higher generation overrides everything except
 * a ban, which is permanent.
 */
import type { Incarnation } from './identity.ts'

/** In the order of their wire codes. */
export const MEMBER_STATES = ['alive', 'suspect', 'down', 'left', 'removed', 'replaced'] as const

/**
 * A member's state. `removed` and `replaced` ban the host ID permanently, `left` ends one
 * generation, and `suspect` and `down` can be refuted.
 */
export type MemberState = (typeof MEMBER_STATES)[number]

/**
 * Returns the index of a state in `MEMBER_STATES`. Uses a switch because property lookups with
 * varying keys are slower.
 */
export function getStateCode(state: MemberState): number {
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
type IncarnationRequirement = 'higher' | 'as high' | 'any' | 'never'

// ANCHOR: rule
/** Indexed by the incoming state, then by the current state. */
const PRECEDENCE: Record<MemberState, Record<MemberState, IncarnationRequirement>> = {
  alive: precedenceRow('higher', 'higher', 'higher', 'never', 'never', 'never'),
  suspect: precedenceRow('as high', 'higher', 'higher', 'never', 'never', 'never'),
  down: precedenceRow('as high', 'as high', 'higher', 'never', 'never', 'never'),
  left: precedenceRow('any', 'any', 'any', 'never', 'never', 'never'),
  removed: precedenceRow('any', 'any', 'any', 'any', 'never', 'any'),
  replaced: precedenceRow('any', 'any', 'any', 'any', 'never', 'never'),
}
// ANCHOR_END: rule

function precedenceRow(
  alive: IncarnationRequirement,
  suspect: IncarnationRequirement,
  down: IncarnationRequirement,
  left: IncarnationRequirement,
  removed: IncarnationRequirement,
  replaced: IncarnationRequirement,
): Record<MemberState, IncarnationRequirement> {
  return { alive, suspect, down, left, removed, replaced }
}

interface VersionedState {
  readonly state: MemberState
  readonly incarnation: Incarnation
}

// ANCHOR: supersedes
/** Whether an incoming update overrides the current state of the same generation. */
export function supersedes(incoming: VersionedState, current: VersionedState): boolean {
  switch (PRECEDENCE[incoming.state][current.state]) {
    case 'higher':
      return incoming.incarnation > current.incarnation
    case 'as high':
      return incoming.incarnation >= current.incarnation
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
