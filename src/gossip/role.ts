/**
 * What a node is for. A rule never compares roles: it asks for the trait that it needs, which also
 * says why it treats a member differently.
 */
export type MemberRole =
  /** An agent with tokens. */
  | 'storing'
  /** An agent without tokens, which only votes. */
  | 'tie-breaker'
  /** An agent with the settings `standby` and `ephemeral`. */
  | 'application-host'
  /** A member from `createMembership`, which is no agent. */
  | 'gossip-only'

/** An identity, a member's view, or anything else that names a role. */
export interface HasRole {
  readonly role: MemberRole
}

type Trait = 'ownsTokens' | 'entersRing' | 'learnsRing' | 'isExpectedBack' | 'isReliedOn'

const TRAITS: Readonly<Record<MemberRole, Readonly<Record<Trait, boolean>>>> = {
  storing: {
    ownsTokens: true,
    entersRing: true,
    learnsRing: true,
    isExpectedBack: true,
    isReliedOn: true,
  },
  'tie-breaker': {
    ownsTokens: false,
    entersRing: true,
    learnsRing: true,
    isExpectedBack: true,
    isReliedOn: true,
  },
  'application-host': {
    ownsTokens: false,
    entersRing: false,
    learnsRing: true,
    isExpectedBack: false,
    isReliedOn: false,
  },
  'gossip-only': {
    ownsTokens: false,
    entersRing: false,
    learnsRing: false,
    isExpectedBack: false,
    isReliedOn: true,
  },
}

/** Whether a node owns ranges once it is in a ring. Only such a node can bootstrap one. */
export function ownsTokens({ role }: HasRole): boolean {
  return TRAITS[role].ownsTokens
}

/** Whether a node can become a member of a ring. The ring and its reports leave the others out. */
export function entersRing({ role }: HasRole): boolean {
  return TRAITS[role].entersRing
}

/** Whether a node receives the ring record, and so follows the cluster-wide settings. */
export function learnsRing({ role }: HasRole): boolean {
  return TRAITS[role].learnsRing
}

/**
 * Whether a node that has stopped may return under its host ID. If not, nobody waits for it, and it
 * is forgotten as a past instance.
 */
export function isExpectedBack({ role }: HasRole): boolean {
  return TRAITS[role].isExpectedBack
}

/**
 * Whether other members may rely on a node, for their clock, their failure detection or their
 * knowledge of the cluster. Those are the "fixed" members. The rest may far outnumber them, and
 * vanish together.
 */
export function isReliedOn({ role }: HasRole): boolean {
  return TRAITS[role].isReliedOn
}

/** For the reports that name this role to an operator. A rule asks for a trait instead. */
export function isApplicationHost({ role }: HasRole): boolean {
  return role === 'application-host'
}
