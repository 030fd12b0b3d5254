/**
 * What operators do with a live cluster by the advice of an agent that cannot start or go on, or by habit: one wrong
 * step is named before it harms, and the step that is named leads back.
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
import { configurationOf } from '../../src/agent/configuration/configuration.js'
import { Store } from '../../src/agent/disk/store.js'
import { silentLog, type Log } from '../../src/agent/events/log.js'
import { openDataDirectory } from '../../src/agent/disk/data-directory.js'
import { noteLoss } from '../../src/agent/disk/lost-state.js'
import { StateDatabase } from '../../src/agent/disk/state-database.js'
import { openStopped } from '../../src/agent/disk/recovering.js'
import { noteEarlier } from '../../src/agent/disk/rows-directory.js'
import { belongsTo, memberBeside } from '../../src/agent/joining/lone-founder.js'
import type { Agent } from '../../src/agent/running.js'
import { known } from '../../src/base/assert.js'
import { encodeUtf8 } from '../../src/base/utf8.js'
import { USUAL_CLUSTER } from '../../src/gossip/identity.js'
import { ringKeys } from '../../src/cluster/durable-ring.js'
import type { Node } from '../../src/cluster/node.js'
import { muteIn } from '../../src/cluster/reports/lacking.js'
import { FEATURE_LEVELS } from '../../src/cluster/record/features.js'
import { encodeRecord } from '../../src/cluster/record/record-bytes.js'
import { findingsTold } from '../../src/cluster/reports/findings-fact.js'
import { until } from '../until.js'
import { zero } from './data/zeroed-log.js'
import { ownAgents } from './own-agents.js'

const { base, agents, start } = ownAgents({ api: 'off' })

const sizeOf = (agent: Agent): number => agent.ring().members.length

/** The first host, and two that joined by its code. */
async function cluster(
  given: Readonly<Record<string, unknown>> = {},
): Promise<readonly [Agent, Agent]> {
  const a = await start('a', { ...given, new: true })
  const code = { ...given, join: await a.joinCode() }
  const b = await start('b', code)
  await start('c', code)
  // A newcomer has the record of the ring once it joins.
  await until(() => {
    const seen = agents.map((agent) => agent.node.status(agent.now()))
    const epochs = new Set(seen.map(({ epoch }) => epoch))
    const hasJoined = seen.every(({ nodes }) => nodes.every(({ state }) => state === 'normal'))
    return epochs.size === 1 && !epochs.has(null) && hasJoined
  })
  return [a, b]
}

test('the first host founds no second ring when its disk was lost, or was moved away after its removal', async () => {
  const [a, b] = await cluster()
  const first = { bind: a.address, new: true }
  const refused = { code: 'new.again' }
  await a.stop('now')
  renameSync(join(base, 'a'), join(base, 'kept'))
  const witness = readFileSync(join(base, 'kept/witness.json'))
  rmSync(join(base, 'kept/witness.json'))
  // Whoever has this address for a seed calls also after the node is removed.
  const ofSeeds = expect.stringMatching(/`seeds` or `join`.* another port/)
  await expect(start('a', first)).rejects.toMatchObject({ ...refused, next: ofSeeds })
  await expect(start('a', { ...first, replace: 'a' })).rejects.toMatchObject({
    code: 'new.replace',
  })
  const remove = { kind: 'remove', hostIds: [a.hostId], loseData: true } as const
  // Refused until it is seen to be down.
  await until(() => b.command({ kind: 'intend', wish: remove }) === undefined)
  await until(() => sizeOf(b) === 2)
  writeFileSync(join(base, 'kept/witness.json'), witness)
  // The node is removed: only its directory is in the way of another cluster.
  const next = expect.stringContaining(`move ${join(base, 'kept')} out of its parent directory`)
  await expect(start('a', first)).rejects.toMatchObject({ ...refused, next })
  await start('a', { bind: a.address, join: await b.joinCode() })
  await until(() => sizeOf(b) === 3)
})

test('the first host founds no second ring where nobody else is up, and a refused start leaves nothing', async () => {
  const [a] = await cluster()
  await Promise.all(agents.map((agent) => agent.stop('now')))
  const [data, old] = [join(base, 'a'), join(base, 'a.old')]
  renameSync(data, old)
  const first = { bind: a.address, new: true }
  const refused = await start('a', first).catch((error: unknown) => error)
  expect(refused).toMatchObject({ code: 'new.again', message: expect.stringContaining(old) })
  expect(refused).toMatchObject({
    next: expect.stringContaining(`\`dataDir: ${old}\` and without`),
  })
  expect(refused).toMatchObject({ next: expect.stringContaining('join: TOKEN') })
  expect(existsSync(data)).toBe(false)
  // As an earlier release wrote it, which founded a ring there.
  const witness = readFileSync(join(old, 'witness.json'), 'utf8')
  writeFileSync(join(old, 'witness.json'), witness.replace(/,"others":\[[^\]]*\]/, ''))
  const say = jest.fn<Log['say']>()
  const another = await start('a', first, { log: { ...silentLog, say } })
  expect(say).toHaveBeenCalledWith('warn', expect.stringContaining(old), expect.anything())
  await another.stop('now')
  const again = await start('a', { bind: a.address, dataDir: old })
  expect(again.hostId).toBe(a.hostId)
})

test('a host that was emptied is not to found a ring beside its cluster', async () => {
  const [, b] = await cluster()
  await b.stop('now')
  renameSync(join(base, 'b'), join(base, 'b.away'))
  const again = await start('b', { bind: b.address, api: '127.0.0.1:0' })
  const body = JSON.stringify({ kind: 'found' })
  const { status } = await fetch(`http://${again.api}/v1/changes`, { method: 'POST', body })
  expect(status).toBe(409)
})

test('nor is one whose address and cluster came with its data directory, and are others without it', async () => {
  const [, b] = await cluster({ cluster: 'orders' })
  const bare = { dataDir: join(base, 'b.fresh') }
  const beside = (given: object): ReturnType<typeof memberBeside> =>
    memberBeside(configurationOf({ ...bare, ...given }), '127.0.0.1:7946')
  // As long as they all run, this is one more agent on their machine.
  expect(await beside({})).toBeUndefined()
  await b.stop('now')
  const { steps } = belongsTo(known(await beside({}), 'a member'), configurationOf(bare))
  expect(steps).toContainEqual({ do: 'run', argv: ['mv', bare.dataDir, `${bare.dataDir}.away`] })
  expect(await beside({ bind: '127.0.0.1:7946' })).toBeUndefined()
})

test('a member that is to replace itself goes on, and says that this does nothing', async () => {
  const a = await start('a', { expect: 1 })
  await until(() => a.node.status(a.now()).epoch === 1)
  await a.stop('drain')
  const say = jest.fn<Log['say']>()
  const again = await start('a', { replace: 'a' }, { log: { ...silentLog, say } })
  expect(again.hostId).toBe(a.hostId)
  // What the only member has is nowhere else: it gets no new disk.
  const steps = [expect.objectContaining({ do: 'mend' })]
  expect(say).toHaveBeenCalledWith('warn', expect.stringContaining(join(base, 'a')), steps)
})

test('an earlier copy of rows is told of after a restart too, and does not replace itself', async () => {
  const [a, b] = await cluster({ kv: true })
  await a.stop('drain')
  await noteEarlier(join(base, 'a'), 1)
  const again = await start('a', { kv: true })
  const codes = () => findingsTold(again.node.view(again.now())).map(({ code }) => code)
  await until(() => codes().includes('rows.old-disk'))
  await again.stop('drain')
  const asked = { kv: true, replace: 'a' }
  await expect(start('a', asked)).rejects.toMatchObject({
    code: 'replace.itself',
    steps: [{ argv: ['mv', join(base, 'a'), join(base, 'a.away')] }, { do: 'mend' }],
  })
  renameSync(join(base, 'a'), join(base, 'a.away'))
  const successor = await start('a', { ...asked, join: await b.joinCode() })
  await until(() => b.ring().members.some(({ id }) => id === successor.hostId))
  await until(() => sizeOf(b) === 3)
  await successor.stop('drain')
  // The flag still stands in the settings of the host, and had its effect.
  const say = jest.fn<Log['say']>()
  await start('a', asked, { log: { ...silentLog, say } })
  expect(say).not.toHaveBeenCalledWith('warn', expect.anything(), expect.anything())
})

/** The cluster with a ring of an earlier release. */
async function earlier(): Promise<readonly [Agent, Agent]> {
  await cluster()
  const former = agents.map(({ address }, i) => ({ name: 'abc'.charAt(i), bind: address }))
  await Promise.all(agents.map((agent) => agent.stop('now')))
  agents.length = 0
  for (const { name } of former) {
    const stopped = await openStopped(join(base, name))
    const older = encodeRecord({
      ...stopped.record.record,
      features: FEATURE_LEVELS.staleLockVoterReplacement - 1,
    })
    await stopped.replace(known(older, 'a record that fits'))
    await stopped.close()
  }
  for (const { name, bind } of former) await start(name, { bind })
  const [a, b] = agents
  return [known(a, 'a'), known(b, 'b')]
}

test('a disk from before the last locks votes on none, and a restart does not hide that', async () => {
  const [a, b] = await earlier()
  const found = () => findingsTold(a.node.view(a.now())).map(({ code }) => code)
  await b.stop('drain')
  cpSync(join(base, 'b'), join(base, 'backup'), { recursive: true })
  const again = await start('b')
  // Without the third one, a needs the vote of b.
  await agents[2]?.stop('now')
  for (const name of ['x', 'y', 'z']) await (await a.lock(name)).release()
  await again.stop('now')
  rmSync(join(base, 'b'), { recursive: true })
  renameSync(join(base, 'backup'), join(base, 'b'))
  const restored = await start('b')
  const granted = a.lock('x')
  await until(() => found().includes('locks.old-disk'))
  await start('c')
  await (await granted).release()
  await restored.stop('now')
  await until(() => !found().includes('locks.old-disk'))
  await start('b')
  await until(() => found().includes('locks.old-disk'))
})

/** Stops an agent, and lets its disk lose two writes: the sum that is left fits what is left. */
async function loseWrites(agent: Agent): Promise<void> {
  await agent.stop('now')
  const { database } = await openDataDirectory(join(base, agent.name), USUAL_CLUSTER)
  for (const key of ['first', 'second']) await database.write([{ key, bytes: Buffer.alloc(600) }])
  await database.close()
  zero(join(base, agent.name, 'state'), () => 0)
}

test('a voter whose state has lost writes to zeros starts, says so, and votes no more', async () => {
  const [a, b] = await cluster()
  await until(() => (b.node as Node).lockStanding?.votes === true)
  await loseWrites(b)
  const say = jest.fn<Log['say']>()
  const again = await start('b', { bind: b.address }, { log: { ...silentLog, say } })
  expect((again.node as Node).lockStanding).toEqual({ votes: false, muted: true })
  const warnings = say.mock.calls.flatMap(([level, text]) => (level === 'warn' ? [text] : []))
  expect(warnings).toContainEqual(expect.stringContaining(join(base, 'b')))
  await until(() => findingsTold(a.node.view(a.now())).some(({ code }) => code === 'state.lost'))
  expect([...muteIn((a.node as Node).ringView())]).toEqual([b.hostId])
  await again.stop('now')
  const later = await openDataDirectory(join(base, 'b'), USUAL_CLUSTER)
  await later.database.close()
  expect(later).toMatchObject({ hasLost: false, restoredRing: { muted: true } })
})

test('the only member of a ring goes on voting after such a loss, also if a start ended early', async () => {
  const a = await start('a', { expect: 1 })
  await until(() => a.node.status(a.now()).epoch === 1)
  await loseWrites(a)
  const directory = join(base, 'a')
  const onLoss = (log: string): Promise<void> => noteLoss(directory, log)
  await (await StateDatabase.open(join(directory, 'state'), { onLoss })).database.close()
  const opened = await openDataDirectory(directory, USUAL_CLUSTER)
  await opened.database.close()
  expect(opened).toMatchObject({ hasLost: true, restoredRing: { muted: false } })
})

test('where all disks are old copies, the newest node votes again once it goes on alone', async () => {
  const a = await start('a', { new: true })
  await until(() => a.node.status(a.now()).epoch === 1)
  await a.stop('now')
  const directory = join(base, 'a')
  const { database } = await openDataDirectory(directory, USUAL_CLUSTER)
  const store = new Store(database, () => undefined)
  store.persist(1, ringKeys.muted, encodeUtf8('an old copy, as the others have told it'))
  await store.close()
  const stopped = await openStopped(directory)
  await stopped.replace(stopped.record)
  await stopped.close()
  const again = await openDataDirectory(directory, USUAL_CLUSTER)
  await again.database.close()
  expect(again.restoredRing).toMatchObject({ muted: false, record: { record: { epoch: 1 } } })
})

test('of two directories of one node the one that starts ends, also where that node lived last', async () => {
  const [a, b] = await cluster()
  await b.stop('drain')
  cpSync(join(base, 'b'), join(base, 'moved'), { recursive: true })
  const moved = await start('b', { dataDir: join(base, 'moved') })
  await until(() => a.node.view(a.now()).members.some(({ address }) => address === moved.address))
  const old = start('b', { bind: b.address })
  await expect(old).rejects.toMatchObject({ code: 'identity.in-use' })
  await expect(old).rejects.toThrow(moved.address)
  expect(moved.node.view(moved.now()).started).toBe(true)
  // Whoever comes back where it was is held up by nobody.
  await moved.stop('now')
  await start('b', { bind: moved.address, dataDir: join(base, 'moved') })
})

test.each([
  ['has a keyring that its cluster lacks', false],
  ['lacks the keyring of its cluster', true],
])('a newcomer that %s changes itself, and no member', async (_, isSealed) => {
  const keyring = join(base, 'keys')
  writeFileSync(keyring, `1 ${'1'.repeat(64)}`, { mode: 0o600 })
  const sealed = (given: boolean) => (given ? { keyring } : {})
  const a = await start('a', { expect: 1, ...sealed(isSealed) })
  await until(() => a.node.status(a.now()).epoch === 1)
  const b = await start('b', { seeds: a.address, ...sealed(!isSealed) })
  const found = () => findingsTold(b.node.view(b.now())).find(({ code }) => code === 'udp.blocked')
  await until(() => found() !== undefined)
  expect(found()?.next.includes('--keyring FILE')).toBe(isSealed)
  await b.stop('now')
  await start('b', { seeds: a.address, ...sealed(isSealed) })
  await until(() => sizeOf(a) === 2)
})

test('a witness that the disk has refused is written once it can be', async () => {
  const obstacle = join(base, 'a', 'witness.json.new')
  mkdirSync(obstacle, { recursive: true })
  const say = jest.fn<Log['say']>()
  await start('a', {}, { log: { ...silentLog, say } })
  await until(() => say.mock.calls.some(([, text]) => text.includes('witness')))
  rmSync(obstacle, { recursive: true })
  await until(() => existsSync(join(base, 'a', 'witness.json')))
})
