/**
 * A node whose join request was rejected or withdrawn does not retry by itself. Only that node
 * knows the reason, so it publishes a finding for the doctor on every agent.
 */
import { createFinding } from '../../cluster/reports/finding.js'
import { command, msg, setting } from '../../base/message.js'
import type { NodeEvent } from '../../cluster/node.js'
import { bannedIn, memberOf, type RingRecord } from '../../cluster/record/record.js'
import type { HostId } from '../../gossip/identity.js'
import type { Findings } from '../health/own-findings.js'

const REFUSED = msg`Correct its settings and restart it. Without ${setting('replace')} it joins as an
  additional node`
/** An operator cancelled the join, so nothing is wrong with the settings. */
const TAKEN_BACK = 'To let it join after all, restart it'

export function reportRejection(
  event: NodeEvent,
  hostId: HostId,
  record: () => RingRecord | undefined,
  findings: Findings,
): void {
  switch (event.kind) {
    case 'ring.changed':
      if (isMember(record(), hostId)) findings.over('node.outside')
      break
    case 'ring.refused':
    case 'ring.withdrawn': {
      if (event.wish !== 'join' && event.wish !== 'replace') return
      const held = record()
      // A banned node is reported as `node.banned` instead.
      if (isMember(held, hostId) || (held && bannedIn(held, hostId) !== undefined)) return
      const isTakenBack = event.kind === 'ring.withdrawn' && event.wish === 'join'
      const steps = event.steps ?? [isTakenBack ? TAKEN_BACK : REFUSED]
      const unwanted = msg`If you do not want the new node, stop its agent and run
        ${command('forget', hostId)}`
      const evidence = { reason: 'rejected', detail: event.reason } as const
      findings.tell(createFinding('node.outside', evidence, [...steps, unwanted]))
      break
    }
    default:
  }
}

function isMember(record: RingRecord | undefined, hostId: HostId): boolean {
  return record !== undefined && memberOf(record, hostId) !== undefined
}
