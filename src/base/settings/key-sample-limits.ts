/** The defaults and limits of `murmur kv top`, which the command and its route share. */
export const DEFAULT_SAMPLE_SECONDS = 5
/** The response must come before the API closes the connection as idle. */
export const MAX_SAMPLE_SECONDS = 30
export const DEFAULT_TOP_KEYS = 10
export const MAX_TOP_KEYS = 100
/** What keys can be ranked by. The first is the default. Agents send the index, so add at the end. */
export const KEY_MEASURES = ['requests', 'reads', 'writes', 'bytes'] as const

export type KeyMeasure = (typeof KEY_MEASURES)[number]
