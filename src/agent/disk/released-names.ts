/**
 * Keeps names that older versions parsed differently: as numbers (`rack: 1.10` became 1.1), or with
 * their quotes included. If the data directory or the ring stores such a name, the node keeps it,
 * because other nodes know no other. A warning shows the operator how to write it.
 */
import type { HostId } from '../../gossip/identity.js'
import type { MessageText } from '../../base/message.js'
import { memberOf, type RingRecord } from '../../cluster/record/record.js'
import type { Configuration } from '../configuration/configuration.js'
import { openDataDirectory, openNothing, type Opened } from './data-directory.js'
import { OperatorError } from '../failure.js'

/** The names as older versions would have parsed them, by setting. */
export type Misread = Readonly<Record<string, string>>

type Warn = (text: MessageText) => void

interface Held {
  readonly configuration: Configuration
  readonly opened: Opened
}

/**
 * Opens the data directory, and returns the configuration adjusted to any legacy names stored
 * there.
 * @throws {OperatorError} if the directory cannot be opened
 */
export async function openWithReleasedNames(
  given: Configuration,
  misread: Misread,
  warn: Warn,
): Promise<Held> {
  const { dataDir, ephemeral } = given
  if (ephemeral) return { configuration: given, opened: openNothing() }
  try {
    const opened = await openDataDirectory(dataDir, given.cluster, warn, given)
    return { configuration: underRecord(given, misread, opened, warn), opened }
  } catch (error) {
    const { cluster } = misread
    const isForeign = error instanceof OperatorError && error.code === 'data.foreign'
    if (!isForeign || cluster === undefined) throw error
    const opened = await openDataDirectory(dataDir, cluster, warn, given)
    warn(told('cluster', given.cluster, cluster, `the data directory ${dataDir}`))
    const configuration = Object.freeze({ ...given, cluster })
    return { configuration: underRecord(configuration, misread, opened, warn), opened }
  }
}

/**
 * Uses the ring's name, datacenter and rack for this node if they differ from the configured values
 * only by the legacy parsing.
 */
function underRecord(
  given: Configuration,
  misread: Misread,
  { restored, restoredRing }: Opened,
  warn: Warn,
): Configuration {
  const record = restoredRing.record?.record
  const held = record && restored && namesIn(record, restored.hostId)
  if (!held) return given
  const kept = { name: given.name, dc: given.dc, rack: given.rack }
  for (const key of ['name', 'dc', 'rack'] as const) {
    if (held[key] === given[key] || held[key] !== misread[key]) continue
    warn(told(key, given[key], held[key], 'the ring'))
    kept[key] = held[key]
  }
  return Object.freeze({ ...given, ...kept })
}

function namesIn(record: RingRecord, hostId: HostId) {
  const member = memberOf(record, hostId)
  return member && { name: member.name, dc: member.dc, rack: member.rack }
}

function told(key: string, written: string, held: string, where: string): string {
  return (
    `An earlier version read ${key}: ${written} as ${held}, and ${where} still uses that ` +
    `value, so the node keeps it. To silence this warning, write ${key}: "${held}".`
  )
}
