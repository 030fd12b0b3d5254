/** What a dry run says: who copies how much, from whom, and about how many bytes. */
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
/** Twelve bytes in three copies: four bytes of rows. */
const loads = new Map(NAMES.map((name) => [idOf(name), 3]))

function of(wish: RingChange, from = loads): ChangePreview {
  return createChangePreview(shop.record, after(shop, [wish]).record, from)
}

const copies = ({ copies: [only] }: ChangePreview) => only ?? { keyspace: '', moved: 0, flows: [] }

test('a joiner copies as much of each as it takes over', () => {
  const seen = of({ kind: 'join', who: newcomer('n5') })
  const { moved, flows } = copies(seen)
  expect(new Set(flows.map(({ to }) => to))).toEqual(new Set(['n5']))
  expect(flows.every(({ from }) => from !== 'nobody' && from !== 'replicas')).toBe(true)
  expect(seen.bytes).toBe(Math.round(moved * 4))
  expect(moved).toBeGreaterThan(0.4)
})

test('those who stay in a range with fewer copies are brought up to date by the others', () => {
  const { flows } = copies(
    of({ kind: 'alter', name: 'shop', replication: networkTopologyStrategy({ dc1: 1 }) }),
  )
  expect(new Set(flows.map(({ from }) => from))).toEqual(new Set(['replicas']))
  const share = flows.reduce((sum, flow) => sum + flow.share, 0)
  expect(share).toBeCloseTo(1)
})

test('nothing is copied for a keyspace that is dropped', () => {
  expect(of({ kind: 'drop', name: 'shop' })).toMatchObject({ commits: 1, copies: [], bytes: null })
})

test('bytes are not known where one that holds rows does not say how many', () => {
  const three = new Map([...loads].slice(1))
  const seen = of({ kind: 'leave', hostId: idOf('n4'), force: false }, three)
  expect(seen.bytes).toBeNull()
  expect(copies(seen).flows.map(({ bytes }) => bytes)).toEqual(copies(seen).flows.map(() => null))
})

const called = (from: number, to: number): string[] =>
  Array.from({ length: to - from + 1 }, (_, i) => `n${from + i}`)

/** What a wish comes to in a ring without rows, while some are down. */
function outlook(ring: readonly string[], down: readonly string[], wish: RingChange): string {
  const away = down.map((name) => idOf(name.split('@')[0] ?? ''))
  return previewChange(founders(...ring), wish, idOf('n1'), (hostId) => away.includes(hostId)).kind
}

test('a node does not leave voters behind of whom too few are up', () => {
  const leave = { kind: 'leave', hostId: idOf('n2'), force: false } as const
  expect(outlook(called(1, 3), ['n3'], leave)).toBe('waits')
  expect(outlook(called(1, 4), ['n4'], leave)).toBe('done')
  expect(outlook(called(1, 3), ['n2'], leave)).toBe('done')
})

test('a committee does not give way to all members while half of these are down', () => {
  const ring = called(1, 51)
  const { committee } = founders(...ring).record
  const down = ring.filter((name) => !committee.includes(idOf(name))).slice(0, 26)
  const remove = (count: number): RingChange => {
    return { kind: 'remove', hostIds: down.slice(0, count).map(idOf), loseData: false }
  }
  expect([1, 2].map((count) => outlook(ring, down, remove(count)))).toEqual(['waits', 'done'])
})

test('a newcomer does not bring about a committee of which most are down', () => {
  const down = called(42, 50).map((name) => `${name}@${name}`)
  const join = { kind: 'join', who: newcomer('n51') } as const
  expect(outlook([...called(1, 41), ...down], down, join)).toBe('waits')
  expect(outlook([...called(1, 41), ...down], down.slice(5), join)).toBe('done')
})

test('a newcomer that is down gets no vote that the ring would miss', () => {
  const join = { kind: 'join', who: newcomer('n4') } as const
  expect(outlook(called(1, 3), ['n3', 'n4'], join)).toBe('waits')
  expect(outlook(called(1, 3), ['n3'], join)).toBe('done')
  expect(outlook(called(1, 3), ['n4'], join)).toBe('done')
})
