import { expect, test } from '@jest/globals'
import { listHostFindings } from '../../../simulations/swarm/ring/simulated-parts/virtual-agent.ts'
import { checkSilentMembers } from '../../../src/features/doctor/core/silent-members.ts'
import { AssembledCluster } from '../../agent/assembled-cluster.ts'
import { createGossipView, createMember, NOW } from '../../cluster/views.ts'

test('a silent member is a warning until it responds or is down, and a brief silence is none', async () => {
  const { world } = await AssembledCluster.form(3)
  const first = world.host('n1')
  const change = { kind: 'configure', name: 'phiAcceptablePause', value: '60s' } as const
  world.sendCommand(first, { kind: 'intend', change })
  /** Returns the findings that n1 has at any time, by their code and node. */
  const watch = async (seconds: number) => {
    const seen = new Map<string, unknown>()
    for (let elapsed = 0; elapsed < seconds; elapsed++) {
      await world.runAsync(1000)
      for (const finding of listHostFindings(first))
        if (finding.code === 'member.silent') seen.set(finding.what, finding)
    }
    return [...seen.values()]
  }
  expect(await watch(10)).toEqual([])
  world.stall(world.host('n3'), 3000)
  expect(await watch(10)).toEqual([])

  world.stall(world.host('n3'), 20_000)
  const evidence = { node: 'n3', setting: 'phiAcceptablePause', toleratedSeconds: 60 }
  expect(await watch(25)).toMatchObject([{ grave: false, evidence }])
  expect(await watch(5)).toEqual([])

  world.stall(world.host('n3'), 600_000)
  await watch(80)
  expect(await watch(1)).toEqual([])
  expect(listHostFindings(first).map(({ code }) => code)).toContain('node.down')
})

test('an application host that vanishes causes no finding', async () => {
  const cluster = await AssembledCluster.form(3)
  const { world } = cluster
  const first = world.host('n1')
  const change = { kind: 'configure', name: 'phiAcceptablePause', value: '25s' } as const
  world.sendCommand(first, { kind: 'intend', change })
  cluster.start('web', { standby: true, ephemeral: true })
  await world.runAsync(10_000)
  world.stall(world.host('web'), 600_000)
  await world.runAsync(15_000)
  expect(cluster.member('web')).toMatchObject({ role: 'application-host', liveness: 'suspect' })
  expect(listHostFindings(first).map(({ code }) => code)).not.toContain('member.silent')
})

test.each([
  ['confirmations', 'phiThreshold'],
  ['history', 'slowMemberTimeout'],
  ['overload', 'slowMemberTimeout'],
])('a wait that is mostly due to the %s names %s', (term, setting) => {
  const none = { confirmations: 0, history: 0, overload: 0, health: 0, acceptablePause: 0 }
  const toleratedSilence = { ...none, size: 2000, [term]: 18_000, total: 20_000 }
  const view = createGossipView(createMember('n2', { liveness: 'suspect', toleratedSilence }))
  expect(checkSilentMembers(view, NOW)).toMatchObject([{ evidence: { setting } }])
})
