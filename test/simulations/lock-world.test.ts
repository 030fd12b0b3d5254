/** How the lock simulator delivers ring records. */
import { expect, test } from '@jest/globals'
import { injectDisturbance } from '../../simulations/engine/disturbance.ts'
import { LockCluster } from '../locks/lock-cluster.ts'

test.each([0.1, 0.3, 0.5, 0.7, 0.9])(
  'a paused agent ends up with the newer of two ring records, %d ms apart',
  (gap) => {
    const cluster = new LockCluster(3, 1)
    const { world } = cluster
    const paused = cluster.host('n3')
    world.stall(paused, 10.05)
    for (const voter of ['n1', 'n2']) {
      world.run(gap)
      world.configurations.reset(world.getHostIds([voter]))
      world.deliverRecordToAll()
    }
    world.run(100)
    expect(world.recordIndex(paused)).toBe(2)
  },
)

test('a partition holds back a ring record from the minority until it heals', () => {
  const { world } = new LockCluster(5, 3)
  injectDisturbance(
    world,
    { kind: 'partition', sides: [['n1', 'n2']], span: 5000 },
    () => undefined,
  )
  world.configurations.reconfigure(world.getHostIds(['n3', 'n4', 'n5']))
  world.broadcastRecord()
  const records = (): number[] => world.hosts.map((host) => world.recordIndex(host))
  world.run(4900)
  expect(records()).toEqual([0, 0, 1, 1, 1])
  world.run(1000)
  expect(records()).toEqual([1, 1, 1, 1, 1])
})
