/** Compares the ring after a datacenter removal with what the operator's dry run said. */
import type { DatacenterRemovalPreview } from '../../../../src/cluster/changes/recovery/datacenter-removal-preview.ts'
import {
  findBannedNode,
  findRingMember,
  type RingRecord,
} from '../../../../src/cluster/record/record.ts'
import {
  formatReplicationOption,
  listReplicationFactors,
} from '../../../../src/ring/replication.ts'

/** A dry run, with the ring that it was made for. */
export interface DryRun {
  readonly record: RingRecord
  readonly preview: DatacenterRemovalPreview
}

/**
 * Describes how a stable ring differs from the prediction.
 * @param wasAltered whether a later command has determined the replication of a keyspace
 */
export function findDeviations(
  dryRun: DryRun,
  outcome: RingRecord,
  wasAltered: (keyspace: string) => boolean,
): string[] {
  const { record, preview } = dryRun
  const members = record.members
    .filter(({ hostId, name }) => preview.nodes.includes(name) && findRingMember(outcome, hostId))
    .map(({ name }) => `${name} is still a member`)
  const keyspaces = outcome.keyspaces.flatMap(({ name, replication }) => {
    const predicted = preview.keyspaces.find(({ keyspace }) => keyspace === name)
    const expected = [
      predicted?.after ?? predicted?.before,
      ...(predicted?.afterWaitingAlters ?? []),
    ]
    const actual = formatReplicationOption(replication)
    return expected.includes(actual) || wasAltered(name)
      ? []
      : `${name} has ${actual}, but the dry run said ${expected.join(' or ')}`
  })
  const isRecovered = outcome.generation > record.generation
  const recovery = isRecovered === preview.recovery ? [] : ['the dry run is wrong about a recovery']
  return [...members, ...keyspaces, ...recovery]
}

/** Describes the nodes that are out of the ring unannounced, once postponed joins have had time to run. */
export function findUnannouncedLosses({ record, preview }: DryRun, outcome: RingRecord): string[] {
  const announced = [...preview.nodes, ...preview.cancelledJoins]
  return record.members
    .filter(({ hostId }) => findRingMember(outcome, hostId) === undefined)
    .filter(
      ({ hostId, name }) =>
        !announced.includes(name) && findBannedNode(outcome, hostId)?.as !== 'left',
    )
    .map(({ name }) => `${name} is out, but the dry run omits it`)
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
