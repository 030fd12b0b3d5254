/** `murmur plan` on a running cluster must predict what the agents' own dry run predicts. */
import { beforeAll, describe, expect, test } from '@jest/globals'
import { createClusterReport } from '../../../src/agent/api/responses/ring-reports.ts'
import { assertDefined, at } from '../../../src/base/assert.ts'
import { Random } from '../../../src/base/random.ts'
import { buildProgram } from '../../../src/cli/program.ts'
import { createChangeRequest, type RingChange } from '../../../src/cluster/change-request.ts'
import { createChangePreview } from '../../../src/cluster/changes/preview/dry-run.ts'
import { predictAfterPending } from '../../../src/cluster/changes/proposals/prediction.ts'
import { previewChange } from '../../../src/cluster/changes/preview/preview.ts'
import { createFirstRecord } from '../../../src/cluster/plan/first-record.ts'
import { getTokenRing } from '../../../src/cluster/plan/layout.ts'
import type { EncodedRecord } from '../../../src/cluster/record/record-codec.ts'
import { findKeyspace } from '../../../src/cluster/keyspace.ts'
import { createRingStatus } from '../../../src/reports/ring-status.ts'
import { checkRingBalance } from '../../../src/features/doctor/core/ring-balance.ts'
import { getPlacement } from '../../../src/ring/placement.ts'
import type { NodeOwnership } from '../../../src/ring/plan.ts'
import { networkTopologyStrategy, simpleStrategy } from '../../../src/ring/replication.ts'
import { computeTransfers, totalTransferFraction } from '../../../src/ring/transfer.ts'
import type { PlacementWarning } from '../../../src/ring/warnings.ts'
import { FakeContext, sendJson, withServer } from '../../cli/fake-context.ts'
import { applyChanges, createJoiningNode, finishMoves } from '../../cluster/fixture.ts'
import { completeChange, drawRing, listOwners } from '../../cluster/random-rings.ts'
import { createGossipView, createMember, createRingView } from '../../cluster/views.ts'
import { sample } from '../../harness/soak.ts'

interface PlanJson {
  readonly moved: number
  readonly seconds: number
  readonly nodes: readonly { name: string; after: NodeOwnership | null; receives: number }[]
  readonly warnings: readonly PlacementWarning[]
  readonly assumptions: readonly { code: string }[]
}

const SEEDS = Array.from({ length: sample(500, 20) }, (_, i) => i + 1)

/** Serves the agent's reports of a ring, and runs `murmur plan` against them. */
async function runPlan(ring: EncodedRecord, args: readonly string[]): Promise<PlanJson> {
  const view = createGossipView(
    ...ring.record.members.map(({ name, hostId, dc, rack }) =>
      createMember(name, { hostId, dc, rack }),
    ),
  )
  const context = new FakeContext()
  await withServer(
    ({ url = '' }, response) => {
      const { pathname, searchParams } = new URL(url, 'http://localhost')
      const keyspace = findKeyspace(ring.record, searchParams.get('keyspace') ?? '')
      const report =
        pathname === '/v1/ring'
          ? createRingStatus(view, keyspace, ring)
          : createClusterReport({ view: () => view, ring: () => createRingView(ring) })
      sendJson(response, report)
    },
    async (api) => {
      await buildProgram(context).parseAsync(['plan', ...args, '--api', api, '--json'], {
        from: 'user',
      })
    },
  )
  return JSON.parse(context.out.text) as PlanJson
}

/** Draws a ring in which a weight may have changed. */
function drawCluster(random: Random): EncodedRecord {
  const ring = drawRing(random)
  const { hostId, weight } = random.pick(listOwners(ring))
  const factor = random.pick([1, 0.5, 1.25])
  return completeChange(ring, { kind: 'reweight', hostId, weight: Math.round(weight * factor) })
}

/** Returns one change of each kind, as flags of `plan change` and as a request to the agents. */
function drawChanges(random: Random, ring: EncodedRecord, name: string): [string[], RingChange][] {
  const { hostId, name: node, dc, rack } = random.pick(listOwners(ring))
  const tokens = random.pick([1, 8, 16, 64])
  // The tokens of the first node of a rack are random, so the new node joins an existing rack.
  const who = createJoiningNode(`n77@${dc}/${rack}`, tokens, ring.record.features)
  const old = findKeyspace(ring.record, name)?.replication
  const factor = random.pick([1, 2, 3, 4])
  const factors =
    old?.kind === 'network' ? [...old.factors].map(([key, { all }]) => [key, all] as const) : []
  const [rf, replication] =
    old?.kind === 'network'
      ? [
          `${dc}=${factor}`,
          networkTopologyStrategy({ ...Object.fromEntries(factors), [dc]: factor }),
        ]
      : [String(factor), simpleStrategy(factor)]
  return [
    [['--rebalance'], { kind: 'rebalance', bar: 1050 }],
    [['--add', `n77:${dc}:${rack}`, '--tokens', String(tokens)], { kind: 'join', who }],
    [['--add', `n77:${dc}:${rack}:${tokens / 16}`], { kind: 'join', who }],
    [['--remove', node], { kind: 'leave', hostId, force: true }],
    [['--replace', `${node}=n77`], { kind: 'replace', hostId, by: who, loseData: true }],
    [['--rf', rf], { kind: 'alter', name, replication }],
  ]
}

describe.each(SEEDS)('in the cluster of seed %i', (seed) => {
  const random = Random.from(seed)
  let drawn: EncodedRecord

  beforeAll(() => {
    drawn = drawCluster(random)
  })

  test('a plan has the tokens and streams of the dry run', async () => {
    const ring = drawn
    const { record } = ring
    const keyspace = random.pick(record.keyspaces).name
    for (const [flags, change] of drawChanges(random, ring, keyspace)) {
      const outcome = previewChange(ring, change, at(record.members, 0).hostId)
      // A plan also analyzes changes that the agents would refuse as unsafe.
      if (outcome.kind === 'refused') continue
      const started = outcome.kind === 'done' ? outcome.record : record
      const dryRun = createChangePreview(record, started, new Map())
      const flows = dryRun.copies.find((each) => each.keyspace === keyspace)?.flows ?? []
      const expected = dryRun.nodes.map(({ name, after }) => {
        const received = flows.reduce((sum, { to, share }) => sum + (to === name ? share : 0), 0)
        return [
          name,
          { primary: expect.closeTo(after ?? 0, 9), receives: expect.closeTo(received, 9) },
        ]
      })
      const { nodes } = await runPlan(ring, ['change', '--keyspace', keyspace, ...flags])
      const actual = nodes.map(({ name, after, receives }) => [
        name,
        { primary: after?.primary ?? 0, receives },
      ])
      expect([flags, Object.fromEntries(actual)]).toEqual([flags, Object.fromEntries(expected)])
    }
  })

  test('a plan without a keyspace agrees with the doctor', async () => {
    const manual = { kind: 'configure', name: 'autoRebalance', value: 'false' } as const
    const ring = completeChange(drawn, manual)
    const [finding] = checkRingBalance(ring.record, new Map())
    const { warnings } = await runPlan(ring, ['ownership'])
    const advised = warnings.filter(({ says }) => says.endsWith('rebalance the ring'))
    expect(advised.length > 0).toBe(finding !== undefined)

    const { record } = ring
    const outcome = previewChange(
      ring,
      { kind: 'rebalance', bar: 1050 },
      at(record.members, 0).hostId,
    )
    const dryRun = createChangePreview(
      record,
      outcome.kind === 'done' ? outcome.record : record,
      new Map(),
    )
    const { nodes } = await runPlan(ring, ['change', '--rebalance'])
    expect(Object.fromEntries(nodes.map(({ name, after }) => [name, after?.effective]))).toEqual(
      Object.fromEntries(
        dryRun.nodes.map(({ name, ownership }) => [name, expect.closeTo(ownership.after ?? 0, 9)]),
      ),
    )
  })
})

test('a plan and a dry run add up the movements of a join and a decommission', async () => {
  const createNode = (i: number) => createJoiningNode(`n${i}@dc1/r1`, 16)
  const keyspace = { name: 'shop', replication: networkTopologyStrategy({ dc1: 3 }) }
  const first = createFirstRecord([1, 2, 3, 4].map(createNode), 0)
  const ring = completeChange(first, { kind: 'create', ...keyspace })
  const join = { kind: 'join', who: createNode(5) } as const
  const leave = { kind: 'leave', hostId: createNode(1).hostId, force: false } as const
  const placements = [ring, finishMoves(applyChanges(ring, [join, leave]))].map(({ record }) =>
    getPlacement(getTokenRing(record), keyspace.replication),
  )
  const transfers = placements
    .slice(1)
    .flatMap((next, i) => computeTransfers(at(placements, i), next))

  const pending = [createChangeRequest(join.who.hostId, ring.record.epoch, 1, join)]
  const steps = predictAfterPending(ring, [leave], pending, () => false)
  const [step, ...later] = Array.isArray(steps) ? steps : []
  const dryRun = createChangePreview(
    ring.record,
    assertDefined(step, 'a step').after,
    new Map(),
    later,
  )
  expect(dryRun.commits).toBe(3 * (placements.length - 1))
  const plan = await runPlan(ring, ['change', '--add', 'n5:dc1:r1', '--remove', 'n1'])
  expect(plan.assumptions).toMatchObject([{ code: 'changes.together' }])
  for (const { name, hostId } of [1, 2, 3, 4, 5].map(createNode)) {
    const expected = totalTransferFraction(transfers.filter(({ target }) => target.id === hostId))
    const flows = at(dryRun.copies, 0).flows.filter(({ to }) => to === name)
    expect(flows.reduce((sum, { share }) => sum + share, 0)).toBeCloseTo(expected, 9)
    expect(plan.nodes.find((node) => node.name === name)?.receives).toBeCloseTo(expected, 9)
  }
})

test('a plan for new hosts in place of all three streams each replica once, in two movements', async () => {
  const nodes = [1, 2, 3].map((i) => createJoiningNode(`n${i}@dc1/r1`, 16))
  const keyspace = { name: 'shop', replication: networkTopologyStrategy({ dc1: 3 }) }
  const ring = completeChange(createFirstRecord(nodes, 0), { kind: 'create', ...keyspace })
  const adds = [4, 5, 6].flatMap((i) => ['--add', `n${i}:dc1:r1`])
  const removes = nodes.flatMap(({ name }) => ['--remove', name])
  const predict = (...flags: string[]) => runPlan(ring, ['change', ...flags, '--data', '1TiB'])
  const one = await predict('--add', 'n4:dc1:r1', '--remove', 'n1')
  for (const all of [await predict(...adds, ...removes), await predict(...removes, ...adds)]) {
    expect(all.moved).toBeCloseTo(3, 6)
    expect(all.seconds).toBeLessThanOrEqual(2 * one.seconds)
  }
})

test('neither the doctor nor a plan calls a datacenter without replicas uneven', async () => {
  const nodes = [1, 2, 3, 4, 5, 6, 7].map((number) =>
    createJoiningNode(`n${number}@${number === 1 ? 'dc1' : 'dc2'}/r1`, 8),
  )
  const changes: RingChange[] = [
    { kind: 'configure', name: 'autoRebalance', value: 'false' },
    ...nodes.slice(-2).map(({ hostId }) => ({ kind: 'leave', hostId, force: true }) as const),
  ]
  const uneven = changes.reduce(completeChange, createFirstRecord(nodes, 0))
  for (const dc2 of [3, 0]) {
    const replication = networkTopologyStrategy({ dc1: 1, dc2 })
    const ring = completeChange(uneven, { kind: 'create', name: 'shop', replication })
    const { warnings } = await runPlan(ring, ['ownership'])
    expect({
      doctor: checkRingBalance(ring.record, new Map()).length > 0,
      plan: warnings.some(({ kind }) => kind === 'hot-node'),
    }).toEqual({ doctor: dc2 > 0, plan: dc2 > 0 })
  }
})

test.each([[[]], [['--keyspace', 'shop']], [['--keyspace', 'auth']]])(
  'plan change %j predicts a join to a ring that is balanced for one keyspace',
  async (flags) => {
    const createNode = (i: number) => createJoiningNode(`n${i + 1}@dc1/r${i % 4}`, 16)
    const changes: RingChange[] = [
      { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 3 }) },
      { kind: 'create', name: 'auth', replication: networkTopologyStrategy({ dc1: 5 }) },
      { kind: 'configure', name: 'balanceKeyspace', value: 'shop' },
    ]
    const ring = changes.reduce(
      completeChange,
      createFirstRecord([0, 1, 2, 3, 4, 5, 6, 7].map(createNode), 0),
    )
    const joining = applyChanges(ring, [{ kind: 'join', who: createNode(8) }])
    const preview = createChangePreview(ring.record, joining.record, new Map())
    expect(preview.ownershipBasis.after).toMatchObject({
      balancedFor: 'shop',
      factors: [{ replicas: 3 }],
    })
    const plan = await runPlan(ring, ['change', '--add', 'n9:dc1:r0', ...flags])
    for (const { name, after } of preview.nodes)
      expect(plan.nodes.find((node) => node.name === name)?.after?.primary).toBeCloseTo(
        after ?? 0,
        6,
      )
  },
)

test('a plan names a keyspace whose replication is changing, for as long as it rests on it', async () => {
  const nodes = ['n1', 'n2', 'n3'].map((name) => createJoiningNode(`${name}@dc1/r1`, 4))
  const replication = simpleStrategy(1)
  const settled = ['shop', 'logs']
    .map((name): RingChange => ({ kind: 'create', name, replication }))
    .reduce(completeChange, createFirstRecord(nodes, 0))
  const altering = applyChanges(settled, [
    { kind: 'alter', name: 'shop', replication: simpleStrategy(2) },
  ])
  const findNamed = async (ring: EncodedRecord, ...args: string[]) =>
    (await runPlan(ring, args)).assumptions.filter(({ code }) => code === 'keyspaces.changing')
  for (const command of ['ownership', 'failures'])
    expect(await findNamed(altering, command)).toMatchObject([{ keyspaces: ['shop'] }])
  expect(await findNamed(altering, 'ownership', '--keyspace', 'logs')).toEqual([])
  expect(await findNamed(altering, 'ownership', '--replication', '3')).toEqual([])
  expect(await findNamed(finishMoves(altering), 'ownership')).toEqual([])
})

test('a plan of several exchanges names the batch as an assumption', async () => {
  const nodes = [1, 2, 3, 4].map((i) => createJoiningNode(`n${i}@dc1/r1`, 4))
  const replication = networkTopologyStrategy({ dc1: 3 })
  const ring = completeChange(createFirstRecord(nodes, 0), {
    kind: 'create',
    name: 'shop',
    replication,
  })
  const changes = [1, 2].flatMap((i) => ['--add', `s${i}:dc1:r1`, '--remove', `n${i}`])
  const { assumptions } = await runPlan(ring, ['change', ...changes])
  expect(assumptions).toMatchObject([{ code: 'changes.together' }, { code: 'exchanges.together' }])
})
