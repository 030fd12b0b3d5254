/** The estimate of a suspend, on a model of a host's clocks. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { SuspendEvidence } from '../../src/base/suspend-evidence.ts'

const duration = fc.oneof(fc.constant(0), fc.integer({ min: 1, max: 1e7 }))
const uptimeResolution = fc.constantFrom(10, 1000)

function createHost(resolution: number) {
  const host = { now: 0, wallLead: 1e12, uptimeLead: 1e9, pauses: [] as number[] }
  const pause = (): number => (host.now += host.pauses.shift() ?? 0)
  const evidence = new SuspendEvidence({
    now: pause,
    wall: () => pause() + host.wallLead,
    uptime: () => Math.floor((pause() + host.uptimeLead) / resolution) * resolution,
  })
  return { host, evidence }
}

test('a suspend counts once, even if one of the clocks steps back meanwhile', async () => {
  const clock = fc.constantFrom('wallLead', 'uptimeLead')
  const step = fc.record({ awakeMs: duration, suspendMs: duration, backMs: duration, clock })
  const property = fc.property(uptimeResolution, fc.array(step), (resolution, steps) => {
    const { host, evidence } = createHost(resolution)
    for (const { awakeMs, suspendMs, backMs, clock: stepped } of steps) {
      host.now += awakeMs
      host.wallLead += suspendMs
      host.uptimeLead += suspendMs
      host[stepped] -= backMs
      const tolerance = 1000 + 2 * resolution
      expect(Math.abs(evidence.take() - suspendMs)).toBeLessThanOrEqual(tolerance)
    }
  })
  await fc.assert(property, { seed: 1 })
})

test('pauses add up to no more than the resolution of the uptime', async () => {
  const property = fc.property(
    uptimeResolution,
    fc.array(duration, { size: 'large' }),
    (resolution, pauses) => {
      const { host, evidence } = createHost(resolution)
      host.pauses = [...pauses]
      while (host.pauses.length > 0) expect(evidence.measure()).toBeLessThan(resolution)
    },
  )
  await fc.assert(property, { seed: 1 })
})
