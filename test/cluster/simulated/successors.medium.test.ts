/** Tests standby agents and decommissions with a successor, and how a failed one is reported. */
import { describe, expect, jest, test } from '@jest/globals'
import { assertDefined, at } from '../../../src/base/assert.ts'
import { withDefaults } from '../../../src/base/settings/settings.ts'
import { createJoiningNode } from '../../../src/cluster/change-request.ts'
import { listMoveParts } from '../../../src/cluster/record/batch.ts'
import { MAX_FEATURE_LEVEL } from '../../../src/cluster/record/features.ts'
import { findRingMember, type RingRecord } from '../../../src/cluster/record/record.ts'
import { ringSettings } from '../../../src/cluster/ring-settings.ts'
import { Node } from '../../../src/node/node.ts'
import { findChangeState } from '../../../src/reports/change-state.ts'
import { listNodeStatuses } from '../../../src/reports/cluster-description.ts'
import { listJoiningNodes } from '../../../src/reports/waiting.ts'
import { World } from '../../../simulations/engine/world.ts'
import { findEvents } from '../../gossip/simulated/cluster-helpers.ts'
import { diagnoseAt } from './doctor-helpers.ts'
import {
  bootstrapCluster,
  createShopKeyspace,
  getRingEpoch,
  getRingRecord,
  getRingView,
  listRingMembers,
  startJoiningHost,
  submitChange,
} from './ring-helpers.ts'
import { createMovesReport } from '../../../src/agent/api/responses/moves-report.ts'
import { createVirtualAgentSources, serveNow } from '../../agent/virtual-agent.ts'
import type { NodeOptions } from '../../../src/node/node-components.ts'
import { leaveRing } from '../../../src/agent/runtime/ring-departures.ts'

const SETTINGS = withDefaults(ringSettings, { joiningNodeTimeout: 30_000 })

/** The names of standby agents begin with `s`. Once a ring exists, its members have the setting too. */
function createNode(options: NodeOptions, now: number, hasRing = false): Node {
  const standby = options.name.startsWith('s') || (hasRing && options.name.startsWith('n'))
  return new Node({ ...options, ringSettings: SETTINGS, standby }, now)
}

/** Starts the members n1, n2, … and the standby agents s1, s2, … */
function createRing(
  size: number,
  { standbys = 1, hasKeyspace = true, getTokens = (it: NodeOptions) => it.tokens } = {},
) {
  let hasRing = false
  const make = (options: NodeOptions, now: number) =>
    createNode({ ...options, tokens: getTokens(options) }, now, hasRing)
  const { world, hosts } = bootstrapCluster(size, { seed: 1, keepsData: true, make })
  hasRing = true
  if (hasKeyspace) createShopKeyspace(world, hosts, Math.min(3, size))
  for (let i = 1; i <= standbys; i++) startJoiningHost(world, `s${i}`)
  world.run(5000)
  const n1 = world.host('n1')
  const getNode = (name: string) => assertDefined(world.host(name).node, name)
  const getRecord = () =>
    world.live.map(getRingRecord).reduce((a, b) => (a.epoch < b.epoch ? b : a))
  const isIdle = ({ moves }: RingRecord): boolean =>
    moves.length === 0 && world.live.every((host) => getRingView(host).pendingRequests.length === 0)
  /** Finishes streams at once, and stops each node as soon as it has left. */
  const runUntil = (isReached = isIdle): void => {
    const step = (): boolean => {
      for (const { by } of findEvents(world, 'ring.decommissioned'))
        if (world.host(by).node) world.crash(world.host(by))
      for (const host of world.live)
        for (const { move } of getRingView(host).copies)
          world.sendCommand(host, { kind: 'copied', move })
      return isReached(getRecord())
    }
    expect(world.until(step, 90_000, isReached === isIdle ? 200 : 2)).toBeDefined()
  }
  return {
    world,
    n1,
    getNode,
    getRecord,
    runUntil,
    decommission: (name: string, successor?: string): void => {
      const to =
        successor && createJoiningNode(getNode(successor).table.identity(0), MAX_FEATURE_LEVEL)
      const { hostId } = world.host(name)
      submitChange(world, n1, { kind: 'leave', hostId, force: false, ...(to && { to }) })
      world.run(1)
    },
    cancel: (kind: 'join' | 'leave'): void => {
      const part = listMoveParts(getRecord()).find((each) => each.kind === kind)
      submitChange(world, n1, { kind: 'cancel', move: assertDefined(part, kind).id })
    },
    restart: (name: string) =>
      world.start(
        world.host(name),
        world.live.map(({ address }) => address),
      ),
    finish: (): string[] => {
      runUntil()
      world.run(1000)
      return listRingMembers(getRecord())
    },
    listRefusals: () => getRingView(n1).refused?.map(({ what, code }) => [what, code]),
  }
}

describe('a standby agent', () => {
  test('stays outside the ring, and neither the status nor the doctor waits for it', () => {
    const { world, n1, getNode, getRecord, finish } = createRing(3)
    world.run(40_000)
    expect(finish()).toEqual(['n1', 'n2', 'n3'])
    const view = getNode('n1').view(world.now)
    const standbys = listNodeStatuses(view, getRecord()).filter(({ standby }) => standby)
    expect(standbys).toMatchObject([{ name: 's1', state: 'joining' }])
    expect(listJoiningNodes(view, getRingView(n1))).toEqual([])
    expect(diagnoseAt(world, n1).map(({ code }) => code)).not.toContain('node.outside')
  })

  test('replaces its former instance, and is not shown as a standby meanwhile', () => {
    const { world, getNode, getRecord, restart, runUntil } = createRing(3, { standbys: 0 })
    const host = world.host('n3')
    const { hostId } = host
    world.crash(host)
    world.loseDisk(host)
    restart('n3')
    const isShown = () =>
      listNodeStatuses(getNode('n1').view(world.now), getRingRecord(world.host('n1'))).some(
        ({ standby }) => standby,
      )
    expect(world.until(isShown, 30_000, 200)).toBeUndefined()
    runUntil()
    expect(getRecord().banned).toMatchObject([{ hostId, as: 'replaced' }])
  })

  test('replaces the dead node that an operator names', () => {
    const { world, n1, finish } = createRing(3)
    world.crash(world.host('n3'))
    world.run(20_000)
    const body = {
      kind: 'replace',
      node: 'n3',
      by: 's1',
      acceptDataLoss: false,
      dry: false,
    } as const
    expect(serveNow(body, createVirtualAgentSources(world, n1)).status).toBe(202)
    expect(finish()).toEqual(['n1', 'n2', 's1'])
  })

  test('takes no part in a bootstrap', () => {
    const world = new World({
      seed: 1,
      expect: 3,
      make: (options, now) => createNode(options, now),
    })
    const n1 = at(world.boot(2), 0)
    const standby = startJoiningHost(world, 's1')
    world.run(5000)
    world.sendCommand(standby, { kind: 'found' })
    world.run(5000)
    expect(world.live.map(getRingEpoch)).toEqual([0, 0, 0])
    world.sendCommand(n1, { kind: 'found' })
    world.run(10_000)
    expect(listRingMembers(getRingRecord(standby))).toEqual(['n1', 'n2'])
  })
})

describe.each([true, false])('a decommission with a successor (keyspace: %s)', (hasKeyspace) => {
  test.each([1, 2, 3])('exchanges all %i hosts, and a lock stays held', (size) => {
    const { world, getRecord, decommission, finish } = createRing(size, {
      standbys: size,
      hasKeyspace,
    })
    const numbers = [1, 2, 3].slice(0, size)
    const claims = [{ claim: 1, name: 'leader', note: '' }]
    world.sendCommand(world.host('s1'), { kind: 'lock.acquire', claims })
    for (const i of numbers) decommission(`n${i}`, `s${i}`)
    expect(finish()).toEqual(numbers.map((i) => `s${i}`))
    world.run(20_000)
    expect(findEvents(world, 'ring.decommissioned')).toHaveLength(size)
    expect(findEvents(world, 'ring.copy')).toHaveLength(hasKeyspace ? size : 0)
    expect(findEvents(world, 'lock.granted')).toHaveLength(1)
    expect([...findEvents(world, 'lock.lost'), ...findEvents(world, 'ring.withdrawn')]).toEqual([])
    expect(getRecord().locks?.resets).toBe(0)
  })

  test('waits while the successor is down', () => {
    const { world, n1, getRecord, decommission, restart, finish } = createRing(3, { hasKeyspace })
    submitChange(world, n1, { kind: 'configure', name: 'batchWindow', value: '15' })
    world.run(3000)
    const { epoch } = getRecord()
    decommission('n3', 's1')
    world.crash(world.host('s1'))
    world.run(25_000)
    expect(getRecord().epoch).toBe(epoch)
    expect(getRingView(n1).blockedChanges).toMatchObject([{ reason: { code: 'wait.nodes-down' } }])
    restart('s1')
    expect(finish()).toEqual(['n1', 'n2', 's1'])
  })

  test.each(['n2', 'n3'])('completes while %s is down', (name) => {
    const { world, getRecord, decommission, finish } = createRing(3, { hasKeyspace })
    world.crash(world.host(name))
    world.run(15_000)
    decommission('n3', 's1')
    expect(finish()).toEqual(['n1', 'n2', 's1'])
    expect(getRecord().locks?.voters).toHaveLength(3)
  })
})

test('the API previews an exchange, accepts one for each node, and lists it as one change', () => {
  const { world, n1 } = createRing(3, { standbys: 2 })
  const sources = createVirtualAgentSources(world, n1)
  const leave = { kind: 'leave', force: false, dry: false } as const
  const request = (node: string, to: string) => serveNow({ ...leave, node, to }, sources).status
  expect(serveNow({ ...leave, node: 'n3', to: 's1', dry: true }, sources).body).toMatchObject({
    verdict: 'done',
    plan: { copies: [{ flows: [{ from: 'n3', to: 's1' }] }] },
  })
  expect(serveNow({ ...leave, nodes: ['n2', 'n3'], to: 's1' }, sources).status).toBe(400)
  expect([request('n3', 's9'), request('n3', 'n2'), request('n3', 's1')]).toEqual([404, 409, 202])
  expect([request('n2', 's1'), request('n3', 's2')]).toEqual([409, 409])
  world.run(5000)
  expect(createMovesReport(sources)).toMatchObject({
    moves: [{ kind: 'leave', what: 'leave n3 to s1', by: 's1', share: expect.closeTo(1) }],
    intents: [],
    refused: [],
  })
  startJoiningHost(world, 'joiner')
  world.run(5000)
  expect([request('n2', 's1'), request('n3', 's2'), request('n2', 'joiner')]).toEqual([
    409, 409, 409,
  ])
})

test('a running join lets only as many decommissions wait as it makes possible', () => {
  const { world, n1 } = createRing(3, { standbys: 0 })
  startJoiningHost(world, 'joiner')
  world.run(8000)
  const sources = createVirtualAgentSources(world, n1)
  const request = (node: string) =>
    serveNow({ kind: 'leave', node, force: false, dry: false }, sources).status
  expect(['n2', 'n3'].map(request)).toEqual([202, 409])
})

test('an open batch accepts too many decommissions only before its first join', () => {
  const { world, n1, finish } = createRing(4, { standbys: 0 })
  submitChange(world, n1, { kind: 'configure', name: 'batchWindow', value: '15' })
  world.run(3000)
  const sources = createVirtualAgentSources(world, n1)
  const request = (node: string) =>
    serveNow({ kind: 'leave', node, force: false, dry: false }, sources).status
  expect(['n3', 'n4'].map(request)).toEqual([202, 202])
  startJoiningHost(world, 'joiner')
  world.run(5000)
  expect(
    serveNow({ kind: 'leave', node: 'n2', force: false, dry: true }, sources).body,
  ).toMatchObject({ verdict: 'refused' })
  expect(request('n2')).toBe(409)
  expect(finish().sort()).toEqual(['joiner', 'n1', 'n2'])
})

test('an application keeps its work instead of waiting for a running join', async () => {
  const { world, n1 } = createRing(3, { standbys: 0 })
  startJoiningHost(world, 'joiner')
  world.run(8000)
  const deps = { sources: createVirtualAgentSources(world, n1), warn: () => undefined }
  const handOver = jest.fn(() => Promise.resolve())
  await expect(leaveRing(deps, false, handOver)).rejects.toMatchObject({ code: 'change.refused' })
  expect(handOver).not.toHaveBeenCalled()
})

test('a pending exchange outlives the agent that accepted it, and a restart of all others', () => {
  const { world, decommission, runUntil, restart, finish } = createRing(3, { standbys: 3 })
  for (const i of [1, 2, 3]) decommission(`n${i}`, `s${i}`)
  runUntil(() => world.live.length === 5)
  const hosts = [...world.live]
  for (const host of hosts) world.crash(host)
  for (const { name } of hosts) restart(name)
  world.run(5000)
  expect(finish()).toEqual(['s1', 's2', 's3'])
})

test.each([0, 5000])(
  'an exchange that is cancelled after %i ms leaves the old node in the ring',
  (delay) => {
    const { world, n1, decommission, finish, listRefusals } = createRing(4)
    decommission('n4', 's1')
    const { id } = at(getRingView(n1).pendingRequests, 0)
    world.run(300 + delay)
    submitChange(world, n1, { kind: 'cancel', move: id })
    world.run(5000)
    expect(finish()).toEqual(['n1', 'n2', 'n3', 'n4'])
    expect(listRefusals()).toEqual([])
  },
)

test('the cancellation of a whole batch is not reported as a failure', () => {
  const { world, n1, getRecord, decommission, finish, listRefusals } = createRing(3)
  decommission('n3', 's1')
  world.run(5000)
  submitChange(world, n1, { kind: 'cancel', move: at(getRecord().moves, 0).id })
  world.run(5000)
  expect(finish()).toEqual(['n1', 'n2', 'n3'])
  expect(listRefusals()).toEqual([])
})

test('an exchange does not start with a rack that its successor no longer has', () => {
  const { world, n1, getNode, getRecord } = createRing(3)
  const to = {
    ...createJoiningNode(getNode('s1').table.identity(0), MAX_FEATURE_LEVEL),
    rack: 'former',
  }
  submitChange(world, n1, { kind: 'leave', hostId: n1.hostId, force: false, to })
  world.run(5000)
  expect(getRecord().moves).toEqual([])
  expect(getRingView(n1).blockedChanges).toHaveLength(1)
})

test('the old node reports the loss of its successor if the accepting agent has left', () => {
  const { world, decommission, runUntil, finish } = createRing(3, { standbys: 2 })
  for (const i of [1, 2]) decommission(`n${i}`, `s${i}`)
  runUntil(() => world.live.length === 4)
  world.run(10_000)
  world.crash(world.host('s2'))
  expect(finish()).toEqual(['n2', 'n3', 's1'])
  expect(getRingView(world.host('n2')).refused).toMatchObject([{ code: 'not-completed' }])
})

describe('the accepting agent reports a decommission', () => {
  test('whose successor is lost', () => {
    const { world, decommission, finish, listRefusals } = createRing(4)
    decommission('n4', 's1')
    world.run(5000)
    world.crash(world.host('s1'))
    expect(finish()).toEqual(['n1', 'n2', 'n3', 'n4'])
    expect(listRefusals()).toEqual([['leave n4 to s1', 'not-completed']])
    expect(findEvents(world, 'ring.withdrawn').map(({ by }) => by)).toEqual(['n1'])
  })

  test('that is rolled back with the join in its batch', () => {
    const { world, n1, decommission, cancel, finish, listRefusals } = createRing(4, { standbys: 0 })
    submitChange(world, n1, { kind: 'configure', name: 'batchWindow', value: '8' })
    world.run(3000)
    startJoiningHost(world, 'joiner')
    decommission('n4')
    world.run(20_000)
    cancel('join')
    world.run(5000)
    world.crash(world.host('joiner'))
    expect(finish()).toEqual(['n1', 'n2', 'n3', 'n4'])
    expect(listRefusals()).toEqual([['leave n4', 'not-completed']])
  })

  test.each([true, false])('that waited for a running join, only if that fails (%s)', (fails) => {
    const { world, n1, decommission, cancel, finish, listRefusals } = createRing(3, { standbys: 0 })
    const joiner = startJoiningHost(world, 'joiner')
    world.run(8000)
    decommission('n3')
    world.run(3000)
    expect(getRingView(n1).blockedChanges.map(({ reason }) => reason?.code)).toContain(
      'wait.running-join',
    )
    if (fails) {
      world.crash(joiner)
      cancel('join')
    }
    expect(finish()).toEqual(fails ? ['n1', 'n2', 'n3'] : ['joiner', 'n1', 'n2'])
    expect(listRefusals()).toEqual(fails ? [['leave n3', 'leave.too-few-nodes']] : [])
  })
})

describe('a decommission that waits for a dead joining node', () => {
  function createWait() {
    const ring = createRing(3, { standbys: 0 })
    const { world } = ring
    const joiner = startJoiningHost(world, 'joiner')
    world.run(8000)
    world.crash(joiner)
    ring.decommission('n3')
    world.run(20_000)
    expect(getRingView(ring.n1).pendingRequests).toHaveLength(1)
    return ring
  }

  test('starts if that node returns in time', () => {
    const { restart, finish, listRefusals } = createWait()
    restart('joiner')
    expect(finish()).toEqual(['joiner', 'n1', 'n2'])
    expect(listRefusals()).toEqual([])
  })

  test.each(['n1', 'n2'])(
    'is refused by %s after the timeout, and the join resumes',
    (reporter) => {
      const { world, n1, getRecord, restart, finish } = createWait()
      const { id } = at(getRingView(n1).pendingRequests, 0)
      if (reporter !== 'n1') world.crash(n1)
      world.run(40_000)
      const view = getRingView(world.host(reporter))
      expect(view.refused).toMatchObject([{ id, code: 'leave.too-few-nodes' }])
      expect(findChangeState(id, view)?.state).toBe('refused')
      expect(getRecord()).toMatchObject({ banned: [], moves: [{ kind: 'join' }] })
      for (const name of reporter === 'n1' ? ['joiner'] : ['joiner', 'n1']) restart(name)
      expect(finish()).toEqual(['joiner', 'n1', 'n2', 'n3'])
    },
  )

  test('is not refused if another node waits to join, which cancels the dead one', () => {
    const { world, finish, listRefusals } = createWait()
    startJoiningHost(world, 'other')
    world.run(5000)
    expect(finish()).toEqual(['n1', 'n2', 'other'])
    expect(listRefusals()).toEqual([])
  })
})

describe('if a successor dies after it has streamed', () => {
  function createDeadSuccessor() {
    const ring = createRing(6, { standbys: 2 })
    const { world, getRecord, decommission } = ring
    const voters = getRecord().locks?.voters ?? []
    const old = assertDefined(
      world.hosts.find(({ hostId }) => !voters.includes(hostId)),
      'a host',
    ).name
    const other = old === 'n6' ? 'n5' : 'n6'
    decommission(old, 's1')
    decommission(other, 's2')
    world.run(5000)
    const finishStream = (name: string): void => {
      for (const { move } of getRingView(world.host(name)).copies)
        world.sendCommand(world.host(name), { kind: 'copied', move })
      world.run(3000)
    }
    finishStream('s1')
    world.crash(world.host('s1'))
    world.run(10_000)
    finishStream('s2')
    expect(getRingView(world.host('n2')).blockedChanges).toMatchObject([
      { reason: { code: 'wait.nodes-down', nodes: ['s1'] } },
    ])
    return { ...ring, old, other }
  }

  test('the old node stays, and the other exchange of the movement completes', () => {
    const { old, other, finish } = createDeadSuccessor()
    expect(finish().filter((name) => [old, other, 's1', 's2'].includes(name))).toEqual([old, 's2'])
  })

  test('its exchange completes once it is back', () => {
    const { old, other, restart, finish } = createDeadSuccessor()
    restart('s1')
    expect(finish().filter((name) => [old, other, 's1', 's2'].includes(name))).toEqual(['s1', 's2'])
  })
})

describe('a batch that would give the only lock vote to a node that is down', () => {
  function createWait() {
    const ring = createRing(3, { standbys: 0 })
    const { world, n1, decommission, runUntil } = ring
    submitChange(world, n1, { kind: 'configure', name: 'batchWindow', value: '5' })
    world.run(3000)
    for (const name of ['j2', 'j3']) startJoiningHost(world, name)
    world.run(2000)
    for (const name of ['n2', 'n3']) decommission(name)
    world.run(10_000)
    const claims = [{ claim: 1, name: 'leader', note: '' }]
    world.sendCommand(world.host('j2'), { kind: 'lock.acquire', claims })
    world.crash(n1)
    world.run(15_000)
    runUntil(({ moves }) => moves[0]?.stage === 'read-new')
    world.run(20_000)
    expect(getRingView(world.host('n2')).blockedChanges).toMatchObject([
      { reason: { code: 'wait.nodes-down', nodes: ['n1'] } },
    ])
    return ring
  }

  function expectLockHeld(world: World): void {
    expect(findEvents(world, 'lock.granted')).toHaveLength(1)
    expect(findEvents(world, 'lock.lost')).toEqual([])
  }

  test('keeps the locks, and completes once that node is back', () => {
    const { world, restart, finish } = createWait()
    restart('n1')
    expect(finish()).toEqual(['j2', 'j3', 'n1'])
    expectLockHeld(world)
  })

  test('is rolled back for the removal of that node, and bans no joining node', () => {
    const { world, n1, getRecord, finish } = createWait()
    const removal = { kind: 'remove', hostIds: [n1.hostId], loseData: false } as const
    submitChange(world, world.host('n2'), removal)
    world.run(5000)
    expect(finish()).toEqual(expect.arrayContaining(['j2', 'j3']))
    expect(getRecord().banned).toContainEqual(
      expect.objectContaining({ name: 'n1', as: 'removed' }),
    )
    expectLockHeld(world)
  })

  test('is rolled back for the replacement of that node', () => {
    const { world, n1, getRecord, runUntil } = createWait()
    const host = world.add('r1')
    host.replaces = n1.hostId
    world.start(host, [world.host('n2').address])
    world.run(5000)
    runUntil(({ banned }) => banned.length > 0)
    expect(getRecord().banned).toMatchObject([{ name: 'n1', as: 'replaced' }])
    expectLockHeld(world)
  })
})

test('the doctor accepts the settings of a reweighted successor of a reweighted node', () => {
  const { world, n1, getRecord, decommission, finish } = createRing(5)
  const reweight = (name: string, factor: number): void => {
    const { hostId, weight } = assertDefined(
      findRingMember(getRecord(), world.host(name).hostId),
      name,
    )
    submitChange(world, n1, { kind: 'reweight', hostId, weight: Math.round(weight * factor) })
    world.run(3000)
    finish()
  }
  reweight('n5', 0.5)
  decommission('n5', 's1')
  finish()
  reweight('s1', 0.75)
  const successor = assertDefined(findRingMember(getRecord(), world.host('s1').hostId), 's1')
  expect(successor.tokens.length).toBeGreaterThan(
    world.host('s1').node?.table.identity(0).tokenCount ?? 0,
  )
  expect(diagnoseAt(world, n1).map(({ code }) => code)).not.toContain('settings.differ')
})

test('the doctor reports a member that restarts with fewer tokens, also after a decommission', () => {
  let tokens = 8
  const { world, n1, decommission, restart, finish } = createRing(4, {
    standbys: 0,
    getTokens: () => tokens,
  })
  decommission('n4')
  finish()
  world.crash(world.host('n3'))
  tokens = 4
  restart('n3')
  world.run(10_000)
  expect(diagnoseAt(world, n1).map(({ code }) => code)).toContain('settings.differ')
})

describe('the repair of a dead lock voter whose only candidate is a joining node', () => {
  /** j3 is down when reads switch, so only j2 gets a lock vote. Then n1, which alone stays, dies. */
  function createWait() {
    const ring = createRing(3, { standbys: 0 })
    const { world, n1, getRecord, decommission, restart, runUntil } = ring
    submitChange(world, n1, { kind: 'configure', name: 'batchWindow', value: '5' })
    world.run(3000)
    startJoiningHost(world, 'j2')
    const j3 = startJoiningHost(world, 'j3')
    world.run(2000)
    for (const name of ['n2', 'n3']) decommission(name)
    world.run(10_000)
    for (const { move } of getRingView(j3).copies) world.sendCommand(j3, { kind: 'copied', move })
    world.run(2000)
    world.crash(j3)
    world.run(8000)
    runUntil(({ moves }) => moves[0]?.stage === 'read-new')
    world.run(2000)
    world.crash(n1)
    world.run(8000)
    restart('j3')
    world.run(70_000)
    const { locks, moves } = getRecord()
    expect(locks?.voters).toHaveLength(3)
    expect(getRingView(world.host('n2')).blockedChanges).toMatchObject([
      { reason: { code: 'wait.nodes-down', nodes: ['n1'] } },
      { reason: { code: 'wait.no-voter-candidates' }, behind: at(moves, 0).id },
    ])
    return ring
  }

  test('waits behind the batch, which completes once that voter is back', () => {
    const { restart, finish } = createWait()
    restart('n1')
    expect(finish()).toEqual(['j2', 'j3', 'n1'])
  })

  test('does not hold up the removal of that voter', () => {
    const { world, n1, getRecord, finish } = createWait()
    submitChange(world, world.host('n2'), { kind: 'remove', hostIds: [n1.hostId], loseData: false })
    world.run(5000)
    expect(finish()).not.toContain('n1')
    expect(getRecord().locks?.resets).toBe(0)
  })
})
