/**
 * A node whose join request was rejected or withdrawn does not retry by itself. Only that node
 * knows the reason, so it publishes a finding for the doctor on every agent.
 */
import { createFinding } from '../../reports/finding.ts'
import { command, msg, setting } from '../../base/text/message.ts'
import type { NodeEvent } from '../../node/node.ts'
import { findBannedNode, findRingMember, type RingRecord } from '../../cluster/record/record.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { FindingReporter } from '../health/local-findings.ts'

const REJECTED_ADVICE = msg`Correct its settings and restart it. Without ${setting('replace')} it joins as an
  additional node`
/** An operator cancelled the join, so nothing is wrong with the settings. */
const CANCELLED_ADVICE = 'To let it join after all, restart it'

export function reportRejection(
  event: NodeEvent,
  hostId: HostId,
  record: () => RingRecord | undefined,
  findings: FindingReporter,
): void {
  switch (event.kind) {
    case 'ring.changed':
      if (isMember(record(), hostId)) findings.clear('node.outside')
      break
    case 'ring.refused':
    case 'ring.withdrawn': {
      if (event.wish !== 'join' && event.wish !== 'replace') return
      const current = record()
      // A banned node is reported as `node.banned` instead.
      if (isMember(current, hostId) || (current && findBannedNode(current, hostId) !== undefined))
        return
      const isCancelled = event.kind === 'ring.withdrawn' && event.wish === 'join'
      const steps = event.steps ?? [isCancelled ? CANCELLED_ADVICE : REJECTED_ADVICE]
      const forgetAdvice = msg`If you do not want the new node, stop its agent and run
        ${command('forget', hostId)}`
      const evidence = { reason: 'rejected', detail: event.reason } as const
      findings.report(createFinding('node.outside', evidence, [...steps, forgetAdvice]))
      break
    }
    default:
  }
}

function isMember(record: RingRecord | undefined, hostId: HostId): boolean {
  return record !== undefined && findRingMember(record, hostId) !== undefined
}
