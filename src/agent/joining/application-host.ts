/** What an application host refuses. */
import { command, msg, setting } from '../../base/message.js'
import { FEATURE_LEVELS, hasFeature } from '../../cluster/record/features.js'
import type { RingRecord } from '../../cluster/record/record.js'
import type { Configuration } from '../configuration/configuration.js'
import { isExplicitlySet } from '../configuration/origins.js'
import { OperatorError } from '../failure.js'

/** The settings that concern only a node's part in the ring. */
const RING_SETTINGS = ['new', 'expect', 'replace', 'uniqueName', 'tokens'] as const

/** @throws {OperatorError} standby.conflict */
export function checkApplicationHost(configuration: Configuration): void {
  const conflict = RING_SETTINGS.find(
    (name) => isExplicitlySet(configuration.origins, name) && Boolean(configuration[name]),
  )
  if (conflict === undefined) return
  throw new OperatorError(
    'standby.conflict',
    msg`With ${setting('standby')} and ${setting('ephemeral')} this agent never enters the ring,
      so it cannot use ${setting(conflict)}.`,
    'Remove one of the three settings.',
  )
}

/** Returns why an application host must stop, if the ring may still have members that would rely on it. */
export function checkRingLevel({ features }: RingRecord): OperatorError | undefined {
  if (hasFeature(features, 'applicationHosts')) return undefined
  return new OperatorError(
    'standby.level',
    msg`An agent with ${setting('standby')} and ${setting('ephemeral')} needs feature level
      ${FEATURE_LEVELS.applicationHosts}, but the ring is at ${features}.`,
    msg`Upgrade all agents, and run ${command('config upgrade')} on a member.`,
  )
}
