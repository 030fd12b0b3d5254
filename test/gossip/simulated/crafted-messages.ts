/** Encodes handcrafted gossip messages, including ones that a correct node would never send. */
import { Writer } from '../../../src/base/wire/bytes.ts'
import {
  closeSection,
  openSection,
  SECTION,
  writeHeaderAndBody,
} from '../../../src/gossip/wire/codec.ts'
import { computeClusterFingerprint } from '../../../src/gossip/wire/cluster-identity.ts'
import { writeRumor, type Rumor } from '../../../src/gossip/wire/member-update.ts'
import type { InstanceId } from '../../../src/gossip/identity.ts'
import type { MessageBody } from '../../../src/gossip/wire/message.ts'

export interface CraftedMessage {
  readonly sender: InstanceId
  readonly body?: MessageBody
  readonly incarnation?: number
  readonly rumors?: readonly Rumor[]
  readonly cluster?: string
  /** The cluster whose fingerprint goes into the header, if different from `cluster`. */
  readonly headerCluster?: string
  /** Whether to include the section with the full cluster name. */
  readonly includesClusterName?: boolean
  /** The sender's wall clock, in epoch milliseconds. */
  readonly clock?: number
}

export function encodeCraftedMessage(fields: CraftedMessage): Uint8Array {
  const out = new Writer(65536)
  const cluster = fields.cluster ?? 'world'
  const header = {
    clusterFingerprint: computeClusterFingerprint(fields.headerCluster ?? cluster),
    sender: fields.sender,
    incarnation: fields.incarnation ?? 0,
    digest: 0,
    requestsIntroduction: false,
    acknowledgesTombstones: true,
  }
  writeHeaderAndBody(out, header, fields.body ?? { kind: 'gossip' })
  if (fields.includesClusterName === true) {
    const sectionStart = openSection(out, SECTION.cluster)
    out.text(cluster)
    closeSection(out, sectionStart)
  }
  if (fields.rumors !== undefined) {
    const sectionStart = openSection(out, SECTION.rumors)
    for (const rumor of fields.rumors) writeRumor(out, rumor)
    closeSection(out, sectionStart)
  }
  if (fields.clock !== undefined) {
    const sectionStart = openSection(out, SECTION.clock)
    out.u48(fields.clock)
    closeSection(out, sectionStart)
  }
  return out.take()
}
