/**
 * `POST /v1/convergence`: publishes a probe by gossip, and then asks each agent how long it has had it.
 * An age needs no common clock, and does not depend on when the agent is asked.
 */
import { randomBytes } from 'node:crypto'
import { errorResponse } from '../../../agent/api/error-response.ts'
import type { HttpResponse } from '../../../agent/api/http-response.ts'
import type { Host } from '../../../agent/feature.ts'
import { encodeToBytes, SHARED_WRITER_BYTES } from '../../../base/wire/codec.ts'
import type { Millis } from '../../../base/machine.ts'
import { ln } from '../../../base/math.ts'
import { PROBE_METADATA_KEY } from '../../../base/metadata-keys.ts'
import { compareNatural } from '../../../base/text/natural-order.ts'
import type { ConvergenceResponse } from '../../../client/api/history-schemas.ts'
import { findRingMember } from '../../../cluster/record/record.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { MemberView } from '../../../gossip/view.ts'
import { judgeAgreement, listCountedMembers } from '../core/agreement.ts'
import { describeAbsence, listPeers, surveyMembers } from './member-survey.ts'
import type { AbsentMember, MemberCall } from './member-survey.ts'
import { PROBE_METHOD, probeRequest, probeResponse, type ProbeReport } from './messages.ts'
import type { ProbeReceiver } from './probe-receiver.ts'

/** Between two surveys of the members that lack the probe or differ. It also paces the probes. */
const MIN_INTERVAL_MS: Millis = 500
/** A survey that has begun may exceed the timeout by this much, so that a large cluster is asked once. */
const SURVEY_GRACE_MS: Millis = 20_000

type Measurement = ConvergenceResponse['members'][number]

export class ConvergenceProbe {
  private readonly host: Host
  private readonly receiver: ProbeReceiver
  private readonly id = randomBytes(6).toString('base64url')
  private readonly measured = new Map<HostId, Measurement>()
  private readonly absent = new Map<HostId, AbsentMember>()
  private publishedAt: Millis = 0

  constructor(host: Host, receiver: ProbeReceiver) {
    this.host = host
    this.receiver = receiver
  }

  async run(
    timeoutMs: Millis,
    isCancelled: () => boolean,
  ): Promise<ConvergenceResponse | HttpResponse> {
    const { host } = this
    const { clock, scope, configuration } = host
    const view = host.sources.view()
    const { peers, absent } = listPeers(host, view)
    const counted = listCountedMembers(host.node.record?.record, view.members)
    this.publishedAt = clock.now()
    const rejection = host.publish(PROBE_METADATA_KEY, Buffer.from(this.id))
    if (rejection !== undefined)
      return errorResponse(503, 'probe.rejected', `Cannot publish a probe: ${rejection}.`, 'Retry.')
    const deadline = this.publishedAt + timeoutMs
    const isOver = (): boolean => isCancelled() || clock.now() > deadline + SURVEY_GRACE_MS
    // Asking during the spread would load the agents that are being timed.
    const spreadMs = configuration.gossip.gossipPeriod * (ln(peers.length + 1) / ln(2))
    let waitMs = Math.min(spreadMs, timeoutMs)
    let pending = peers
    while (await scope.sleep(Math.max(waitMs, MIN_INTERVAL_MS))) {
      const failed = await surveyMembers(host, pending, isOver, (...args) => this.measure(...args))
      for (const member of failed) this.absent.set(member.hostId, member)
      pending = pending.filter((member) => this.checkIsPending(member))
      if (pending.length === 0 || isCancelled() || clock.now() >= deadline) break
      waitMs = Math.min(MIN_INTERVAL_MS + pending.length, deadline - clock.now())
    }
    if (scope.isClosed)
      return errorResponse(503, 'agent.stopping', 'The agent is stopping.', 'Ask another agent.')
    return this.summarize(peers, absent, counted)
  }

  /** The first call opens the connection, so that the second one takes a single round trip. */
  private async measure(member: MemberView, call: MemberCall): Promise<void> {
    const { clock, node } = this.host
    const { name, hostId, dc } = member
    const body = encodeToBytes(
      probeRequest,
      { origin: node.self, id: this.id },
      SHARED_WRITER_BYTES,
    )
    await call(PROBE_METHOD, body, probeResponse)
    const sentAt = clock.now()
    const report = await call(PROBE_METHOD, body, probeResponse)
    const halfTrip = (clock.now() - sentAt) / 2
    this.absent.delete(hostId)
    // A new run gets the probe from its first synchronization, which says nothing about gossip.
    if (report.generation !== member.generation)
      return void this.absent.set(hostId, describeAbsence(member, 'restarted'))
    const { ageMicros, epoch, members } = report
    const delay =
      ageMicros === null ? null : sentAt + halfTrip - ageMicros / 1000 - this.publishedAt
    this.measured.set(hostId, {
      name,
      hostId,
      dc,
      millis: delay === null ? null : roundToTenth(Math.max(0, delay)),
      uncertainty: delay === null ? null : roundToTenth(halfTrip),
      differs: this.listDifferences(hostId, report),
      epoch: report.ringDigest === '' ? null : epoch,
      members,
    })
  }

  /** Compares with this agent's state at the same moment. Outside the ring, having no record is normal. */
  private listDifferences(hostId: HostId, report: ProbeReport): Measurement['differs'] {
    const { self, record } = this.host.node
    const own = this.receiver.report(self, this.id)
    const needsRing = record && (report.ringDigest !== '' || findRingMember(record.record, hostId))
    return [
      ...(report.membersDigest === own.membersDigest ? [] : ['members' as const]),
      ...(needsRing && report.ringDigest !== own.ringDigest ? ['ring' as const] : []),
    ]
  }

  /** A healthy change makes agents differ for a moment, so they are asked again until the timeout. */
  private checkIsPending(member: MemberView): boolean {
    const { hostId } = member
    const { millis = null, differs = [] } = this.measured.get(hostId) ?? {}
    if (millis !== null && differs.length === 0) return false
    if (!this.host.node.isPresent(hostId)) this.absent.set(hostId, describeAbsence(member, 'down'))
    const absence = this.absent.get(hostId)
    return absence === undefined || !isExcused(member, absence)
  }

  private summarize(
    peers: readonly MemberView[],
    skipped: readonly AbsentMember[],
    counted: readonly HostId[],
  ): ConvergenceResponse {
    const unmeasured = [...skipped]
    const members: Measurement[] = []
    for (const peer of peers) {
      const { name, hostId, dc } = peer
      const absence = this.absent.get(hostId)
      const nothing = { millis: null, uncertainty: null, differs: [], epoch: null, members: null }
      if (absence !== undefined && isExcused(peer, absence)) unmeasured.push(absence)
      else {
        const last = this.measured.get(hostId) ?? { name, hostId, dc, ...nothing }
        // The probe may have arrived after the member's last report.
        members.push(last.millis === null && absence ? { ...last, why: absence.why } : last)
      }
    }
    members.sort(
      (a, b) => (a.millis ?? Infinity) - (b.millis ?? Infinity) || compareNatural(a.name, b.name),
    )
    const own = this.receiver.report(this.host.node.self, this.id)
    return {
      origin: this.host.sources.journal.localNode.name,
      ...judgeAgreement(this.host.node.self, counted, members),
      medianMs: members[Math.ceil(members.length / 2) - 1]?.millis ?? null,
      slowestMs: members.at(-1)?.millis ?? null,
      epoch: own.ringDigest === '' ? null : own.epoch,
      memberCount: own.members,
      members,
      unmeasured: unmeasured.sort((a, b) => compareNatural(a.name, b.name)),
    }
  }
}

/** Whether a missing report fails nothing. A firewall may let an application host connect only outwards. */
function isExcused({ role }: MemberView, { code }: AbsentMember): boolean {
  return role === 'application-host' || (code !== 'silent' && code !== 'unasked')
}

function roundToTenth(value: number): number {
  return Math.round(value * 10) / 10
}
