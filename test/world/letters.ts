/** Encodes handcrafted gossip messages, including ones that a correct node would never send. */
import { Writer } from '../../src/base/bytes.js'
import { closeSection, openSection, SECTION, writeHead } from '../../src/gossip/wire/codec.js'
import { markOf } from '../../src/gossip/wire/cluster-identity.js'
import { writeRumor, type Rumor } from '../../src/gossip/wire/claim.js'
import type { Tag } from '../../src/gossip/identity.js'
import type { MessageBody } from '../../src/gossip/wire/message.js'

export interface Letter {
  readonly sender: Tag
  readonly body?: MessageBody
  readonly incarnation?: number
  readonly rumors?: readonly Rumor[]
  readonly cluster?: string
  /** The cluster whose tag goes into the header, if different from `cluster`. */
  readonly marked?: string
  /** Whether to include the section with the full cluster name. */
  readonly named?: boolean
  /** The sender's wall clock, in epoch milliseconds. */
  readonly clock?: number
}

export function letter(given: Letter): Uint8Array {
  const out = new Writer(65536)
  const cluster = given.cluster ?? 'world'
  const head = {
    cluster: markOf(given.marked ?? cluster),
    sender: given.sender,
    incarnation: given.incarnation ?? 0,
    digest: 0,
    whoAreYou: false,
    settled: true,
  }
  writeHead(out, head, given.body ?? { kind: 'gossip' })
  if (given.named === true) {
    const mark = openSection(out, SECTION.cluster)
    out.text(cluster)
    closeSection(out, mark)
  }
  if (given.rumors !== undefined) {
    const mark = openSection(out, SECTION.rumors)
    for (const rumor of given.rumors) writeRumor(out, rumor)
    closeSection(out, mark)
  }
  if (given.clock !== undefined) {
    const mark = openSection(out, SECTION.clock)
    out.u48(given.clock)
    closeSection(out, mark)
  }
  return out.take()
}
