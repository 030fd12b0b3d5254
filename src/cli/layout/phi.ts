/** Formats phi, the suspicion level of the failure detector. */
import { MAX_PHI } from '../../gossip/probes/phi.js'
import { PHI_CRASH_PROOF } from '../../gossip/accusation.js'

/**
 * Formats phi for a table. `MAX_PHI` stands for any larger value too, and `PHI_CRASH_PROOF` is a
 * sentinel rather than a measurement.
 */
export function formatPhi(phi: number | null): string {
  if (phi === null || phi === PHI_CRASH_PROOF) return '-'
  return phi >= MAX_PHI ? `${MAX_PHI}+` : phi.toFixed(1)
}

/** Why a node was suspected: `phi 8.1`, or `connection refused`. */
export function describeSuspicion(phi: number): string {
  return phi === PHI_CRASH_PROOF ? 'connection refused' : `phi ${formatPhi(phi)}`
}
