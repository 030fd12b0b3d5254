/**
 * Predicts why an agent would not start, with the read-only checks of `agent/start.ts`. The node
 * manifest stands in for the state database, which a running agent has locked.
 */
import { statSync } from 'node:fs'
import { join } from 'node:path'
import type { Configuration } from '../agent/configuration/configuration.ts'
import { checkNoMisreadName } from '../agent/configuration/misread-names.ts'
import { checkNoPlaceholder } from '../agent/configuration/placeholders.ts'
import {
  checkPlacementAgainstManifest,
  getNodeName,
} from '../agent/configuration/ring-placement.ts'
import { checkOwner, createCorruptDirectoryError } from '../agent/disk/data-directory.ts'
import {
  hasLeftMarker,
  hasStoredRing,
  readNodeManifest,
  type NodeManifest,
} from '../agent/disk/node-manifest.ts'
import { openKeyringAsRepaired } from '../agent/disk/keyring-file.ts'
import { checkStorageSettings } from '../agent/disk/storage-settings.ts'
import { OperatorError } from '../agent/failure.ts'
import { checkApiExposure } from '../agent/health/unauthenticated-api.ts'
import { observeNewOffline } from '../agent/joining/existing-ring.ts'
import {
  checkStandby,
  checkBootstrapHasTokens,
  hasBootstrapOptions,
  resolveBootstrapOptions,
  type BootstrapOptions,
} from '../agent/joining/bootstrap-options.ts'
import { checkHasKey } from '../agent/joining/key-checks.ts'
import { checkNotRefused } from '../agent/joining/observation.ts'
import { ensureKeyring } from '../agent/joining/startup-keyring.ts'
import { LoadedFeatures } from '../agent/loaded-features.ts'
import { checkApplicationIsUsed } from '../agent/start.ts'
import { errorMessage } from '../base/text/error-details.ts'
import type { Address } from '../base/machine.ts'
import { FEATURES } from '../features/list.ts'
import { checkListenAddresses, checkPaths } from './host-resources.ts'

const ignore = (): void => undefined

/**
 * @param address the address that the agent would advertise
 * @returns the errors, of which a start would report only the first that it meets
 */
export async function findStartProblems(
  requested: Configuration,
  address: Address,
): Promise<OperatorError[]> {
  const problems: OperatorError[] = []
  async function attempt<T>(check: () => T | Promise<T>): Promise<T | undefined> {
    try {
      return await check()
    } catch (error) {
      problems.push(error instanceof OperatorError ? error : createIncompleteCheckError(error))
      return undefined
    }
  }

  await attempt(() => checkApplicationIsUsed(requested))
  await attempt(() => checkNoPlaceholder(requested))
  await attempt(() => checkBootstrapHasTokens(requested))
  await attempt(() => checkStandby(requested, address))
  await attempt(() => checkPaths(requested))
  await attempt(() => checkHasNotLeft(requested))
  const { ephemeral, dataDir } = requested
  const manifest = ephemeral ? undefined : await readNodeManifest(dataDir)
  const configuration = hasBootstrapOptions(requested)
    ? await attempt(async () => predictKeyring(await resolveBootstrapOptions(requested), manifest))
    : requested
  // The remaining checks depend on the settings in the join token.
  if (configuration === undefined) return problems

  const api = await attempt(() => checkListenAddresses(configuration))
  const hasRunBefore = await attempt(() => !ephemeral && hasStateDatabase(dataDir))
  if (manifest && hasRunBefore === false) {
    const cause = new Error('its state database is missing')
    problems.push(createCorruptDirectoryError(cause, dataDir, manifest, configuration))
  }
  await attempt(() => checkApiExposure(api ?? '', configuration))
  if (manifest) await attempt(() => checkSameNode(configuration, manifest))
  await attempt(() => checkHasKey(configuration, manifest))
  if (configuration.new && !hasStoredRing(manifest))
    await attempt(async () =>
      checkNotRefused(configuration, await observeNewOffline(configuration, address)),
    )
  const membership = {
    replaces: getNodeName(configuration),
    ...(manifest?.others && { peerAddresses: manifest.others }),
  }
  await attempt(() => checkStorageSettings(configuration, manifest, membership, false))
  const features = await attempt(() => LoadedFeatures.load(FEATURES, configuration))
  for (const feature of features?.enabled ?? []) await attempt(() => feature.check?.(configuration))
  return problems
}

/** Returns the configuration as it would be once the start has written its keyring. */
async function predictKeyring(
  bootstrap: BootstrapOptions,
  manifest: NodeManifest | undefined,
): Promise<Configuration> {
  const stored = { manifest, ringId: hasStoredRing(manifest) ? manifest?.ringId : null }
  let isProvided = bootstrap.joinToken !== undefined
  const configuration = await ensureKeyring(bootstrap, stored, {
    warn: ignore,
    onKeyringCreated: () => (isProvided = true),
    isDryRun: true,
  })
  const { keyring, encryption } = configuration
  if (!isProvided && keyring !== '' && encryption !== 'off')
    await openKeyringAsRepaired(configuration)
  return configuration
}

/** Checks the settings that a node cannot change. */
function checkSameNode(configuration: Configuration, manifest: NodeManifest): void {
  const { cluster, place, member } = manifest
  checkNoMisreadName(configuration, { cluster, ...member })
  checkOwner(manifest, configuration.dataDir, configuration.cluster)
  if (place === undefined || member === null || !hasStoredRing(manifest)) return
  checkPlacementAgainstManifest(configuration, place, member)
}

/** Throws if this user cannot tell, because a missing database means that the node must be rebuilt. */
function hasStateDatabase(dataDir: string): boolean {
  return statSync(join(dataDir, 'state', 'CURRENT'), { throwIfNoEntry: false }) !== undefined
}

function checkHasNotLeft({ dataDir, ephemeral }: Configuration): void {
  if (ephemeral || !hasLeftMarker(dataDir)) return
  throw new OperatorError(
    'self.banned',
    'The node in this data directory has permanently left the ring.',
    'To join as a new node, use an empty directory.',
  )
}

function createIncompleteCheckError(error: unknown): OperatorError {
  return new OperatorError(
    'check.incomplete',
    `A check could not be made: ${errorMessage(error)}.`,
    "Run it as the agent's user, on the agent's host.",
    error,
  )
}
