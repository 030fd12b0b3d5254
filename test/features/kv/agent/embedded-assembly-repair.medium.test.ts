/** Tests how the embedded data plane's assembly connects repair and lost rows, in simulated agents. */
import { afterEach, expect, jest, test } from '@jest/globals'
import { discardingLog } from '../../../../simulations/swarm/ring/simulated-parts/virtual-agent.ts'
import { REPLICA_STATE_METADATA_KEY } from '../../../../src/base/metadata-keys.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import { StorageError } from '../../../../src/base/storage.ts'
import { AssembledRing } from './assembled-ring.ts'

const WITH_REPAIR = { initialSize: 3, repairInterval: 500 }

afterEach(() => void jest.restoreAllMocks())

/** Waits until repair has covered the present for all rows of n2. */
async function awaitRepair(ring: AssembledRing): Promise<void> {
  const now = ring.agent('n2').node.time(ring.world.now)
  const { repairer } = assertDefined(ring.agent('n2').embedded, 'an open data plane').services
  await ring.until(() => (repairer.progress[0]?.upTo ?? 0) > now)
}

test('background repair restores a row that a disk has lost, and the agent warns of it', async () => {
  const ring = await AssembledRing.start(WITH_REPAIR)
  await ring.request('write', 'cart', 'ALL')
  await awaitRepair(ring)
  expect(ring.disk('n2').loseRows(1)).toBe(1)
  await ring.until(() => ring.finding('n2', 'rows.lost') === 'warning')
  await ring.until(() => ring.disk('n2').measure() > 0)
  await ring.until(() => ring.repairReport('n2')?.keyspaces.length === 1)
  expect(ring.checks.counts['replicas with lost rows']).toBeGreaterThan(0)
})

test('rows.lost is critical from a corrupt log until repair has restored the rows', async () => {
  const ring = await AssembledRing.start(WITH_REPAIR)
  await ring.request('write', 'cart', 'ALL')
  ring.isRepairHeld = true
  ring.restart('n2', () => ring.checks.lostLogs.loseLog(ring.host('n2')))
  await ring.until(() => ring.finding('n2', 'rows.lost') === 'critical')
  await ring.until(() => ring.text('n2', REPLICA_STATE_METADATA_KEY) === 'lost-rows')
  ring.isRepairHeld = false
  await ring.until(() => ring.finding('n2', 'rows.lost') === 'warning')
  expect(ring.disk('n2').lossMarker).toBeUndefined()
  expect(ring.disk('n2').measure()).toBe(ring.disk('n1').measure())
})

test('rows.lost becomes critical when the only member gets a peer', async () => {
  const ring = await AssembledRing.start({ initialSize: 1 })
  ring.restart('n1', () => (ring.disk('n1').hasCorruptLog = true))
  await ring.advance(1000)
  expect(ring.finding('n1', 'rows.lost')).toBe('warning')
  ring.startHost(ring.host('n2'))
  await ring.until(() => ring.finding('n1', 'rows.lost') === 'critical')
})

test('a stale disk is logged and repaired, and is reported even after a restart', async () => {
  const ring = await AssembledRing.start(WITH_REPAIR)
  const say = jest.spyOn(discardingLog, 'say')
  await awaitRepair(ring)
  ring.disk('n2').takeBackup()
  await ring.request('write', 'cart', 'ALL')
  await awaitRepair(ring)
  ring.restart('n2', () => ring.disk('n2').restoreBackup())
  await ring.until(() => ring.finding('n2', 'rows.old-disk') === 'critical')
  expect(say.mock.calls.filter(([level]) => level === 'error')).toHaveLength(1)
  await ring.until(() => ring.checks.counts['lost logs repaired'] === 1)
  // The simulated barriers lag at random, so those of the recovery may still look stale.
  await awaitRepair(ring)

  ring.restart('n2')
  await ring.advance(1000)
  expect(ring.finding('n2', 'rows.old-disk')).toBe('critical')
  expect(ring.finding('n2', 'rows.lost')).toBeUndefined()
})

test('the stale marker of version 0.4.0 starts the recovery of lost rows', async () => {
  const ring = await AssembledRing.start()
  ring.restart('n2', () => (ring.disk('n2').staleMarker = { isLossRecorded: false }))
  await ring.until(() => ring.text('n2', REPLICA_STATE_METADATA_KEY) === 'lost-rows')
  expect(ring.disk('n2')).toMatchObject({
    lossMarker: 'repair',
    staleMarker: { isLossRecorded: true },
  })
})

test('a failure to mark a stale disk is logged with its cause', async () => {
  const ring = await AssembledRing.start()
  const say = jest.spyOn(discardingLog, 'say')
  const failingMarker = {
    get: () => ({ isLossRecorded: false }),
    set: () => {
      throw new Error('EROFS')
    },
  }
  ring.restart('n2', () => Object.defineProperty(ring.disk('n2'), 'staleMarker', failingMarker))
  await ring.advance(1000)
  expect(say).toHaveBeenCalledWith('warn', expect.stringContaining('EROFS'))
})

test('the advice for a damaged disk names the current address of a member that has moved', async () => {
  const ring = await AssembledRing.start()
  const address = '10.9.9.9:7946'
  ring.restart('n1', () => ring.world.move(ring.host('n1'), address))
  await ring.until(() => ring.agent('n2').node.addressOf(ring.host('n1').hostId) === address)
  const say = jest.spyOn(discardingLog, 'say')
  const { deps } = assertDefined(ring.agent('n2').embedded, 'an open data plane')
  ring.call('n2', () => deps.health.onWriteResult(new StorageError('damaged', 'bad block', '')))
  await ring.until(() => say.mock.calls.length > 0)
  expect(JSON.stringify(say.mock.calls)).toContain(address)
})
