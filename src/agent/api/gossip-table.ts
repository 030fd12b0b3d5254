/** `GET /v1/gossip`: the gossip state and metadata of every member. */
import { readRingFact, RING_FACT } from '../../cluster/ring-fact.js'
import { readUtf8 } from '../../base/utf8.js'
import type { FactView, GossipView, MemberView } from '../../gossip/view.js'

const PRINTABLE = /^[^\p{Cc}]*$/u

export function gossipTable(view: GossipView) {
  const { cluster, self, started, health, differing, seeds, members } = view
  const digest = view.digest.toString(16).padStart(8, '0')
  const all = members.map(gossipMember)
  return { cluster, self, started, digest, health, differing, seeds, members: all }
}

function gossipMember(member: MemberView) {
  const { facts, since, ...rest } = member
  const ring = readRingFact(facts.find(({ key }) => key === RING_FACT)?.value ?? null)
  return {
    ...rest,
    ring: ring === undefined ? null : { epoch: ring.epoch, digest: ring.digest },
    since: new Date(since).toISOString(),
    facts: facts.map(gossipFact),
  }
}

/** The value is returned as `text` if it is printable UTF-8, otherwise as `base64`. */
function gossipFact({ key, version, value }: FactView) {
  const text = readUtf8(value)
  const told = { key, version, size: value.length }
  return text !== undefined && PRINTABLE.test(text)
    ? { ...told, text }
    : { ...told, base64: Buffer.from(value).toString('base64') }
}
