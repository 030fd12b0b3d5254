/** What an application host refuses. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Address } from '../../base/machine.ts'
import { command, msg, setting } from '../../base/text/message.ts'
import type { Configuration } from '../configuration/configuration.ts'
import { isExplicitlySet } from '../configuration/origins.ts'
import { isLocked } from '../disk/directory-probes.ts'
import { hasLeftMarker, hasStoredRing, readNodeManifest } from '../disk/node-manifest.ts'
import { OperatorError } from '../failure.ts'

/** The settings that concern only a node's part in the ring. */
const RING_SETTINGS = ['new', 'expect', 'replace', 'uniqueName', 'tokens'] as const

/**
 * @param address the host's, if it would start only after the agent that now has that address
 * @throws {OperatorError} standby.conflict, data.member
 */
export async function checkApplicationHost(
  configuration: Configuration,
  address?: Address,
): Promise<void> {
  checkNoRingSetting(configuration)
  await checkNoMemberLeftBehind(configuration.dataDir, address)
}

function checkNoRingSetting(configuration: Configuration): void {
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

/** A host takes a new identity, so the member would stay down, and with it a voter and its rows. */
async function checkNoMemberLeftBehind(dataDir: string, address?: Address): Promise<void> {
  const manifest = await readNodeManifest(dataDir)
  if (!hasStoredRing(manifest) || manifest?.member === null || hasLeftMarker(dataDir)) return
  // Agents that start in one working directory have the same data directory by default.
  const takesItsPlace = address !== undefined && address === manifest?.address
  if (!takesItsPlace && (await mayBeRunning(dataDir))) return
  throw new OperatorError(
    'data.member',
    `The data directory ${dataDir} belongs to a member of the ring, which would stay down while this agent runs as an application host.`,
    msg`Decommission that member first: start it with its former settings, and run
      ${command('decommission')}. If it was removed already, or is meant to run beside this host, give this
      host its own ${setting('dataDir')}.`,
  )
}

/** The lock of another user's directory cannot be tested. */
async function mayBeRunning(dataDir: string): Promise<boolean> {
  return existsSync(join(dataDir, 'agent.pid')) && (await isLocked(dataDir).catch(() => true))
}
