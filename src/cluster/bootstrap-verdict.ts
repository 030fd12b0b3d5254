/**
 * Decides whether an agent without a ring may bootstrap one. Two rings never merge, and both grant
 * the same locks. All other code only makes the observations below, or words the verdict's reason.
 */
import type { AdvisedStep } from '../base/text/advice.ts'

/** Who asks: `expect` 1, a higher `expect`, `new`, `cluster bootstrap`, or that with `--ignore-silent-seeds`. */
export const TRIGGERS = ['alone', 'together', 'new', 'operator', 'override'] as const

export type BootstrapTrigger = (typeof TRIGGERS)[number]

/** An agent that yields waits, and also withdraws its offer, so that its peers do not count on it. */
type Action = 'pass' | 'wait' | 'yield' | 'refuse'
type Rule = Action | { readonly disk: Action; readonly ephemeral: Action }

/** An ephemeral agent is empty at every start, so for it that is no sign of a lost disk. */
const diskWaits = { disk: 'wait', ephemeral: 'pass' } as const
const diskRefuses = { disk: 'refuse', ephemeral: 'pass' } as const
/** An ephemeral agent has no ring to return to, so the order of two starts must not end it. */
const diskExits = { disk: 'refuse', ephemeral: 'yield' } as const

/** What each observation means for each of `TRIGGERS`. The first one that does not pass is the reason. */
// oxfmt-ignore
const RULES = {
  /** `replace` names a member, so a ring exists. */
  'replace':         ['pass',    'pass',    'refuse',    'pass',   'pass'],
  /** `new` comes from a file or a variable, so it also applies after the loss of a disk. */
  'standing-new':    ['pass',    'pass',    diskRefuses, 'pass',   'pass'],
  /** Another process holds the data directory, and may be about to stop. */
  'predecessor':     ['pass',    'pass',    'wait',      'pass',   'pass'],
  /** Likewise, but it stays. */
  'occupied':        ['pass',    'pass',    'refuse',    'pass',   'pass'],
  /** A member that is up has a ring. */
  'known-ring':      ['wait',    'wait',    'wait',      'refuse', 'refuse'],
  /** This node has met a ring with disks. Several may start over once those disks were reset. */
  'remembered-ring': ['wait',    'pass',    'wait',      'pass',   'pass'],
  /** This node has voted for a first record, which binds it. */
  'vote':            ['wait',    'wait',    'wait',      'refuse', 'refuse'],
  /** An agent runs that may be in the ring of this host's previous node. */
  'former-member':   ['yield',   'yield',   'refuse',    'refuse', 'refuse'],
  /** This host's previous node had peers, but none of them runs. */
  'former-ring':     ['pass',    'pass',    'refuse',    'pass',   'pass'],
  /** This ephemeral agent has restarted itself, and was in a ring with others before. */
  'was-member':      ['yield',   'pass',    'yield',     'pass',   'pass'],
  /** An instance on this machine has a ring. If that ring is lost, it needs the offers to notice. */
  'peer-ring':       ['yield',   'wait',    'refuse',    'refuse', 'refuse'],
  /** An instance on this machine has started earlier, and is to bootstrap the ring. */
  'earlier-peer':    ['yield',   'pass',    'yield',     'pass',   'pass'],
  /** A program with this cluster name, which this one does not join, has a ring or is to have one. */
  'rival':           ['refuse',  'refuse',  'refuse',    'refuse', 'refuse'],
  /** So has an instance that this one cannot join: it has another user or home directory, or a keyring. */
  'hidden-peer':     [diskExits, diskExits, 'refuse',    'refuse', 'refuse'],
  /** This application's ring may be in a data directory whose instance does not run. */
  'stored-ring':     ['yield',   'yield',   'refuse',    'refuse', 'refuse'],
  /** A ring with this cluster name is on disk, and has rows or belongs to another script. */
  'stored-rival':    ['refuse',  'refuse',  'refuse',    'refuse', 'refuse'],
  /** The join token names a ring. It also does so after all ephemeral members were killed. */
  'token':           ['pass',    'pass',    'pass',      'refuse', 'refuse'],
  /** This node has no tokens. */
  'tie-breaker':     ['refuse',  'refuse',  'refuse',    'refuse', 'refuse'],
  /** This node enters a ring only to replace a member. */
  'standby':         ['yield',   'yield',   'refuse',    'refuse', 'refuse'],
  /** A seed has not responded, and may have a ring. It comes last, because an operator can override it. */
  'unmet-seed':      [diskWaits, 'pass',    'pass',      'refuse', 'pass'],
} as const satisfies Record<string, readonly [Rule, Rule, Rule, Rule, Rule]>

export type ObservationKind = keyof typeof RULES

export const OBSERVATION_KINDS = Object.keys(RULES).filter(
  (key): key is ObservationKind => key in RULES,
)

/** A reason not to bootstrap, with its message and advice. */
export interface BootstrapObservation {
  readonly kind: ObservationKind
  /** A clause without a full stop. */
  readonly what: string
  /** The way out. */
  readonly steps: readonly AdvisedStep[]
}

export interface BootstrapVerdict<Observation> {
  readonly action: 'bootstrap' | 'wait' | 'refuse'
  /** Undefined if the action is `bootstrap`. */
  readonly reason: Observation | undefined
  /** Whether other nodes may still count this one among their initial members. */
  readonly keepsOffer: boolean
}

export function judgeBootstrap<Observation extends { readonly kind: ObservationKind }>(
  { trigger, isEphemeral = false }: { trigger: BootstrapTrigger; isEphemeral?: boolean },
  observations: readonly Observation[],
): BootstrapVerdict<Observation> {
  const getAction = ({ kind }: Observation): Action => {
    const rule: Rule = RULES[kind][TRIGGERS.indexOf(trigger)] ?? 'refuse'
    return typeof rule === 'string' ? rule : rule[isEphemeral ? 'ephemeral' : 'disk']
  }
  const obstacles = observations.filter((observation) => getAction(observation) !== 'pass')
  const [reason] = obstacles.sort(
    (a, b) => OBSERVATION_KINDS.indexOf(a.kind) - OBSERVATION_KINDS.indexOf(b.kind),
  )
  const keepsOffer = obstacles.every((observation) => getAction(observation) === 'wait')
  if (reason === undefined) return { action: 'bootstrap', reason, keepsOffer }
  return { action: getAction(reason) === 'refuse' ? 'refuse' : 'wait', reason, keepsOffer }
}
