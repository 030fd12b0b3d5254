/** Compares the ring after a datacenter removal with what the operator's dry run said. */
import type { RingChange } from '../../../../src/cluster/change-request.js'
import type { DatacenterRemovalPreview } from '../../../../src/cluster/changes/recovery/datacenter-removal-preview.js'
import {
  findBannedNode,
  findRingMember,
  type RingRecord,
} from '../../../../src/cluster/record/record.js'
import {
  formatReplicationOption,
  listReplicationFactors,
} from '../../../../src/ring/replication.js'
import type { Exemptions } from '../../../checkers/exemptions.js'

/** A dry run, with the ring that it was made for. */
export interface DryRun {
  readonly record: RingRecord
  readonly preview: DatacenterRemovalPreview
  /** The requests that were waiting. The voters may decide them before or after the removal. */
  readonly waiting: readonly RingChange[]
}

/**
 * Describes how a stable ring differs from the prediction.
 * @param wasAltered whether a later command has determined the replication of a keyspace
 */
export function findDeviations(
  dryRun: DryRun,
  outcome: RingRecord,
  wasAltered: (keyspace: string) => boolean,
  exemptions: Exemptions,
): string[] {
  const { record, preview } = dryRun
  const announced = [...preview.nodes, ...preview.cancelledJoins]
  const members = record.members.flatMap(({ hostId, name, state }) => {
    const isMember = findRingMember(outcome, hostId) !== undefined
    if (isMember) return preview.nodes.includes(name) ? `${name} is still a member` : []
    const ban = findBannedNode(outcome, hostId)
    const isPostponed = state === 'joining' && ban === undefined && !preview.recovery
    const isExpected =
      ban?.as === 'left' ||
      announced.includes(name) ||
      (isPostponed && exemptions.allow('a join that a removal postponed has not started again'))
    return isExpected ? [] : `${name} is out, but the dry run omits it`
  })
  const keyspaces = outcome.keyspaces.flatMap(({ name, replication }) => {
    const predicted = preview.keyspaces.find(({ keyspace }) => keyspace === name)
    const expected = predicted?.after ?? predicted?.before
    const actual = formatReplicationOption(replication)
    const isExpected =
      actual === expected ||
      wasAltered(name) ||
      (listWaitingReplications(dryRun, name).includes(actual) &&
        exemptions.allow('an alter that was waiting during the dry run precedes the removal'))
    return isExpected ? [] : `${name} has ${actual}, but the dry run said ${expected}`
  })
  const isRecovered = outcome.generation > record.generation
  const recovery = isRecovered === preview.recovery ? [] : ['the dry run is wrong about a recovery']
  return [...members, ...keyspaces, ...recovery]
}

/** Returns what the waiting alters of a keyspace ask for in the datacenters that remain. */
function listWaitingReplications({ waiting, preview }: DryRun, keyspace: string): string[] {
  return waiting.flatMap((change) => {
    if (change.kind !== 'alter' || change.name !== keyspace) return []
    const factors = listReplicationFactors(change.replication).filter(
      ([dc]) => !preview.datacenters.includes(dc),
    )
    return formatReplicationOption({ kind: 'network', factors: new Map(factors) })
  })
}

/** Describes the replicas that a datacenter has lost although its removal did not take place. */
export function findLostReplicas({ record }: DryRun, outcome: RingRecord, dc: string): string[] {
  const listKeyspaces = ({ keyspaces }: RingRecord): string[] =>
    keyspaces
      .filter(({ replication }) => listReplicationFactors(replication).some(([it]) => it === dc))
      .map(({ name }) => name)
  const kept = listKeyspaces(outcome)
  return listKeyspaces(record)
    .filter((name) => !kept.includes(name))
    .map((name) => `${dc} was not removed, but is no longer a replica of ${name}`)
}
