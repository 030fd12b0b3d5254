/** The doctor reports a ring change only when it stops making progress. */
import { expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { STREAMING_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import { encodeStreamProgress } from '../../../src/cluster/changes/wire/streaming-metadata.ts'
import { diagnose } from '../../../src/features/doctor/core/doctor.ts'
import { ProgressTracker } from '../../../src/features/doctor/core/progress-tracker.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'
import {
  bootstrapCluster,
  createShopKeyspace,
  getRingRecord,
  getRingView,
  startJoiningHost,
  submitChange,
} from '../../cluster/simulated/ring-helpers.ts'

const STEP_MS = 500

/** Streams never finish by themselves here. */
function createCluster() {
  const { world, hosts } = bootstrapCluster(5, { seed: 1, keepsData: true })
  createShopKeyspace(world, hosts, 3)
  const n1 = nth(hosts, 0)
  const tracker = new ProgressTracker()
  /** Runs the cluster, and returns every code that the doctor on n1 reports meanwhile. */
  const collectCodes = (millis: number, step = STEP_MS): string[] => {
    const codes = new Set<string>()
    const node = assertDefined(n1.node, 'a running node')
    for (let elapsed = 0; elapsed < millis; elapsed += step) {
      world.run(step)
      const view = node.view(world.now)
      const ring = node.ringView()
      const progress = tracker.observe(ring, () => view, world.now)
      for (const { code } of diagnose(view, ring, node.time(world.now), progress)) codes.add(code)
    }
    return [...codes].filter((code) => /\.(waits|behind|outside|banned)$/.test(code)).sort()
  }
  const decommission = (index: number): void =>
    submitChange(world, n1, { kind: 'leave', hostId: nth(hosts, index).hostId, force: false })
  return { world, hosts, n1, collectCodes, decommission }
}

function reportStream(world: World, host: VirtualHost, bytes: number, cause?: '' | 'full'): void {
  const { id: move } = nth(getRingRecord(host).moves, 0)
  const waits = cause === undefined ? { waitsFor: [] } : { waitsFor: ['x'], causes: [cause] }
  const counts = { ranges: 2, rangesDone: 0, fraction: 0, bytesLeft: null, secondsLeft: null }
  const value = encodeStreamProgress([{ move, bytes, ...counts, ...waits }])
  world.sendCommand(host, { kind: 'publish', key: STREAMING_METADATA_KEY, value })
}

test('a decommission is no finding while rows arrive, and becomes one when they stop', () => {
  const { world, hosts, collectCodes, decommission } = createCluster()
  decommission(4)
  expect(collectCodes(5000)).toEqual([])
  for (let bytes = 1; bytes <= 3; bytes++) {
    reportStream(world, nth(hosts, 1), bytes, '')
    expect(collectCodes(40_000)).toEqual([])
  }
  expect(collectCodes(30_000)).toEqual(['copy.waits', 'movement.waits'])
  reportStream(world, nth(hosts, 1), 4)
  world.run(3000)
  expect(collectCodes(5000)).toEqual([])
})

test('a decommission that waits for disk space is not left to wait, and its advised cancel ends it', () => {
  const { world, hosts, n1, collectCodes, decommission } = createCluster()
  decommission(4)
  world.run(5000)
  reportStream(world, nth(hosts, 1), 1, 'full')
  expect(collectCodes(5000)).toEqual(['copy.waits', 'movement.waits'])
  const node = assertDefined(n1.node, 'a running node')
  const { id } = nth(getRingRecord(n1).moves, 0)
  const findings = diagnose(node.view(world.now), node.ringView(), node.time(world.now))
  const { steps = [] } = findings.find(({ code }) => code === 'movement.waits') ?? {}
  expect(steps).toMatchObject([{ do: 'mend' }, { do: 'run', argv: ['murmur', 'cancel', id] }])
  expect(steps[1]?.when).toBeUndefined()
  submitChange(world, n1, { kind: 'cancel', move: id })
  world.run(10_000)
  expect(getRingRecord(n1)).toMatchObject({ moves: [], banned: [] })
})

test('a decommissioned node is a finding only if its agent keeps running', () => {
  const { world, n1, collectCodes, decommission } = createCluster()
  decommission(4)
  expect(collectCodes(5000)).toEqual([])
  const { id } = nth(getRingRecord(n1).moves, 0)
  for (const host of world.live) world.sendCommand(host, { kind: 'copied', move: id })
  expect(collectCodes(8000)).toEqual([])
  expect(getRingRecord(n1).banned).toMatchObject([{ as: 'left' }])
  expect(collectCodes(8000)).toEqual(['node.banned'])
})

test.each([
  ['a node that is down', (world: World, host: VirtualHost) => world.crash(host)],
  ['a full disk', (world: World, host: VirtualHost) => reportStream(world, host, 1, 'full')],
])('a movement that is blocked by %s is reported without delay', (_, obstruct) => {
  const { world, hosts, collectCodes, decommission } = createCluster()
  decommission(4)
  collectCodes(5000)
  obstruct(world, nth(hosts, 1))
  expect(collectCodes(15_000)).toContain('movement.waits')
})

test('a removal is no finding while the running nodes apply its epoch', () => {
  const { world, hosts, n1, collectCodes } = createCluster()
  const dead = nth(hosts, 4)
  world.crash(dead)
  world.run(10_000)
  submitChange(world, n1, { kind: 'remove', hostIds: [dead.hostId], loseData: false })
  expect(world.until(() => getRingRecord(n1).moves.length > 0, 20_000, 0.1)).toBeDefined()
  expect(getRingView(n1).blockedChanges).toMatchObject([
    { reason: { code: 'wait.epoch' }, missing: expect.arrayContaining([dead.hostId]) },
  ])
  expect(collectCodes(1, 0.1)).toEqual([])
})

test('a queued change is a finding only if the movement ahead of it is', () => {
  const { world, n1, collectCodes, decommission } = createCluster()
  decommission(4)
  collectCodes(5000)
  submitChange(world, n1, { kind: 'rebalance', bar: 1001 })
  expect(collectCodes(20_000)).toEqual([])
  expect(getRingView(n1).pendingRequests).toHaveLength(1)
  expect(collectCodes(50_000)).toEqual(['intent.waits', 'movement.waits'])
})

test('joins that wait for batchWindow are no finding, and one entry of the status', () => {
  const { world, n1, collectCodes } = createCluster()
  submitChange(world, n1, { kind: 'configure', name: 'batchWindow', value: '120' })
  collectCodes(3000)
  for (const name of ['n6', 'n7', 'n8']) startJoiningHost(world, name)
  expect(collectCodes(100_000)).toEqual([])
  expect(getRingView(n1).blockedChanges).toMatchObject(
    Array.from({ length: 3 }, () => ({ reason: { code: 'wait.gathering', windowSeconds: 120 } })),
  )
  expect(n1.node?.status(world.now).waitingFor).toMatchObject([
    { for: expect.stringContaining('n6') },
  ])
})
