/**
 * `murmur agent`, whose work is counted by the simulator's own meter. About every two seconds it
 * writes a `WorkSample` to file descriptor 3. `cpu-costs.ts` bundles and runs it.
 */
import { writeSync } from 'node:fs'
import { toMicros, type Micros } from '../simulations/engine/clock.ts'
import { CpuMeter, type WorkAmounts } from '../simulations/engine/cpu-costs.ts'
import { countPlannedBytes } from '../simulations/engine/world.ts'
import type { Effect, Millis } from '../src/base/machine.ts'
import { runAgentCommand } from '../src/cli/agent-main.ts'
import { Node, type NodeEvent } from '../src/node/node.ts'

/** Totals since the start of the process. */
export interface WorkSample {
  readonly cpuTime: Micros
  readonly amounts: WorkAmounts
  /** The part of `cpuTime` that went into steps which planned. */
  readonly planningTime: Micros
}

const SAMPLE_INTERVAL_MS: Millis = 2000

const meter = new CpuMeter()
let planningTime: Micros = 0
let sampledAt: Millis = -Infinity

function readCpuTime(): Micros {
  const { user, system } = process.cpuUsage()
  return user + system
}

function meterStep(step: () => readonly Effect<NodeEvent>[], mayPlan: boolean) {
  const now = performance.now()
  if (now - sampledAt >= SAMPLE_INTERVAL_MS) {
    sampledAt = now
    const sample: WorkSample = { cpuTime: readCpuTime(), amounts: meter.amounts, planningTime }
    writeSync(3, `${JSON.stringify(sample)}\n`)
  }
  const before = mayPlan ? readCpuTime() : 0
  const effects = step()
  const plannedBytes = mayPlan ? countPlannedBytes(effects) : 0
  if (plannedBytes > 0) planningTime += readCpuTime() - before
  meter.chargeStep(effects, plannedBytes, toMicros(now))
  return effects
}

// oxlint-disable-next-line typescript/unbound-method -- each is applied to its node below
const { receive, wake, stored, closed } = Node.prototype
Node.prototype.receive = function (from, bytes, via, now) {
  meter.chargeReceipt(from, bytes, via, toMicros(now))
  return meterStep(() => receive.call(this, from, bytes, via, now), false)
}
Node.prototype.wake = function (now) {
  return meterStep(() => wake.call(this, now), true)
}
Node.prototype.stored = function (ticket, ok, now) {
  return meterStep(() => stored.call(this, ticket, ok, now), false)
}
Node.prototype.closed = function (peer, why, now) {
  return meterStep(() => closed.call(this, peer, why, now), false)
}

process.exitCode = await runAgentCommand(['agent', ...process.argv.slice(2)])
