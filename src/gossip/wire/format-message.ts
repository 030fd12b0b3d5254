/**
 * Formats a gossip message as text for traces and golden scripts, with node names in place of
 * instance IDs.
 */
import type { MemberUpdate, MemberIntroduction, Rumor } from './member-update.ts'
import { NO_INSTANCE, type HostId, type InstanceId } from '../identity.ts'
import type { MessageBody, Message, MemberDigestSection, FetchRequest } from './message.ts'
import { isGone } from '../precedence.ts'

/** Maps numeric wire values to readable labels. */
export interface MessageLabels {
  readonly tag: (tag: InstanceId) => string
  readonly sequence: (sequence: number) => string
  /** Returns the node's name, or undefined for an unknown host ID. */
  readonly host: (hostId: HostId) => string | undefined
}

export function formatGossipMessage(message: Message, labels: MessageLabels): string {
  const requestSuffix = message.requestsIntroduction ? ', identity requested' : ''
  const sections = [
    ...(message.clusterName === '' ? [] : [`of cluster ${message.clusterName}`]),
    ...message.rumors.map((rumor) => formatRumor(rumor, labels)),
    ...(message.buckets.length === 0 ? [] : [`checksums of ${message.buckets.length} buckets`]),
    ...(message.memberDigests === null ? [] : [formatMemberDigests(message.memberDigests, labels)]),
    ...message.fetchRequests.map((request) => formatFetchRequest(request, labels)),
  ]
  const rest = sections.length === 0 ? '' : ` { ${sections.join('; ')} }`
  return `${formatBody(message.body, labels)}${requestSuffix}${rest}`
}

function formatBody(body: MessageBody, { tag, sequence }: MessageLabels): string {
  switch (body.kind) {
    case 'ping': {
      const target = body.target === NO_INSTANCE ? 'any node' : tag(body.target)
      return `ping ${sequence(body.seq)} for ${target}`
    }
    case 'ack':
    case 'nack':
    case 'wrong-instance':
      return `${body.kind} ${sequence(body.seq)}`
    case 'ping-req':
      return `ping-req ${sequence(body.seq)}: ping ${tag(body.target)}, nack after ${body.nackTimeout} ms`
    case 'relayed':
      return `relayed ${sequence(body.seq)}: ${tag(body.target)} responded at incarnation ${body.incarnation}`
    case 'gossip':
      return 'gossip'
    case 'foreign':
      return `foreign: this is cluster ${body.cluster}`
  }
}

function formatRumor(rumor: Rumor, labels: MessageLabels): string {
  switch (rumor.kind) {
    case 'member-update':
      return formatMemberUpdate(rumor, labels)
    case 'introduction':
      return formatIntroduction(rumor)
    case 'metadata': {
      const value = rumor.value === null ? 'is deleted' : `has ${rumor.value.length} bytes`
      return `${labels.tag(rumor.about)}: metadata ${rumor.key} ${value}, version ${rumor.version}`
    }
    case 'version':
      return `${labels.tag(rumor.about)}: metadata version ${rumor.version} is available`
  }
}

function formatMemberUpdate(
  { about, state, incarnation, accusers }: MemberUpdate,
  labels: MessageLabels,
): string {
  const by = accusers.map((accuser) => labels.tag(accuser.by))
  const accusedBy = by.length === 0 ? '' : `, reported by ${by.join(' and ')}`
  return `${labels.tag(about)} is ${state} at ${incarnation}${accusedBy}`
}

function formatIntroduction({ identity, state, incarnation }: MemberIntroduction): string {
  const { name, address, generation } = identity
  const status = isGone(state) ? state : `${state} at ${incarnation}`
  return `member ${name} at ${address}, generation ${generation}, ${status}`
}

function formatMemberDigests(
  { bucketCount, includedBuckets, digests }: MemberDigestSection,
  { tag }: MessageLabels,
): string {
  const names = digests.map((digest) => tag(digest.about)).join(', ')
  return `${includedBuckets.length} of ${bucketCount} buckets contain ${names === '' ? 'no members' : names}`
}

function formatFetchRequest({ about, afterVersion }: FetchRequest, { tag }: MessageLabels): string {
  return `requests ${tag(about)}${afterVersion === 0 ? '' : `, metadata after version ${afterVersion}`}`
}
