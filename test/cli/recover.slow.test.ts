/** Tests `murmur cluster recover` on real agents, in a rehearsal on a copied data directory. */
import { expect, test } from '@jest/globals'
import { cpSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import { openDataDirectory } from '../../src/agent/disk/data-directory.ts'
import { readNodeManifest } from '../../src/agent/disk/node-manifest.ts'
import { openStoppedNode } from '../../src/agent/disk/offline-recovery.ts'
import { OperatorError } from '../../src/agent/failure.ts'
import { getStepCommand } from '../../src/base/text/advice.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { runCli } from '../../src/cli/run.ts'
import { encodeRecoveryFence, ringKeys } from '../../src/cluster/changes/wire/durable-ring.ts'
import { getClusterId } from '../../src/cluster/record/record.ts'
import type { Agent } from '../../src/compose/agent.ts'
import { DEFAULT_CLUSTER_NAME } from '../../src/gossip/identity.ts'
import { setUpAgentFixture } from '../agent/agent-fixture.ts'
import { hostIdFor } from '../cluster/fixture.ts'
import { freeAddress } from '../harness/ports.ts'
import { until } from '../harness/until.ts'
import { FakeContext } from './fake-context.ts'

const NAMES = ['n1', 'n2', 'n3']
const { base, start } = setUpAgentFixture({
  api: '127.0.0.1:0',
  kv: true,
  minFreeDisk: 1,
  expect: NAMES.length,
  proposerDelay: 100,
})
const recoveryFile = join(base, 'ring.record')

const murmur = (...args: readonly string[]): Promise<number> => runCli([...args], new FakeContext())

const recover = (directory: string, ...flags: readonly string[]): Promise<number> =>
  murmur('cluster', 'recover', '--data-dir', join(base, directory), ...flags)

const recoverCopy = (): Promise<number> =>
  recover('copy', '--survivors', 'n1', '--out', recoveryFile, '--yes')

async function readGeneration(directory: string): Promise<number> {
  const node = await openStoppedNode(join(base, directory))
  await node.close()
  return node.record.record.generation
}

async function createKeyspace({ api }: Agent, name: string): Promise<void> {
  const args = ['keyspace', 'create', name, '--replication', 'dc1=3', '--wait', '--api', api]
  expect(await murmur(...args)).toBe(0)
}

/** Starts three members, stops n1 and copies its directory. Only n2 and n3 get the row `late`. */
async function startClusterAndCopy() {
  const seeds = await Promise.all(NAMES.map(freeAddress))
  const startMember = (name: string, directory = name): Promise<Agent> =>
    start(name, { seeds, bind: seeds[NAMES.indexOf(name)], dataDir: join(base, directory) })
  const [n1, n2, n3] = await Promise.all([startMember('n1'), startMember('n2'), startMember('n3')])
  await until(() => [n1, n2, n3].every((agent) => agent.node.status(agent.now()).epoch === 1))
  await createKeyspace(n1, 'shop')
  await n1.stop('now')
  cpSync(join(base, 'n1'), join(base, 'copy'), { recursive: true })
  await until(
    async () => (await murmur('kv', 'put', 'shop', 'late', 'row', '--api', n2.api)) === 0,
    'a write',
  )
  return { n2, n3, startMember }
}

async function awaitRemoval(starting: Promise<Agent>): Promise<OperatorError> {
  const error = await starting.then((agent) => agent.ended).catch((thrown: unknown) => thrown)
  if (!(error instanceof OperatorError)) throw new Error('the agent ended without an error')
  expect(error.code).toBe('self.banned')
  return error
}

test('a recovery is refused on each survivor while a member that it removes answers', async () => {
  const { n2, n3, startMember } = await startClusterAndCopy()
  await n2.stop('now')
  expect(await recoverCopy()).toBe(1)
  expect([existsSync(recoveryFile), await readGeneration('copy')]).toEqual([false, 0])

  await n3.stop('now')
  expect(await recoverCopy()).toBe(0)
  const returned = await startMember('n3')
  expect(await recover('n1', '--use', recoveryFile)).toBe(1)
  expect(await readGeneration('n1')).toBe(0)

  await returned.stop('now')
  expect(await recover('n1', '--use', recoveryFile)).toBe(0)
  expect(await readGeneration('n1')).toBe(1)
})

test('a recovery probes the address at which a member was last seen, not the one at which it joined', async () => {
  const { n2, n3, startMember } = await startClusterAndCopy()
  await n3.stop('now')
  const n1 = await startMember('n1')
  await n2.stop('now')
  const joinedAt = n2.address
  const bind = await freeAddress()
  const moved = await start('n2', { seeds: [n1.address], bind, dataDir: join(base, 'n2') })
  await until(
    async () => (await readNodeManifest(join(base, 'n1')))?.others?.includes(bind) === true,
  )
  await n1.stop('now')
  const recoverN1 = () => recover('n1', '--survivors', 'n1', '--out', recoveryFile, '--yes')
  expect(await recoverN1()).toBe(1)
  expect(await readGeneration('n1')).toBe(0)

  await moved.stop('now')
  await start('other', { bind: joinedAt, dataDir: join(base, 'other') })
  // That address also selects a survivor. A host that all members share selects none.
  const preview = async (survivors: string) => {
    const context = new FakeContext()
    const flags = ['--data-dir', join(base, 'n1'), '--survivors', survivors, '--out', recoveryFile]
    return { code: await runCli(['cluster', 'recover', ...flags], context), out: context.out.text }
  }
  const byName = await preview('n1')
  expect(byName.out).toContain('n3')
  expect(await preview(n1.address)).toEqual(byName)
  expect(await preview(`n1,${bind}`)).toEqual(await preview('n1,n2'))
  for (const survivors of [`n1,${joinedAt}`, '127.0.0.1'])
    expect(await preview(survivors)).toEqual({ code: 2, out: '' })
  expect(await recoverN1()).toBe(0)
})

test('members that a rehearsed recovery has fenced return with their rows by the advised command', async () => {
  const { n2, n3, startMember } = await startClusterAndCopy()
  await Promise.all([n2.stop('now'), n3.stop('now')])
  expect(await recoverCopy()).toBe(0)
  const copy = await startMember('n1', 'copy')
  const errors = await Promise.all(['n2', 'n3'].map((name) => awaitRemoval(startMember(name))))

  // As long as the recovered ring runs, it stops an unfenced member again.
  expect(await recover('n2', '--unfence', '--yes')).toBe(0)
  await awaitRemoval(startMember('n2'))
  await copy.stop('now')
  expect(await recover('n2', '--unfence')).toBe(1)
  await awaitRemoval(startMember('n2'))
  expect(await recover('n1', '--unfence', '--yes')).toBe(1)

  for (const { steps } of errors) {
    const [, ...args] = getStepCommand(assertDefined(steps[0], 'a step')) ?? []
    expect(await murmur(...args, '--yes')).toBe(0)
  }
  const [first] = await Promise.all([startMember('n1'), startMember('n2'), startMember('n3')])
  const readRow = () => fetch(`http://${first.api}/v1/kv/shop/late?level=ALL`)
  let row: unknown
  await until(async () => {
    const response = await readRow()
    row = await response.json()
    return response.ok
  }, 'a read from all replicas')
  expect(row).toMatchObject({ value: 'row' })
  await createKeyspace(first, 'other')
  await first.stop('now')
  expect(await readGeneration('n1')).toBe(0)
})

test('an unfenced node stays bound by a recovery in which it is a survivor', async () => {
  const agent = await start('n1', { expect: 1 })
  await until(() => agent.node.status(agent.now()).epoch === 1)
  await agent.stop('now')
  const open = () => openDataDirectory(join(base, 'n1'), DEFAULT_CLUSTER_NAME)
  const before = await open()
  const { record, digest } = assertDefined(before.restoredRing.record ?? undefined, 'a record')
  const fence = { clusterId: getClusterId(record, digest), lost: [hostIdFor('n2')] }
  const bytes = encodeRecoveryFence({ ...fence, lost: [...fence.lost, agent.hostId].sort() })
  await before.database.write([{ key: ringKeys.recoveryFence, bytes }])
  await before.database.close()

  expect(await recover('n1', '--unfence', '--yes')).toBe(0)
  const after = await open()
  await after.database.close()
  expect(after.restoredRing.recoveryFence).toEqual(fence)
})
