/**
 * The context passed to every check: the scenario, the ground truth, and a callback to report
 * violations.
 */
import type { ProtocolSettings } from '../../src/gossip/protocol-settings.js'
import type { VirtualHost } from '../engine/host.js'
import type { Scenario } from '../engine/scenario.js'
import type { Exemptions } from './exemptions.js'
import type { GroundTruth } from './ground-truth.js'

export interface CheckContext {
  readonly scenario: Scenario
  readonly settings: ProtocolSettings
  readonly cluster: string
  readonly truth: GroundTruth
  readonly exemptions: Exemptions
  /** Reports a violation at a host. */
  readonly report: (host: VirtualHost, what: string) => void
}
