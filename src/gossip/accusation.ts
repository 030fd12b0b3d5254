/** A member's report that it suspects another, and the evidence that it has. */
import type { InstanceId } from './identity.ts'

export type Accusation = SilenceAccusation | CrashAccusation

/** The suspect did not respond. */
interface SilenceAccusation {
  readonly by: InstanceId
  /**
   * How overdue the accuser found the response (`probes/phi.ts`), from 0 to 25.5. The released
   * formats call it phi, but it decides nothing.
   */
  readonly phi: number
}

/** The suspect's host closed a connection and refused new ones. */
interface CrashAccusation {
  readonly by: InstanceId
  readonly hasCrashProof: true
}

/**
 * Stands for crash proof on the wire, in events and in JSON, whose released formats have only a
 * number. A computed phi never has this value.
 */
export const PHI_CRASH_PROOF = 25.4

export function hasCrashProof(accusation: Accusation): accusation is CrashAccusation {
  return 'hasCrashProof' in accusation
}

/** Returns the number that represents an accusation's evidence in the released formats. */
export function toReleasedPhi(accusation: Accusation): number {
  return hasCrashProof(accusation) ? PHI_CRASH_PROOF : accusation.phi
}

/** The inverse of `toReleasedPhi`. */
export function fromReleasedPhi(by: InstanceId, phi: number): Accusation {
  return phi === PHI_CRASH_PROOF ? { by, hasCrashProof: true } : { by, phi }
}
