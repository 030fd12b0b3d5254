/** Quotes a shell argument if necessary. Names may contain spaces, quotes and line breaks. */
export function shellQuote(argument: string): string {
  return /^[\w@%+=:,./-]+$/.test(argument) ? argument : `'${argument.replaceAll("'", "'\\''")}'`
}
