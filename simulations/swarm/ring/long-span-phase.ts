/**
 * Runs the long spans of a ring-change scenario. Clients work around the start and the end of each,
 * so that absent replicas miss writes and deletions, and serve requests as soon as they return.
 */
import type { Millis } from '../../../src/base/machine.ts'
import { injectFault } from '../../engine/fault.ts'
import { skipIdleTime } from '../../engine/idle-time.ts'
import { classifySpan, listEndFaults, listStartFaults } from '../long-spans.ts'
import type { RingCluster } from './ring-cluster.ts'
import { performAction, type RingLongSpan } from './ring-scenario.ts'

/** Clients work for this long before and after each start and end of a span. */
const LOAD_MS: Millis = 2000
const MIN_CLIENT_PAUSE_MS: Millis = 100
/** The time from an operator's request to the start of the span. */
const REQUEST_LEAD_MS: Millis = 500

export async function runLongSpans(
  cluster: RingCluster,
  longSpans: readonly RingLongSpan[],
): Promise<void> {
  startClients(cluster)
  for (const longSpan of longSpans) await runLongSpan(cluster, longSpan)
  cluster.clients.stop()
}

async function runLongSpan(cluster: RingCluster, drawn: RingLongSpan): Promise<void> {
  const { world, checks } = cluster
  const { request, span } = drawn
  await cluster.advance(LOAD_MS)
  const [coordinator] = cluster.members
  if (request !== undefined && coordinator !== undefined)
    performAction(world, { kind: 'request', by: coordinator.name, request })
  await cluster.advance(REQUEST_LEAD_MS)

  // A node that has left the ring, or has never started, must not be started at the end.
  const nodes = drawn.nodes.filter((name) => world.host(name).hasProcess)
  const end = world.now + span
  for (const fault of listStartFaults({ ...drawn, nodes })) injectFault(world, fault)
  await cluster.advance(Math.min(span, LOAD_MS))
  await idleUntil(cluster, end - LOAD_MS)
  await cluster.advance(end - world.now)
  for (const fault of listEndFaults({ ...drawn, nodes })) injectFault(world, fault)

  const counter = classifySpan(span)
  if (counter !== undefined) checks.count(counter)
}

async function idleUntil(cluster: RingCluster, end: Millis): Promise<void> {
  const { world, clients, checks } = cluster
  if (end - world.now < LOAD_MS) return
  clients.stop()
  cluster.isIdle = true
  skipIdleTime(world, world.now, end, undefined, (duration) => checks.policies.noteJump(duration))
  await world.runAsync(end - world.now)
  cluster.isIdle = false
  startClients(cluster)
}

function startClients({ clients }: RingCluster): void {
  clients.resume(MIN_CLIENT_PAUSE_MS, () => true)
}
