/**
 * Tests operator mistakes and recovery on a live cluster. A harmful step must be rejected, and the
 * advice in the error must work.
 */
import { expect, jest, test } from '@jest/globals'
import {
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { configurationOf } from '../../src/agent/configuration/configuration.ts'
import { StateStore } from '../../src/agent/disk/state-store.ts'
import { silentLog, type Log } from '../../src/agent/events/log.ts'
import { openDataDirectory } from '../../src/agent/disk/data-directory.ts'
import { writeStateLossMarker } from '../../src/agent/disk/lost-state.ts'
import { StateDatabase } from '../../src/agent/disk/state-database.ts'
import { openStoppedNode } from '../../src/agent/disk/offline-recovery.ts'
import { readStaleDiskMarker } from '../../src/agent/disk/rows-directory.ts'
import { watchFormerMembers } from '../../src/agent/joining/existing-ring.ts'
import type { Agent } from '../../src/compose/agent.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { encodeUtf8 } from '../../src/base/utf8.ts'
import { DEFAULT_CLUSTER_NAME } from '../../src/gossip/identity.ts'
import { ringKeys } from '../../src/cluster/changes/wire/durable-ring.ts'
import type { Node } from '../../src/node/node.ts'
import { findNonVotingMembers } from '../../src/reports/quorum-loss.ts'
import { collectSelfReportedFindings } from '../../src/reports/metadata/findings-metadata.ts'
import { until } from '../harness/until.ts'
import { zeroLogSector } from '../features/kv/agent/zeroed-log.ts'
import { setUpAgentFixture } from './agent-fixture.ts'

const { base, agents, start } = setUpAgentFixture({ api: 'off' })

const ringSize = (agent: Agent): number => agent.ring().members.length

/** Starts a with --new, then b and c with its join token. Returns a and b. */
async function startCluster(
  settings: Readonly<Record<string, unknown>> = {},
): Promise<readonly [Agent, Agent]> {
  const a = await start('a', { ...settings, new: true })
  const joinSettings = { ...settings, join: await a.joinToken() }
  const b = await start('b', joinSettings)
  await start('c', joinSettings)
  // A joining node already has the ring record, so also wait until all nodes are normal.
  await until(() => {
    const statuses = agents.map((agent) => agent.node.status(agent.now()))
    const epochs = new Set(statuses.map(({ epoch }) => epoch))
    const hasJoined = statuses.every(({ nodes }) => nodes.every(({ state }) => state === 'normal'))
    return epochs.size === 1 && !epochs.has(null) && hasJoined
  })
  return [a, b]
}

test('--new does not bootstrap a second ring after the first node lost its disk or was removed', async () => {
  const [a, b] = await startCluster()
  const firstNodeSettings = { bind: a.address, new: true }
  const rejection = { code: 'new.again' }
  await a.stop('now')
  renameSync(join(base, 'a'), join(base, 'kept'))
  const manifest = readFileSync(join(base, 'kept/witness.json'))
  rmSync(join(base, 'kept/witness.json'))
  // Nodes that have this address as a seed keep contacting it, even after the node is removed.
  const seedsAdvice = expect.stringMatching(/`seeds` or `join`.* another port/)
  await expect(start('a', firstNodeSettings)).rejects.toMatchObject({
    ...rejection,
    next: seedsAdvice,
  })
  await expect(start('a', { ...firstNodeSettings, replace: 'a' })).rejects.toMatchObject({
    code: 'new.replace',
  })
  const remove = { kind: 'remove', hostIds: [a.hostId], loseData: true } as const
  // The removal is rejected until a is marked down.
  await until(() => b.command({ kind: 'intend', change: remove }) === undefined)
  await until(() => ringSize(b) === 2)
  writeFileSync(join(base, 'kept/witness.json'), manifest)
  // Now that the node is removed, only its old directory blocks a new cluster.
  const next = expect.stringContaining(`move ${join(base, 'kept')} out of its parent directory`)
  await expect(start('a', firstNodeSettings)).rejects.toMatchObject({ ...rejection, next })
  await start('a', { bind: a.address, join: await b.joinToken() })
  await until(() => ringSize(b) === 3)
})

test('--new does not bootstrap a second ring while the cluster is down, and leaves no directory behind', async () => {
  const [a] = await startCluster()
  await Promise.all(agents.map((agent) => agent.stop('now')))
  const data = join(base, 'a')
  const old = join(base, 'a.old')
  renameSync(data, old)
  const firstNodeSettings = { bind: a.address, new: true }
  const rejection = await start('a', firstNodeSettings).catch((error: unknown) => error)
  expect(rejection).toMatchObject({ code: 'new.again', message: expect.stringContaining(old) })
  expect(rejection).toMatchObject({
    next: expect.stringContaining(`\`dataDir: ${old}\` and without`),
  })
  expect(rejection).toMatchObject({ next: expect.stringContaining('join: FILE') })
  expect(existsSync(data)).toBe(false)
  // An earlier release did not record the other members. With such a manifest, --new only warns.
  const manifest = readFileSync(join(old, 'witness.json'), 'utf8')
  writeFileSync(join(old, 'witness.json'), manifest.replace(/,"others":\[[^\]]*\]/, ''))
  const say = jest.fn<Log['say']>()
  const another = await start('a', firstNodeSettings, { log: { ...silentLog, say } })
  expect(say).toHaveBeenCalledWith('warn', expect.stringContaining(old), expect.anything())
  await another.stop('now')
  const restarted = await start('a', { bind: a.address, dataDir: old })
  expect(restarted.hostId).toBe(a.hostId)
})

test('a member restarted with an empty directory rejects a bootstrap request', async () => {
  const [, b] = await startCluster()
  await b.stop('now')
  renameSync(join(base, 'b'), join(base, 'b.away'))
  const restarted = await start('b', { bind: b.address, api: '127.0.0.1:0' })
  const body = JSON.stringify({ kind: 'found' })
  const { status } = await fetch(`http://${restarted.api}/v1/changes`, { method: 'POST', body })
  expect(status).toBe(409)
})

test('an empty directory next to that of a stopped member is detected, even with default address and cluster name', async () => {
  const [, b] = await startCluster({ cluster: 'orders' })
  const emptyDirectory = { dataDir: join(base, 'b.fresh') }
  const findSibling = async (settings: object) => {
    const configuration = configurationOf({ ...emptyDirectory, ...settings })
    const observe = await watchFormerMembers(configuration, '127.0.0.1:7946', '127.0.0.1')
    return (await observe())[0]
  }
  // While all members are running, this is just another agent on the same machine.
  expect(await findSibling({})).toBeUndefined()
  await b.stop('now')
  const { steps } = assertDefined(await findSibling({}), 'a member')
  expect(steps).toContainEqual({
    do: 'run',
    argv: ['mv', emptyDirectory.dataDir, `${emptyDirectory.dataDir}.away`],
  })
  expect(await findSibling({ bind: '127.0.0.1:7946' })).toBeUndefined()
})

test('a member started with --replace for itself keeps running and warns', async () => {
  const a = await start('a', { expect: 1 })
  await until(() => a.node.status(a.now()).epoch === 1)
  await a.stop('drain')
  const say = jest.fn<Log['say']>()
  const restarted = await start('a', { replace: 'a' }, { log: { ...silentLog, say } })
  expect(restarted.hostId).toBe(a.hostId)
  // The only member holds the only replica, so the advice must not be to move its directory away.
  const steps = [expect.objectContaining({ do: 'mend' })]
  expect(say).toHaveBeenCalledWith('warn', expect.stringContaining(join(base, 'a')), steps)
})

test('rows.old-disk survives a restart, and the node can be replaced only from an empty directory', async () => {
  const [a, b] = await startCluster({ kv: true })
  await a.stop('drain')
  // Version 0.4.0 wrote the time that repair had to reach, and did not mark the rows as lost.
  writeFileSync(join(base, 'a', 'rows-are-earlier'), '1\n')
  const upgraded = await start('a', { kv: true })
  await until(async () => (await readStaleDiskMarker(join(base, 'a')))?.isLossRecorded === true)
  expect(existsSync(join(base, 'a', 'rows-were-lost'))).toBe(true)
  await until(() => !existsSync(join(base, 'a', 'rows-were-lost')))
  await upgraded.stop('drain')
  const restarted = await start('a', { kv: true })
  const listFindingCodes = () =>
    collectSelfReportedFindings(restarted.node.view(restarted.now())).map(({ code }) => code)
  await until(() => listFindingCodes().includes('rows.old-disk'))
  await restarted.stop('drain')
  const replaceSettings = { kv: true, replace: 'a' }
  await expect(start('a', replaceSettings)).rejects.toMatchObject({
    code: 'replace.itself',
    steps: [{ argv: ['mv', join(base, 'a'), join(base, 'a.away')] }, { do: 'mend' }],
  })
  renameSync(join(base, 'a'), join(base, 'a.away'))
  const successor = await start('a', { ...replaceSettings, join: await b.joinToken() })
  await until(() => b.ring().members.some(({ id }) => id === successor.hostId))
  await until(() => ringSize(b) === 3)
  await successor.stop('drain')
  // A leftover replace setting that has already taken effect gives no warning.
  const say = jest.fn<Log['say']>()
  await start('a', replaceSettings, { log: { ...silentLog, say } })
  expect(say).not.toHaveBeenCalledWith('warn', expect.anything(), expect.anything())
})

/**
 * Stops an agent and zeroes two writes in its state log, so that the remaining data still matches
 * its checksum.
 */
async function loseWrites(agent: Agent): Promise<void> {
  await agent.stop('now')
  const { database } = await openDataDirectory(join(base, agent.name), DEFAULT_CLUSTER_NAME)
  for (const key of ['first', 'second']) await database.write([{ key, bytes: Buffer.alloc(600) }])
  await database.close()
  zeroLogSector(join(base, agent.name, 'state'), () => 0)
}

test('a voter whose state log lost writes starts, reports state.lost, and stops voting', async () => {
  const [a, b] = await startCluster()
  await until(() => (b.node as Node).lockVoterStatus?.votes === true)
  await loseWrites(b)
  const say = jest.fn<Log['say']>()
  const restarted = await start('b', { bind: b.address }, { log: { ...silentLog, say } })
  expect((restarted.node as Node).lockVoterStatus).toEqual({ votes: false, muted: true })
  const warnings = say.mock.calls.flatMap(([level, text]) => (level === 'warn' ? [text] : []))
  expect(warnings).toContainEqual(expect.stringContaining(join(base, 'b')))
  await until(() =>
    collectSelfReportedFindings(a.node.view(a.now())).some(({ code }) => code === 'state.lost'),
  )
  expect([...findNonVotingMembers((a.node as Node).ringView())]).toEqual([b.hostId])
  await restarted.stop('now')
  const reopened = await openDataDirectory(join(base, 'b'), DEFAULT_CLUSTER_NAME)
  await reopened.database.close()
  expect(reopened).toMatchObject({ hasLostWrites: false, restoredRing: { hasStaleDisk: true } })
})

test('the only member keeps voting after losing writes, even if a start was interrupted', async () => {
  const a = await start('a', { expect: 1 })
  await until(() => a.node.status(a.now()).epoch === 1)
  await loseWrites(a)
  const directory = join(base, 'a')
  const onLoss = (log: string): Promise<void> => writeStateLossMarker(directory, log)
  await (await StateDatabase.open(join(directory, 'state'), { onLoss })).database.close()
  const opened = await openDataDirectory(directory, DEFAULT_CLUSTER_NAME)
  await opened.database.close()
  expect(opened).toMatchObject({ hasLostWrites: true, restoredRing: { hasStaleDisk: false } })
})

test('a voter with a stale disk votes again after an offline replacement of its ring record', async () => {
  const a = await start('a', { new: true })
  await until(() => a.node.status(a.now()).epoch === 1)
  await a.stop('now')
  const directory = join(base, 'a')
  const { database } = await openDataDirectory(directory, DEFAULT_CLUSTER_NAME)
  const store = new StateStore(database, () => undefined)
  store.persist(1, ringKeys.staleDiskReason, encodeUtf8('an old copy, as the others have told it'))
  await store.close()
  const stopped = await openStoppedNode(directory)
  await stopped.replace(stopped.record)
  await stopped.close()
  const restarted = await openDataDirectory(directory, DEFAULT_CLUSTER_NAME)
  await restarted.database.close()
  expect(restarted.restoredRing).toMatchObject({
    hasStaleDisk: false,
    record: { record: { epoch: 1 } },
  })
})

test('a node started from its old directory and address exits while the moved node is running', async () => {
  const [a, b] = await startCluster()
  await b.stop('drain')
  cpSync(join(base, 'b'), join(base, 'moved'), { recursive: true })
  const moved = await start('b', { dataDir: join(base, 'moved') })
  await until(() => a.node.view(a.now()).members.some(({ address }) => address === moved.address))
  const old = start('b', { bind: b.address })
  await expect(old).rejects.toMatchObject({ code: 'identity.in-use' })
  await expect(old).rejects.toThrow(moved.address)
  expect(moved.node.view(moved.now()).started).toBe(true)
  // A restart at the node's latest address is not blocked.
  await moved.stop('now')
  await start('b', { bind: moved.address, dataDir: join(base, 'moved') })
})

test.each([
  ['has a keyring that its cluster lacks', false],
  ['lacks the keyring of its cluster', true],
])('a new node that %s is advised to change its own settings', async (_, isClusterEncrypted) => {
  const keyring = join(base, 'keys')
  writeFileSync(keyring, `1 ${'1'.repeat(64)}`, { mode: 0o600 })
  const keyringSettings = (isEncrypted: boolean) =>
    isEncrypted ? { keyring } : { encryption: 'off' }
  const a = await start('a', { expect: 1, ...keyringSettings(isClusterEncrypted) })
  await until(() => a.node.status(a.now()).epoch === 1)
  const b = await start('b', { seeds: a.address, ...keyringSettings(!isClusterEncrypted) })
  const findUdpBlocked = () =>
    collectSelfReportedFindings(b.node.view(b.now())).find(({ code }) => code === 'udp.blocked')
  await until(() => findUdpBlocked() !== undefined)
  expect(findUdpBlocked()?.next.includes('--keyring FILE')).toBe(isClusterEncrypted)
  await b.stop('now')
  await start('b', { seeds: a.address, ...keyringSettings(isClusterEncrypted) })
  await until(() => ringSize(a) === 2)
})

test('a failed write of the node manifest is retried', async () => {
  const obstacle = join(base, 'a', 'witness.json.new')
  mkdirSync(obstacle, { recursive: true })
  const say = jest.fn<Log['say']>()
  await start('a', {}, { log: { ...silentLog, say } })
  await until(() => say.mock.calls.some(([, text]) => text.includes('witness')))
  rmSync(obstacle, { recursive: true })
  await until(() => existsSync(join(base, 'a', 'witness.json')))
})
