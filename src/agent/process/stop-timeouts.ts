/** How a graceful stop divides its time. */
import type { Millis } from '../../base/machine.ts'

/**
 * How long the application's work may continue, from the first step of a graceful stop. Until then,
 * an ephemeral agent also prolongs the handover of its votes.
 */
export const HANDOVER_TIMEOUT_MS: Millis = 15_000
/**
 * Time from a signal to the exit. Beyond the handover, it covers one second for work under locks to
 * finish, and the handover of the agent's vote. The manual asks supervisors to wait 20 s.
 */
export const EXIT_TIMEOUT_MS: Millis = HANDOVER_TIMEOUT_MS + 4000
/** The part of the handover's time that the application's last requests may take. */
export const SERVER_CLOSE_TIMEOUT_MS: Millis = 10_000
