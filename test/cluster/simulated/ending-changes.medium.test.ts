/**
 * Tests that ring changes end, and that none costs the voters their majority, with default settings.
 * The ring has five nodes in three racks, of which n2 and n5 are one.
 */
import { describe, expect, test } from '@jest/globals'
import { injectFault } from '../../../simulations/engine/fault.ts'
import { World } from '../../../simulations/engine/world.ts'
import type { OperatorRequest } from '../../../src/operations/request.ts'
import { BUILD_METADATA_KEY, REQUESTS_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import {
  createChangeRequest,
  encodeChangeRequests,
  NO_AUTHOR,
} from '../../../src/cluster/change-request.ts'
import { encodeBuild } from '../../../src/cluster/changes/wire/build-metadata.ts'
import { BASE_FEATURE_LEVEL, MAX_FEATURE_LEVEL } from '../../../src/cluster/record/features.ts'
import { Node } from '../../../src/node/node.ts'
import { findChangeState } from '../../../src/reports/change-state.ts'
import { createVirtualAgentSources, serveNow } from '../../agent/virtual-agent.ts'
import { findEvents } from '../../gossip/simulated/cluster-helpers.ts'
import { diagnoseAt } from './doctor-helpers.ts'
import {
  createShopKeyspace,
  getRingEpoch,
  getRingRecord,
  getRingView,
  listRingMembers,
} from './ring-helpers.ts'
import { NEXT_LEVEL } from '../feature-levels.ts'

const STREAM_MS = 40_000
const DETECTION_MS = 20_000
const FIVE_NODES = ['r1', 'r2', 'r3', 'r1', 'r2']

/** Hosts whose names begin with `s` stand by. Commands go to n3, unless they name another agent. */
function createRing(racks = FIVE_NODES, initialLevel = MAX_FEATURE_LEVEL) {
  let features = initialLevel
  const world = new World({
    seed: 1,
    tokens: 4,
    expect: racks.length,
    keepsData: true,
    make: (options, now, { name }) =>
      new Node({ ...options, features, standby: name.startsWith('s') }, now),
  })
  const start = (name: string): void => {
    const host = world.host(name)
    world.start(host, world.seedsOf(host))
    const value = encodeBuild({ version: 'test', commit: null, featureLevel: features })
    world.after(100, () =>
      world.sendCommand(host, { kind: 'publish', key: BUILD_METADATA_KEY, value }),
    )
  }
  racks.forEach((rack, i) => world.add(`n${i + 1}`, { dc: 'dc1', rack }))
  for (const { name } of world.hosts) start(name)
  world.until(() => world.hosts.every((host) => getRingEpoch(host) > 0), 20_000)
  createShopKeyspace(world, world.hosts)
  const { onEvent } = world
  world.onEvent = (entry) => {
    onEvent(entry)
    const { by, event } = entry
    const host = world.host(by)
    if (event.kind === 'ring.decommissioned') world.after(0, () => world.crash(host))
    if (event.kind === 'ring.copy')
      world.after(STREAM_MS, () => world.sendCommand(host, { kind: 'copied', move: event.move }))
  }
  /** Returns the reply, with the ID of the agent's latest request. */
  const request = (body: OperatorRequest, by = 'n3') => {
    const reply = serveNow(body, createVirtualAgentSources(world, world.host(by))).body
    return { ...(reply as object), id: getRingView(world.host(by)).localRequests.at(-1)?.id ?? '' }
  }
  return {
    world,
    start,
    request,
    view: (name = 'n3') => getRingView(world.host(name)),
    members: (name = 'n3') => listRingMembers(getRingRecord(world.host(name))),
    decommission: (node: string, more: { to?: string; dry?: boolean } = {}) =>
      request({ kind: 'leave', node, force: false, dry: false, ...more }),
    remove: (nodes: string[], by?: string) =>
      request({ kind: 'remove', nodes, acceptDataLoss: false, dry: false }, by),
    add: (name: string, rack: string, replaces = ''): void => {
      Object.assign(world.add(name, { dc: 'dc1', rack }), { replaces })
      start(name)
    },
    crash: (...names: string[]): void => {
      for (const name of names) world.crash(world.host(name))
      world.run(DETECTION_MS)
    },
    upgradeAgents: (): void => {
      features = NEXT_LEVEL
      for (const host of [...world.live]) {
        world.crash(host)
        start(host.name)
        world.run(3000)
      }
    },
  }
}

describe('a rack dies while another node is decommissioned', () => {
  function createOutage() {
    const ring = createRing()
    const { id } = ring.decommission('n1')
    ring.world.run(5000)
    ring.crash('n2', 'n5')
    return { ...ring, id }
  }

  test('the movement waits, the doctor names the nodes, and their return ends the wait', () => {
    const { world, members, view, start, id } = createOutage()
    world.run(2 * STREAM_MS)
    expect(members()).toContain('n1 leaving')
    expect(view().blockedChanges).toMatchObject([{ id, reason: { code: 'wait.voter-quorum' } }])
    const finding = diagnoseAt(world, world.host('n3')).find(
      ({ code }) => code === 'movement.waits',
    )
    const waitingFor = ['n2', 'n5'].map((name) => world.host(name).hostId).sort()
    expect(finding?.evidence).toMatchObject({ id, waitingFor })

    start('n5')
    world.run(DETECTION_MS)
    expect(findChangeState(id, view())).toMatchObject({ state: 'done' })
  })

  test('their removal rolls it back, and it is refused once too few racks remain', () => {
    const { world, members, view, remove, id } = createOutage()
    world.run(2 * STREAM_MS)
    remove(['n2', 'n5'])
    world.run(3 * STREAM_MS)
    expect(members()).toEqual(['n1', 'n3', 'n4'])
    expect(findChangeState(id, view())).toMatchObject({ state: 'refused' })
  })

  test('it can be cancelled', () => {
    const { world, members, request, id } = createOutage()
    world.run(2 * STREAM_MS)
    request({ kind: 'cancel', id, dry: false })
    world.run(DETECTION_MS)
    expect(members()).toEqual(['n1', 'n2', 'n3', 'n4', 'n5'])
  })
})

test('the voters object to a proposer that was paused, and has missed the deaths', () => {
  // Which of them has its turn before it learns of the deaths depends on the record's digest, and so on its level.
  for (const level of [BASE_FEATURE_LEVEL, NEXT_LEVEL])
    for (const paused of ['n1', 'n3', 'n4']) {
      const { world, members, decommission, remove } = createRing(FIVE_NODES, level)
      decommission('n1')
      const isReadingNew = (): boolean =>
        getRingRecord(world.host(paused)).moves[0]?.stage === 'read-new'
      world.until(isReadingNew, 2 * STREAM_MS, 0.1)
      // Without its vote, the others can agree on nothing once the rack is dead.
      injectFault(world, { kind: 'stall', nodes: [paused], span: 2 * DETECTION_MS })
      for (const name of ['n2', 'n5']) world.crash(world.host(name))
      world.run(4 * DETECTION_MS)
      expect(members()).toContain('n1 leaving')
      remove(['n2', 'n5'])
      world.run(3 * STREAM_MS)
      expect(members()).toEqual(['n1', 'n3', 'n4'])
    }
})

test('the death of one node does not delay a decommission', () => {
  const { world, members, decommission, crash } = createRing()
  decommission('n1')
  world.run(5000)
  crash('n2')
  world.run(STREAM_MS - DETECTION_MS)
  expect(members()).toEqual(['n2', 'n3', 'n4', 'n5'])
})

test.each([...new Set([BASE_FEATURE_LEVEL, MAX_FEATURE_LEVEL])])(
  'at level %i, a batch that a pending removal would roll back does not start',
  (level) => {
    const { world, members, view, request, add, crash, remove, decommission, start } = createRing(
      FIVE_NODES,
      level,
    )
    request({ kind: 'configure', name: 'batchWindow', value: '30', dry: false })
    world.run(3000)
    crash('n2', 'n5')
    remove(['n2'])
    for (const name of ['n1', 'n3', 'n4']) add(`j${name}`, world.host(name).rack)
    world.run(8000)
    const leaveAll = () =>
      request({ kind: 'leave', nodes: ['n1', 'n4', 'n3'], force: false, dry: true })
    expect(leaveAll()).toMatchObject({ verdict: 'waits', code: 'wait.nodes-down' })

    for (const name of ['n1', 'n4', 'n3']) decommission(name)
    world.run(6 * STREAM_MS)
    const rollbacks = findEvents(world, 'ring.withdrawn').filter(
      ({ event }) => event.wish === 'leave',
    )
    expect(rollbacks).toEqual([])
    start('n5')
    world.run(6 * STREAM_MS)
    expect(members('jn1').filter((name) => name !== 'n2')).toEqual(['jn1', 'jn3', 'jn4', 'n5'])
    expect(view('jn1').pendingRequests).toEqual([])
  },
)

describe('a node dies while its decommission waits behind a movement, and is replaced', () => {
  function createQueue(racks: string[]) {
    const ring = createRing(racks)
    ring.add('j1', 'r2')
    ring.add('j2', 'r3')
    ring.world.run(8000)
    ring.add('j4', 'r1')
    ring.world.run(3000)
    return ring
  }

  test('the decommission goes first', () => {
    const { world, decommission, crash, add, members, view } = createQueue([...FIVE_NODES, 'r3'])
    const { id } = decommission('n4')
    crash('n4')
    add('r4', 'r1', 'n4')
    world.run(3 * STREAM_MS)
    expect(findChangeState(id, view())).toMatchObject({ state: 'done' })
    expect(members()).toEqual(['j1', 'j2', 'j4', 'n1', 'n2', 'n3', 'n5', 'n6'])
  })

  test('the replacement goes first if the decommission cannot start', () => {
    const { world, decommission, crash, add, members } = createQueue([...FIVE_NODES, 'r3'])
    add('s4', 'r1')
    world.run(3000)
    decommission('n4', { to: 's4' })
    crash('n4', 's4')
    add('r4', 'r1', 'n4')
    world.run(3 * STREAM_MS)
    expect(members()).toContain('r4')
  })
})

describe('an upgrade of the level while exchanges for older agents wait', () => {
  const UPGRADE = { kind: 'upgrade', features: NEXT_LEVEL, dry: false } as const

  /** The exchanges wait for their batch to close, which the caller brings about. */
  function createQueue() {
    const ring = createRing(['r1', 'r2', 'r3'], BASE_FEATURE_LEVEL)
    const setWindow = (value: string) =>
      ring.request({ kind: 'configure', name: 'batchWindow', value, dry: false })
    setWindow('3600')
    ring.add('s1', 'r1')
    ring.add('s2', 'r2')
    ring.world.run(8000)
    const ids = [1, 2].map((i) => ring.decommission(`n${i}`, { to: `s${i}` }).id)
    ring.world.run(3000)
    ring.upgradeAgents()
    return {
      ...ring,
      ids,
      setWindow,
      getLevel: () => getRingRecord(ring.world.host('n3')).features,
    }
  }

  test('names them, holds up no later request, and follows them', () => {
    const { world, request, ids, setWindow, getLevel, members } = createQueue()
    const cancels = ids.map((id) => expect.objectContaining({ argv: ['murmur', 'cancel', id] }))
    const steps = expect.arrayContaining(cancels)
    expect(request({ ...UPGRADE, dry: true })).toMatchObject({
      verdict: 'waits',
      code: 'wait.lower-level',
      steps,
    })
    expect(request(UPGRADE)).toMatchObject({ accepted: true, steps })
    world.run(DETECTION_MS)
    expect(getLevel()).toBe(BASE_FEATURE_LEVEL)
    setWindow('')
    world.run(4 * STREAM_MS)
    expect([members(), getLevel()]).toEqual([['n3', 's1', 's2'], NEXT_LEVEL])
  })

  test.each([
    { cancelled: 'the exchanges', level: NEXT_LEVEL },
    { cancelled: 'the upgrade', level: BASE_FEATURE_LEVEL },
  ])('the wait ends if an operator cancels $cancelled', ({ cancelled, level }) => {
    const { world, request, ids, view, setWindow, getLevel } = createQueue()
    const upgrade = request(UPGRADE)
    world.run(5000)
    for (const id of cancelled === 'the upgrade' ? [upgrade.id] : ids)
      request({ kind: 'cancel', id, dry: false })
    world.run(5000)
    setWindow('')
    world.run(4 * STREAM_MS)
    expect([view().pendingRequests, getLevel()]).toEqual([[], level])
  })
})

test('every agent reports a waiting removal that ends with the decommission of its agent', () => {
  const { world, crash, remove, decommission, view, members } = createRing([
    ...FIVE_NODES,
    'r3',
    'r1',
  ])
  crash('n2', 'n5')
  // It cannot start without n5.
  const { id } = remove(['n2'], 'n7')
  world.run(5000)
  decommission('n7')
  world.run(2 * STREAM_MS)
  expect(members()).toEqual(['n1', 'n2', 'n3', 'n4', 'n5', 'n6'])
  const reports = findEvents(world, 'ring.withdrawn').map(({ by, event }) => `${by} ${event.code}`)
  expect(reports.sort()).toEqual([1, 3, 4, 6, 7].map((i) => `n${i} agent-left`))
  expect(findChangeState(id, view())).toMatchObject({ state: 'cancelled' })
})

test('a request of the voters ends with the membership of the last one that made it', () => {
  const { world, crash, decommission, view } = createRing()
  const change = { kind: 'replaceVoters', hostIds: [world.host('n2').hostId] } as const
  const value = encodeChangeRequests([createChangeRequest(NO_AUTHOR, 2, 0, change)])
  world.sendCommand(world.host('n1'), { kind: 'publish', key: REQUESTS_METADATA_KEY, value })
  world.run(3000)
  crash('n1')
  expect(view().pendingRequests).toMatchObject([{ change }])
  decommission('n1')
  world.run(2 * STREAM_MS)
  expect(view().pendingRequests).toEqual([])
})
