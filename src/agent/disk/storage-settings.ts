/** Checks that the settings for storing rows agree with each other and with the data directory. */
import { msg, setting } from '../../base/text/message.ts'
import type { Configuration } from '../configuration/configuration.ts'
import { adviseFreshStart, type PreviousMembership } from '../configuration/rejoin-advice.ts'
import { OperatorError } from '../failure.ts'
import { hasLeftMarker, type NodeManifest } from './node-manifest.ts'
import { checkRowsDirectory } from './rows-directory.ts'

/**
 * These checks also apply to an agent that stores no rows, because it may have stored some before.
 *
 * @param hasCustomEngine whether the application supplied a storage engine
 * @throws {OperatorError}
 */
export function checkStorageSettings(
  configuration: Configuration,
  manifest: NodeManifest | undefined,
  membership: PreviousMembership,
  hasCustomEngine: boolean,
): void {
  const { kv, externalData, dataDir, ephemeral } = configuration
  if (ephemeral && (kv || externalData))
    throw new OperatorError(
      'ephemeral.rows',
      msg`${setting('ephemeral')} cannot be combined with ${setting('kv')} or
        ${setting('externalData')}: an ephemeral agent stores no data.`,
      msg`Remove ${setting('ephemeral')}, and set ${setting('dataDir')} to a persistent volume.`,
    )
  if (!kv && (hasCustomEngine || configuration.storage !== ''))
    throw new OperatorError(
      'storage.unused',
      msg`${setting('storage')} is set, but the key-value store is not enabled.`,
      msg`Add ${setting('kv')}, or remove ${setting('storage')}.`,
    )
  const rebuildSteps = adviseFreshStart(configuration, membership)
  // A node that has left has handed over its rows.
  if (!ephemeral || !hasLeftMarker(dataDir))
    checkRowsDirectory(dataDir, { kv, hadRows: manifest?.keepsRows === true, rebuildSteps })
  if (kv && externalData)
    throw new OperatorError(
      'data.twice',
      msg`${setting('kv')} and ${setting('externalData')} cannot be combined: data is stored either
        in the agent or in an external store.`,
      'Choose one, and use the same on every node of the ring.',
    )
}
