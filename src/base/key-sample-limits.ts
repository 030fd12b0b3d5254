/** The defaults and limits of `murmur kv top`, which the command and its route share. */
export const DEFAULT_SAMPLE_SECONDS = 5
export const MAX_SAMPLE_SECONDS = 60
export const DEFAULT_TOP_KEYS = 10
export const MAX_TOP_KEYS = 100
