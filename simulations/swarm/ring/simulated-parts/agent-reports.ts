/**
 * Publishes the node metadata that an agent publishes on behalf of its data plane. The verdicts of
 * the other agents depend on it.
 */
import type { Millis } from '../../../../src/base/machine.js'
import {
  FINDINGS_METADATA_KEY,
  REPAIR_METADATA_KEY,
  STORE_KIND_METADATA_KEY,
} from '../../../../src/base/metadata-keys.js'
import type { ServiceClock } from '../../../../src/base/timers.js'
import { encodeUtf8 } from '../../../../src/base/utf8.js'
import type { NodeCommand } from '../../../../src/node/node.js'
import type { Finding } from '../../../../src/reports/finding.js'
import { encodeFindings } from '../../../../src/reports/findings-metadata.js'
import {
  encodeRepairMetadata,
  type RepairMetadata,
} from '../../../../src/reports/repair-metadata.js'

/** That of an agent's repair reports. It reports findings sooner. */
const REPORT_INTERVAL_MS: Millis = 5000

export interface DataPlaneReport {
  readonly repair: RepairMetadata
  /** Absent if the data plane has none of its own. */
  readonly findings?: readonly Finding[]
}

/** As in an agent, this must not wait for the disk, or the ring would refuse the node's join. */
export function publishStoreKind(
  time: ServiceClock,
  sendCommand: (command: NodeCommand) => void,
  kind: 'kv' | 'own',
): void {
  const value = encodeUtf8(kind)
  time.after(0, () => sendCommand({ kind: 'publish', key: STORE_KIND_METADATA_KEY, value }))
}

/** Publishes the report now, and then periodically. The node gossips only what has changed. */
export function startAgentReports(
  time: ServiceClock,
  sendCommand: (command: NodeCommand) => void,
  createReport: () => DataPlaneReport,
): void {
  const publish = (key: string, value: Uint8Array | null): void =>
    sendCommand({ kind: 'publish', key, value })
  const report = (): void => {
    const { repair, findings } = createReport()
    publish(REPAIR_METADATA_KEY, encodeRepairMetadata(repair))
    if (findings !== undefined) publish(FINDINGS_METADATA_KEY, encodeFindings(findings))
    time.after(REPORT_INTERVAL_MS, report)
  }
  time.after(0, report)
}
