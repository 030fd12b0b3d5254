/**
 * Keeps the source signals of each combined signal alive for as long as the combined signal lives.
 */
const sources = new WeakMap<AbortSignal, readonly AbortSignal[]>()

/**
 * Returns a signal that aborts as soon as any of the given signals does. Use this instead of
 * `AbortSignal.any`, which holds its sources weakly and on Node 20 loses a timeout at the next
 * garbage collection (nodejs/node#57736).
 */
export function anySignal(signals: readonly AbortSignal[]): AbortSignal {
  // oxlint-disable-next-line murmur/lasting-signals -- `sources` keeps them alive
  const any = AbortSignal.any([...signals])
  sources.set(any, signals)
  return any
}
