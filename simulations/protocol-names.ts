/**
 * Accepts SWIM and Lifeguard settings under their familiar names: those of memberlist (used by Serf
 * and Consul), and the symbols of the papers. They are translated to murmur's gossip settings,
 * whose own names are accepted too.
 */
import { findKey, resolveSettings, resolveOverrides, suggestName } from '../src/base/settings.js'
import type { SettingDeclarations, SettingProblem, SettingValues } from '../src/base/settings.js'
import { gossipSettings, type GossipSettings } from '../src/gossip/settings.js'
import { configurations, type OwnCode, type ProtocolVariant } from './configurations.js'
import type { BuiltIn } from './protocols/built-in.js'
import { builtInNamed } from './protocols/catalogue.js'

type Given = Readonly<Record<string, string>>
type Ours = Partial<GossipSettings>

/** The defaults are those of the SWIM and Lifeguard variants used in comparisons. */
export const memberlistSettings = {
  probeInterval: {
    kind: 'number',
    unit: 'ms',
    default: 1000,
    min: 50,
    max: 60_000,
    why: "Interval between probes (the protocol period T' of the SWIM paper).",
  },
  probeTimeout: {
    kind: 'number',
    unit: 'ms',
    default: 500,
    min: 1,
    max: 60_000,
    why: 'Timeout of a direct probe; indirect probes get the rest of the interval.',
  },
  indirectChecks: {
    kind: 'number',
    unit: 'members',
    default: 3,
    min: 0,
    max: 16,
    why: 'Number of members asked to probe indirectly (k).',
  },
  suspicionMult: {
    kind: 'number',
    unit: '',
    default: 5,
    min: 0.1,
    max: 100,
    fraction: true,
    why: 'The minimum suspicion timeout is this times max(1, log10 N) probe intervals (alpha).',
  },
  suspicionMaxTimeoutMult: {
    kind: 'number',
    unit: '',
    default: 6,
    min: 1,
    max: 100,
    fraction: true,
    why: 'Maximum suspicion timeout as a multiple of the minimum (beta); needs confirmations.',
  },
  awarenessMaxMultiplier: {
    kind: 'number',
    unit: '',
    default: 8,
    min: 1,
    max: 64,
    why: 'Upper limit of the local health score (S); needs local health aware probes.',
  },
  gossipInterval: {
    kind: 'number',
    unit: 'ms',
    default: 200,
    min: 10,
    max: 60_000,
    why: 'Interval between gossip rounds.',
  },
  gossipNodes: {
    kind: 'number',
    unit: 'members',
    default: 3,
    min: 1,
    max: 16,
    why: 'Number of members that receive each gossip round.',
  },
  retransmitMult: {
    kind: 'number',
    unit: '',
    default: 4,
    min: 1,
    max: 32,
    why: 'Each update is sent this times ceil(log10(N + 1)) times (lambda).',
  },
} as const satisfies SettingDeclarations

type Memberlist = SettingValues<typeof memberlistSettings>
type Name = keyof Memberlist

const LETTERS: Readonly<Record<string, Name>> = {
  k: 'indirectChecks',
  lambda: 'retransmitMult',
  alpha: 'suspicionMult',
  beta: 'suspicionMaxTimeoutMult',
}

const OURS: Readonly<Record<Name, (theirs: Memberlist) => Ours>> = {
  probeInterval: (theirs) => ({
    probePeriod: theirs.probeInterval,
    relayWait: rest(theirs),
    suspicionFactor: seconds(theirs),
  }),
  probeTimeout: (theirs) => {
    const { probeTimeout: wait } = theirs
    return { ackFloor: wait, ackPrior: wait, ackCap: wait, relayWait: rest(theirs) }
  },
  indirectChecks: (theirs) => ({ relays: theirs.indirectChecks }),
  suspicionMult: (theirs) => ({ suspicionFactor: seconds(theirs) }),
  suspicionMaxTimeoutMult: (theirs) => ({ suspicionRange: theirs.suspicionMaxTimeoutMult }),
  awarenessMaxMultiplier: (theirs) => ({ healthMax: theirs.awarenessMaxMultiplier }),
  gossipInterval: (theirs) => ({ gossipPeriod: theirs.gossipInterval }),
  gossipNodes: (theirs) => ({ gossipFanout: theirs.gossipNodes }),
  retransmitMult: (theirs) => ({ retransmits: theirs.retransmitMult }),
}

/** The Lifeguard feature without which a setting has no effect. */
const NEEDS: Partial<Record<Name, keyof GossipSettings>> = {
  suspicionMaxTimeoutMult: 'confirmations',
  awarenessMaxMultiplier: 'healthMax',
}

export type Tuned =
  | { readonly kind: 'tuned'; readonly configuration: ProtocolVariant }
  | { readonly kind: 'refused'; readonly problems: readonly SettingProblem[] }

/**
 * Applies settings to a variant, as in `swim:suspicionMult=4`. All variants accept murmur's names;
 * those based on SWIM also accept the names of memberlist and the papers.
 */
function tuned(protocol: ProtocolVariant, given: Given): Tuned {
  const theirs: Partial<Record<Name, string>> = {}
  const ours: Record<string, string> = {}
  const problems: SettingProblem[] = []
  for (const [asked, value] of Object.entries(given)) {
    const name = protocol.isSwim === true ? (LETTERS[asked] ?? asked) : asked
    if (protocol.isSwim === true && isTheirs(name)) {
      theirs[name] = value
      const part = NEEDS[name]
      if (part !== undefined && protocol.settings[part] === 0)
        problems.push(problem(name, `has no effect on ${protocol.name}; it applies to lifeguard`))
    } else if (findKey(gossipSettings, name) !== undefined) ours[name] = value
    else problems.push(problem(name, `unknown setting, ${hintFor(name, protocol)}`))
  }
  const settled = resolveSettings(memberlistSettings, theirs)
  const own = resolveOverrides(gossipSettings, ours)
  problems.push(...settled.problems, ...own.problems)
  if (problems.length > 0) return { kind: 'refused', problems }

  let { settings } = protocol
  for (const name of Object.keys(theirs))
    if (isTheirs(name)) settings = { ...settings, ...OURS[name](settled.values) }
  const words = Object.entries(given).map(([name, value]) => `${name}=${value}`)
  const configuration = {
    ...protocol,
    name: `${protocol.name}:${words.join(',')}`,
    settings: { ...settings, ...own.values },
  }
  return { kind: 'tuned', configuration }
}

/**
 * Validates the given values against the settings that a separately implemented protocol declares.
 */
export function configured(
  { name, says, settings: declared, conflicts }: Omit<BuiltIn, 'start'>,
  code: OwnCode,
  given: Given,
): Tuned {
  const settled = resolveSettings(declared, given)
  const problems = settled.problems.length > 0 ? settled.problems : conflicts(settled.values)
  if (problems.length > 0) return { kind: 'refused', problems }
  const words = Object.entries(given).map(([key, value]) => `${key}=${value}`)
  const named = words.length === 0 ? name : `${name}:${words.join()}`
  const own = { ...code, settings: settled.values }
  return { kind: 'tuned', configuration: { name: named, says, settings: {}, own } }
}

/** Returns the named protocol with these settings applied; undefined if the name is unknown. */
export function protocolNamed(name: string, given: Given): Tuned | undefined {
  const builtIn = builtInNamed(name)
  if (builtIn !== undefined) return configured(builtIn, { builtIn: name }, given)
  const found = configurations.find((each) => each.name === name)
  if (found === undefined) return undefined
  return Object.keys(given).length > 0
    ? tuned(found, given)
    : { kind: 'tuned', configuration: found }
}

function isTheirs(name: string): name is Name {
  return Object.hasOwn(memberlistSettings, name)
}

function problem(setting: string, why: string): SettingProblem {
  return { setting, says: `${setting}: ${why}` }
}

function hintFor(name: string, { isSwim }: ProtocolVariant): string {
  const accepted = isSwim ? { ...memberlistSettings, ...gossipSettings } : gossipSettings
  const near = suggestName(accepted, name)
  return near === undefined ? 'see murmur simulate protocols' : `did you mean ${near}?`
}

/** The part of the probe interval that remains for indirect probes. */
function rest({ probeInterval, probeTimeout }: Memberlist): number {
  return Math.max(1, probeInterval - probeTimeout)
}

/** murmur measures the suspicion timeout in seconds, memberlist in probe intervals. */
function seconds({ suspicionMult, probeInterval }: Memberlist): number {
  return (suspicionMult * probeInterval) / 1000
}
