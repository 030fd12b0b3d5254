/** Runs `murmur datacenter remove` against the API of a simulated node. */
import { expect, test } from '@jest/globals'
import { openApi } from '../../src/agent/api/server.ts'
import { runCli } from '../../src/cli/run.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { createVirtualAgentSources } from '../agent/virtual-agent.ts'
import { nth } from '../gossip/simulated/cluster-helpers.ts'
import { bootstrapDatacenters } from '../cluster/simulated/datacenter-helpers.ts'
import {
  getRingRecord,
  getRingView,
  listRingMembers,
  submitChange,
  waitForRingRecord,
} from '../cluster/simulated/ring-helpers.ts'
import { FakeContext } from './fake-context.ts'

test('datacenter remove names what stops it, previews as JSON, and removes further lost nodes', async () => {
  const { world, hostsIn } = bootstrapDatacenters({ dc1: 2, dc2: 2 })
  const survivor = nth(hostsIn('dc1'), 0)
  for (const host of world.hosts) if (host !== survivor) world.crash(host)
  world.run(20_000)
  const sources = Promise.resolve(createVirtualAgentSources(world, survivor))
  const api = await openApi({ host: '127.0.0.1', port: 0 }, sources)
  const run = async (args: string) => {
    const context = new FakeContext()
    context.env['MURMUR_API'] = api.address
    const code = await runCli(['datacenter', 'remove', ...args.split(' ')], context)
    return { code, out: context.out.text, err: context.err.text }
  }

  try {
    expect(await run('dc9 --dry-run')).toMatchObject({
      code: 1,
      err: expect.stringContaining('dc9'),
    })
    expect(await run('dc2 --accept-data-loss')).toMatchObject({
      code: 1,
      err: expect.stringContaining('--also-remove n2'),
    })
    const preview = await run('dc2 --also-remove n2 --dry-run --json')
    expect(JSON.parse(preview.out)).toMatchObject({ recovery: true, nodes: ['n2', 'n3', 'n4'] })
    expect(getRingView(survivor).recovery).toBeUndefined()

    expect((await run('dc2 --also-remove n2 --accept-data-loss')).code).toBe(0)
    waitForRingRecord(world, [survivor], (record) => listRingMembers(record).join() === 'n1')
  } finally {
    await api.close()
  }
})

test('datacenter remove --wait ends with the keyspace changed', async () => {
  const sizes = { dc1: 2, dc2: 1 }
  const { world } = bootstrapDatacenters(sizes)
  const survivor = world.host('n1')
  const replication = networkTopologyStrategy(sizes)
  submitChange(world, survivor, { kind: 'create', name: 'shop', replication })
  world.run(3000)
  world.crash(world.host('n3'))
  world.run(20_000)
  const sources = createVirtualAgentSources(world, survivor)
  // Virtual time passes after each request.
  const command: typeof sources.command = (nodeCommand) => {
    const rejection = sources.command(nodeCommand)
    world.run(5000)
    return rejection
  }
  const api = await openApi(
    { host: '127.0.0.1', port: 0 },
    Promise.resolve({ ...sources, command }),
  )
  try {
    const context = new FakeContext()
    context.env['MURMUR_API'] = api.address
    const argv = ['datacenter', 'remove', 'dc2', '--accept-data-loss', '--wait']
    expect(await runCli(argv, context)).toBe(0)
    expect(getRingRecord(survivor).keyspaces).toMatchObject([
      { replication: networkTopologyStrategy({ dc1: 2 }) },
    ])
  } finally {
    await api.close()
  }
})
