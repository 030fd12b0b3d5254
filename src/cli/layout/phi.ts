/** Formats phi, the suspicion level of the failure detector. */
import { MAX_PHI } from '../../gossip/probes/phi.ts'
import { PHI_CRASH_PROOF } from '../../gossip/accusation.ts'

/**
 * Formats phi for a table. `MAX_PHI` stands for any larger value too, and `PHI_CRASH_PROOF` is a
 * sentinel rather than a measurement.
 */
export function formatPhi(phi: number | null): string {
  if (phi === null || phi === PHI_CRASH_PROOF) return '-'
  return phi >= MAX_PHI ? `${MAX_PHI}+` : phi.toFixed(1)
}

/** Describes the `phi` of an evidence entry: `phi 2.1`, or `connection refused`. */
export function describeSuspicion(phi: number): string {
  return phi === PHI_CRASH_PROOF ? 'connection refused' : `phi ${formatPhi(phi)}`
}

/** Appends `(connection refused)` to the text about an accuser whose `phi` marks crash proof. */
export function noteCrashProof(text: string, phi: number | null | undefined): string {
  return phi === PHI_CRASH_PROOF ? `${text} (${describeSuspicion(phi)})` : text
}
