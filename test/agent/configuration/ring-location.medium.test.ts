/** Tests restarting a ring member with a different datacenter, rack or token count. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runAgent, type Agent } from '../../../src/compose/agent.ts'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { checkPlacementUnchanged } from '../../../src/agent/configuration/ring-placement.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { getLastKnownAddress } from '../../../src/cluster/record/member-address.ts'
import { weightToTokenCount } from '../../../src/cluster/record/record.ts'
import { ClusterView } from '../../../src/features/kv/core/cluster-view.ts'
import type { EncodedRecord } from '../../../src/cluster/record/record-codec.ts'
import type { ClusterStatus } from '../../../src/reports/status.ts'
import { bootstrapRing, hostIdFor } from '../../cluster/fixture.ts'
import { until } from '../../harness/until.ts'

type Json = Readonly<Record<string, unknown>>

let dataDir = ''
let agent: Agent | undefined

beforeEach(async () => {
  dataDir = await mkdtemp(join(tmpdir(), 'murmur-place-'))
})

afterEach(async () => {
  await agent?.stop('now')
  await rm(dataDir, { recursive: true, force: true })
})

async function startAgent(settings: Readonly<Record<string, unknown>>): Promise<Agent> {
  const defaults = { name: 'a', bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir, kv: true }
  agent = await runAgent(configurationOf({ ...defaults, ...settings }))
  await agent.ready
  return agent
}

async function stopAgent(): Promise<void> {
  await agent?.stop('now')
  agent = undefined
}

function readStatus(started: Agent): ClusterStatus {
  return started.node.status(started.now())
}

async function fetchFindings(): Promise<unknown> {
  return ((await (await fetch(`http://${agent?.api ?? ''}/v1/doctor`)).json()) as Json)['findings']
}

async function bootstrapAndStop(): Promise<void> {
  const started = await startAgent({ expect: 1 })
  await until(() => readStatus(started).epoch !== null)
  await stopAgent()
}

/** Makes the node manifest look like that of a version that did not store these settings. */
async function removeLocationFromManifest(): Promise<void> {
  const path = join(dataDir, 'witness.json')
  const { place: location, ...rest } = JSON.parse(await readFile(path, 'utf8')) as Json
  expect(location).toEqual({ dc: 'dc1', rack: 'rack1', tokens: 16 })
  await writeFile(path, JSON.stringify(rest))
}

test('a member with a changed datacenter, rack or token count fails to start, with advice', async () => {
  await bootstrapAndStop()
  for (const [changed, expected] of [
    [{ dc: 'dc2' }, /with `dc: dc1`, .* `dc: dc2`/],
    [{ rack: 'r 9', tokens: 4 }, /rack1` `tokens: 16`, .* `rack: "r 9"` `tokens: 4`/],
  ] as const) {
    const error: unknown = await startAgent(changed).catch((thrown: unknown) => thrown)
    expect(error).toMatchObject({
      code: 'place.changed',
      next: expect.stringMatching(/^Start it with `.* decommission/),
    })
    expect(String(error)).toMatch(expected)
  }
  await startAgent({})
})

test("a member whose settings already differed at upgrade uses the ring's values and reports settings.differ", async () => {
  await bootstrapAndStop()
  await removeLocationFromManifest()
  for (let starts = 0; starts < 2; starts++) {
    expect(readStatus(await startAgent({ dc: 'dc2' })).nodes).toMatchObject([
      { name: 'a', dc: 'dc1' },
    ])
    const evidence = {
      node: 'a',
      mismatches: [{ setting: 'dc', configured: 'dc2', inRing: 'dc1' }],
    }
    expect(await fetchFindings()).toContainEqual(
      expect.objectContaining({ code: 'settings.differ', evidence }),
    )
    await stopAgent()
  }
  await expect(startAgent({ dc: 'dc3' })).rejects.toMatchObject({ code: 'place.changed' })
  await startAgent({ dc: 'dc1' })
})

test("an agent with another host's data directory is warned, and not advised to adopt its rack", () => {
  const encoded = bootstrapRing('n1', 'n2')
  const members = encoded.record.members.map((each, i) => ({ ...each, rack: `r${i + 1}` }))
  const n1 = assertDefined(members[0], 'n1')
  const n2 = assertDefined(members[1], 'n2')
  const location = { dc: n1.dc, rack: n1.rack, tokens: weightToTokenCount(n1.weight) }
  const restoredRing = { record: { ...encoded, record: { ...encoded.record, members } } }
  const joinedAt = getLastKnownAddress(n2, () => undefined)
  const movedTo = '10.0.0.99:7946'
  const checkStartAt =
    (address: string, lastSeenAt = joinedAt) =>
    () =>
      checkPlacementUnchanged({ ...location, rack: 'r2' }, address, {
        ...{ restoredRing, manifest: { place: location } },
        restored: {
          hostId: n1.hostId,
          members: [{ identity: { hostId: n2.hostId, address: lastSeenAt } }],
        },
      })
  for (const address of [joinedAt, movedTo])
    expect(checkStartAt(address, address)).toThrow(
      expect.objectContaining({
        code: 'place.changed',
        message: expect.stringContaining('belongs to n1'),
        next: expect.not.stringContaining('--rack'),
      }),
    )
  for (const check of [checkStartAt(movedTo), checkStartAt(joinedAt, movedTo)])
    expect(check).toThrow(
      expect.objectContaining({ next: expect.stringContaining('Start it with --rack r1') }),
    )
})

test("a member's local datacenter comes from the ring, not from its settings", () => {
  const membership = { trusted: true, isPresent: () => true, addressOf: () => undefined }
  const createView = (records: readonly EncodedRecord[]): ClusterView =>
    new ClusterView({ ...membership, records, time: () => 0 }, hostIdFor('n1'), 'dc2')
  expect(createView([bootstrapRing('n1')]).dc).toBe('dc1')
  expect(createView([bootstrapRing('n2')]).dc).toBe('dc2')
})

test('a node outside any ring may change its datacenter and token count', async () => {
  await startAgent({})
  await stopAgent()
  expect(readStatus(await startAgent({ dc: 'dc2', tokens: 4 })).nodes).toMatchObject([
    { dc: 'dc2', tokens: 4 },
  ])
})
