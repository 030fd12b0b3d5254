/**
 * The parts of informing metadata that decisions read. An update that changes such a part spreads as
 * promptly as a deciding key. So a part must change rarely, and never merely because a node is slow.
 */
import {
  FINDINGS_METADATA_KEY,
  LOAD_METADATA_KEY,
  REPAIR_METADATA_KEY,
  STREAMING_METADATA_KEY,
} from '../base/metadata-keys.ts'
import type { DecidingPartReader } from '../gossip/dissemination/node-metadata.ts'
import { decodeLoad } from '../cluster/changes/wire/load-metadata.ts'
import { decodeStreamProgress } from '../cluster/changes/wire/streaming-metadata.ts'
import { listBlockedTargets } from '../reports/blocked-links.ts'
import { decodeFindings } from '../reports/metadata/findings-metadata.ts'
import { decodeRepairMetadata } from '../reports/metadata/repair-metadata.ts'

export class DecidingParts implements DecidingPartReader {
  read(key: string, value: Uint8Array): readonly string[] {
    switch (key) {
      case FINDINGS_METADATA_KEY:
        // Safe stops read the blocked links, and the assessment of an outage the critical codes.
        return decodeFindings(value)
          .filter(({ grave }) => grave)
          .flatMap(({ code, evidence }) => [code, ...listBlockedTargets(evidence)])
      case REPAIR_METADATA_KEY: {
        // A replica learns from the hints that it is behind. The entry's presence tells other nodes
        // that its owner catches up.
        const { hints } = decodeRepairMetadata(value)
        return ['present', ...hints.map((each) => `${each.hostId} ${each.lastUnhintedMissAt}`)]
      }
      case LOAD_METADATA_KEY: {
        // An automatic change does not start if its rows would not fit. That is an estimate, for which
        // the free space is prompt to its first three bits, or within a quarter.
        const bits = decodeLoad(value)?.streamingSpace?.toString(2)
        return bits === undefined ? [] : [bits.slice(0, 3).padEnd(bits.length, '0')]
      }
      case STREAMING_METADATA_KEY:
        // Stops and forecasts take into account whether a movement needs an operator.
        return decodeStreamProgress(value).flatMap(({ move, causes = [] }) =>
          causes.filter((cause) => cause !== '').map((cause) => `${move} ${cause}`),
        )
      default:
        return []
    }
  }
}
