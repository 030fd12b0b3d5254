/** Tests that a costly batch of joins never keeps a node busy for long, and still completes. */
import { afterEach, expect, jest, test } from '@jest/globals'
import { createWorldWithRing } from '../../../simulations/engine/preloaded-ring.ts'
import { runTimedStreams } from '../../../simulations/engine/timed-streams.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { Random } from '../../../src/base/random.ts'
import { createChangeRequest, type ChangeRequest } from '../../../src/cluster/change-request.ts'
import { AllocationScheduler } from '../../../src/cluster/changes/proposals/allocation-scheduler.ts'
import { decodeRingMessage } from '../../../src/cluster/changes/wire/message.ts'
import { Node } from '../../../src/node/node.ts'
import { TokenPlacer } from '../../../src/ring/token-placer.ts'
import { hostIdFor } from '../fixture.ts'

const MEMBERS = 6
const TOKENS = 64
const BATCH = 4
const ENTRY_POINTS = ['receive', 'command', 'stored', 'wake', 'ringView'] as const

afterEach(() => {
  jest.restoreAllMocks()
})

/** Starts a ring that records for how many joiners each input or report allocates tokens. */
function startRing(seed: number) {
  const placements = jest.spyOn(TokenPlacer.prototype, 'placeAll').mock.calls
  const nodesPerCall = new Set<number>()
  const make = (...options: ConstructorParameters<typeof Node>): Node => {
    const node = new Node(...options)
    for (const name of ENTRY_POINTS) {
      const method = node[name].bind(node)
      Reflect.set(node, name, (...args: unknown[]): unknown => {
        const before = placements.length
        const result: unknown = Reflect.apply(method, node, args)
        nodesPerCall.add(placements.length - before)
        return result
      })
    }
    return node
  }
  const world = createWorldWithRing({ nodes: MEMBERS, tokens: TOKENS, seed, keepsData: true, make })
  runTimedStreams(world, { min: 4000, max: 4000 })
  const startJoiner = (): void => {
    const { length } = world.hosts
    const host = world.add(`n${length}`, { rack: `rack${length % 3}` })
    world.start(host, world.seedsOf(host))
  }
  /** Asks every node for a report again and again, as monitoring does. */
  const waitFor = (members: number, moves: number): void => {
    const isDone = (): boolean =>
      world.live
        .map(({ node }) => node?.ringView().current?.record)
        .every((record) => record?.members.length === members && record.moves.length === moves)
    expect(world.until(isDone, 60_000, 50)).toBeDefined()
  }
  return { world, nodesPerCall, startJoiner, waitFor }
}

test.each([1, 2])(
  'while two costly batches join in turn, no input or report allocates tokens for more than one node (seed %i)',
  (seed) => {
    const { world, nodesPerCall, startJoiner, waitFor } = startRing(seed)
    const random = Random.from(seed)
    for (const batches of [1, 2]) {
      for (let i = 0; i < BATCH; i++) {
        startJoiner()
        world.run(random.between(0, 200))
      }
      waitFor(MEMBERS + batches * BATCH, 1)
    }
    waitFor(MEMBERS + 2 * BATCH, 0)
    expect(nodesPerCall).toEqual(new Set([0, 1]))
  },
)

test('voters validate a costly batch in steps, and approve it within the first ballot', () => {
  const { world, startJoiner, waitFor } = startRing(4)
  const approvers = new Set<string>()
  const outcomes: string[] = []
  world.onEvent = ({ by, event }) => {
    if (event.kind === 'ring.proposed' || event.kind === 'ring.lost') outcomes.push(event.kind)
    if (event.kind === 'ring.voted') approvers.add(by)
  }
  const repliesAtOnce: number[] = []
  for (const { node } of world.hosts) {
    if (node === undefined) continue
    const receive = node.receive.bind(node)
    node.receive = (from, bytes, via, now) => {
      const effects = receive(from, bytes, via, now)
      const body = decodeRingMessage(bytes)?.body
      if (body !== undefined && 'inputs' in body && body.inputs !== null)
        repliesAtOnce.push(effects.filter(({ kind }) => kind === 'stream').length)
      return effects
    }
  }
  for (let i = 0; i < BATCH; i++) startJoiner()
  waitFor(MEMBERS + BATCH, 1)
  expect(new Set(repliesAtOnce)).toEqual(new Set([0]))
  expect(approvers.size).toBeGreaterThan(MEMBERS / 2)
  expect(outcomes).toEqual(['ring.proposed'])
})

test('every node reports a costly batch as blocked while a member that it needs is down', () => {
  const { world, startJoiner, waitFor } = startRing(5)
  const down = ['n3', 'n4'].map((name) => world.host(name))
  for (const host of down) world.crash(host)
  world.run(10_000)
  for (let i = 0; i < BATCH; i++) startJoiner()
  world.run(15_000)
  for (const { node } of world.live)
    expect(node?.ringView().blockedChanges.map(({ reason }) => reason?.code)).toContain(
      'wait.nodes-down',
    )
  for (const host of down) world.start(host, world.seedsOf(host))
  waitFor(MEMBERS + BATCH, 0)
})

test('a batch gets its tokens although another join arrives after every fourth step', () => {
  const parent = assertDefined(startRing(6).world.host('n0').node?.record, 'a record')
  const joins: ChangeRequest[] = []
  const addJoin = (): void => {
    const name = `j${joins.length}`
    const place = { address: `10.9.0.${joins.length}:7946`, dc: 'dc1', rack: 'rack0' }
    const who = {
      ...place,
      hostId: hostIdFor(name),
      name,
      tokens: TOKENS,
      features: parent.record.features,
    }
    joins.push(createChangeRequest(who.hostId, 1, 0, { kind: 'join', who }))
  }
  for (let i = 0; i < BATCH; i++) addJoin()
  const scheduler = new AllocationScheduler()
  let steps = 0
  for (; steps < 60; scheduler.step(++steps)) {
    if (steps % 4 === 0) addJoin()
    const late = scheduler.chooseBatch(joins)
    if (
      scheduler.prepare(
        parent,
        joins.filter((join) => !late.includes(join)),
        'proposal',
        steps,
      )
    )
      break
  }
  expect(steps).toBeLessThan(60)
  expect(scheduler.chooseBatch(joins)).toContain(joins.at(-1))
  // The batch opens again only when all of its joins are gone.
  expect(scheduler.chooseBatch(joins.slice(1))).toContain(joins.at(-1))
  expect(scheduler.chooseBatch(joins.slice(-2))).toEqual([])
})
