/** The rule that the running agents of one user and one cluster name have one ring, as pure functions. */
import type { Millis } from '../../base/machine.ts'
import { identifyProgram, listProgramNames } from './likeness.ts'
import { isNamed, type LocalIdentity } from './local-identity.ts'

/** Enough for a holder that is already stopping. */
export const SHORT_WAIT_MS: Millis = 3000
/** Over twice the time that the manual asks a process manager to give an instance to stop. */
export const LONG_WAIT_MS: Millis = 45_000

/** The agent may bootstrap a ring, has restarted with a vote for a first record, or has a ring. */
export const STAGES = ['bootstrap', 'vote', 'ring'] as const

/** What an agent shows to all agents that share one of its keys. The texts are short hashes. */
export interface Claim {
  readonly stage: (typeof STAGES)[number]
  readonly ring: string
  readonly host: string
  /** The agent's `application`, or else its script in any release. */
  readonly program: string
  /** Differs for all processes, also for those of two containers with one PID. */
  readonly process: string
  readonly pid: number
  /** 0 until the agent has one. */
  readonly port: number
  readonly isEphemeral: boolean
  /** Whether the ring outlasts this agent, in other members. */
  readonly hasPeers: boolean
}

/** How an agent was started, and by whom. */
export interface Launch {
  /** `token` stands for `join`, and for a managed keyring alone. */
  readonly mode: 'discovery' | 'new' | 'token'
  readonly uid: number | undefined
  readonly hasHome: boolean
  /** The home, if it is temporary. That keeps a test apart from all others. */
  readonly temporaryHome: string | undefined
}

export interface ClaimContext {
  readonly identity: LocalIdentity
  /** Undefined unless the claim covers the user's other agents. */
  readonly launch: Launch | undefined
  readonly keyringKey: string | undefined
  readonly home: string | undefined
}

/** Unrelated applications share the default cluster name, so their package or script is added to it. */
export function identifyCluster({ cluster, entry, project, script }: LocalIdentity): string {
  return isNamed({ cluster }) ? cluster : `${cluster} ${entry === undefined ? script : project}`
}

/** Agents that share a key must have one ring. Only the first key names a user. */
export function listClaimKeys(self: LocalIdentity, launch: Launch): string[] {
  const { mode, uid, hasHome, temporaryHome } = launch
  const ofUser = `user ${uid} ${temporaryHome} ${identifyCluster(self)}`
  if (mode !== 'discovery' && temporaryHome !== undefined) return [ofUser]
  const program = mode === 'new' ? identifyProgram(self) : undefined
  // A service manager may give each unit a user of its own, without a home.
  const homeless = mode === 'discovery' && !hasHome ? [`homeless ${identifyCluster(self)}`] : []
  return [ofUser, ...listProgramNames(self), ...(program ? [`new ${program}`] : []), ...homeless]
}

/** The agents that may have another ring, because a recovery or a split has separated them. */
export interface FormerPeers {
  /** The nodes that the ring names, as members or as banned. */
  readonly hosts: readonly string[]
  /** The stored peers. The ring may not name the ephemeral ones. */
  readonly metHosts: readonly string[]
  /** The ring that this agent has had before. */
  readonly ring: string | undefined
}

/**
 * Returns the holders of other rings. Former peers are no rivals: they must meet, so that the new ring
 * fences those that it has removed. Nor is an agent without a ring, which must claim one when it gets it.
 */
export function selectRivals(ring: string, former: FormerPeers, others: readonly Claim[]): Claim[] {
  const isFormerPeer = ({ host, isEphemeral }: Claim): boolean =>
    former.hosts.includes(host) || (isEphemeral && former.metHosts.includes(host))
  const holders = others.filter(({ stage }) => stage !== 'bootstrap')
  const related = [ring, former.ring, ...holders.filter(isFormerPeer).map((each) => each.ring)]
  return holders.filter((each) => !related.includes(each.ring))
}

/** Whether a reload may be about to stop the other. Ephemeral releases may share nothing but their name. */
export function mayBePredecessor(own: Claim, other: Claim): boolean {
  return own.program === other.program || (own.isEphemeral && other.isEphemeral)
}

/** Returns for how long a start waits for its rivals, before it fails. */
export function getWaitLimit(
  own: Claim,
  { isNew, isStored }: { readonly isNew: boolean; readonly isStored: boolean },
  rivals: readonly Claim[],
): Millis {
  if (rivals.some((each) => each.process === own.process)) return 0
  // Otherwise a cron job could make production fail.
  if (isStored && rivals.every(({ isEphemeral }) => isEphemeral)) return Infinity
  if (isNew && rivals.every((each) => mayBePredecessor(own, each)))
    return rivals.some(({ hasPeers }) => hasPeers) ? 0 : LONG_WAIT_MS
  if (!isStored) return 0
  // A vote may be withdrawn.
  return rivals.every(({ stage }) => stage === 'vote') ? LONG_WAIT_MS : SHORT_WAIT_MS
}
