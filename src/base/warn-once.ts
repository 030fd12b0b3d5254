/** The core is compiled without Node's types, and its ring functions also run in browsers. */
declare const process: { emitWarning?(text: string, options: { type: string }): void } | undefined
declare const console: { warn(text: string): void }

/** The kinds of warning already emitted. Bounded by the call sites. */
const warned = new Set<string>()

/**
 * Warns a JavaScript caller about an invalid argument, once per kind.
 */
export function warnOnce(kind: string, text: string): void {
  if (warned.has(kind)) return
  warned.add(kind)
  if (typeof process === 'object' && process.emitWarning !== undefined)
    process.emitWarning(text, { type: 'MurmurationWarning' })
  else console.warn(text)
}
