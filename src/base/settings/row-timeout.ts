import type { Millis } from '../machine.ts'

/** How long an agent waits for the replicas of a row, unless the request has a `timeout`. */
export const DEFAULT_ROW_TIMEOUT_MS: Millis = 2000
