/**
 * Keeps names that older versions parsed differently: as numbers (`rack: 1.10` became 1.1), or with
 * their quotes included. If the data directory or the ring stores such a name, the node keeps it,
 * because other nodes know no other. A warning shows the operator how to write it.
 */
import type { MessageText } from '../../base/text/message.ts'
import { findRingMember } from '../../cluster/record/record.ts'
import type { Configuration } from '../configuration/configuration.ts'
import {
  openDataDirectory,
  openEphemeralState,
  type OpenedDataDirectory,
} from './data-directory.ts'
import { OperatorError } from '../failure.ts'

/** The names as older versions would have parsed them, by setting. */
export type LegacyNameValues = Readonly<Record<string, string>>

type Warn = (text: MessageText) => void

interface OpenResult {
  readonly configuration: Configuration
  readonly opened: OpenedDataDirectory
}

/**
 * Opens the data directory, and returns the configuration adjusted to any legacy names stored
 * there.
 * @throws {OperatorError} if the directory cannot be opened
 */
export async function openWithLegacyNames(
  configured: Configuration,
  legacyValues: LegacyNameValues,
  warn: Warn,
): Promise<OpenResult> {
  const { dataDir, ephemeral } = configured
  if (ephemeral) return { configuration: configured, opened: openEphemeralState() }
  try {
    const opened = await openDataDirectory(dataDir, configured.cluster, warn, configured)
    return { configuration: applyLegacyNames(configured, legacyValues, opened, warn), opened }
  } catch (error) {
    const { cluster } = legacyValues
    const isForeign = error instanceof OperatorError && error.code === 'data.foreign'
    if (!isForeign || cluster === undefined) throw error
    const opened = await openDataDirectory(dataDir, cluster, warn, configured)
    const source = `the data directory ${dataDir}`
    warn(formatLegacyNameWarning('cluster', configured.cluster, cluster, source))
    const configuration = Object.freeze({ ...configured, cluster })
    return { configuration: applyLegacyNames(configuration, legacyValues, opened, warn), opened }
  }
}

/**
 * Uses the ring's name, datacenter and rack for this node if they differ from the configured values
 * only by the legacy parsing.
 */
function applyLegacyNames(
  configured: Configuration,
  legacyValues: LegacyNameValues,
  { restored, restoredRing }: OpenedDataDirectory,
  warn: Warn,
): Configuration {
  const record = restoredRing.record?.record
  const stored = record && restored && findRingMember(record, restored.hostId)
  if (!stored) return configured
  const names = { name: configured.name, dc: configured.dc, rack: configured.rack }
  for (const key of ['name', 'dc', 'rack'] as const) {
    if (stored[key] === configured[key] || stored[key] !== legacyValues[key]) continue
    warn(formatLegacyNameWarning(key, configured[key], stored[key], 'the ring'))
    names[key] = stored[key]
  }
  return Object.freeze({ ...configured, ...names })
}

function formatLegacyNameWarning(
  key: string,
  written: string,
  stored: string,
  source: string,
): string {
  return (
    `An earlier version read ${key}: ${written} as ${stored}, and ${source} still uses that ` +
    `value, so the node keeps it. To silence this warning, write ${key}: "${stored}".`
  )
}
