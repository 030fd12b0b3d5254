/** Formats phi, the suspicion level of the failure detector. */
import { PHI_MAX, PHI_PROVED } from '../../gossip/probes/phi.js'

/**
 * Formats phi for a table. `PHI_MAX` stands for any larger value too, and `PHI_PROVED` is a
 * sentinel rather than a measurement.
 */
export function phiText(phi: number | null): string {
  if (phi === null || phi === PHI_PROVED) return '-'
  return phi >= PHI_MAX ? `${PHI_MAX}+` : phi.toFixed(1)
}

/** Why a node was suspected: `phi 8.1`, or `connection refused`. */
export function describeSuspicion(phi: number): string {
  return phi === PHI_PROVED ? 'connection refused' : `phi ${phiText(phi)}`
}
