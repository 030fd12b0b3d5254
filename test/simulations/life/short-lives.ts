/** The lives that the tests run with the correct code, and with each planted bug. */
export const DAYS = 2
export const SEED_WITH_ROWS = 2
export const EPHEMERAL_SEED = 5
