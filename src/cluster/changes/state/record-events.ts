/** The events that report newly applied ring records. */
import { diffCustomSettings } from '../../cluster-settings.ts'
import type { EncodedRecord } from '../../record/record-codec.ts'
import { describeReasons, readReasons } from '../../record/record-reasons.ts'
import type { RingEvent } from '../../ring-event.ts'

/** @param previous the record that was in effect before `records`, if any */
export function listRecordEvents(
  previous: EncodedRecord | undefined,
  records: readonly EncodedRecord[],
): readonly RingEvent[] {
  const events: RingEvent[] = []
  let previousConfig = previous?.record.config ?? []
  for (const { record, digest } of records) {
    const { epoch, config } = record
    const reasons = readReasons(record).flatMap(({ reason }) => reason ?? [])
    events.push({ kind: 'ring.changed', epoch, digest, why: describeReasons(record), reasons })
    const names = diffCustomSettings(previousConfig, config)
    if (names.length > 0) events.push({ kind: 'ring.configured', epoch, names })
    previousConfig = config
  }
  return events
}
