/**
 * The ring records and streaming tasks of one range movement, as the shipped planner makes them.
 */
import { assert, assertDefined } from '../../../src/base/assert.ts'
import { encodeUtf8 } from '../../../src/base/utf8.ts'
import { planStreamTasks } from '../../../src/cluster/changes/streaming/stream-tasks.ts'
import type { RingChange } from '../../../src/cluster/change-request.ts'
import { createFirstRecord } from '../../../src/cluster/plan/first-record.ts'
import { MAX_FEATURE_LEVEL } from '../../../src/cluster/record/features.ts'
import { getKeyspaceLabel, type RingRecord } from '../../../src/cluster/record/record.ts'
import type { RangeStreamTask } from '../../../src/cluster/ring-event.ts'
import type { HostId } from '../../../src/gossip/identity.ts'
import { rangeContains } from '../../../src/ring/range.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import { encodeRowKey, decodeRowLocation } from '../../../src/features/kv/core/row.ts'
import { applyChanges, createAllAcks, hostIdFor, createJoiningNode } from '../fixture.ts'

export interface Topology {
  /** The datacenter of each node, n1 first. */
  readonly nodes: readonly string[]
  /** The replication factor by datacenter. By default every node is a replica. */
  readonly replication?: Readonly<Record<string, number>>
  /** The change that moves the range. Without one, the ring stays as it is. */
  readonly change?: () => RingChange
  /** Nodes whose disks are destroyed when the movement begins. */
  readonly destroyed?: readonly string[]
}

export interface Phase {
  readonly record: RingRecord
  readonly down: readonly HostId[]
  /** The streaming that must complete before the next phase. */
  readonly streaming?: { readonly target: HostId; readonly task: RangeStreamTask }
}

export interface Timeline {
  /** Every node of any phase. */
  readonly hostIds: readonly HostId[]
  /** The storage key of the model's only row. */
  readonly key: Uint8Array
  readonly phases: readonly Phase[]
}

export function buildTimeline(topology: Topology): Timeline {
  const { nodes, change, destroyed = [], replication = countByDatacenter(nodes) } = topology
  const founders = nodes.map((dc, i) =>
    createJoiningNode(`n${i + 1}@${dc}/rack1`, 1, MAX_FEATURE_LEVEL),
  )
  let ring = applyChanges(createFirstRecord(founders, 0), [
    { kind: 'create', name: 'shop', replication: networkTopologyStrategy(replication) },
  ])
  const key = encodeRowKey(
    getKeyspaceLabel(assertDefined(ring.record.keyspaces[0], 'a keyspace')),
    encodeUtf8('row'),
  )
  const { token } = assertDefined(decodeRowLocation(key), 'the position of the row')
  const phases: Phase[] = [{ record: ring.record, down: [] }]

  if (change !== undefined) {
    const down = destroyed.map(hostIdFor)
    ring = applyChanges(ring, [change()])
    const { record } = ring
    const move = assertDefined(record.moves[0], 'a movement')
    for (const { hostId: target } of record.members)
      for (const task of planStreamTasks(record, move, target))
        if (rangeContains(task.range, token))
          phases.push({ record, down, streaming: { target, task } })
    assert(phases.length > 1, 'the movement streams the row')
    phases.push({ record, down })
    while (ring.record.moves.length > 0) {
      ring = applyChanges(ring, [], createAllAcks(ring))
      phases.push({ record: ring.record, down })
    }
  }
  const members = phases.flatMap(({ record }) => record.members.map(({ hostId }) => hostId))
  return { hostIds: [...new Set(members)], key, phases }
}

function countByDatacenter(nodes: readonly string[]): Record<string, number> {
  return Object.fromEntries(nodes.map((dc) => [dc, nodes.filter((each) => each === dc).length]))
}
