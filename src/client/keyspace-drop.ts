/** What an agent and its clients must agree on, because the response to a drop waits for the drop. */

/**
 * How long a drop, and a create of the same name, waits for the members to apply that drop. Clients add
 * it to their timeout.
 */
export const DROP_WAIT_MS = 8000

/** The header of a client that follows the change itself, and wants its ID at once (RFC 7240). */
export const RESPOND_ASYNC = { prefer: 'respond-async' } as const
