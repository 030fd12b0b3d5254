/** What an application host refuses. */
import { msg, setting } from '../../base/message.js'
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
