/**
 * The context passed to every check: the scenario, the ground truth, and a callback to report
 * violations.
 */
import type { ProtocolSettings } from '../../src/gossip/protocol-settings.ts'
import type { VirtualHost } from '../engine/host.ts'
import type { Scenario } from '../engine/scenario.ts'
import type { Exemptions } from './exemptions.ts'
import type { GroundTruth } from './ground-truth.ts'

export interface CheckContext {
  readonly scenario: Scenario
  readonly settings: ProtocolSettings
  readonly cluster: string
  readonly truth: GroundTruth
  readonly exemptions: Exemptions
  /** Reports a violation at a host. */
  readonly report: (host: VirtualHost, what: string) => void
}
