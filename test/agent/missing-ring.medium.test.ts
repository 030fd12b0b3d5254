/** An agent that was started for a ring is neither settled nor well without one. */
import { expect, test } from '@jest/globals'
import { diagnose } from '../../src/features/doctor/core/doctor.ts'
import { createClusterStatus } from '../../src/reports/status.ts'
import { AssembledCluster } from './assembled-cluster.ts'

function judge(cluster: AssembledCluster) {
  const { sources } = cluster.agent('n1')
  const view = sources.view()
  const ring = sources.ring()
  const { settled, waitingFor } = createClusterStatus(view, undefined, ring)
  const critical = diagnose(view, ring, cluster.agent('n1').node.time(cluster.world.now)).filter(
    ({ grave }) => grave,
  )
  return { settled, waits: waitingFor.length, critical: critical.map(({ code }) => code) }
}

const WELL = { settled: true, waits: 0, critical: [] }
const WITHOUT_RING = { settled: false, waits: 1, critical: ['ring.none'] }

test.each([
  { settings: { expect: 3 }, verdict: WITHOUT_RING },
  { settings: { expect: 0, kv: true }, verdict: WITHOUT_RING },
  { settings: { expect: 0, externalData: true }, verdict: WITHOUT_RING },
  { settings: { expect: 0, kv: false }, verdict: WELL },
])('a lone agent with $settings', async ({ settings, verdict }) => {
  const cluster = new AssembledCluster(settings.expect)
  cluster.start('n1', settings)
  await cluster.world.runAsync(20_000)
  expect(judge(cluster)).toEqual(verdict)
})

test('the same agent is settled and well once the ring has formed', async () => {
  const cluster = await AssembledCluster.form(3)
  await cluster.world.runAsync(20_000)
  expect(judge(cluster)).toEqual(WELL)
})
