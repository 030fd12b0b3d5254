/** Tests that advice about a dead member names a standby agent exactly if that agent can replace it. */
import { expect, test } from '@jest/globals'
import type { VirtualHost } from '../../simulations/engine/host.ts'
import { AdviceFollower } from '../../simulations/swarm/ring/simulated-parts/advice-follower.ts'
import { SERVICES_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { encodeServices } from '../../src/reports/metadata/service-metadata.ts'
import { Node } from '../../src/node/node.ts'
import type { NodeOptions } from '../../src/node/node-components.ts'
import {
  bootstrapCluster,
  createShopKeyspace,
  getRingRecord,
} from '../cluster/simulated/ring-helpers.ts'
import { diagnoseHost, runCliAt } from '../features/doctor/advice/findings.ts'
import { nth } from '../gossip/simulated/cluster-helpers.ts'

function listMemberNames(host: VirtualHost): string[] {
  return getRingRecord(host)
    .members.map(({ name }) => name)
    .sort()
}

/** Builds a ring of three whose member n3 is dead, beside the standby agent s1. */
function createOutage({ replicationFactor = 3, location = {} } = {}) {
  const make = (options: NodeOptions, now: number) =>
    new Node({ ...options, standby: options.name === 's1' }, now)
  const { world, hosts } = bootstrapCluster(3, { seed: 1, make })
  createShopKeyspace(world, hosts, replicationFactor)
  const first = nth(hosts, 0)
  const dead = nth(hosts, 2)
  const standby = world.add('s1', { dc: dead.dc, rack: dead.rack, standby: true, ...location })
  world.start(standby, [first.address])
  world.run(10_000)
  world.crash(dead)
  /** Returns the advised commands that name the standby agent. */
  const listCommands = () => {
    world.run(15_000)
    const findings = diagnoseHost(world, first).filter(({ code }) => code === 'node.down')
    expect(findings).toHaveLength(1)
    return findings
      .flatMap(({ steps }) => steps.filter((step) => step.do === 'run'))
      .filter(({ argv }) => argv.includes('s1'))
  }
  return { world, first, standby, listCommands }
}

test.each([
  [3, undefined],
  [2, ['n3']],
])(
  'with %i replicas, the advised command puts the standby agent in place of the dead member',
  async (replicationFactor, loses) => {
    const { world, first, listCommands } = createOutage({ replicationFactor })
    const commands = listCommands()
    expect(commands.map((step) => [step.when, step.loses])).toEqual([['gone', loses]])
    const { exitCode, err } = await runCliAt(world, first, nth(commands, 0).argv)
    expect({ exitCode, err: err.text }).toMatchObject({ exitCode: 0 })
    world.run(60_000)
    expect(listMemberNames(first)).toEqual(['n1', 'n2', 's1'])
    expect(diagnoseHost(world, first).map(({ code }) => code)).not.toContain('node.down')
  },
)

test("the swarm's operator can follow that advice", async () => {
  const { world, first, listCommands } = createOutage()
  expect(listCommands()).toHaveLength(1)
  const follower = new AdviceFollower(world, () => undefined)
  follower.abandonCrashedHosts()
  await follower.followNextFinding()
  world.run(60_000)
  expect(listMemberNames(first)).toEqual(['n1', 'n2', 's1'])
})

test.each([{ rack: 'other' }, { dc: 'other' }, { tieBreaker: true }])(
  'a standby agent with %j is not named',
  (location) => expect(createOutage({ location }).listCommands()).toEqual([]),
)

test('a standby agent that is down is not named', () => {
  const { world, standby, listCommands } = createOutage()
  world.crash(standby)
  expect(listCommands()).toEqual([])
})

test('a standby agent with a service that the dead member lacked is not named', () => {
  const { world, standby, listCommands } = createOutage()
  const value = encodeServices([
    { id: 'web', name: 'web', host: '', port: 80, tags: [], texts: [] },
  ])
  world.sendCommand(standby, { kind: 'publish', key: SERVICES_METADATA_KEY, value })
  expect(listCommands()).toEqual([])
})
