/** The assertions of acceptors and proposers check local invariants: no input can trigger them. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { Random } from '../../src/base/random.ts'
import { encodeLockMessage, type LockMessage } from '../../src/locks/lock-message.ts'
import { VALUE_REGISTER_PREFIX } from '../../src/locks/lock.ts'
import { LockRegisters } from '../../src/locks/lock-registers.ts'
import { sample } from '../harness/soak.ts'
import { lockMessage } from './arbitrary.ts'
import { LockCluster } from './lock-cluster.ts'

const AGENTS = ['n1', 'n2', 'n3', 'n4']
const VALUE_REGISTER = `${VALUE_REGISTER_PREFIX}doc`
const MESSAGES = await fc.sample(lockMessage, { seed: 1, numRuns: 300 })

/** Replaces the fields of an arbitrary message with values that the cluster is likely to use. */
function makePlausible(message: LockMessage, cluster: LockCluster, random: Random): LockMessage {
  const replace = (key: string, value: unknown): unknown => {
    if (key === 'cluster' || key === 'writeCount') return 0
    if (key === 'configurationEpoch' || key === 'since')
      return cluster.world.configurations.newest.since
    if (key === 'generation') return 1000
    if (key === 'name') return random.pick(['doc', VALUE_REGISTER])
    if (key === 'sender' || key === 'host') return cluster.host(random.pick(AGENTS)).hostId
    return typeof value === 'number' ? random.int(8) : value
  }
  return JSON.parse(JSON.stringify(message), replace) as LockMessage
}

test('well-formed but false messages and stale disks trigger no assertion', () => {
  let grants = 0
  for (let seed = 1; seed <= sample(2000, 15); seed++) {
    const random = Random.from(seed)
    const cluster = new LockCluster(4, 3, { seed, ttl: 2000 })
    const { world } = cluster
    const backups = new Map(AGENTS.map((name) => [name, cluster.backUp(name)]))
    for (let step = 1; step <= 150; step++) {
      const name = random.pick(AGENTS)
      const host = cluster.host(name)
      const bytes = encodeLockMessage(makePlausible(random.pick(MESSAGES), cluster, random))
      if (bytes !== undefined) world.inject(host.address, host.address, bytes)
      const action = random.int(100)
      if (action < 10) cluster.acquire(name, 'doc')
      else if (action < 20) cluster.release(name, random.int(10))
      else if (action < 30)
        world.sendCommand(host, {
          kind: 'lock.write',
          query: step,
          name: VALUE_REGISTER,
          after: 0,
          text: name,
        })
      else if (action < 31) cluster.restart(name, backups.get(name))
      else if (
        action < 32 &&
        world.configurations.reconfigure(world.getHostIds(random.sample(AGENTS, 3)))
      )
        world.broadcastRecord()
      world.run(random.pick([0, 0, 1, 100]))
    }
    grants += world.events.filter(({ event }) => event.kind === 'lock.granted').length
  }
  expect(grants).toBeGreaterThan(0)
})

test('a register asserts that promises and acceptances never go below a promise', () => {
  const registers = new LockRegisters(5)
  const proposer = { host: 'proposer', generation: 1, via: 'stream' } as const
  expect(() => registers.promise('doc', 4, proposer)).toThrow('assertion failed')
  registers.promise('doc', 7, proposer)
  expect(() => registers.accept('doc', 6, { token: 6, holder: null })).toThrow('assertion failed')
})
