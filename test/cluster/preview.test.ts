/**
 * Tests dry runs of ring changes: which node streams how much from which source, and whether the
 * change would wait.
 */
import { expect, test } from '@jest/globals'
import type { RingChange } from '../../src/cluster/change-request.js'
import {
  createChangePreview,
  previewChange,
  type ChangePreview,
} from '../../src/cluster/changes/preview.js'
import { networkTopologyStrategy } from '../../src/ring/replication.js'
import { after, founders, idOf, newcomer, withKeyspace } from './fixture.js'

const NAMES = ['n1', 'n2', 'n3', 'n4'] as const
const shop = withKeyspace(founders(...NAMES))
/** Twelve stored bytes at RF 3 are four bytes of distinct rows. */
const loads = new Map(NAMES.map((name) => [idOf(name), 3]))

function of(wish: RingChange, from = loads): ChangePreview {
  return createChangePreview(shop.record, after(shop, [wish]).record, from)
}

const copies = ({ copies: [only] }: ChangePreview) => only ?? { keyspace: '', moved: 0, flows: [] }

test('the preview of a join streams to the joining node only, with bytes proportional to the moved share', () => {
  const seen = of({ kind: 'join', who: newcomer('n5') })
  const { moved, flows } = copies(seen)
  expect(new Set(flows.map(({ to }) => to))).toEqual(new Set(['n5']))
  expect(flows.every(({ from }) => from !== 'nobody' && from !== 'replicas')).toBe(true)
  expect(seen.bytes).toBe(Math.round(moved * 4))
  expect(moved).toBeGreaterThan(0.4)
})

test('the preview of a lower replication factor refills the remaining replicas from the others', () => {
  const { flows } = copies(
    of({ kind: 'alter', name: 'shop', replication: networkTopologyStrategy({ dc1: 1 }) }),
  )
  expect(new Set(flows.map(({ from }) => from))).toEqual(new Set(['replicas']))
  const share = flows.reduce((sum, flow) => sum + flow.share, 0)
  expect(share).toBeCloseTo(1)
})

test('the preview of dropping a keyspace streams nothing', () => {
  expect(of({ kind: 'drop', name: 'shop' })).toMatchObject({ commits: 1, copies: [], bytes: null })
})

test('the preview has no byte estimate if a node has not reported its load', () => {
  const three = new Map([...loads].slice(1))
  const seen = of({ kind: 'leave', hostId: idOf('n4'), force: false }, three)
  expect(seen.bytes).toBeNull()
  expect(copies(seen).flows.map(({ bytes }) => bytes)).toEqual(copies(seen).flows.map(() => null))
})

const called = (from: number, to: number): string[] =>
  Array.from({ length: to - from + 1 }, (_, i) => `n${from + i}`)

/** Returns the outcome of a change in a ring without keyspaces while some nodes are down. */
function outlook(ring: readonly string[], down: readonly string[], wish: RingChange): string {
  const away = down.map((name) => idOf(name.split('@')[0] ?? ''))
  return previewChange(founders(...ring), wish, idOf('n1'), (hostId) => away.includes(hostId)).kind
}

test('a leave waits if too few of the remaining voters are up', () => {
  const leave = { kind: 'leave', hostId: idOf('n2'), force: false } as const
  expect(outlook(called(1, 3), ['n3'], leave)).toBe('waits')
  expect(outlook(called(1, 4), ['n4'], leave)).toBe('done')
  expect(outlook(called(1, 3), ['n2'], leave)).toBe('done')
})

test('a removal that would make all members voters waits while half of them are down', () => {
  const ring = called(1, 51)
  const { committee } = founders(...ring).record
  const down = ring.filter((name) => !committee.includes(idOf(name))).slice(0, 26)
  const remove = (count: number): RingChange => {
    return { kind: 'remove', hostIds: down.slice(0, count).map(idOf), loseData: false }
  }
  expect([1, 2].map((count) => outlook(ring, down, remove(count)))).toEqual(['waits', 'done'])
})

test('a join waits if it would create a committee whose majority is down', () => {
  const down = called(42, 50).map((name) => `${name}@${name}`)
  const join = { kind: 'join', who: newcomer('n51') } as const
  expect(outlook([...called(1, 41), ...down], down, join)).toBe('waits')
  expect(outlook([...called(1, 41), ...down], down.slice(5), join)).toBe('done')
})

test('the join of a down node waits if the ring would then lack a quorum', () => {
  const join = { kind: 'join', who: newcomer('n4') } as const
  expect(outlook(called(1, 3), ['n3', 'n4'], join)).toBe('waits')
  expect(outlook(called(1, 3), ['n3'], join)).toBe('done')
  expect(outlook(called(1, 3), ['n4'], join)).toBe('done')
})
