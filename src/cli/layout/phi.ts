/** Formats phi, the suspicion level of the failure detector. */
import { PHI_MAX, PHI_PROVED } from '../../gossip/probes/phi.js'

/** For a table. PHI_MAX also stands for every larger value, and PHI_PROVED is no measurement. */
export function phiText(phi: number | null): string {
  if (phi === null || phi === PHI_PROVED) return '-'
  return phi >= PHI_MAX ? `${PHI_MAX}+` : phi.toFixed(1)
}

/** Why a node was suspected: `phi 8.1`, or `connection refused`. */
export function describeSuspicion(phi: number): string {
  return phi === PHI_PROVED ? 'connection refused' : `phi ${phiText(phi)}`
}
