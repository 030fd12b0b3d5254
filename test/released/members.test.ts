/** The exported classes keep the members that they had in c9db32be. */
import { expect, test } from '@jest/globals'
import { ALL_KEYS } from '../../src/base/storage.js'
import { Client } from '../../src/client/index.js'
import { DataPlane, HybridClock, MemoryStorage, Merging, NodeSight } from '../../src/index.js'

test.each([
  { name: 'HybridClock', exported: HybridClock, members: 'moment present next beyond saw' },
  {
    name: 'NodeSight',
    exported: NodeSight,
    members: `dc history record epoch trusted time isPresent isBehind keepsRows givesRows isDown
      isUnderWay isKept said addressOf namedRecord nameOf objectionToRows`,
  },
  {
    name: 'Merging',
    exported: Merging,
    members: `mend overwritten merge put putAll boundsNow moment bind flush knowsGuards bid mergeRun
      replace remove settle holds`,
  },
  {
    name: 'DataPlane',
    exported: DataPlane,
    members: `wakeAt waits moment present busy knowsMoments serves saw keyOf stamped put get ask
      called replied lost stored found timed work mend fill`,
  },
])('$name has all its released members', ({ exported, members }) => {
  expect(members.split(/\s+/).filter((member) => !(member in exported.prototype))).toEqual([])
})

test('repair watermarks can be written and read under their released field names', async () => {
  const store = new Merging(new MemoryStorage())
  await store.bind([ALL_KEYS], ({ floor }) => ({ promise: 20, floor: floor + 10 }))
  const key = Uint8Array.of(1)
  expect((await store.boundsNow()).at(key)).toEqual({ promise: 20, floor: 10 })
  expect((await store.readWatermarks()).at(key)).toEqual({ writeBarrier: 20, purgeWatermark: 10 })
})

test.each([
  ['repair', 'repairStatus', []],
  ['sayHealth', 'reportHealth', ['web', 'failing', 'a reason']],
  ['copies', 'dataPlaneTasks', [{ repair: true }]],
  ['serve', 'reportStoreEpoch', [7, { id: 'a' }]],
  ['endServing', 'reportStoreStopped', []],
  ['description', 'openApi', []],
] as const)('Client.%s calls its successor %s', (released, current, args) => {
  const client = Object.assign(new Client(), { [current]: (...received: unknown[]) => received })
  expect(Reflect.apply(client[released], client, args)).toEqual(args)
})
