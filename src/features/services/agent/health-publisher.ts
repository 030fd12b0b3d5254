/** Gossips the health of an agent's services, and limits updates that change only check output. */
import type { Millis } from '../../../base/machine.ts'
import {
  encodeServiceHealth,
  type AgentHealth,
} from '../../../reports/metadata/service-health-metadata.ts'

/**
 * The backoff for updates that change only a check's output. Some outputs contain the time, and
 * each update is gossiped to all nodes.
 */
const MIN_OUTPUT_UPDATE_MS: Millis = 250
const MAX_OUTPUT_UPDATE_MS: Millis = 60_000
const ALL_HEALTHY: AgentHealth = { unhealthy: [], checks: [] }

export class HealthPublisher {
  /** The health that was last published. */
  published = ALL_HEALTHY
  /** Whether newer output is waiting for the backoff to end. */
  hasPendingOutput = false
  private readonly publish: (value: Uint8Array | null) => void
  private nextOutputUpdateAt: Millis = 0
  private backoffMs = MIN_OUTPUT_UPDATE_MS

  constructor(publish: (value: Uint8Array | null) => void) {
    this.publish = publish
  }

  /** @param maxBytes the size limit of the metadata entry */
  update(health: AgentHealth, maxBytes: number, now: Millis): void {
    this.hasPendingOutput = false
    if (JSON.stringify(health) === JSON.stringify(this.published)) return
    const changesOnlyOutput = summarizeStates(health) === summarizeStates(this.published)
    this.hasPendingOutput = changesOnlyOutput && now < this.nextOutputUpdateAt
    if (this.hasPendingOutput) return
    this.backoffMs = changesOnlyOutput
      ? Math.min(2 * this.backoffMs, MAX_OUTPUT_UPDATE_MS)
      : MIN_OUTPUT_UPDATE_MS
    this.nextOutputUpdateAt = now + this.backoffMs
    this.published = health
    this.publish(encodeServiceHealth(health, maxBytes))
  }
}

function summarizeStates({ unhealthy, checks = [], nodeMaintenance }: AgentHealth): string {
  return JSON.stringify([
    unhealthy.map(({ id, state, isInMaintenance }) => [id, state, isInMaintenance]),
    checks.flatMap(({ id, status }) => (status === 'passing' ? [] : [id, status])),
    nodeMaintenance,
  ])
}
