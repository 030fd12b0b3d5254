/** `GET /v1/gossip`: the gossip state and metadata of every member. */
import { RING_METADATA_KEY, findMetadataValue } from '../../../base/metadata-keys.ts'
import { decodeRingState } from '../../../cluster/changes/wire/ring-metadata.ts'
import { describeCluster } from '../../../reports/cluster-description.ts'
import type { PeerView, RingView } from '../../../reports/ring-view.ts'
import { readUtf8 } from '../../../base/utf8.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { Evidence, MetadataEntryView, GossipView, MemberView } from '../../../gossip/view.ts'
import { formatIsoTime } from '../../events/iso-time.ts'

const PRINTABLE = /^[^\p{Cc}]*$/u

export function createGossipTable(
  view: GossipView,
  ring: RingView,
  getEvidence: (hostId: HostId) => readonly Evidence[] = () => [],
) {
  const { cluster, self, started, health, phiThreshold, differing, seeds, members } = view
  const digest = view.digest.toString(16).padStart(8, '0')
  // The epochs of the peers may be later than those in the metadata, which a large ring rarely updates.
  const peersById = new Map(ring.peers.map((peer) => [peer.hostId, peer]))
  const statusById = new Map(
    describeCluster(view, ring).nodes.map(({ hostId, state, dc, rack, load }) => [
      hostId,
      { state, dc, rack, load },
    ]),
  )
  const memberJson = members.map((member) => {
    const { hostId, liveness, gone } = member
    const isDown = liveness === 'down' && gone === null
    const decision = isDown
      ? getEvidence(hostId).findLast(({ kind }) => kind === 'down')
      : undefined
    return {
      ...toMemberJson(member, peersById.get(hostId)),
      status: statusById.get(hostId) ?? null,
      ...(decision && { downReason: decision.detail }),
    }
  })
  return {
    cluster,
    self,
    started,
    digest,
    health,
    phiThreshold,
    toleratedSilence: view.toleratedSilence,
    overload: view.overload,
    differing,
    seeds,
    members: memberJson,
  }
}

function toMemberJson(member: MemberView, peer: PeerView | undefined) {
  const { facts, since, ...rest } = member
  const ring = peer ?? decodeRingState(findMetadataValue(facts, RING_METADATA_KEY) ?? null)
  return {
    ...rest,
    ring: ring === undefined ? null : { epoch: ring.epoch, digest: ring.digest },
    since: formatIsoTime(since),
    facts: facts.map(toMetadataJson),
  }
}

/** The value is returned as `text` if it is printable UTF-8, otherwise as `base64`. */
function toMetadataJson({ key, version, value }: MetadataEntryView) {
  const text = readUtf8(value)
  const summary = { key, version, size: value.length }
  return text !== undefined && PRINTABLE.test(text)
    ? { ...summary, text }
    : { ...summary, base64: Buffer.from(value).toString('base64') }
}
