/** The kinds of warning already emitted. Bounded by the call sites. */
const warned = new Set<string>()

/**
 * Warns a JavaScript caller about an invalid argument, once per kind. It does not throw, so that
 * applications written for an earlier release keep working.
 */
export function warnOnce(kind: string, text: string): void {
  if (warned.has(kind)) return
  warned.add(kind)
  process.emitWarning(text, { type: 'MurmurationWarning' })
}
