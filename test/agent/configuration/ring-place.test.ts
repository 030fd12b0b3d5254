/** Tests restarting a ring member with a different datacenter, rack or token count. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runAgent } from '../../../src/agent/agent.js'
import { configurationOf } from '../../../src/agent/configuration/configuration.js'
import { checkRingPlace } from '../../../src/agent/configuration/ring-place.js'
import type { Agent } from '../../../src/agent/running.js'
import { known } from '../../../src/base/assert.js'
import { tokensOfWeight } from '../../../src/cluster/record/record.js'
import { NodeSight } from '../../../src/rows/node-sight.js'
import type { EncodedRecord } from '../../../src/cluster/record/record-bytes.js'
import type { ClusterStatus } from '../../../src/cluster/reports/status.js'
import { founders, idOf } from '../../cluster/fixture.js'
import { until } from '../../until.js'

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

async function start(given: Readonly<Record<string, unknown>>): Promise<Agent> {
  const own = { name: 'a', bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir, kv: true }
  agent = await runAgent(configurationOf({ ...own, ...given }))
  await agent.ready
  return agent
}

async function stop(): Promise<void> {
  await agent?.stop('now')
  agent = undefined
}

function statusOf(started: Agent): ClusterStatus {
  return started.node.status(started.now())
}

async function findings(): Promise<unknown> {
  return ((await (await fetch(`http://${agent?.api ?? ''}/v1/doctor`)).json()) as Json)['findings']
}

async function found(): Promise<void> {
  const started = await start({ expect: 1 })
  await until(() => statusOf(started).epoch !== null)
  await stop()
}

/** Makes the node manifest look like that of a version that did not store these settings. */
async function forget(): Promise<void> {
  const path = join(dataDir, 'witness.json')
  const { place, ...rest } = JSON.parse(await readFile(path, 'utf8')) as Json
  expect(place).toEqual({ dc: 'dc1', rack: 'rack1', tokens: 16 })
  await writeFile(path, JSON.stringify(rest))
}

test('a member with a changed datacenter, rack or token count fails to start, with advice', async () => {
  await found()
  for (const [changed, says] of [
    [{ dc: 'dc2' }, /with `dc: dc1`, .* `dc: dc2`/],
    [{ rack: 'r 9', tokens: 4 }, /rack1` `tokens: 16`, .* `rack: "r 9"` `tokens: 4`/],
  ] as const) {
    const error: unknown = await start(changed).catch((thrown: unknown) => thrown)
    expect(error).toMatchObject({
      code: 'place.changed',
      next: expect.stringMatching(/^Start it with `.* decommission/),
    })
    expect(String(error)).toMatch(says)
  }
  await start({})
})

test("a member whose settings already differed at upgrade uses the ring's values and reports settings.differ", async () => {
  await found()
  await forget()
  for (let starts = 0; starts < 2; starts++) {
    expect(statusOf(await start({ dc: 'dc2' })).nodes).toMatchObject([{ name: 'a', dc: 'dc1' }])
    const evidence = {
      node: 'a',
      mismatches: [{ setting: 'dc', configured: 'dc2', inRing: 'dc1' }],
    }
    expect(await findings()).toContainEqual(
      expect.objectContaining({ code: 'settings.differ', evidence }),
    )
    await stop()
  }
  await expect(start({ dc: 'dc3' })).rejects.toMatchObject({ code: 'place.changed' })
  await start({ dc: 'dc1' })
})

test("an agent with another host's data directory is warned, and not advised to adopt its rack", () => {
  const held = founders('n1', 'n2')
  const members = held.record.members.map((each, i) => ({ ...each, rack: `r${i + 1}` }))
  const [one, two] = [known(members[0], 'n1'), known(members[1], 'n2')]
  const place = { dc: one.dc, rack: one.rack, tokens: tokensOfWeight(one.weight) }
  const restoredRing = { record: { ...held, record: { ...held.record, members } } }
  const start = (address: string) => () =>
    checkRingPlace({ ...place, rack: 'r2' }, address, {
      ...{ restored: one, restoredRing, witness: { place } },
    })
  expect(start(two.address)).toThrow(
    expect.objectContaining({
      code: 'place.changed',
      message: expect.stringContaining('belongs to n1'),
      next: expect.not.stringContaining('--rack'),
    }),
  )
  expect(start('10.0.0.99:7946')).toThrow(
    expect.objectContaining({ next: expect.stringContaining('Start it with --rack r1') }),
  )
})

test("a member's local datacenter comes from the ring, not from its settings", () => {
  const around = { trusted: true, isPresent: () => true, addressOf: () => undefined }
  const sightOf = (records: readonly EncodedRecord[]): NodeSight =>
    new NodeSight({ ...around, records, time: (now) => now }, idOf('n1'), 'dc2')
  expect(sightOf([founders('n1')]).dc).toBe('dc1')
  expect(sightOf([founders('n2')]).dc).toBe('dc2')
})

test('a node outside any ring may change its datacenter and token count', async () => {
  await start({})
  await stop()
  expect(statusOf(await start({ dc: 'dc2', tokens: 4 })).nodes).toMatchObject([
    { dc: 'dc2', tokens: 4 },
  ])
})
