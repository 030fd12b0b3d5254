/**
 * Tests dry runs of ring changes: which node streams how much from which source, and whether the
 * change would wait.
 */
import { expect, test } from '@jest/globals'
import type { RingChange } from '../../src/cluster/change-request.ts'
import {
  createChangePreview,
  type ChangePreview,
} from '../../src/cluster/changes/preview/dry-run.ts'
import { previewChange } from '../../src/cluster/changes/preview/preview.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import {
  applyChanges,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  withKeyspace,
} from './fixture.ts'

const NAMES = ['n1', 'n2', 'n3', 'n4'] as const
const ringWithKeyspace = withKeyspace(bootstrapRing(...NAMES))
/** Twelve stored bytes at RF 3 are four bytes of distinct rows. */
const loads = new Map(NAMES.map((name) => [hostIdFor(name), { bytes: 3 }]))

function previewOf(change: RingChange, nodeLoads = loads): ChangePreview {
  return createChangePreview(
    ringWithKeyspace.record,
    applyChanges(ringWithKeyspace, [change]).record,
    nodeLoads,
  )
}

const getStreaming = ({ copies: [only] }: ChangePreview) =>
  only ?? { keyspace: '', moved: 0, flows: [] }

test('the preview of a join streams to the joining node only, with bytes proportional to the moved share', () => {
  const result = previewOf({ kind: 'join', who: createJoiningNode('n5') })
  const { moved, flows } = getStreaming(result)
  expect(new Set(flows.map(({ to }) => to))).toEqual(new Set(['n5']))
  expect(flows.every(({ from }) => from !== 'nobody' && from !== 'replicas')).toBe(true)
  expect(result.bytes).toBe(Math.round(moved * 4))
  expect(moved).toBeGreaterThan(0.4)
})

test('the preview of a lower replication factor refills the remaining replicas from the others', () => {
  const { flows } = getStreaming(
    previewOf({ kind: 'alter', name: 'shop', replication: networkTopologyStrategy({ dc1: 1 }) }),
  )
  expect(new Set(flows.map(({ from }) => from))).toEqual(new Set(['replicas']))
  const share = flows.reduce((sum, flow) => sum + flow.share, 0)
  expect(share).toBeCloseTo(1)
})

test('the preview of dropping a keyspace streams nothing', () => {
  expect(previewOf({ kind: 'drop', name: 'shop' })).toMatchObject({
    commits: 1,
    copies: [],
    bytes: null,
  })
})

test('the preview has no byte estimate if a node has not reported its load', () => {
  const partialLoads = new Map([...loads].slice(1))
  const result = previewOf({ kind: 'leave', hostId: hostIdFor('n4'), force: false }, partialLoads)
  expect(result.bytes).toBeNull()
  expect(getStreaming(result).flows.map(({ bytes }) => bytes)).toEqual(
    getStreaming(result).flows.map(() => null),
  )
})

const nodeRange = (nodeLoads: number, to: number): string[] =>
  Array.from({ length: to - nodeLoads + 1 }, (_, i) => `n${nodeLoads + i}`)

/** Returns the outcome of a change in a ring without keyspaces while some nodes are down. */
function previewOutcome(
  ring: readonly string[],
  down: readonly string[],
  change: RingChange,
): string {
  const downIds = down.map((name) => hostIdFor(name.split('@')[0] ?? ''))
  return previewChange(bootstrapRing(...ring), change, hostIdFor('n1'), (hostId) =>
    downIds.includes(hostId),
  ).kind
}

test('a leave waits if too few of the remaining voters are up', () => {
  const leave = { kind: 'leave', hostId: hostIdFor('n2'), force: false } as const
  expect(previewOutcome(nodeRange(1, 3), ['n3'], leave)).toBe('waits')
  expect(previewOutcome(nodeRange(1, 4), ['n4'], leave)).toBe('done')
  expect(previewOutcome(nodeRange(1, 3), ['n2'], leave)).toBe('done')
})

test('a removal below the size of a committee proceeds while half of the members are down', () => {
  const ring = nodeRange(1, 51)
  const { committee } = bootstrapRing(...ring).record
  const down = ring.filter((name) => !committee.includes(hostIdFor(name))).slice(0, 26)
  const remove = (count: number): RingChange => {
    return { kind: 'remove', hostIds: down.slice(0, count).map(hostIdFor), loseData: false }
  }
  expect([1, 2].map((count) => previewOutcome(ring, down, remove(count)))).toEqual(['done', 'done'])
})

test('a join that creates a committee proceeds while the only members of nine racks are down', () => {
  const down = nodeRange(42, 50).map((name) => `${name}@${name}`)
  const join = { kind: 'join', who: createJoiningNode('n51') } as const
  expect(previewOutcome([...nodeRange(1, 41), ...down], down, join)).toBe('done')
})

test('the join of a down node waits if the ring would then lack a quorum', () => {
  const join = { kind: 'join', who: createJoiningNode('n4') } as const
  expect(previewOutcome(nodeRange(1, 3), ['n3', 'n4'], join)).toBe('waits')
  expect(previewOutcome(nodeRange(1, 3), ['n3'], join)).toBe('done')
  expect(previewOutcome(nodeRange(1, 3), ['n4'], join)).toBe('done')
})
